// Package retry says how long to wait before trying again, by backoff or by a Retry-After header.
// Callers keep their own loops, and decide which errors to retry.
package retry

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"
)

// Backoff is a delay that doubles with each failure, from First up to Max.
type Backoff struct {
	First, Max time.Duration
	// Jitter is the largest share of a delay that is taken off at random, so that
	// clients do not return together.
	Jitter float64
}

// Delay returns the delay before retry n, counted from 0.
func (b Backoff) Delay(n int) time.Duration { return b.DelayAt(n, rand.Float64()) }

// DelayAt is Delay for a given random number in [0, 1).
func (b Backoff) DelayAt(n int, random float64) time.Duration {
	d := b.Max
	if n = max(n, 0); b.First <= b.Max>>n {
		d = b.First << n
	}
	return d - time.Duration(random*b.Jitter*float64(d))
}

// After returns the delay that a Retry-After header asks for, in seconds or by a date, but
// at most limit. It returns 0 if there is no valid header.
func After(h http.Header, limit time.Duration) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return min(time.Duration(min(seconds, 1<<32))*time.Second, limit)
	}
	if at, err := http.ParseTime(text); err == nil {
		return min(max(time.Until(at), 0), limit)
	}
	return 0
}
