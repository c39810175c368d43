package telemetry

import (
	"sync"
	"time"
)

// metricBackendWait counts the time that requests waited for backends. Only merging endpoints
// have it: their calls overlap, while the durations of other endpoints' calls add up to it.
const metricBackendWait = "binnacle.gateway.backend.wait"

// waitClock measures the time in which at least one call of a request is under way. A nil
// clock ignores calls.
type waitClock struct {
	mu    sync.Mutex // guards what follows
	calls int32
	since time.Time // when calls rose from zero
	spent time.Duration
}

func (c *waitClock) begin(now time.Time) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls++; c.calls == 1 {
		c.since = now
	}
}

func (c *waitClock) end(now time.Time) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls--; c.calls == 0 {
		c.spent += max(0, now.Sub(c.since))
	}
}

// total returns the time so far. A call can outlast its request, as after a timeout.
func (c *waitClock) total() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls > 0 {
		return c.spent + time.Since(c.since)
	}
	return c.spent
}
