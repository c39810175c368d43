package intake

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file corrects the clocks of gateways.
//
// A node states with each export how far its clock was off when it made that export, as measured by its
// polls. So a repeated or spooled export gets the same times on every manager. For other gateways,
// only the lag of their exports shows the offset. A late export has a lag too, so the lag must be steady.

const (
	// toleratedLag is left alone. Collectors hold exports for some seconds, and incidents take exports up to 30 s old.
	toleratedLag = 25 * time.Second
	// A lag is steady if steadyExports in a row, over steadyFor at least, have it within lagJitter.
	steadyExports = 3
	steadyFor     = 20 * time.Second
	lagJitter     = 5 * time.Second
	// Exports that come within burstPause of each other say nothing of a clock. Only those that are more than
	// farAhead in the future are corrected, because the stores would refuse them.
	burstPause = time.Second
	farAhead   = 5 * time.Minute
	// No export is delayed by more than longestDelay and still stored.
	longestDelay = 6 * time.Hour
	// keptShifts is how many exports keep their shift when they are repeated.
	keptShifts = 32
	// clockKept is how long the clock of a silent sender is remembered, and maxClocks how many are.
	clockKept = 15 * time.Minute
	maxClocks = 50_000
)

type clockKey struct {
	node    binnacle.NodeID
	service uint64 // a hash of the service's name, which thus needs no copy; 0 for a node
}

var serviceSeed = maphash.MakeSeed()

type clocks struct {
	mu sync.Mutex // guards of and its values
	of map[clockKey]*senderClock
}

// A senderClock is what the exports of one gateway show of its clock.
type senderClock struct {
	managed bool
	// estimate is added to the times of its exports, after any offset that they state.
	estimate time.Duration
	isSteady bool // estimate rests on a steady lag
	// behindSince is the time of the first export that the estimate has moved forward, by the sender's clock.
	behindSince time.Time
	trial       trial
	recent      []shifted
	arrived     time.Time // of the last export in recent
	// misplaced has the times of the exports that an outdated estimate has shifted, until they are reported.
	misplaced []period

	heard time.Time
	// offset is the whole shift of the last export that was on time, which arrived at measured.
	offset   time.Duration
	measured time.Time
}

// A trial is a run of exports that have the same lag, and another than the estimate.
type trial struct {
	lag     time.Duration
	first   time.Time // by the sender's clock
	exports int
}

type period struct{ since, until time.Time }

type shifted struct {
	sent  time.Time
	shift time.Duration
}

// shiftOf returns what to add to the times of an export. A part of an export need not show that its sender
// is a gateway, so a known sender is always corrected. wrong has the times whose counts have turned out to be wrong.
func (all *clocks) shiftOf(key clockKey, isGateway bool, o binnacle.Origin, sent, arrived time.Time) (shift time.Duration, wrong []period) {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.of[key]
	if c == nil {
		if !isGateway || len(all.of) >= maxClocks {
			return o.ClockOffset, nil
		}
		c = &senderClock{managed: o.Managed}
		all.of[key] = c
	}
	c.heard = time.Now()
	stated := sent.Add(o.ClockOffset)
	var estimate time.Duration
	if !o.StatesClockOffset { // Otherwise any further lag is a delay.
		estimate = c.estimateFor(stated, arrived)
	}
	if isOnTime(arrived.Sub(stated), estimate) {
		c.offset = o.ClockOffset + estimate
		c.measured = c.heard
	}
	wrong, c.misplaced = c.misplaced, nil
	return o.ClockOffset + estimate, wrong
}

func isOnTime(lag, estimate time.Duration) bool { return (lag - estimate).Abs() < toleratedLag }

// estimateFor returns the estimate for an export. Its parts and its repetitions get the same.
func (c *senderClock) estimateFor(sent, arrived time.Time) time.Duration {
	for _, earlier := range slices.Backward(c.recent) {
		if sent.Sub(earlier.sent).Abs() < tally.ExportSkew {
			return earlier.shift
		}
	}
	c.revise(sent, arrived)
	shift := c.shiftInOrder(sent, arrived)
	switch {
	case shift <= 0:
		c.behindSince = time.Time{}
	case c.behindSince.IsZero():
		c.behindSince = sent
	}
	c.arrived = arrived
	if len(c.recent) == keptShifts {
		c.recent = slices.Delete(c.recent, 0, 1)
	}
	c.recent = append(c.recent, shifted{sent, shift})
	return shift
}

// shiftInOrder returns the estimate, or more if that would put an export before the one that it follows.
//
// A steady delay looks like a clock that is behind. When its backlog drains, the estimate falls faster than
// the exports advance. They are then placed close together until their own times have caught up, and the
// time since the delay began is reported as misplaced.
func (c *senderClock) shiftInOrder(sent, arrived time.Time) time.Duration {
	// Exports that are closer than this could pass for the parts of one.
	const spacing = 2 * tally.ExportSkew

	if len(c.recent) == 0 {
		return c.estimate
	}
	last := c.recent[len(c.recent)-1]
	earliest := last.sent.Add(last.shift + spacing)
	mayBeDraining := last.shift > max(c.estimate, 0) && sent.After(last.sent)
	managerWasSetBack := arrived.Round(0).Before(c.arrived.Add(-toleratedLag))
	if !mayBeDraining || managerWasSetBack {
		return c.estimate
	}
	// A long backlog drains in a burst, and no export may end up so far ahead that the stores refuse it.
	if !earliest.After(sent.Add(c.estimate)) || earliest.Sub(arrived) > farAhead {
		return c.estimate
	}
	since := c.behindSince.Add(-sent.Sub(last.sent))
	if arrived.Sub(since) > longestDelay {
		since = arrived.Add(-longestDelay)
	}
	c.misplaced = append(c.misplaced, period{since, earliest.Add(sent.Sub(last.sent))})
	return earliest.Sub(sent).Truncate(time.Millisecond)
}

// revise updates the estimate with the lag of a new export.
func (c *senderClock) revise(sent, arrived time.Time) {
	lag := arrived.Sub(sent)
	if isOnTime(lag, c.estimate) {
		c.trial = trial{}
		return
	}
	if c.trial.exports == 0 || (lag-c.trial.lag).Abs() > lagJitter {
		c.trial = trial{lag: lag, first: sent}
	}
	c.trial.exports++
	isSteady := c.trial.exports >= steadyExports && sent.Sub(c.trial.first) >= steadyFor

	// A delay cannot explain these, so they need no trial.
	isEarly := lag < c.estimate && (c.estimate > 0 || lag-c.estimate < -farAhead || arrived.Sub(c.arrived).Abs() >= burstPause)
	wasSetRight := isOnTime(lag, 0) && (!c.isSteady || c.estimate < -longestDelay)
	if !isSteady && !isEarly && !wasSetRight {
		return
	}
	if c.trial.exports > 1 { // The earlier ones are missing where they belong, and count elsewhere.
		since := c.trial.first.Add(-sent.Sub(c.trial.first) / time.Duration(c.trial.exports-1))
		c.misplaced = []period{{since.Add(lag), arrived}, {since.Add(c.estimate), sent.Add(c.estimate)}}
	}
	c.isSteady = isSteady || (isEarly && c.estimate-lag <= farAhead)
	c.trial = trial{}
	c.estimate = lag.Round(tally.Step) // Exports stay on the boundaries of steps.
	if isOnTime(lag, 0) {
		c.estimate = 0
	}
	c.keepOrder(sent, arrived)
}

// keepOrder raises the new estimate of a clock that is ahead by a step, if its rounding would put an export
// before the one that it follows.
func (c *senderClock) keepOrder(sent, arrived time.Time) {
	if len(c.recent) == 0 {
		return
	}
	last := c.recent[len(c.recent)-1]
	lastAt := last.sent.Add(last.shift)
	wouldPrecede := sent.After(last.sent) && sent.Add(c.estimate).Sub(lastAt) < tally.ExportSkew
	if wouldPrecede && c.estimate < 0 && lastAt.Sub(arrived) < tally.Step {
		c.estimate += tally.Step
	}
}

func (all *clocks) forgetSilent(now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.of, func(_ clockKey, c *senderClock) bool { return now.Sub(c.heard) > clockKept })
}

// A Clock is that of one gateway.
type Clock struct {
	Node    binnacle.NodeID
	Managed bool
	// Behind is how far it is behind the manager's clock. It is 0 if the offset is too small to be corrected.
	Behind time.Duration
}

// measuredFor is how long a measurement is valid. It is the longest export interval.
const measuredFor = 5 * time.Minute

// Clocks returns the clocks of the gateways that are exporting, in no order.
func (in *Intake) Clocks() (list []Clock) {
	in.clocks.mu.Lock()
	defer in.clocks.mu.Unlock()
	now := time.Now()
	for key, c := range in.clocks.of {
		// The wall clock counts too, because a measurement says nothing after a jump of the manager's clock.
		age := max(now.Sub(c.measured), now.Round(0).Sub(c.measured).Abs())
		if age < measuredFor {
			list = append(list, Clock{key.node, c.managed, c.offset})
		}
	}
	return list
}
