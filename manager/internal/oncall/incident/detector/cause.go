package detector

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A cause follows a harm.Cause. While it lasts, it owns those requests: they raise no other alarm, and are
// not learned.
type cause struct {
	harm.Cause

	beginning harm.Beginning
	absence   absenceState
	// last is the end of the latest report with its harm.
	last time.Time
	// relapse is the end of the latest report with harm during a recovery. It counts if it undoes the recovery.
	relapse time.Time
	// firstEnd is the end of the first report with harm.
	firstEnd time.Time
	// gap is the time of a report since the last tick that makes up for lost exports, or zero.
	gap lateHarm
	// mayBeClump says that it may still be one of its backend's usual bursts.
	mayBeClump bool
	// isImminent is that of its finding, and isReported says that it has had one.
	isImminent, isReported bool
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
	// earlierSeconds is the time in which those came.
	earlierSeconds float64
	// all and subjects have the requests of the place, over seconds.
	all      harm.Ratio
	subjects map[*profile]*harm.Ratio
	seconds  float64
	// heard has the start of each node's first report among them.
	heard map[*profile]time.Time
	// lagging has the end of each node's last report among them, if that was long.
	lagging map[*profile]time.Time
	// otherFailures counts the requests of each node that have failed for another reason.
	otherFailures map[*profile]float64
	octaves       map[*profile]harm.Ratio // sums the recent durations of slow requests, by endpoint

	step, recent  harm.Ratio
	recentSeconds float64
	around        float64 // the recent requests of its group
	recovery      float64 // evidence that it has ended
	least, back   float64 // the lowest rate of the other requests, and the evidence that theirs is as before
	idle          float64 // seconds without a request
	spared        float64 // requests since the last harmed one
	// recovering has the served and the harmed requests of its harmed endpoints since recovery began to rise.
	recovering harm.Ratio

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
	c.beginning.Seen = timerange.Later(c.beginning.Seen, c.Onset)
	c.forget()
}

// forget drops what is known of the place's requests.
func (c *cause) forget() {
	c.all = harm.Ratio{}
	c.step = harm.Ratio{}
	c.subjects = map[*profile]*harm.Ratio{}
	c.heard = map[*profile]time.Time{}
	c.lagging = map[*profile]time.Time{}
	c.otherFailures = map[*profile]float64{}
	c.octaves = map[*profile]harm.Ratio{}
	c.recovery = 0
	c.recovering = harm.Ratio{}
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
	if !selected || c.ignores(p, r) {
		return
	}
	if r.failsOtherwiseThan(c.symptom) {
		c.otherFailures[p.node] += r.n
	}
	if harmed && c.isAnotherFailure(p, r) {
		c.idle = 0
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
			c.relapse = timerange.Later(c.relapse, p.until)
		}
		if c.Symptom.Class == harm.Slow {
			c.octaves[r.endpoint] = c.octaves[r.endpoint].Times(octaveDecay).Plus(harm.Ratio{Requests: r.n, Harmed: r.n * float64(r.octave)})
		}
	}
	c.noteRecovering(r, add)
	c.step = c.step.Plus(add)
	c.all = c.all.Plus(add)
	c.heard[p.node] = timerange.Earlier(cmp.Or(c.heard[p.node], p.since), p.since)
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

// ignores reports whether a row of the place says nothing about a cause. A bot's rejections must not make an outage
// look partial.
func (c *cause) ignores(p *report, r *row) bool {
	s := r.symptom
	if s == c.symptom {
		return false
	}
	hasReachedNoBackend := s != nil && c.Symptom.OfCall() && s.OfCredentials() && r.backend == nil
	isOfStrangers := s != nil && r.ofStrangers()
	return hasReachedNoBackend || isOfStrangers || p.isSpoolBefore(c.beginning.Since)
}

// isAnotherFailure reports whether the requests of a row fail in a way that no cause has. They show no recovery.
func (c *cause) isAnotherFailure(p *report, r *row) bool {
	if r.symptom == nil || r.symptom.Class != harm.Failed || c.Symptom.Class != harm.Failed {
		return false
	}
	return !slices.ContainsFunc(p.group.causes, func(o *cause) bool {
		_, harmed := p.selects(&o.Place, r)
		return o.symptom == r.symptom && harmed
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
	c.firstEnd = timerange.Earlier(cmp.Or(c.firstEnd, p.until), p.until)
	c.last = timerange.Later(c.last, p.until)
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
	// After a restart, usualAt has the lower share that the trackers have learned during the cause.
	const forgottenFactor = 1.5

	if c.Place.IsEndpoint() || c.Place == p.Subject {
		return false
	}
	usual := c.usualAt[p]
	isNoMore := r.Above(usual) < harm.PartEvidence/2 || r.Share() < forgottenFactor*usual
	return usual > c.Usual && isNoMore && r.Share() < harm.NearlyAll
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

// hasComeAtItsEnd reports whether a node has begun to report only with the latest harm, as one of a fix does.
func (c *cause) hasComeAtItsEnd(node *profile) bool {
	first := c.heard[node]
	return first.After(c.firstEnd) && c.last.Sub(first) <= harm.ExportInterval
}

// awaitsHarmedNode reports whether only some nodes have the harm, and the next long report of one is not due yet.
// The successes of the others show no recovery.
func (c *cause) awaitsHarmedNode(g *group, now time.Time) bool {
	for node, until := range c.lagging {
		s, r := g.senders[node.Subject.Node], c.subjects[node]
		isAwaited := s != nil && !until.Before(c.last) && now.Sub(until) <= s.interval+2*harm.Tick
		if isAwaited && r != nil && c.hits(r) {
			return c.onSomeNodes() > 0
		}
	}
	return false
}

// onSomeNodes returns how many times the share on the harmed nodes exceeds that of the place, if the others
// are plainly spared, and otherwise 0. A place names one node at most, and a zone has several.
func (c *cause) onSomeNodes() float64 {
	var hit harm.Ratio
	var otherTime harm.Ratio // of the nodes that have reported only the time before or after the harm, or other failures
	var n float64
	for p, r := range c.subjects {
		switch {
		case p.Subject.Node == "":
		case c.hits(r):
			hit, n = hit.Plus(*r), n+1
		case !c.last.IsZero() && !c.heard[p].Before(c.last),
			c.hasComeAtItsEnd(p), c.isLagging(p), c.otherFailures[p] > failingShare*r.Requests:
			otherTime = otherTime.Plus(*r)
		}
	}
	if c.Place.Revision != 0 || hit.Harmed < leastHarmed*n || !hit.Spares(c.all.Minus(hit).Minus(otherTime)) {
		return 0
	}
	return hit.Share() / c.all.Share()
}
