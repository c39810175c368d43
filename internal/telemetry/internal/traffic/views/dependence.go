package views

import (
	"context"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
)

// timelyWithin is how far back a regular export changes rows. That is the default interval of the SDKs,
// and the minute to which the store rounds a change.
const timelyWithin = 2*traffic.Minute + traffic.Step

// A Dependence records what the answers of some reads depend on, beside the rows up to their own time.
// A roll-up begins a little before its first row, bridges the pause of a sender that returns, and goes on
// when more senders have reported. It is safe for concurrent use.
type Dependence struct {
	began int64

	mu          sync.Mutex
	lookahead   int64 // how long before a row the samples that it changes can be
	provisional int64 // from here on, answers can change although their own rows do not
}

type dependenceKey struct{}

// WithDependence returns a context whose reads fill a new Dependence.
func WithDependence(ctx context.Context) (context.Context, *Dependence) {
	d := &Dependence{began: time.Now().UnixMilli(), provisional: changes.None}
	return context.WithValue(ctx, dependenceKey{}, d), d
}

// dependenceOf returns the Dependence of ctx, or one that nobody reads.
func dependenceOf(ctx context.Context) *Dependence {
	if d, ok := ctx.Value(dependenceKey{}).(*Dependence); ok {
		return d
	}
	return new(Dependence)
}

// ValidBefore returns the time before which the answers still hold, if rows have changed from a time on.
func (d *Dependence) ValidBefore(changed int64) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if changed == changes.All || changed == changes.None || d.lookahead == 0 {
		return min(changed, d.provisional)
	}
	if changed < d.began-timelyWithin { // It may end a pause that notePause has left out.
		changed -= longestPause
	}
	return min(changed-d.lookahead, d.provisional)
}

func (d *Dependence) noteLookahead(length int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lookahead = max(d.lookahead, length)
}

func (d *Dependence) noteProvisional(from int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.provisional = min(d.provisional, from)
}

// notePause records that a sender has been silent from a time on, if a timely export could still bridge that pause.
func (d *Dependence) notePause(from int64) {
	if from >= d.began-timelyWithin-longestPause {
		d.noteProvisional(from)
	}
}
