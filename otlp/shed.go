package otlp

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// An overloaded receiver sheds spans, so that its time goes to metrics. A sender is asked to send them again
// later. If its counts would wait behind them, they are acknowledged as rejected instead.

const (
	// slowExport is the time from which an export of metrics counts as waiting. It does not include the
	// reading of the body, so a slow sender cannot cause it.
	slowExport = time.Second
	// A fleet sends its counts at the same moment of each interval, and they wait for each other. That is an
	// overload only if some of them wait for overloadedFor of the last interval.
	interval      = 10 * time.Second
	overloadedFor = 7 * time.Second
	// A single stall makes all exports in progress slow. So an overload needs a further slow export that has
	// begun after the first one, and within stallMemory.
	stallMemory = 2 * time.Minute
	// shedFor is how long an overload lasts after the last export that shows it.
	shedFor = 30 * time.Second
)

// An overload follows whether exports of metrics have to wait. It is safe for concurrent use.
type overload struct {
	mu sync.Mutex // guards what follows
	// firstSlow and lastSlow are the ends of the first and the last of a series of slow exports.
	firstSlow, lastSlow time.Time
	// waits are the times of the last interval in which a slow export was in progress. They are in order, and
	// do not overlap.
	waits []period
	until time.Time
}

type period struct{ from, to time.Time }

// noteExport notes an export that ends now.
func (o *overload) noteExport(sig signal, began time.Time) {
	if sig != metricsSignal || time.Since(began) < slowExport {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if now.Sub(o.lastSlow) > stallMemory {
		o.firstSlow = now
	}
	o.lastSlow = now
	waited := o.addWaitLocked(period{began, now})
	isOneStall := began.Before(o.firstSlow)
	if waited >= overloadedFor && !isOneStall {
		o.until = now.Add(shedFor)
	}
}

// addWaitLocked adds a wait that ends now, and returns how much of the last interval all waits cover.
func (o *overload) addWaitLocked(newest period) (covered time.Duration) {
	since := newest.to.Add(-interval)
	o.waits = slices.DeleteFunc(o.waits, func(p period) bool {
		overlaps := !p.to.Before(newest.from)
		if overlaps && p.from.Before(newest.from) {
			newest.from = p.from
		}
		return overlaps || p.to.Before(since)
	})
	o.waits = append(o.waits, newest)
	for _, p := range o.waits {
		covered += min(p.to.Sub(p.from), p.to.Sub(since))
	}
	return covered
}

// IsOverloaded reports whether the receiver sheds spans, because exports of metrics have to wait.
func (r *Receiver) IsOverloaded() bool {
	r.overload.mu.Lock()
	defer r.overload.mu.Unlock()
	return time.Now().Before(r.overload.until)
}

const shedMessage = "the manager is overloaded, and takes metrics before spans"

// deferSpans returns the refusal for spans that their sender can keep.
func (r *Receiver) deferSpans() error {
	r.meters.busy.overload.Inc()
	// The pause varies, so that a fleet does not return at once.
	pause := shedFor/2 + rand.N(shedFor)
	return &refusal{reason: shed, retry: pause, err: errors.New(shedMessage + ": try again")}
}

// dropSpans returns the result for spans that must not be sent again.
func (r *Receiver) dropSpans(n int) Result {
	r.meters.shedSpans.Add(n)
	r.meters.items(tracesSignal, n, n)
	return Result{Rejected: n, Message: shedMessage}
}
