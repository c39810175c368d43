package tally

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
)

// LongAbsence is the time without exports beyond which the requests that are spread over it have a gap of estimates.
const LongAbsence = 2 * time.Minute

// History is a Store that also tells when gateways have exported, and what has changed. See rowstore.DB.
type History interface {
	Store
	// Coverage returns the times of a range for which some gateway of each group has exported. The ends of the
	// range must be those of stored steps.
	Coverage(ctx context.Context, groups []binnacle.Group, since, until time.Time) (map[binnacle.Group]Coverage, error)
	// Absences returns the parts of a range that belong to times in which no manager stored
	// counts, in order. Later exports can have made up for them.
	Absences(since, until time.Time) [][2]time.Time
	// IncompleteSinceFunc is IncompleteSince for the groups that a function selects.
	IncompleteSinceFunc(selects func(binnacle.Group) bool) time.Time
	// WatchChanges returns a function that reports whether counts have changed since its last call, and from
	// which time on. Its first call reports all of them. That function is not safe for concurrent use.
	WatchChanges() func() (since time.Time, hasChanged bool)
}

// Coverage says for which times there are exports.
type Coverage struct {
	// Spans are in order, and do not overlap.
	Spans [][2]time.Time
	// IsEstimate says that some hours or days lack exports, and only their number is kept. The length of
	// their spans follows from that number.
	IsEstimate bool
}
