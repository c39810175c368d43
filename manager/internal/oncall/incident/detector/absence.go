package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// An absence is a silence whose requests do not arrive at all. It lasts until they return, earlier days show its
// level to be usual, an operator declares it so, or a day has passed.

// recoveredLoss is well below the loss that begins a silence, so that an incident does not flap.
const recoveredLoss = 0.35

// absenceState is what a cause of the class missing remembers.
type absenceState struct {
	// left is the rate of the requests that still arrive. It rests on many of them, so that chance does not set the share.
	left pace
	// dry is the time in seconds since the last of them.
	dry float64
	// arrived counts the requests that have arrived while it lasted.
	arrived float64
	// deepest is the highest share so far.
	deepest float64
	// isRebased is set once the place is compared with its lower rate, so that a further loss is found.
	isRebased bool
	// isPartial says that the group had other traffic when that happened.
	isPartial bool
}

// isAbsence reports whether a cause is an absence.
func (c *cause) isAbsence() bool { return c.Symptom.Class == harm.Missing }

// rebaseAfter returns how long the rates of an absence's place are held: as long as its traffic had flowed, within bounds.
func (c *cause) rebaseAfter(g *group) time.Duration {
	var flowed time.Duration
	if p := g.profiles[c.Place]; p != nil {
		flowed = c.Onset.Sub(p.First)
	}
	limit := time.Hour
	if c.Critical {
		limit = AcceptAfter
	}
	return min(max(flowed, established/2), limit)
}

// resumeAbsence continues an absence of which a restart has kept only the exported fields.
func (c *cause) resumeAbsence(g *group, now time.Time) {
	c.absence.left = pace{c.recent.Requests, c.recentSeconds}
	c.absence.deepest = c.Share
	c.absence.isRebased = c.NeverBegan || now.Sub(c.Onset) > c.rebaseAfter(g)
	c.absence.isPartial = c.absence.isRebased && !c.Place.IsGroup()
}

// followAbsence takes the requests that have arrived since the last tick. recent is the share that the last export lacked.
func (c *cause) followAbsence(g *group, arrived, recent float64, now time.Time) {
	const (
		// The share rests on the time of this many requests, which makes it exact to about three points.
		shareRequests = 200
		// The loss is total if this many are missing in a row. In a loss of nine tenths, that is next to impossible.
		totalRequests = 120
		// Traffic that has returned has about this part of its former rate. Some is taken to be left even in a total loss.
		returnedPart, leastLeft = 0.9, 0.05
	)

	a := &c.absence
	a.left.add(arrived, g.seconds, max(harm.ExportInterval, time.Duration(shareRequests/c.Rate*1e9)), 0)
	a.dry += g.seconds
	if arrived > 0 {
		a.dry = 0
	}
	if c.Rate*a.dry >= totalRequests {
		a.left.Count = 0
	}
	lasting := 1 - min(1, a.left.perSecond()/c.Rate)
	isPartlyBack := recent >= recoveredLoss && now.Sub(c.until) > harm.BlockLength
	if recent >= c.Share-harm.ShareNoise || isPartlyBack {
		c.until, c.Share = now, lasting
		a.arrived += arrived
	}
	a.deepest = max(a.deepest, c.Share)
	c.assessSilence(g)

	// This is the cumulative sum for Poisson counts, of the former rate against the present one.
	left := min(max(1-c.Share, leastLeft), 1-recoveredLoss)
	c.recovery = max(0, c.recovery+arrived*math.Log(returnedPart/left)-(returnedPart-left)*c.Rate*g.seconds)
	// A loss that was little deeper than recoveredLoss reaches that by chance.
	isMostlyBack := lasting < min(recoveredLoss, a.deepest/2)
	p := g.profiles[c.Place]
	switch {
	case recent < recoveredLoss && (c.recovery >= 2*recoveryEvidence || isMostlyBack):
		c.over = true
		c.notePause(g, p)
	case p != nil && c.isUsualNow(p):
		c.endAsUsual(g, p)
	case now.Sub(c.Onset) >= AcceptAfter:
		c.accept(g, harm.EndingDay)
	case now.Sub(c.Onset) > c.rebaseAfter(g):
		c.rebase(g)
	}
}

// notePause remembers an absence that has ended, so that it is no news if it keeps happening. p may be nil.
func (c *cause) notePause(g *group, p *profile) {
	if p == nil || c.Critical || c.Share < outageShare || c.absence.isRebased {
		return
	}
	pause := c.harmed / c.Rate
	p.Volume.addPause(pause)
	if p != g.profile && c.Rate >= g.Volume.expected()*wholeGroupShare {
		g.Volume.addPause(pause)
	}
}

// isUsualNow reports whether earlier days had about as little traffic in this hour as is left. The hour in which the
// absence began does not count: precedent.go has judged that by the minute.
func (c *cause) isUsualNow(p *profile) bool {
	// A rate below this part of the former one is none, also if it is below the usual one.
	const noRate = 0.02

	e := p.earlier
	return e.days > 0 && e.hour.After(c.Onset) && c.absence.left.perSecond()+noRate*c.Rate >= (1-recoveredLoss)*e.rate
}

// endAsUsual ends an absence at the usual rate of this hour. That is a recovery if the requests have come back to it.
func (c *cause) endAsUsual(g *group, p *profile) {
	// Less than this part of the former rate may be that of probes.
	const leastReturned = 0.1

	left := c.absence.left.perSecond() / c.Rate
	hasReturned := left >= max(leastReturned, harm.ClearRatio*(1-c.absence.deepest)) && p.earlier.rate >= leastReturned*c.Rate
	if hasReturned {
		c.rebase(g)
		c.over = true
		return
	}
	c.accept(g, harm.EndingUsual)
}

// rebase stops expecting the requests that a silence lacks. The cause itself goes on.
func (c *cause) rebase(g *group) {
	if c.absence.isRebased {
		return
	}
	c.absence.isPartial = c.isOfPart(g)
	c.absence.isRebased = true
	g.Volume.lower(c.Rate * c.Share)
	for _, p := range g.all {
		v := &p.Volume
		if p.Subject == c.Place || c.Place.IsGroup() {
			*v = volume{Day: v.Day, Busy: v.Busy, usual: v.usual, hasUsual: v.hasUsual}
		}
	}
}

// isOfPart reports whether the group of a silence has other traffic, or has just begun.
func (c *cause) isOfPart(g *group) bool {
	if c.absence.isRebased {
		return c.absence.isPartial
	}
	lost := c.Rate
	for _, earlier := range g.causes { // The group still expects the requests of other places that it has lost.
		if earlier.isAbsence() && !earlier.absence.isRebased && c.Onset.Sub(earlier.Onset) > harm.Together && earlier.Place != c.Place {
			lost += earlier.Rate * earlier.Share
		}
	}
	return lost < wholeGroupShare*g.Volume.expected() || c.Onset.Sub(g.First) < harm.BlockLength
}

// forgetEarlierDays keeps the days before an accepted absence from saying what is usual at its place.
func (c *cause) forgetEarlierDays(g *group) {
	for _, p := range g.all {
		isMuchOfGroup := p == g.profile && c.Rate >= harm.Majority*g.Volume.Day.perSecond()
		if p.Subject == c.Place || c.Place.IsGroup() || isMuchOfGroup {
			p.Changed, p.earlier = c.Onset, hourRate{}
		}
	}
}

// countedByLater returns the rate of the requests that a later absence at the same place counts as missing.
func (c *cause) countedByLater(g *group) (rate float64) {
	for _, later := range g.causes {
		if later.isAbsence() && later.Place == c.Place && later.id > c.id {
			rate += later.Rate * later.Share
		}
	}
	return rate
}
