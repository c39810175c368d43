package tally

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// A Delivery says how far the exports of one gateway have arrived.
type Delivery struct {
	Node    binnacle.NodeID
	Group   binnacle.Group
	Managed bool
	// Newest is the time of its newest export. Heard is when any export of it last arrived.
	Newest, Heard time.Time
	// SpooledSince is the time from which a node's spool is still due, although newer exports have arrived, or zero.
	SpooledSince time.Time
	// LateAfter is the age from which Newest shows that exports are missing.
	LateAfter time.Duration
}

// LateAfter returns the age from which an export is late, which is three intervals. An interval of 0 is unknown.
func LateAfter(interval time.Duration, managed bool) time.Duration {
	const (
		missedExports = 3
		sdkInterval   = time.Minute
		longest       = time.Hour
	)
	if interval == 0 && !managed {
		interval = sdkInterval
	}
	// Nodes export every two seconds during a bake, and return to a step without notice.
	return min(missedExports*max(interval, Step), longest)
}

// RolloutOverlap is how long a replica may run beside the one that replaces it.
const RolloutOverlap = 5 * time.Minute

// Replaces reports whether a replica whose first export is of time started has taken the place of a silent one,
// which has exported from first to last.
func Replaces(started, first, last time.Time) bool {
	// Replicas whose first exports lie within startedTogether belong to one deploy.
	const startedTogether = 30 * time.Second

	return started.After(last) || (started.Sub(first) > startedTogether && last.Sub(started) < RolloutOverlap)
}
