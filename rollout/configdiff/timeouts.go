package configdiff

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// Timeout is the time that an endpoint has for a response, and the key that sets it.
type Timeout struct {
	Endpoint, Key string
	Limit         time.Duration
}

// ShorterTimeouts returns the new timeouts of the endpoints that get less time.
func (c Change) ShorterTimeouts() (shorter []Timeout) {
	old, now := c.old.inEffect(), c.now.inEffect()
	if old == nil || now == nil {
		return nil
	}
	for _, p := range changes.ShorterTimeouts(old, now) {
		shorter = append(shorter, timeoutOf(p.Is))
	}
	return shorter
}

// CutsOffTooMany reports whether a timeout that some of all requests have exceeded is too short.
func CutsOffTooMany(slower, all float64) bool {
	// Cutting off rare outliers is what a timeout is for.
	const minShare = 0.001
	return math.Round(slower) >= max(1, minShare*all)
}

func timeoutOf(e *effective.Endpoint) Timeout {
	t := e.Timeout()
	return Timeout{e.Name, t.Key, t.Limit}
}
