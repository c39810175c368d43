package incident

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"
)

const (
	// recoveryEvidence is the log-likelihood ratio that ends a cause: four successes after a total outage.
	recoveryEvidence = 6
	// acceptAfter is how long an absence, or any cause that is not critical, lasts before it counts as usual.
	acceptAfter = 24 * time.Hour
)

// A cause is one symptom at one place. While it lasts, it owns those requests: they raise no other
// alarm, and are not learned. Its exported fields are recorded with its incident, so that a restart
// does not make it usual.
type cause struct {
	Place   subject `json:"place"`
	Symptom symptom `json:"symptom"`
	// Usual is the share of the symptom at the place. For a silence it is the rate.
	Usual float64 `json:"usual,omitempty"`
	// Onset is the tick that saw it first. It began up to reportDelay earlier.
	Onset time.Time `json:"onset"`
	// Share is the part of the place's requests that it harms at present.
	Share    float64 `json:"share,omitempty"`
	Critical bool    `json:"critical,omitempty"`
	// Rate is set only for a silence, and is that of the requests before it.
	Rate float64 `json:"rate,omitempty"`
	// NeverBegan is set for an absence whose Rate is that of earlier days.
	NeverBegan bool `json:"never_began,omitempty"`

	beginning beginning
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
	// afterFirst has the requests of the place since firstEnd.
	afterFirst ratio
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
	symptom *symptom
	status  int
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
	all      ratio
	subjects map[*profile]*ratio
	seconds  float64
	// heard has the start of each node's first report among them.
	heard   map[*profile]time.Time
	octaves map[*profile]ratio // sums the recent durations of slow requests, by endpoint

	step, recent  ratio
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

func (c *cause) begin(s *symptom, now time.Time) {
	c.symptom = s
	c.reviewed = now
	c.until = now
	c.consumers = map[*profile]float64{}
	c.beginning.since = cmp.Or(c.beginning.since, c.Onset.Add(-reportDelay))
	c.beginning.seen = latest(c.beginning.seen, c.Onset)
	c.spread = c.beginning.since
	c.forget()
}

// forget drops what is known of the place's requests.
func (c *cause) forget() {
	c.all = ratio{}
	c.step = ratio{}
	c.subjects = map[*profile]*ratio{}
	c.heard = map[*profile]time.Time{}
	c.octaves = map[*profile]ratio{}
	c.recovery = 0
	c.others = otherFailures{}
	c.afterFirst = ratio{}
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

	selected, harmed := c.Place.selects(p, r)
	// A bot's rejections must not make an outage look partial.
	if s := r.symptom; !selected || (s != nil && s != c.symptom && ((c.Symptom.ofCall() && s.ofCredentials() && r.backend == nil) || r.ofStrangers())) {
		return
	}
	if r.symptom != c.symptom && p.isSpoolBefore(c.beginning.since) {
		return
	}
	add := ratio{Requests: r.n}
	if harmed && r.symptom == c.symptom && (r.owner == nil || r.owner == c) {
		add.Harmed = r.n
		if r.owner == nil {
			r.owner = c
			c.harmed += r.n
			if p.isLate {
				c.late += r.n
			}
			if c.status < http.StatusInternalServerError || !c.Symptom.Class.mayBeStrangers() { // A 500 is the worse news.
				c.status = int(r.status)
			}
			if r.consumer != nil {
				c.consumers[r.consumer] += r.n
			}
			if r.backend != nil && c.harmed == r.n {
				c.clumps = p.group.clumpShare(r.backend, c.symptom)
			}
		}
		if p.since.Before(c.until) || c.recovery == 0 { // later ones are the usual failures
			c.noteHarm(p)
		} else {
			c.relapse = latest(c.relapse, p.until)
		}
		if c.Symptom.Class == slow {
			c.octaves[r.endpoint] = c.octaves[r.endpoint].times(octaveDecay).plus(ratio{r.n, r.n * float64(r.octave)})
		}
	}
	if harmed {
		c.countOther(p, r)
	}
	if !c.firstEnd.IsZero() && !p.since.Before(c.firstEnd) {
		c.afterFirst = c.afterFirst.plus(add)
	}
	c.step = c.step.plus(add)
	c.all = c.all.plus(add)
	c.heard[p.node] = earliest(cmp.Or(c.heard[p.node], p.since), p.since)
	p.each(r, func(s *profile, counts bool) {
		sum := c.subjects[s]
		if sum == nil {
			sum = new(ratio)
			c.subjects[s] = sum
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
	c.firstEnd = earliest(cmp.Or(c.firstEnd, p.until), p.until)
	c.last = latest(c.last, p.until)
}

// endWithinGap estimates when harm has ended that a long report has only in part. It was going on when that
// report began.
func (c *cause) endWithinGap(step ratio) {
	gap := c.gap
	c.gap = lateHarm{}
	if !gap.last.IsZero() && c.last.Equal(gap.last) && step.share() < c.Share-shareNoise {
		c.last = gap.first.Add(time.Duration(float64(gap.last.Sub(gap.first)) * step.share() / c.Share))
	}
}

// hasRecoveredInThinTraffic reports whether an outage has been over for a minute. Its share makes even a few
// successes in a row unlikely.
func (c *cause) hasRecoveredInThinTraffic(now time.Time) bool {
	// Two successes are enough after a total outage.
	const maxShare = 0.96

	evidence := -c.spared * math.Log(1-min(c.Share, maxShare))
	return c.Share >= majority && evidence >= recoveryEvidence && now.Sub(latest(c.until, c.last)) >= time.Minute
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
	c.step = ratio{}
	// A request that fails in another way shows no recovery, unless another cause tells of it.
	telling := ratio{step.Requests - c.others.step, step.Harmed}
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
	c.spared += telling.Requests
	if step.Harmed > 0 {
		c.spared = 0
	}
	left := max(decay(time.Duration(g.seconds*1e9), recentMemory), min(1, recentHarmed/max(c.recent.Harmed, tiny), recentRequests/max(c.recent.Requests, 1)))
	c.recent = c.recent.times(left).plus(step)
	c.recentSeconds = c.recentSeconds*left + g.seconds
	if c.around == 0 && step.Requests > 0 { // after a restart
		c.around = g.step.requests * c.recent.Requests / step.Requests
	} else {
		c.around = c.around*left + g.step.requests
	}
	harmful := min(max(c.Share/2, 2*c.Usual+harmfulMargin), outageShare, (1+c.Usual)/2)
	harmful = max(harmful, c.Usual+(1-c.Usual)/headroomParts)
	if c.recovery = max(0, c.recovery+telling.evidence(c.Usual, harmful)); c.recovery == 0 && step.Requests > 0 {
		c.until = now
		c.last = latest(c.last, c.relapse)
		c.assess(g)
	}
	// Strangers may go on being rejected when the clients are back.
	if c.mayBeStrangers() && c.before > 0 && c.Share >= majority {
		left := max(minServedPart, 1-c.Share, min(c.least/c.before, maxServedPart))
		c.back = max(0, c.back-(step.Requests-step.Harmed)*math.Log(left)-(1-left)*c.before*g.seconds)
	}
	patience := max(idleRequests*c.seconds/max(c.all.Requests, 1), minIdleSeconds)
	if c.isDown {
		patience = min(max(patience, maxIdleSeconds), maxDownIdleSeconds)
	} else {
		patience = min(patience, maxIdleSeconds)
	}
	c.over = (c.recovery >= recoveryEvidence && now.Sub(c.until) >= exportInterval) || c.back >= recoveryEvidence+c.before*exportInterval.Seconds()/2 || c.idle > patience
	c.over = c.over || c.hasRecoveredInThinTraffic(now)
	// A node, a revision or a host of a backend also becomes idle when its requests are served elsewhere.
	isReplaceable := c.Place.Node != "" || c.Place.Revision != 0
	hasMoved := isReplaceable || (c.Place.Backend != "" && c.hasMoved())
	if c.idle > patience && c.spared == 0 && !hasMoved {
		c.ending = endingIdle
	}
	c.over = c.over || (c.Place.Revision != 0 && c.Place.Revision != g.revision && c.idle > reportDelay.Seconds() && !g.isMixed(now))
}

// mayBeStrangers reports whether a cause's rejections can go on without harm. Those of a consumer can only
// if it exceeds a limit.
func (c *cause) mayBeStrangers() bool {
	return c.Symptom.Class.mayBeStrangers() && (c.Place.Consumer == "" || c.Symptom.Status == http.StatusTooManyRequests)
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
			sameSource := (ended.Place.Backend != "" || ended.Place.Revision != 0) && c.symptom.sameCall(ended.symptom) && r != nil && r.Harmed >= minSourceShare*c.all.Harmed
			sameRejection := c.symptom == ended.symptom && c.Symptom.ofCredentials() && c.harmed < ended.harmed
			if c.Place.isEndpoint() && (sameSource || sameRejection) && !c.until.After(ended.until) {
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
		c.over, c.ending = true, endingUnseen
	}
	mild := c.all.share() < c.Usual+mildShare && c.Share < 2*mildShare
	if !c.over && mild && c.Rate == 0 && now.Sub(c.Onset) > min(max(c.Onset.Sub(g.First), established), time.Hour) {
		c.over, c.ending = true, endingMild
	}
	if c.over && !c.accepted && !c.Critical && c.Rate == 0 && (mild || (c.Share < majority && c.until.Sub(c.Onset) < time.Minute)) {
		c.teach()
	}
	if c.over && c.Rate == 0 && c.Symptom.ofCredentials() { // it accounts for the requests that consumers lack
		for p := range c.lockout.parts {
			p.Volume.fall = fall{}
		}
	}
	if !c.Critical && c.Rate == 0 && now.Sub(c.Onset) >= acceptAfter {
		c.accept(g, endingDay)
	}
}

// accept ends a cause, and makes its level usual.
func (c *cause) accept(g *group, ending string) {
	c.over = true
	c.accepted = true
	c.ending = ending
	if c.Rate > 0 {
		c.rebase(g)
		if ending != endingUsual {
			c.forgetEarlierDays(g)
		}
		return
	}
	c.subjects[g.profile] = &c.all
	for p, r := range c.subjects {
		switch {
		case r.Harmed == 0:
		case c.Symptom.Class != slow:
			t := p.tracker(c.symptom)
			if t == nil {
				t = p.newTracker(c.symptom)
				p.Trackers = append(p.Trackers, t)
			}
			all := ratio{max(r.Requests, p.Volume.Recent.perSecond()*c.seconds), r.Harmed * max(1, c.Share/c.all.share())}
			t.Usual = moments{Single: ratio{1, all.share()}.times(establishedRequests)}
			t.excursion = nil
			if c.Symptom.Class.mayBeStrangers() {
				p.Volume = volume{}
			}
		case p.Latency != nil && c.hits(r):
			*p.Latency = latency{}
		}
	}
}

// teach lets the subjects of a short or mild cause learn it.
func (c *cause) teach() {
	blocks := max(1, c.until.Sub(c.Onset).Seconds()/blockLength.Seconds())
	for p, r := range c.subjects {
		if t := p.tracker(c.symptom); t != nil {
			block := momentsOf(r.times(1 / blocks))
			t.Usual = t.Usual.plus(moments{*r, block.Pairs.times(blocks)})
		}
	}
}

// hits reports whether a subject has a fair part of the harm, and not only its usual failures.
func (c *cause) hits(r *ratio) bool {
	const (
		// This share is a fair part of any harm.
		fairShare = 0.2
		// The cause is known already, so a subject needs little evidence of its own.
		hitEvidence = 3
	)

	return r.Harmed > 0 && r.share() >= min(c.all.share()/clearRatio, fairShare) && r.share() >= min(2*c.Usual, (1+c.Usual)/2) &&
		(r.above(c.Usual) >= hitEvidence || r.share() >= nearlyAll)
}

// concentration returns how many times the share at the harmed endpoints exceeds that of the place.
// Thin traffic cannot tell which endpoints are spared.
func (c *cause) concentration() float64 {
	// With fewer harmed requests for each endpoint, the others may be spared by chance.
	const minHarmedEach = 3

	var hit ratio
	var n float64
	for p, r := range c.subjects {
		if p.Subject.isEndpoint() && c.hits(r) {
			hit, n = hit.plus(*r), n+1
		}
	}
	if hit.Harmed < max(minHarmedEach*n, 1) {
		return 1
	}
	return max(1, hit.share()/c.all.share())
}

// onSomeNodes returns how many times the share on the harmed nodes exceeds that of the place, if the others
// are plainly spared, and otherwise 0. A place names one node at most, and a zone has several.
func (c *cause) onSomeNodes() float64 {
	var hit ratio
	var afterwards ratio // of the nodes that have reported only the time after the harm
	var n float64
	for p, r := range c.subjects {
		switch {
		case p.Subject.Node == "":
		case c.hits(r):
			hit, n = hit.plus(*r), n+1
		case !c.last.IsZero() && !c.heard[p].Before(c.last):
			afterwards = afterwards.plus(*r)
		}
	}
	if c.Place.Revision != 0 || hit.Harmed < leastHarmed*n || !hit.spares(c.all.minus(hit).minus(afterwards)) {
		return 0
	}
	return hit.share() / c.all.share()
}

// A finding is what a cause looks like at one tick. It shares no memory with the judge.
type finding struct {
	cause
	// share is the harmed share at the harmed endpoints.
	share float64
	// reach is the part of its group's requests that it harms.
	reach    float64
	harmless bool
	// confined says that only its nodes are harmed.
	confined bool
	// isLate says that most of its harm has arrived late.
	isLate bool
	// isRestored says that the history has it from before a restart, and no timely report has shown it since.
	isRestored bool
	// flood is the digest of the flooder, if there is one.
	flood string
	// limits has the durations from which the requests to the harmed endpoints are slow.
	limits map[subject]float64
	// change is set by the Watcher.
	change change
	// endpoints, backends and nodes have the harmed ones, the worst first.
	endpoints, backends, nodes []hit
	consumers                  map[string]float64 // by digest
	// took and usually are durations of the worst endpoint in seconds, if it is slow.
	took, usually float64
	// status is the status of the latest harmed response.
	status int
}

// A hit is a subject with its requests per second.
type hit struct {
	subject
	ratio
}

func (c *cause) finding(g *group) finding {
	f := finding{share: min(1, c.Share*c.concentration()), consumers: map[string]float64{}, status: c.status, harmless: c.isHarmless()}
	f.cause = cause{
		Place: c.Place, Symptom: c.Symptom, Usual: c.Usual, Onset: c.Onset, Share: c.Share, Critical: c.Critical, Rate: c.Rate, NeverBegan: c.NeverBegan,
		id: c.id, harmed: c.harmed, until: cmp.Or(c.last, c.until), over: c.over, accepted: c.accepted, ending: c.ending, beginning: c.beginning, spread: c.spread,
	}
	if c.Rate > 0 {
		f.reach = min(1, c.Rate*c.Share/max(g.Volume.Level.perSecond(), c.Rate))
		c.describeSilence(&f)
		return f
	}
	f.reach = ratio{c.around, c.recent.Harmed}.share()
	f.limits = map[subject]float64{}
	f.harmed += (c.unseen-c.madeUp)*c.all.excess(c.Usual)/max(c.seconds, 1) - min(c.harmed, c.all.Harmed-c.all.excess(c.Usual))
	f.isLate = c.late > majority*c.harmed
	f.isRestored = c.unseen > 0 && c.harmed == c.late
	c.describeOthers(&f)
	// An endpoint that serves nothing can also have its usual rejections.
	if c.isTotal() && (c.Symptom.Class == failed || c.afterFirst.share() >= nearlyAll) {
		f.share = 1
	}
	if times := c.onSomeNodes(); times > 0 {
		f.confined = !f.isLate // Otherwise the requests of the others are of another time; see sparedOtherNodes.
		f.share = max(f.share, min(1, c.Share*times))
	}
	for p, r := range c.subjects {
		if !c.hits(r) {
			continue
		}
		h := hit{p.Subject, r.times(1 / max(c.seconds, 1))}
		switch {
		case h.isEndpoint():
			f.endpoints = append(f.endpoints, h)
			f.limits[h.subject] = p.Latency.Limit
		case h.Backend != "":
			f.backends = append(f.backends, h)
		case h.Node != "":
			f.nodes = append(f.nodes, h)
		case h.Consumer != "":
			f.consumers[h.Consumer] = max(c.consumers[p], r.Harmed)
		}
	}
	for _, list := range [][]hit{f.endpoints, f.backends, f.nodes} {
		slices.SortFunc(list, func(a, b hit) int { return cmp.Or(cmp.Compare(b.Harmed, a.Harmed), a.compare(b.subject)) })
	}
	f.backends = c.blamed(f.backends)
	if len(f.nodes) >= len(g.senders) {
		f.nodes = nil // none stands out
	}
	c.lockout.name(&f)
	if c.flooder != nil {
		f.flood = c.flooder.Subject.Consumer
		f.harmed = max(0, f.harmed-c.consumers[c.flooder])
		delete(f.consumers, f.flood)
	}
	if len(f.endpoints) > 0 && c.Symptom.Class == slow {
		if p := g.profiles[f.endpoints[0].subject]; p != nil && c.octaves[p].Requests > 0 {
			f.took = math.Exp2(c.octaves[p].Harmed / c.octaves[p].Requests)
			f.usually = p.Latency.Median
		}
	}
	return f
}

// blamed returns the harmed backends that are to blame. A cause at a node, a revision or a
// consumer shows at all their backends, and blames one only if it shows nowhere else.
func (c *cause) blamed(backends []hit) []hit {
	if c.Place.Backend != "" && !c.Symptom.ofCredentials() {
		return []hit{{subject: subject{Group: c.Place.Group, Backend: c.Place.Backend}}}
	}
	all := c.all.excess(c.Usual) / max(c.seconds, 1)
	blamed := 0.0
	for _, b := range backends {
		blamed += b.Harmed
	}
	switch {
	case blamed < all/2:
		return nil
	case c.Place.Node == "" && c.Place.Revision == 0 && c.Place.Consumer == "" && !c.Symptom.Class.mayBeStrangers(), len(backends) == 1:
		return backends
	}
	return nil
}
