package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/strangers"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A flow counts a subject's requests.
type flow struct {
	requests float64
	// admitted leaves out the rejections that strangers may have caused.
	admitted float64
	// troubled counts the admitted requests that were not served well.
	troubled float64
	// owned counts the other requests that a cause owns.
	owned float64
}

func (f flow) plus(o flow) flow {
	return flow{f.requests + o.requests, f.admitted + o.admitted, f.troubled + o.troubled, f.owned + o.owned}
}

// A pace is a decaying count over a decaying time.
type pace struct{ Count, Seconds float64 }

func (r pace) perSecond() float64 { return r.Count / max(r.Seconds, 1) }

// add adds n requests within some seconds. It forgets with a time constant, but slowly enough to
// hold the least count.
func (r *pace) add(n, seconds float64, constant time.Duration, least float64) {
	// An older rate is that of another time of the day.
	const maxMemorySeconds = 6 * 3600

	span := min(max(constant.Seconds(), least*r.Seconds/max(r.Count, harm.Tiny)), maxMemorySeconds)
	f := 1 - min(1, seconds/span)
	r.Count = r.Count*f + n
	r.Seconds = r.Seconds*f + seconds
}

// busy measures the rate that a typical request meets. Pauses do not change it.
type busy struct{ Pairs, Seconds float64 }

func (b *busy) add(n, seconds float64) {
	const (
		// The pace remembers about busyRequests, and one burst replaces only a part of it.
		busyRequests     = 2000
		maxBusyForgotten = 0.1
	)

	left := 1 - min(n/busyRequests, maxBusyForgotten)
	b.Pairs = b.Pairs*left + n*max(0, n-1)
	b.Seconds = b.Seconds*left + n*seconds
}

func (b busy) perSecond() float64 { return b.Pairs / max(b.Seconds, 1) }

// volume follows the rate of a subject's admitted requests, and tests whether it has fallen.
//
// Its clock is the time that the group's reports cover. Missing telemetry is therefore not taken for
// missing traffic.
type volume struct {
	// Recent covers about a minute, Level ten, Long forty and Day six hours. The last three rise slowly,
	// so a burst does not set them.
	Recent, Level, Long, Day pace
	// Rejected is the recent rate of the other requests.
	Rejected pace
	// Deviation sums the squares by which blocks have differed from Level beyond chance, and Weight
	// those of their expected counts.
	Deviation, Weight, Blocks float64
	// Pauses has the two longest recent times without a request, in seconds, that chance does not explain.
	Pauses [2]float64
	// PausedAt is the rate at the last of them. Those of a night say nothing about the day.
	PausedAt float64
	Busy     busy

	// usual is the rate at this hour on earlier days like this one, if hasUsual is set.
	usual    float64
	hasUsual bool
	block    pace
	fall     fall
}

// A stretch is a subject's flow since an onset, and its rates before.
type stretch struct {
	// later leaves out each node's first report, which began before the onset.
	whole, later   span
	onset          time.Time
	rate, rejected float64
}

// A span is the flow within some seconds.
type span struct {
	flow
	seconds float64
}

func (v *volume) stretch(rate float64, now time.Time) stretch {
	return stretch{onset: now, rate: rate, rejected: (v.Rejected.Count + 2*math.Sqrt(v.Rejected.Count)) / max(v.Rejected.Seconds, 1)}
}

func (s *stretch) add(step flow, seconds float64, now time.Time) {
	s.whole = span{s.whole.plus(step), s.whole.seconds + seconds}
	if now.Sub(s.onset) >= harm.ExportInterval {
		s.later = span{s.later.plus(step), s.later.seconds + seconds}
	}
}

// telling returns the later span once that is long enough, and otherwise the whole.
func (s *stretch) telling() span {
	// A span in which fewer requests were expected cannot show a loss.
	const minLaterRequests = 8

	if s.rate*s.later.seconds >= minLaterRequests && s.later.seconds >= (harm.ExportInterval/2).Seconds() {
		return s.later
	}
	return s.whole
}

// lost returns the admitted requests that are missing, and loss their recent part of the expected ones.
func (s *stretch) lost() float64 { return max(0, s.rate*s.whole.seconds-s.whole.admitted) }

func (s *stretch) loss() float64 {
	t := s.telling()
	return max(0, 1-t.admitted/max(s.rate*t.seconds, harm.Tiny))
}

// added returns the rejections within a span beyond their earlier rate.
func (s *stretch) added(t span) float64 { return max(0, t.requests-t.admitted) - s.rejected*t.seconds }

// maxHeld bounds the blocks of a fall.
const maxHeld = 10

// A fall is Page's cumulative sum for a loss of requests.
type fall struct {
	stretch
	sum float64
	// recent is the rate of the last minute before it, and tested what it had lost when it was last compared with rejections.
	recent, tested float64
	// dry is the time in seconds since a request was admitted.
	dry float64
	// held has its first blocks. They are learned if it ends without a cause.
	held []pace
}

// leftByFall returns the part of a subject's requests that its fall is tuned for. A consumer may be
// locked out on one instance of two.
func leftByFall(s harm.Subject) float64 {
	const (
		// This is a little less than one instance of two.
		leftOfConsumer = 0.45
		// The test then finds both a total loss and one of over half.
		leftOfOthers = 0.3
	)

	if s.Consumer != "" {
		return leftOfConsumer
	}
	return leftOfOthers
}

// beganAbout reports whether a fall began at a time, as far as its rate can tell.
func (f *fall) beganAbout(t time.Time) bool {
	return f.onset.Sub(t).Abs().Seconds() <= 2*harm.ExportInterval.Seconds()+longGap/f.rate
}

// skipPauses lets a fall begin after the last request.
func (f *fall) skipPauses(last time.Time) {
	f.onset = last.Add(harm.Tick)
	f.whole = span{seconds: f.dry}
	f.later = span{}
	f.tested = 0
	f.sum = min(f.sum, f.lost()/2)
}

// isRecent reports whether the rate before a fall still says what to expect.
func (f *fall) isRecent() bool {
	// The rows that are kept must still show some time before the fall.
	const maxFallLength = keepRows * 2 / 3
	return f.whole.seconds <= maxFallLength.Seconds()
}

// before returns the rate that the next minutes are expected to have.
func (v *volume) before() float64 {
	// A recent rate further above the level is unlikely to last.
	const overLevel = 1.1

	if v.Level.Seconds == 0 {
		return v.Recent.perSecond()
	}
	return min(v.Recent.perSecond(), overLevel*v.Level.perSecond(), burstFactor*v.Long.perSecond())
}

// expected returns the rate from which a fall counts. It follows a decline that has gone on for long,
// as in an evening. It takes some history to tell that from a slow fall.
func (v *volume) expected() float64 {
	const (
		// A shorter history cannot show a trend.
		minTrendBlocks = 30
		// A smaller difference between the two rates is noise.
		declineFactor = 1.05
	)

	level := v.Level.perSecond()
	if v.Blocks < minTrendBlocks {
		return min(level, v.Recent.perSecond())
	}
	if long := v.Long.perSecond(); long > declineFactor*level {
		return level * math.Sqrt(level/long)
	}
	return level
}

// variation returns the square of the relative amount by which the rate varies between blocks.
func (v *volume) variation() float64 {
	const (
		// A new subject counts as having varied by 18 % in priorBlocks, and no rate is trusted to better
		// than 7 %.
		minVariation   = 0.005
		priorDeviation = 0.1
		priorBlocks    = 3
	)

	seen := max(0, v.Deviation) / max(v.Weight, harm.Tiny)
	return max(minVariation, (seen*v.Blocks+priorDeviation)/(v.Blocks+priorBlocks))
}

// isSteady reports whether the traffic seldom pauses, and is not mostly that of a passing job.
func (v *volume) isSteady() bool {
	// A steady rate varies by less than half between blocks.
	const maxSteadyVariation = 0.25

	return v.variation() < maxSteadyVariation && v.isEstablished() && !v.pauses()
}

func (v *volume) isEstablished() bool {
	// A recent rate this far above the expected one was a job.
	const maxRecentFactor = 5

	return v.fall.rate <= 2*max(v.Day.perSecond(), v.usual) && v.fall.recent <= maxRecentFactor*v.fall.rate
}

// hasDriedUp reports whether traffic that is thin or uneven has stayed away for longer than it pauses.
func (v *volume) hasDriedUp() bool {
	f := &v.fall
	return f.rate*f.dry >= leastDry && f.dry >= min(max(2*v.Pauses[1], harm.BlockLength.Seconds()), established.Seconds()/2) && v.isEstablished()
}

// pauses reports whether the requests have stopped and come back more than once.
func (v *volume) pauses() bool { return v.fall.rate*v.Pauses[1] >= pauseEvidence }

func (v *volume) addPause(seconds float64) {
	v.PausedAt = v.Level.perSecond()
	v.Pauses = [2]float64{max(v.Pauses[0], seconds), max(v.Pauses[1], min(v.Pauses[0], seconds))}
}

// isSilent reports whether most of the traffic is missing, and that is no pause.
func (v *volume) isSilent() bool {
	return v.fall.loss() >= outageShare && v.fallen() >= pauseEvidence && v.isSteady()
}

// evidence is the log-likelihood ratio of n requests under a mean of a against one of b. Counts are
// negative binomial, and the blocks of a long time count as three at most.
func (v *volume) evidence(n, a, b, seconds float64) float64 {
	k := 1 / v.variationOver(seconds)
	return strangers.Likelihood(n, a, k) - strangers.Likelihood(n, b, k)
}

func (v *volume) variationOver(seconds float64) float64 {
	// Rates drift, so more blocks than this do not average out further.
	const maxIndependentBlocks = 3

	return v.variation()/min(max(seconds/harm.BlockLength.Seconds(), 1), maxIndependentBlocks) + 1/max(v.Level.Count, v.Recent.Count, 1)
}

// shortfall returns the evidence that n requests at random times are fewer than expected.
func shortfall(n, expected float64) float64 {
	if n >= expected {
		return 0
	}
	return expected - n + n*math.Log(max(n, harm.Tiny)/expected)
}

// fallen returns the evidence of the present fall.
func (v *volume) fallen() float64 {
	if f := &v.fall; f.sum > fallEvidence {
		t := f.telling()
		return v.evidence(t.admitted, min(t.admitted, f.rate*t.seconds), f.rate*t.seconds, t.seconds)
	}
	return 0
}

// observe takes the requests of reports that cover some seconds. left is the part of them that a fall leaves.
func (v *volume) observe(step flow, seconds, left float64, now time.Time) {
	const (
		// The recent rate rests on this many requests, which makes it exact to 13 %.
		minRecentRequests = 60
		// The rate of rejections may be rougher.
		minRejectedRequests = 10
		// A fall has had its chance after holdSeconds, if holdRequests were expected in that time.
		holdSeconds  = 300
		holdRequests = 40
	)

	if v.Recent.Seconds == 0 && step.requests == 0 {
		return // its time begins with its next request
	}
	f := &v.fall
	if f.sum == 0 {
		for _, b := range f.held {
			v.learn(b)
		}
		*f = fall{stretch: v.stretch(v.expected(), now), recent: v.Recent.perSecond()}
	}
	if f.sum = max(0, f.sum+step.admitted*math.Log(left)+(1-left)*f.rate*seconds); f.sum > 0 {
		f.add(step, seconds, now)
	}
	if step.admitted == 0 {
		f.dry += seconds
	} else if dry := f.dry; dry > 0 {
		f.dry = 0
		if f.rate*dry >= pauseEvidence {
			v.addPause(dry)
		}
	}
	v.Recent.add(step.admitted, seconds, time.Minute, minRecentRequests)
	v.Rejected.add(max(0, step.requests-step.admitted), seconds, time.Minute, minRejectedRequests)
	v.block.Count += step.admitted
	v.block.Seconds += seconds
	// The first blocks are short, so that one report is enough to begin with.
	if v.block.Seconds < min(max(v.Level.Seconds/2, harm.ExportInterval.Seconds()-1), harm.BlockLength.Seconds()) {
		return
	}
	// A fall is not learned before it has had the time to raise an alarm.
	if f.sum > fallEvidence && (f.whole.seconds < holdSeconds || f.rate*f.whole.seconds < holdRequests || (f.dry > harm.BlockLength.Seconds() && f.isRecent())) {
		if len(f.held) < maxHeld {
			f.held = append(f.held, v.block)
		}
		v.block = pace{}
		return
	}
	v.learn(v.block)
	v.block = pace{}
	if f.sum > fallEvidence {
		v.Level = pace{v.Recent.perSecond() * v.Level.Seconds, v.Level.Seconds}
		perBlock := f.lost() * harm.BlockLength.Seconds() / f.whole.seconds
		v.Deviation += perBlock * perBlock
		*f = fall{}
	}
}

func (v *volume) learn(b pace) {
	const (
		// The level jumps to a known rate that is this many times higher, instead of creeping there.
		returnFactor = 1.5
		// The variation changes with the time of the day, so it forgets within hours.
		variationSeconds = 3 * 3600
		// A younger level cannot tell what a burst is.
		youngLevelSeconds = 5 * 60
		// The level is exact to 7 %, and follows the curve of a day.
		levelMemory   = 10 * time.Minute
		levelRequests = 200
		// The long rate is four times as slow, so that its ratio to the level shows a trend.
		longMemory   = 40 * time.Minute
		longRequests = 800
		// The rate of the day outlasts a job.
		dayMemory = 6 * time.Hour
	)

	// Traffic that returns after a pause or an outage is no burst.
	if back := min(v.Recent.perSecond(), v.Long.perSecond(), v.Day.perSecond()); back > returnFactor*v.Level.perSecond() && v.fall.sum <= fallEvidence {
		v.Level.Count = back * v.Level.Seconds
	}
	// Nor is the traffic of a morning.
	if back := min(v.Recent.perSecond(), v.usual); back > returnFactor*v.Level.perSecond() && v.fall.sum <= fallEvidence {
		v.expect(back)
	}
	if v.Level.perSecond() > harm.ClearRatio*v.PausedAt {
		v.Pauses = [2]float64{}
	}
	n := b.Count
	expected := v.Level.perSecond() * b.Seconds
	if v.Level.Seconds >= harm.BlockLength.Seconds()/2 {
		left := 1 - b.Seconds/variationSeconds
		// A burst says little about how far the rate can fall, so only low blocks count, twice.
		d := max(0, expected-n)
		v.Deviation = v.Deviation*left + 2*d*d - expected
		v.Weight = v.Weight*left + expected*expected
		v.Blocks = v.Blocks*left + 1
		v.Pauses = [2]float64{v.Pauses[0] * left, v.Pauses[1] * left}
	}
	if v.Level.Seconds > youngLevelSeconds {
		n = min(n, burstFactor*expected+noiseDeviations*math.Sqrt(expected)+1)
	}
	v.Level.add(n, b.Seconds, levelMemory, levelRequests)
	v.Long.add(n, b.Seconds, longMemory, longRequests)
	v.Day.add(n, b.Seconds, dayMemory, 0)
}

// expect takes a rate for that of the last minutes.
func (v *volume) expect(rate float64) {
	// The rate weighs as much as two minutes, so that real traffic soon replaces it.
	const secondsPerMinute = 60

	v.Level = pace{rate * 2 * secondsPerMinute, 2 * secondsPerMinute}
	v.Recent, v.Long = v.Level, v.Level
}

// lower stops expecting a rate of requests.
func (v *volume) lower(rate float64) {
	for _, r := range [...]*pace{&v.Recent, &v.Level, &v.Long} {
		r.Count = max(0, r.Count-rate*r.Seconds)
	}
	v.fall = fall{}
}

// sample returns what tells whether a chart's rejections took the place of admitted requests.
func (v *volume) sample(c *chart) strangers.Sample {
	// Far more added requests than the chart has seen belong to another symptom.
	const maxAddedFactor = 1.5

	t := c.telling()
	// Rejections of another kind may have ended as these began.
	own := c.Harmed * t.requests / c.Requests
	added := max(c.added(t), own-2*c.usual*(c.rate+c.rejected)*t.seconds)
	return strangers.Sample{
		Expected: c.rate * t.seconds, Admitted: t.admitted + t.owned, Added: min(added, maxAddedFactor*own),
		Variation: v.variationOver(t.seconds),
	}
}

func (v *volume) displaced(c *chart) float64 { return v.sample(c).Displaced() }
