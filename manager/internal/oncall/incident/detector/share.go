package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// memory is the time constant with which usual shares forget the past.
	memory = 6 * time.Hour
	// leastHarmed is the number of unusual requests from which harm matters.
	leastHarmed = 12.0
	// clumpTicks covers the reports that one short clump of failures can be part of.
	clumpTicks = 6
	// shortClump is how long the clumps of any subject may last within a block, and longClump those of a flaky backend.
	shortClump, longClump = 5500 * time.Millisecond, 8 * time.Second
	// undecidedFor is how long a rise that raises no alarm is kept from being learned.
	undecidedFor = 20 * time.Minute
)

// moments sums blocks of requests. Pairs counts the pairs of requests within a block, and so shows
// how much more often than by chance two of them are both harmed.
type moments struct{ Single, Pairs harm.Ratio }

func momentsOf(b harm.Ratio) moments {
	return moments{b, harm.Ratio{Requests: b.Requests * max(0, b.Requests-1), Harmed: b.Harmed * max(0, b.Harmed-1)}}
}

func (m moments) plus(o moments) moments {
	return moments{m.Single.Plus(o.Single), m.Pairs.Plus(o.Pairs)}
}

// weighted returns m as if its blocks had f times their requests.
func (m moments) weighted(f float64) moments { return moments{m.Single.Times(f), m.Pairs.Times(f * f)} }

// weightOf returns the weight with which a block of n requests joins m. A job would otherwise outweigh
// hours of ordinary traffic, and make its own shares usual.
func (m moments) weightOf(n float64) float64 {
	// A block of this size is no job, however thin the traffic is.
	const fullWeightRequests = 30

	if m.blocks() < youngBlocks {
		return 1
	}
	return min(1, max(2*m.Pairs.Requests/m.Single.Requests, fullWeightRequests)/n)
}

// variance returns the variance of the share between blocks, beyond chance.
func (m moments) variance() float64 { return max(0, m.Pairs.Share()-m.Single.Share()*m.Single.Share()) }

// blocks returns the number of equal blocks that would tell as much.
func (m moments) blocks() float64 {
	return m.Single.Requests * m.Single.Requests / max(m.Pairs.Requests+m.Single.Requests, 1)
}

// inBlock returns how many of n requests over a time share a block.
func inBlock(n float64, d time.Duration) float64 {
	return n * min(1, harm.BlockLength.Seconds()/max(d.Seconds(), 1))
}

// aged returns what is left of m after a time. Thin traffic keeps its last few hundred requests.
func (m moments) aged(d time.Duration) moments {
	f := max(decay(d, memory), min(1, establishedRequests/max(m.Single.Requests, 1)))
	return moments{m.Single.Times(f), m.Pairs.Times(f)}
}

// A chart is Page's cumulative sum for one size of a rise. It begins anew whenever it falls to zero.
type chart struct {
	harm.Ratio
	stretch
	usual  float64
	sum    float64
	last   time.Time // the latest tick with harm
	calm   float64   // evidence that the harm has ceased
	spread float64   // the harmed requests that are not at the most harmed endpoint
	known  float64   // the harmed requests that have a consumer
	peak   float64   // the most harmed requests within clumpTicks
	// backlog is how much longer the harm has lasted than its ticks show.
	backlog time.Duration
}

// An excursion lasts while a chart is above zero. Its requests are learned if it ends without an alarm.
type excursion struct {
	charts [3]chart
	usual  float64
	held   moments
	began  time.Time

	ticks    [clumpTicks]float64 // harmed requests by tick
	lastTick int64
}

// A tracker tests whether one symptom has become unusually frequent at one subject.
type tracker struct {
	Symptom harm.Symptom
	Usual   moments

	symptom     *harm.Symptom
	step, known float64 // harmed requests since the last tick, and those of them with a consumer
	block       float64 // those of the subject's block
	// lead is the endpoint with most of the recent harm, by a majority vote. spread counts the step's
	// harmed requests at others.
	lead          *profile
	votes, spread float64
	// like is the tracker of a larger subject that fails in the same way, or nil.
	like *tracker
	// excused is the share that strangers cause at present.
	excused   float64
	excursion *excursion
	// isVital says that its subject is an endpoint with that mark.
	isVital bool
}

// expected returns the highest share that the usual traffic makes plausible.
func (t *tracker) expected() float64 {
	const (
		// A subject borrows the share of its like only while its own history could hide this many harmed
		// requests.
		borrowedHarm = 8
		// A share of 1 would leave nothing to test against.
		maxExpectedShare = 0.999
		// A tenth of slow requests must stand out at a vital endpoint, unless its history has that many.
		leastOfVital = 0.02
	)

	if t.excursion != nil {
		return t.excursion.usual
	}
	first, least := priorOf(&t.Symptom)
	if t.isVital {
		least = min(least, leastOfVital)
	}
	u := t.Usual.Single
	p := max((u.Harmed+math.Sqrt(u.Harmed)+1)/(u.Requests+1/first), least, t.excused)
	if t.like != nil {
		p = max(p, min(t.like.Usual.Single.Share(), (2*u.Harmed+borrowedHarm)/(u.Requests+1)))
	}
	if t.Symptom.Class == harm.Failed {
		return min(p, harm.Majority) // no history can excuse a majority of failures
	}
	return min(p, maxExpectedShare)
}

func (t *tracker) isFlaky() bool {
	// This is twice the least share of failures that is ever assumed.
	const flakyShare = 0.002
	return t.Usual.Single.Share() >= flakyShare
}

// mayClump reports whether a flaky subject's failures come together, or its traffic is too thin to tell.
func (t *tracker) mayClump() bool {
	// Failures may clump if one of them raises the share of its block by this much.
	const minClumping = 0.02

	u := t.Usual
	return t.isFlaky() && u.variance()/u.Single.Share()+u.blocks()/u.Single.Requests >= minClumping
}

// dispersion returns how many times the variance of n requests over a time exceeds that of
// independent ones. Until there is enough history, a share is assumed to vary by its own size.
func (t *tracker) dispersion(n float64, d time.Duration) float64 {
	const (
		// A large share does not vary by its own size.
		maxAssumedSwing = 0.05
		// Even a calm backend has blocks with a few failures.
		minCallSwing = 0.015
		// The assumed variance begins at about twice the square of the swing, and falls with the history to
		// lastingDoubt times that square.
		lastingDoubt = 0.2
		youngDoubt   = 20
		// The measured variance is itself an estimate, and the share of strangers varies on top of it.
		varianceMargin   = 1.5
		strangerVariance = 0.02
		// The error of the history counts in full from a share of 1/sampleDoubt on. Below that, expected has
		// a margin for it.
		sampleDoubt = 4
	)

	p := t.expected()
	varies := min(p, maxAssumedSwing)
	if t.Symptom.OfCall() { // their prior is generous already
		varies = min(varies, max(2*t.Usual.Single.Share(), minCallSwing))
	}
	assumed := varies * varies * (lastingDoubt + youngDoubt/(t.Usual.blocks()+youngBlocks))
	variance := t.Usual.variance()
	if t.like != nil {
		variance = max(variance, t.like.Usual.variance()*min(1, p/max(t.like.Usual.Single.Share(), harm.Tiny)))
	}
	variance = varianceMargin*variance + assumed + strangerVariance*t.excused*t.excused*(1-t.excused)
	dispersion := 1 + max(0, inBlock(n, d)-1)*min(longClump.Seconds()/harm.BlockLength.Seconds(), variance/(p*(1-p)))
	if first, _ := priorOf(&t.Symptom); first == 1 { // only the history says what is usual, and it is a sample too
		dispersion += n / (2*t.Usual.Single.Requests + 1) * min(1, sampleDoubt*p)
	}
	return dispersion
}

// observe takes the requests that were reported to a subject since the last tick. It learns from the untested
// ones, but leaves them out of its charts.
func (t *tracker) observe(p *profile, untested harm.Ratio, seconds float64, now time.Time) {
	const (
		// The first chart is tuned for the smallest share that matters, and the last for an outage.
		smallFactor = 2.5
		smallMargin = 0.01
		// The middle chart is tuned for middleShare. As the usual share grows, it moves halfway between the
		// others.
		middleShare = 0.2
		middleSlope = 4
	)

	r := harm.Ratio{Requests: max(p.step.requests, t.step), Harmed: t.step}.Minus(untested)
	known, spread := t.known, t.spread
	t.block += t.step
	t.step = 0
	t.known = 0
	t.spread = 0
	e := t.excursion
	usual := t.expected()
	if e == nil {
		if r.Share() <= usual {
			return
		}
		e = &excursion{usual: usual, began: now}
	}
	clump := e.clump(now, r.Harmed)
	large := usual + outageShare*(1-usual)
	small := min(smallFactor*usual+smallMargin, (1+usual)/2)
	t.excursion = nil
	for i, raised := range [...]float64{small, max(usual+middleShare*(1-usual), (small+large)/2*min(1, middleSlope*usual)), large} {
		c := &e.charts[i]
		if c.sum == 0 {
			// A subject that was silent already has no requests to lose.
			*c = chart{stretch: p.Volume.stretch(min(p.Volume.before(), harm.PartEvidence/p.dry), now), usual: usual}
		}
		c.sum = max(0, c.sum+r.Evidence(raised, usual))
		if c.calm = max(0, c.calm+r.Evidence(usual, min(max(c.Share(), usual), (1+usual)/2))); c.calm >= recoveryEvidence {
			c.sum = 0 // it was a clump
		}
		if c.sum > 0 {
			c.spread += spread
			c.Ratio, c.known = c.Plus(r), c.known+known
			c.add(p.step, seconds, now)
			if r.Harmed > 0 {
				c.last = now
			}
			c.peak = max(c.peak, min(clump, c.Harmed))
			t.excursion = e
		}
	}
	if t.excursion == nil {
		t.Usual = t.Usual.plus(e.held)
	}
}

// highest returns the chart with the highest sum.
func (e *excursion) highest() *chart {
	c := &e.charts[0]
	for i := range e.charts {
		if e.charts[i].sum > c.sum {
			c = &e.charts[i]
		}
	}
	return c
}

// clump adds a tick's harmed requests, and returns those of the last clumpTicks.
func (e *excursion) clump(now time.Time, harmed float64) (sum float64) {
	n := now.UnixNano() / int64(harm.Tick)
	for i := max(e.lastTick+1, n-clumpTicks+1); i <= n; i++ {
		e.ticks[i%clumpTicks] = 0
	}
	e.ticks[n%clumpTicks] = e.ticks[n%clumpTicks] + harmed
	e.lastTick = n
	for _, v := range e.ticks {
		sum += v
	}
	return sum
}

// learn ends a block of the subject's requests. owned says that a cause has taken some of them.
func (t *tracker) learn(requests, weight float64, owned bool, length time.Duration, now time.Time) {
	const (
		// With 95 % confidence, a count of zero has a mean below this.
		zeroCountBound = 3
		// An excursion is learned only if it has had enough requests to raise an alarm.
		minUndecidedRequests = 100
	)

	b := harm.Ratio{Requests: max(requests, t.block), Harmed: t.block}
	t.block = 0
	switch e := t.excursion; {
	case t.excused > 0 && owned:
	case t.excused > 0:
		// Once the strangers are gone, a rise to their share must be seen again.
		if upper := (b.Harmed + noiseDeviations*math.Sqrt(b.Harmed) + zeroCountBound) / max(b.Requests, 1); upper < t.excused {
			t.excused = b.Share()
			if upper < 2*t.Usual.Single.Share() || b.Harmed == 0 {
				t.excused = 0
			}
		}
	case e != nil:
		if e.held = e.held.plus(momentsOf(b).weighted(weight)); now.Sub(e.began) > undecidedFor && e.held.Single.Requests > minUndecidedRequests {
			t.Usual, t.excursion = t.Usual.plus(e.held), nil
		}
	default:
		t.Usual = t.Usual.aged(length).plus(momentsOf(b).weighted(weight))
	}
}

// alarm returns the chart with the most evidence, if that is enough and its harm matters.
func (t *tracker) alarm(now time.Time) (best *chart, evidence float64) {
	e := t.excursion
	for i := range e.charts {
		c := &e.charts[i]
		if c.sum < harm.AlarmEvidence {
			continue
		}
		span := now.Sub(c.onset) + c.backlog
		dispersion := t.dispersion(c.Requests, span+harm.ExportInterval)
		if v := c.sum / dispersion; v >= max(harm.AlarmEvidence, evidence) && t.matters(c.Ratio) && c.lasts(c.last.Sub(c.onset)+c.backlog, e.usual, dispersion) &&
			!t.hadLuck(c, span+harm.ExportInterval, dispersion) {
			best, evidence = c, v
		}
	}
	return best, evidence
}

// hadLuck reports whether a short history can have missed a share that is usual after all. It is only a
// sample, and a few calm blocks do not rule out short outages, unless the harm has been even for a minute.
// No such doubt extends to a sixth of the requests.
func (t *tracker) hadLuck(c *chart, d time.Duration, dispersion float64) bool {
	const (
		// Harm is even if its worst reports have at most one of evenParts of it, and maxPeakFactor times the
		// mean.
		evenParts     = 3.5
		maxPeakFactor = 3
		// Calls are taken to be this correlated within a block, until the history shows otherwise.
		unseenClumping = 0.06
		// The history counts as if it had one more harmed request in luckRequests. No history is that wrong
		// about maxLuckyShare.
		maxLuckyShare = 1. / 6
		luckRequests  = 20
	)

	r := c.Ratio
	mean := c.Harmed * float64(clumpTicks*harm.Tick) / float64(d)
	if even := d >= time.Minute && c.peak <= min(c.Harmed/evenParts, maxPeakFactor*mean); t.Symptom.OfCall() && !even {
		dispersion = max(dispersion, inBlock(r.Requests, d)*unseenClumping*math.Exp(-t.Usual.blocks()/youngBlocks))
	}
	return r.Share() < maxLuckyShare && r.Differs(t.Usual.Single.Plus(harm.Ratio{Requests: luckRequests, Harmed: 1}))/dispersion < harm.AlarmEvidence
}

// matters reports whether enough requests are harmed, and twice as many as usual.
func (t *tracker) matters(r harm.Ratio) bool {
	// Latency has a long tail, so a small share of slow requests is no incident.
	const minSlowShare = 0.2

	usual, least := t.expected(), leastHarmed
	if r.Share() >= outageShare {
		least /= 2
	}
	isSlowEnough := r.Share() >= minSlowShare || (t.isVital && r.Share() >= importance.VitalShare)
	return r.Excess(usual) >= least && r.Share() >= min(2*usual, (1+usual)/2) && (t.Symptom.Class != harm.Slow || isSlowEnough)
}

// lasts reports whether the harm is more than one short clump: it adds up to over five seconds of
// outage, or it shows without its worst reports too.
func (c *chart) lasts(span time.Duration, usual, dispersion float64) bool {
	const (
		// In a short span, the worst reports must not be taken to have all requests.
		minRestShare = 0.25
		// The rest only has to confirm the alarm, so it needs a few requests, a part of the peak and a part
		// of the evidence.
		minRestHarmed     = 3
		peakParts         = 6
		restEvidenceParts = 4
	)

	if span < harm.ExportInterval-harm.Tick {
		return false
	}
	if (c.Share()-usual)/(1-usual)*(span+harm.ExportInterval).Seconds() >= shortClump.Seconds() {
		return true
	}
	rest := harm.Ratio{Requests: c.Requests * max(minRestShare, 1-float64(clumpTicks*harm.Tick)/float64(span+harm.Tick)), Harmed: c.Harmed - c.peak}
	return rest.Harmed >= max(minRestHarmed, c.peak/peakParts) && rest.Above(usual)/dispersion >= harm.AlarmEvidence/restEvidenceParts
}

// excuse takes a chart's share for the work of strangers.
func (t *tracker) excuse(c *chart) {
	later := c.telling()
	others := 1 - (c.whole.admitted+c.Harmed)/c.Requests
	t.excused = min(max(c.Share(), 1-later.admitted/max(later.requests, 1)-others), harm.AllShare)
	t.excursion = nil
}

// decay returns the weight that is left to a value after d.
func decay(d, constant time.Duration) float64 {
	return math.Exp(-max(0, d.Seconds()) / constant.Seconds())
}

// priorOf returns the share that is plausible without any history, and the least that is ever assumed.
func priorOf(s *harm.Symptom) (first, least float64) {
	const (
		// A healthy service seldom fails more often than this.
		firstFailed = 0.05
		// Clients can give up many requests to a healthy service, and always cause a few symptoms.
		firstAbandoned = 0.4
		leastOfClients = 0.002
		// By its definition, the limit makes some requests slow. It is an estimate, so that share gets a
		// margin.
		slowMargin = 1.2
	)

	switch s.Class {
	case harm.Failed, harm.Incomplete:
		return firstFailed, harm.BaseShare
	case harm.Abandoned:
		return firstAbandoned, leastOfClients
	case harm.Slow:
		return 1, slowMargin * (1 - slowQuantile)
	}
	return 1, leastOfClients
}
