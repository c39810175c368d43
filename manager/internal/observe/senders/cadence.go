package senders

import (
	"slices"
	"time"
)

const (
	// A gateway is silent when it has missed missedExports of its usual exports, and at least minSilence.
	missedExports, minSilence = 3, time.Minute
	// maxSilence bounds that time, whatever a gateway's interval seems to be.
	maxSilence = time.Hour
	// defaultSilence applies while the interval of a gateway is not known. It fits the default of OpenTelemetry's SDKs.
	defaultSilence = missedExports * time.Minute
)

// A cadence learns how often a gateway exports.
type cadence struct {
	gaps  [6]time.Duration // between its latest exports, in a ring
	count int
}

// add notes the time between two arrivals.
func (c *cadence) add(gap time.Duration) {
	// The parts of one export, and those of a backlog, arrive closer together.
	const minGap = time.Second

	if gap >= minGap {
		c.gaps[c.count%len(c.gaps)] = gap
		c.count++
	}
}

// silentAfter returns how long the gateway may go without an export. assumed applies until it has shown its interval.
func (c *cadence) silentAfter(assumed time.Duration) time.Duration {
	// One short gap may be that after a retry.
	const minGaps = 3

	sorted := c.gaps
	slices.Sort(sorted[:])
	usual := sorted[len(sorted)-1]
	if c.count >= len(sorted) { // the longest gap may be an outage
		usual = sorted[len(sorted)-2]
	}
	limit := min(max(missedExports*usual, minSilence), maxSilence)
	if c.count < minGaps {
		return max(limit, assumed)
	}
	return limit
}
