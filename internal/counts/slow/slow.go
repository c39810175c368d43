// Package slow tells which requests are unusually slow for their endpoint. Nodes use it for their own requests,
// and the manager for the spans of a stock KrakenD.
package slow

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A request is slow if it takes slowFactor times the usual duration, and minSlow.
	slowFactor = 3
	minSlow    = 50 * time.Millisecond
	// warmUpRequests are averaged for the first estimate. None of them is slow.
	warmUpRequests = 10
	// learnInterval makes the estimate as steady under heavy traffic as under light:
	// after a tenfold jump, requests count as slow for about half a minute.
	learnInterval = time.Second
	// The estimate rests where one request in ten is above it, because stepUp undoes
	// nine times stepDown.
	stepUp   = 1.046
	stepDown = 0.995
)

// Usual estimates the 90th percentile of an endpoint's successful requests. Most
// requests only read it. It is safe for concurrent use.
type Usual struct {
	slowFrom  atomic.Int64 // a time.Duration; 0 during the warm-up
	learnFrom atomic.Int64 // Unix nanoseconds

	mu       sync.Mutex // guards what follows
	seen     int
	estimate float64 // nanoseconds
}

// IsSlow reports whether a request has taken much longer than usual.
func (u *Usual) IsSlow(took time.Duration) bool {
	from := u.slowFrom.Load()
	return from > 0 && int64(took) >= from
}

// IsLate is a lower bar than IsSlow. One such request means little, but many show a slowdown.
func (u *Usual) IsLate(took time.Duration) bool { return took >= minSlow && u.IsSlow(2*took) }

// Learn takes the duration of a successful request that ended at now.
func (u *Usual) Learn(took time.Duration, now time.Time) {
	// The second condition holds after the clock was set back.
	if wait := u.learnFrom.Load() - now.UnixNano(); wait > 0 && wait <= int64(2*learnInterval) {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	switch u.seen++; {
	case u.seen <= warmUpRequests:
		u.estimate += (float64(took) - u.estimate) / float64(u.seen)
	case float64(took) > u.estimate:
		u.estimate *= stepUp
	default:
		u.estimate *= stepDown
	}
	if u.seen >= warmUpRequests {
		u.slowFrom.Store(max(int64(slowFactor*u.estimate), int64(minSlow)))
		u.learnFrom.Store(now.Add(learnInterval).UnixNano())
	}
}
