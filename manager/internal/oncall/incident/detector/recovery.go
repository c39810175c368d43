package detector

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file ends causes: when requests are served again, when none come, or when their level has become usual.

const (
	// recoveryEvidence is the log-likelihood ratio that ends a cause: four successes after a total outage.
	recoveryEvidence = 6
	// AcceptAfter is how long an absence, or any cause that is not critical, lasts before it counts as usual.
	AcceptAfter = 24 * time.Hour
)

// endWithinGap estimates when harm has ended that a long report has only in part. It was going on when that
// report began.
func (c *cause) endWithinGap(step harm.Ratio) {
	gap := c.gap
	c.gap = lateHarm{}
	if !gap.last.IsZero() && c.last.Equal(gap.last) && step.Share() < c.Share-harm.ShareNoise {
		c.last = gap.first.Add(time.Duration(float64(gap.last.Sub(gap.first)) * step.Share() / c.Share))
	}
}

// hasRecoveredInThinTraffic reports whether an outage has been over for a minute. Its share makes even a few
// successes in a row unlikely.
func (c *cause) hasRecoveredInThinTraffic(now time.Time) bool {
	// Two successes are enough after a total outage.
	const maxShare = 0.96

	evidence := -c.spared * math.Log(1-min(c.Share, maxShare))
	return c.Share >= harm.Majority && evidence >= recoveryEvidence && now.Sub(timerange.Later(c.until, c.last)) >= time.Minute
}

// follow takes the requests since the last tick, and ends the cause after enough that went well.
func (c *cause) follow(g *group, now time.Time) {
	const (
		// The recent share forgets with recentMemory. In thin traffic it holds on to recentHarmed harmed
		// requests, or to recentRequests in all.
		recentMemory   = 15 * time.Second
		recentHarmed   = 10
		recentRequests = 2000
		// The share that recovery is tested against lies this far above twice the usual one.
		harmfulMargin = 0.005
		// That share exceeds the usual one by at least one such part of the rest, or no evidence could add
		// up.
		headroomParts = 100
		// The part of the clients that is taken to be served meanwhile is bounded, so that one request
		// proves neither too much nor nothing.
		minServedPart = 0.1
		maxServedPart = 0.7
		// A cause ends when its place has been idle for the time of idleRequests, within these bounds.
		idleRequests   = 10
		minIdleSeconds = 30
		maxIdleSeconds = 15 * 60
		// An endpoint that is down can have a request only every hour.
		maxDownIdleSeconds = 6 * 3600
	)

	step := c.step
	c.step = harm.Ratio{}
	c.endWithinGap(step)
	c.seconds += g.seconds
	if c.accepted {
		return
	}
	if c.Rate > 0 {
		c.followSilence(g, step, now)
		return
	}
	c.idle += g.seconds
	if step.Requests > 0 {
		c.idle = 0
	}
	c.IdleSince = time.Time{}
	if c.idle > 0 {
		c.IdleSince = c.last
	}
	c.spared += step.Requests
	if step.Harmed > 0 {
		c.spared = 0
	}
	left := max(decay(time.Duration(g.seconds*1e9), recentMemory), min(1, recentHarmed/max(c.recent.Harmed, harm.Tiny), recentRequests/max(c.recent.Requests, 1)))
	c.recent = c.recent.Times(left).Plus(step)
	c.recentSeconds = c.recentSeconds*left + g.seconds
	if c.around == 0 && step.Requests > 0 { // after a restart
		c.around = g.step.requests * c.recent.Requests / step.Requests
	} else {
		c.around = c.around*left + g.step.requests
	}
	harmful := min(max(c.Share/2, 2*c.Usual+harmfulMargin), outageShare, (1+c.Usual)/2)
	harmful = max(harmful, c.Usual+(1-c.Usual)/headroomParts)
	if c.recovery = max(0, c.recovery+step.Evidence(c.Usual, harmful)); c.recovery == 0 && step.Requests > 0 {
		c.until = now
		c.recovering = harm.Ratio{}
		c.last = timerange.Later(c.last, c.relapse)
		c.assess(g)
	}
	// Strangers may go on being rejected when the clients are back.
	if c.mayBeStrangers() && c.before > 0 && c.Share >= harm.Majority {
		left := max(minServedPart, 1-c.Share, min(c.least/c.before, maxServedPart))
		c.back = max(0, c.back-(step.Requests-step.Harmed)*math.Log(left)-(1-left)*c.before*g.seconds)
	}
	patience := max(idleRequests*(c.seconds+c.earlierSeconds)/max(c.all.Requests+c.earlier, 1), minIdleSeconds)
	if c.isDown {
		patience = min(max(patience, maxIdleSeconds), maxDownIdleSeconds)
	} else {
		patience = min(patience, maxIdleSeconds)
	}
	hasRecovered := c.recovery >= recoveryEvidence && now.Sub(c.until) >= harm.ExportInterval && !c.awaitsHarmedNode(g, now)
	hasClientsBack := c.back >= recoveryEvidence+c.before*harm.ExportInterval.Seconds()/2
	c.over = hasRecovered || hasClientsBack || c.idle > patience || c.hasRecoveredInThinTraffic(now)
	// A node, a revision or a host of a backend also becomes idle when its requests are served elsewhere.
	isReplaceable := c.Place.Node != "" || c.Place.Revision != 0
	hasMoved := isReplaceable || (c.Place.Backend != "" && c.hasMoved())
	if c.idle > patience && c.spared == 0 && !hasMoved {
		c.ending = harm.EndingIdle
	}
	c.over = c.over || c.hasOnlyUsualLeft(now, patience)
	if c.over && c.isDeserted() {
		c.ending = cmp.Or(c.ending, harm.EndingUnproven)
	}
	isOfReplacedRevision := c.Place.Revision != 0 && c.Place.Revision != g.revision && !g.isMixed(now)
	c.over = c.over || (isOfReplacedRevision && c.idle > harm.ReportDelay.Seconds())
}

// hasOnlyUsualLeft reports whether a cause at a whole group has long had only the 4xx that some endpoints always
// have. They keep its share up once the clients of the harmed endpoints have left. patience is in seconds.
func (c *cause) hasOnlyUsualLeft(now time.Time, patience float64) bool {
	const minCalm = 2 * time.Minute

	calm := now.Sub(timerange.Later(c.last, c.relapse))
	return c.Place.IsGroup() && c.Symptom.IsClientStatus() && !c.last.IsZero() && calm > minCalm && calm.Seconds() > patience
}

// isDeserted reports whether the clients of the harmed endpoints have left a cause at a whole group. The requests of
// other endpoints then end it, but show no recovery.
func (c *cause) isDeserted() bool {
	hasEndpoints := len(slices.Collect(c.harmedEndpoints)) > 0
	isOfBackends := c.Symptom.IsClientStatus() || !c.mayBeStrangers()
	return c.Place.IsGroup() && hasEndpoints && isOfBackends && !c.isServedAgain() && !c.hasOnlyStraysLeft()
}

// noteRecovering adds the requests of a row to those that can show a recovery of the harmed endpoints.
func (c *cause) noteRecovering(r *row, add harm.Ratio) {
	sofar := c.subjects[r.endpoint]
	isOfHarmed := sofar != nil && sofar.Harmed > 0 && !c.isUsualAt(r.endpoint, sofar)
	isServed := r.symptom == nil || (r.symptom != c.symptom && r.symptom.IsServed())
	if isOfHarmed && (isServed || add.Harmed > 0) {
		c.recovering = c.recovering.Plus(add)
	}
}

// hasOnlyStraysLeft reports whether the harmed endpoints serve most requests again. Even the last report can have
// a few harmed ones, as any traffic does.
func (c *cause) hasOnlyStraysLeft() bool {
	const minServed = 4

	served := c.recovering.Requests - c.recovering.Harmed
	return served >= minServed && c.recovering.Share() < c.Share/2
}

// mayBeStrangers reports whether a cause's rejections can go on without harm. Those of a consumer can only
// if it exceeds a limit.
func (c *cause) mayBeStrangers() bool {
	return c.Symptom.Class.MayBeStrangers() && (c.Place.Consumer == "" || c.Symptom.Status == http.StatusTooManyRequests)
}

// endTogether ends the causes that have harmed nothing since a larger one with the same source ended: their
// backend or revision, or the same rejection by the gateway. Their own traffic may be too thin to show that.
func (g *group) endTogether() {
	// Most of the harm must have been at the source that has recovered.
	const minSourceShare = 0.8

	for _, ended := range g.causes {
		if !ended.over || (ended.recovery == 0 && ended.Place.Revision == 0) { // a revision ends without a request
			continue
		}
		for _, c := range g.causes {
			r := c.subjects[g.profiles[ended.Place]]
			sameSource := (ended.Place.Backend != "" || ended.Place.Revision != 0) && c.symptom.SameCall(ended.symptom) && r != nil && r.Harmed >= minSourceShare*c.all.Harmed
			sameRejection := c.symptom == ended.symptom && c.Symptom.OfCredentials() && c.harmed < ended.harmed
			if c.Place.IsEndpoint() && (sameSource || sameRejection) && !c.until.After(ended.until) {
				c.over = true
			}
		}
	}
}

// served returns the recent rate of the place's other requests.
func (c *cause) served() float64 {
	return (c.recent.Requests - c.recent.Harmed) / max(c.recentSeconds, 1)
}

// expire ends a cause whose group is no longer expected to report, and accepts one that has long been a warning.
func (c *cause) expire(g *group, now time.Time) {
	// Without reports for this long, nothing can show that the cause lasts.
	const maxUnreviewed = 5 * time.Minute

	if !c.over && len(g.senders) == 0 && !g.isExpected && now.Sub(c.reviewed) > maxUnreviewed {
		c.over, c.ending = true, harm.EndingUnseen
	}
	mild := c.all.Share() < c.Usual+mildShare && c.Share < 2*mildShare
	if !c.over && mild && c.Rate == 0 && now.Sub(c.Onset) > min(max(c.Onset.Sub(g.First), established), time.Hour) {
		c.over, c.ending = true, harm.EndingMild
	}
	if c.over && !c.accepted && !c.Critical && c.Rate == 0 && (mild || (c.Share < harm.Majority && c.until.Sub(c.Onset) < time.Minute)) {
		c.teach()
	}
	if c.over && c.Rate == 0 && c.Symptom.OfCredentials() { // it accounts for the requests that consumers lack
		for p := range c.lockout.parts {
			p.Volume.fall = fall{}
		}
	}
	if !c.Critical && c.Rate == 0 && now.Sub(c.Onset) >= AcceptAfter {
		c.accept(g, harm.EndingDay)
	}
}

// accept ends a cause, and makes its level usual.
func (c *cause) accept(g *group, ending string) {
	c.over = true
	c.accepted = true
	c.ending = ending
	if c.Rate > 0 {
		c.rebase(g)
		if ending != harm.EndingUsual {
			c.forgetEarlierDays(g)
		}
		return
	}
	c.subjects[g.profile] = &c.all
	for p, r := range c.subjects {
		switch {
		case r.Harmed == 0:
		case c.Symptom.Class != harm.Slow:
			t := p.tracker(c.symptom)
			if t == nil {
				t = p.newTracker(c.symptom)
				p.Trackers = append(p.Trackers, t)
			}
			all := harm.Ratio{Requests: max(r.Requests, p.Volume.Recent.perSecond()*c.seconds), Harmed: r.Harmed * max(1, c.Share/c.all.Share())}
			t.Usual = moments{Single: harm.Ratio{Requests: 1, Harmed: all.Share()}.Times(establishedRequests)}
			t.excursion = nil
			if c.Symptom.Class.MayBeStrangers() {
				p.Volume = volume{}
			}
		case p.Latency != nil && c.hits(r):
			*p.Latency = latency{}
		}
	}
}

// teach lets the subjects of a short or mild cause learn it.
func (c *cause) teach() {
	blocks := max(1, c.until.Sub(c.Onset).Seconds()/harm.BlockLength.Seconds())
	for p, r := range c.subjects {
		if t := p.tracker(c.symptom); t != nil {
			block := momentsOf(r.Times(1 / blocks))
			t.Usual = t.Usual.plus(moments{*r, block.Pairs.Times(blocks)})
		}
	}
}
