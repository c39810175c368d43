package activity

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// replayIdle is how long ticks go on without telemetry. All roll-ups of nodes have ended by then, and the clock jumps.
const replayIdle = 10 * time.Minute

// Replay runs an Aggregator through a time that its manager has missed. The caller
// advances the clock to when each batch was first received, and then writes the batch.
// It is not safe for concurrent use.
type Replay struct {
	a      *Aggregator
	now    time.Time // written under a.mu
	ticked time.Time
}

// Replay sets the clock back to the end of the previous run. Call it before anything is written, and
// Run after End.
func (a *Aggregator) Replay(context.Context) *Replay {
	r := &Replay{a: a}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.restored != 0 {
		a.started = timerange.Earlier(time.Unix(0, a.restored), a.started)
		r.now, r.ticked = a.started, a.started
	}
	a.now = func() time.Time { return r.now }
	return r
}

// Advance writes the roll-ups that are due up to a time, and returns the clock. The
// clock never goes back.
func (r *Replay) Advance(to time.Time) time.Time {
	if !to.After(r.now) {
		return r.now
	}
	const step = refreshSeconds * time.Second
	if !r.ticked.IsZero() {
		end := timerange.Earlier(to, r.ticked.Add(replayIdle))
		for at := r.ticked.Truncate(step).Add(step); !at.After(end); at = at.Add(step) {
			r.a.tick(at, false)
		}
	}
	if to.After(r.ticked) {
		r.ticked = to
	}
	r.a.mu.Lock()
	defer r.a.mu.Unlock()
	r.now = to
	return to
}

// End returns the Aggregator to the real clock.
func (r *Replay) End() {
	r.a.mu.Lock()
	defer r.a.mu.Unlock()
	r.a.now = time.Now
}
