package pebbledir

import "github.com/cockroachdb/pebble/v2"

// NewScheduler returns a scheduler of compactions for one opening of one database.
//
// It starts a compaction when a flush or another compaction ends. Pebble's default also looks ten times a
// second whether a backlog allows one more at the same time. Here that one waits for the end of the first.
func NewScheduler() pebble.CompactionScheduler {
	// Despite its name, this is the default scheduler without its timer.
	return pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
}
