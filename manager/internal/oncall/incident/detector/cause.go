package detector

import (
	"cmp"
	"math"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// recoveryEvidence is the log-likelihood ratio that ends a cause: four successes after a total outage.
	recoveryEvidence = 6
	// AcceptAfter is how long an absence, or any cause that is not critical, lasts before it counts as usual.
	AcceptAfter = 24 * time.Hour
)

// A cause follows a harm.Cause. While it lasts, it owns those requests: they raise no other alarm, and are
// not learned.
type cause struct {
	harm.Cause

	beginning harm.Beginning
	absence   absenceState
	// spread is when its harm began at its present place, and last is the end of the latest report with some.
	spread, last time.Time
	// relapse is the end of the latest report with harm during a recovery. It counts if it undoes the recovery.
	relapse time.Time
	// firstEnd is the end of the first report with harm. gap is the time of one since the last tick that makes up for
	// lost exports, or zero.
	firstEnd time.Time
	gap      lateHarm
	others   otherFailures
	// beganInLongReport says that its first report is longer than longReport, as one after lost exports is.
	beganInLongReport bool
	// afterFirst has the requests of the place since firstEnd.
	afterFirst harm.Ratio
	// isMixed says that it has been a part of an outage with several symptoms.
	isMixed bool
	// isDown says that an endpoint's streak has made it critical.
	isDown bool
	// flooder is the consumer that has used up a shared limit, or nil.
	flooder *profile
	// accepted says that it is over because it has become usual.
	accepted bool
	// ending says why it is over, if that is no recovery.
	ending string

	id      int
	symptom *harm.Symptom
	status  int
	// statuses has that of each endpoint's latest harmed response.
	statuses map[*profile]int
	// usualAt has the usual share of a backend's 4xx at each endpoint and backend, from before the cause owned
	// them. Their trackers learn a lower one meanwhile.
	usualAt map[*profile]float64
	// clumps is the share up to which it may be one of its backend's clumps. It must then outlast a long one to be critical.
	clumps float64
	before float64 // the rate of admitted requests before, or 0

	// harmed counts all requests that it has owned, and consumers those of each.
	harmed    float64
	consumers map[*profile]float64
	lockout   lockout
	// late is the part of harmed that has arrived late.
	late float64
	// unseen is the time in seconds for which the manager was away. Its harm is estimated, except for the part
	// madeUp, which a long report has brought.
	unseen, madeUp float64
	// earlier counts the harmed requests from before a restart.
	earlier float64
	// all and subjects have the requests of the place, over seconds.
	all      harm.Ratio
	subjects map[*profile]*harm.Ratio
	seconds  float64
	// heard has the start of each node's first report among them.
	heard map[*profile]time.Time
	// lagging has the end of each node's last report among them, if that was long.
	lagging map[*profile]time.Time
	octaves map[*profile]harm.Ratio // sums the recent durations of slow requests, by endpoint

	step, recent  harm.Ratio
	recentSeconds float64
	around        float64 // the recent requests of its group
	recovery      float64 // evidence that it has ended
	least, back   float64 // the lowest rate of the other requests, and the evidence that theirs is as before
	idle          float64 // seconds without a request
	spared        float64 // requests since the last harmed one

	reviewed time.Time
	until    time.Time // the last tick that saw it
	over     bool
}

func (c *cause) begin(s *harm.Symptom, now time.Time) {
	c.symptom = s
	c.reviewed = now
	c.until = now
	c.consumers = map[*profile]float64{}
	c.statuses = map[*profile]int{}
	c.usualAt = map[*profile]float64{}
	c.beginning.Since = cmp.Or(c.beginning.Since, c.Onset.Add(-harm.ReportDelay))
	c.beginning.Seen = harm.Latest(c.beginning.Seen, c.Onset)
	c.spread = c.beginning.Since
	c.forget()
}

// forget drops what is known of the place's requests.
func (c *cause) forget() {
	c.all = harm.Ratio{}
	c.step = harm.Ratio{}
	c.subjects = map[*profile]*harm.Ratio{}
	c.heard = map[*profile]time.Time{}
	c.lagging = map[*profile]time.Time{}
	c.octaves = map[*profile]harm.Ratio{}
	c.recovery = 0
	c.others = otherFailures{}
	c.afterFirst = harm.Ratio{}
}

func (c *cause) move(to part) {
	c.Place = to.place
	c.Usual = to.usual
	c.before = to.rateBefore(c.symptom)
}

// count adds a row to the step, if it is of the place.
func (c *cause) count(p *report, r *row) {
	// The mean duration follows about the last ten rows.
	const octaveDecay = 0.9

	selected, harmed := p.selects(&c.Place, r)
	// A bot's rejections must not make an outage look partial.
	if s := r.symptom; !selected || (s != nil && s != c.symptom && ((c.Symptom.OfCall() && s.OfCredentials() && r.backend == nil) || r.ofStrangers())) {
		return
	}
	if r.symptom != c.symptom && p.isSpoolBefore(c.beginning.Since) {
		return
	}
	add := harm.Ratio{Requests: r.n}
	if harmed && r.symptom == c.symptom && (r.owner == nil || r.owner == c) {
		add.Harmed = r.n
		if r.owner == nil {
			r.owner = c
			c.harmed += r.n
			if p.isLate {
				c.late += r.n
			}
			if c.status < http.StatusInternalServerError || !c.Symptom.Class.MayBeStrangers() { // A 500 is the worse news.
				c.status = int(r.status)
			}
			c.statuses[r.endpoint] = int(r.status)
			if r.consumer != nil {
				c.consumers[r.consumer] += r.n
			}
			if r.backend != nil && c.harmed == r.n {
				c.clumps = p.group.clumpShare(r.backend, c.symptom)
			}
		}
		switch sofar := c.subjects[r.endpoint]; {
		case sofar != nil && c.isUsualAt(r.endpoint, sofar): // These go on after the harm.
		case p.since.Before(c.until) || c.recovery == 0: // later ones are the usual failures
			c.noteHarm(p)
		default:
			c.relapse = harm.Latest(c.relapse, p.until)
		}
		if c.Symptom.Class == harm.Slow {
			c.octaves[r.endpoint] = c.octaves[r.endpoint].Times(octaveDecay).Plus(harm.Ratio{Requests: r.n, Harmed: r.n * float64(r.octave)})
		}
	}
	if harmed {
		c.countOther(p, r)
	}
	if !c.firstEnd.IsZero() && !p.since.Before(c.firstEnd) {
		c.afterFirst = c.afterFirst.Plus(add)
	}
	c.step = c.step.Plus(add)
	c.all = c.all.Plus(add)
	c.heard[p.node] = harm.Earliest(cmp.Or(c.heard[p.node], p.since), p.since)
	if p.isLong() {
		c.lagging[p.node] = p.until
	}
	p.each(r, func(s *profile, counts bool) {
		sum := c.subjects[s]
		if sum == nil {
			sum = new(harm.Ratio)
			c.subjects[s] = sum
			c.noteUsualAt(s)
		}
		sum.Requests += r.n
		if counts {
			sum.Harmed += add.Harmed
		}
	})
}

// noteHarm takes the times of a report with harm.
func (c *cause) noteHarm(p *report) {
	// A longer report is not that of a usual interval.
	const longestInterval = 90 * time.Second

	goesOn := !c.last.IsZero() && p.since.Sub(c.last) <= longestInterval
	if goesOn && p.isLate && p.until.Sub(p.since) > longestInterval {
		c.gap = lateHarm{p.since, p.until}
	}
	if p.isLate {
		c.madeUp = min(max(c.madeUp, p.until.Sub(p.since).Seconds()), c.unseen)
	}
	if c.firstEnd.IsZero() {
		c.beganInLongReport = p.until.Sub(p.since) > longReport
	}
	c.firstEnd = harm.Earliest(cmp.Or(c.firstEnd, p.until), p.until)
	c.last = harm.Latest(c.last, p.until)
}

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
	return c.Share >= harm.Majority && evidence >= recoveryEvidence && now.Sub(harm.Latest(c.until, c.last)) >= time.Minute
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
	// A request that fails in another way shows no recovery, unless another cause tells of it.
	telling := harm.Ratio{Requests: step.Requests - c.others.step, Harmed: step.Harmed}
	c.others.step = 0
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
	c.spared += telling.Requests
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
	if c.recovery = max(0, c.recovery+telling.Evidence(c.Usual, harmful)); c.recovery == 0 && step.Requests > 0 {
		c.until = now
		c.last = harm.Latest(c.last, c.relapse)
		c.assess(g)
	}
	// Strangers may go on being rejected when the clients are back.
	if c.mayBeStrangers() && c.before > 0 && c.Share >= harm.Majority {
		left := max(minServedPart, 1-c.Share, min(c.least/c.before, maxServedPart))
		c.back = max(0, c.back-(step.Requests-step.Harmed)*math.Log(left)-(1-left)*c.before*g.seconds)
	}
	patience := max(idleRequests*c.seconds/max(c.all.Requests, 1), minIdleSeconds)
	if c.isDown {
		patience = min(max(patience, maxIdleSeconds), maxDownIdleSeconds)
	} else {
		patience = min(patience, maxIdleSeconds)
	}
	c.over = (c.recovery >= recoveryEvidence && now.Sub(c.until) >= harm.ExportInterval) || c.back >= recoveryEvidence+c.before*harm.ExportInterval.Seconds()/2 || c.idle > patience
	c.over = c.over || c.hasRecoveredInThinTraffic(now)
	// A node, a revision or a host of a backend also becomes idle when its requests are served elsewhere.
	isReplaceable := c.Place.Node != "" || c.Place.Revision != 0
	hasMoved := isReplaceable || (c.Place.Backend != "" && c.hasMoved())
	if c.idle > patience && c.spared == 0 && !hasMoved {
		c.ending = harm.EndingIdle
	}
	c.over = c.over || (c.Place.Revision != 0 && c.Place.Revision != g.revision && c.idle > harm.ReportDelay.Seconds() && !g.isMixed(now))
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

// hits reports whether a subject has a fair part of the harm, and not only its usual failures.
func (c *cause) hits(r *harm.Ratio) bool {
	const (
		// This share is a fair part of any harm.
		fairShare = 0.2
		// The cause is known already, so a subject needs little evidence of its own.
		hitEvidence = 3
	)

	return r.Harmed > 0 && r.Share() >= min(c.all.Share()/harm.ClearRatio, fairShare) && r.Share() >= min(2*c.Usual, (1+c.Usual)/2) &&
		(r.Above(c.Usual) >= hitEvidence || r.Share() >= harm.NearlyAll)
}

// noteUsualAt adds a subject to usualAt, if it belongs there.
func (c *cause) noteUsualAt(p *profile) {
	_, isKnown := c.usualAt[p]
	isEndpointOrBackend := p.Subject.IsEndpoint() || p.Subject.Backend != ""
	if isKnown || !isEndpointOrBackend || !c.Symptom.IsClientStatus() {
		return
	}
	if t := p.tracker(c.symptom); t != nil {
		c.usualAt[p] = t.Usual.Single.Share()
	}
}

// isUsualAt reports whether an endpoint or a backend in a wider place only has the 4xx that it always has.
func (c *cause) isUsualAt(p *profile, r *harm.Ratio) bool {
	if c.Place.IsEndpoint() || c.Place == p.Subject {
		return false
	}
	usual := c.usualAt[p]
	return usual > c.Usual && r.Above(usual) < harm.PartEvidence/2 && r.Share() < harm.NearlyAll
}

// concentration returns how many times the share at the harmed endpoints exceeds that of the place.
// Thin traffic cannot tell which endpoints are spared.
func (c *cause) concentration() float64 {
	// With fewer harmed requests for each endpoint, the others may be spared by chance.
	const minHarmedEach = 3

	var hit harm.Ratio
	var n float64
	for p, r := range c.subjects {
		if p.Subject.IsEndpoint() && c.hits(r) && !c.isUsualAt(p, r) {
			hit, n = hit.Plus(*r), n+1
		}
	}
	if hit.Harmed < max(minHarmedEach*n, 1) {
		return 1
	}
	return max(1, hit.Share()/c.all.Share())
}

// isLagging reports whether a node with a long interval has yet to report the latest harm of a young cause.
func (c *cause) isLagging(node *profile) bool {
	const youngFor = time.Minute

	until := c.lagging[node]
	return !until.IsZero() && until.Before(c.last.Add(-harm.Tick)) && until.Sub(c.firstEnd) < youngFor
}

// isDiluted reports whether the share of a cause rests on a few long reports. The first and the last of those also
// have the time around the harm.
func (c *cause) isDiluted() bool {
	const shortFor = 2 * time.Minute

	hasLongReports := len(c.lagging) > 0 || c.beganInLongReport
	return hasLongReports && c.last.Sub(c.firstEnd) < shortFor
}

// onSomeNodes returns how many times the share on the harmed nodes exceeds that of the place, if the others
// are plainly spared, and otherwise 0. A place names one node at most, and a zone has several.
func (c *cause) onSomeNodes() float64 {
	var hit harm.Ratio
	var otherTime harm.Ratio // of the nodes that have reported only the time before or after the harm
	var n float64
	for p, r := range c.subjects {
		switch {
		case p.Subject.Node == "":
		case c.hits(r):
			hit, n = hit.Plus(*r), n+1
		case !c.last.IsZero() && !c.heard[p].Before(c.last),
			c.isLagging(p):
			otherTime = otherTime.Plus(*r)
		}
	}
	if c.Place.Revision != 0 || hit.Harmed < leastHarmed*n || !hit.Spares(c.all.Minus(hit).Minus(otherTime)) {
		return 0
	}
	return hit.Share() / c.all.Share()
}
