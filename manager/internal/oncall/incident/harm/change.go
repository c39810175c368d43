package harm

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A Change is what happened last before an incident.
type Change struct {
	At      time.Time // zero if nothing did
	Rollout string
	Phrases []api.Phrase
	// Prompt says that it brought a new revision or version, and the harm followed at once.
	Prompt bool
	// IsLate says that it is a deploy that was noticed after the harm.
	IsLate bool
}

// IsSame reports whether two harms have both followed one change at once.
func (c Change) IsSame(o Change) bool {
	return c.Prompt && o.Prompt && c.Rollout == o.Rollout && (c.Rollout != "" || c.At.Equal(o.At))
}

// In thin traffic, the first harmed request can come promptGaps gaps between requests after the fault.
const promptGaps = 3

// IsPrompt reports whether harm has followed a change at some time at once.
func (b Beginning) IsPrompt(at time.Time) bool {
	return b.Since.Sub(at) < Together+promptGaps*b.Gap
}

// A Beginning says when and under what a cause began.
type Beginning struct {
	// Since is the start of the first report with harm. The one that proved it began at proven, if that
	// is known, and had arrived when it was seen.
	Since, Proven, Seen time.Time
	// Sound is the last time from which its place still served requests well, if that is known.
	Sound time.Time
	// Served is the start of the last report in which its place served a request before an outage, if that is known.
	Served time.Time
	// Gap is the mean time between two harmed requests, and Interval the length of the first report.
	Gap, Interval time.Duration
	// Under has the revisions that had the harm by then.
	Under []binnacle.Revision
}

// earliest returns the time from which the fault can have waited for its first request.
func (b Beginning) earliest() time.Time {
	return timerange.Earlier(b.Since, timerange.Later(b.Since.Add(-promptGaps*b.Gap), b.Served))
}

// IsWith reports whether two harms have begun together. One whose start thin traffic leaves open could have begun with
// anything, so it has begun with nothing.
func (b Beginning) IsWith(o Beginning) bool {
	const datedWithin = 2 * time.Minute

	isDated := max(b.Since.Sub(b.earliest()), o.Since.Sub(o.earliest())) <= datedWithin
	apart := max(b.earliest().Sub(o.Since), o.earliest().Sub(b.Since))
	interval := max(b.Interval, o.Interval, ExportInterval)
	return isDated && interval <= datedWithin && apart <= interval+Together
}

// Clears reports whether the harm was there without a rollout's move at some time.
func (b Beginning) Clears(r *api.Rollout, at time.Time) bool {
	switch {
	case r.Strategy == "restart":
		return !b.Proven.IsZero() && b.Proven.Before(r.Started.Truncate(time.Second))
	case b.Under == nil:
		return false
	case at.Equal(r.Ended):
		return slices.Contains(b.Under, r.To)
	}
	return !slices.Contains(b.Under, r.To) || (r.From != r.To && slices.Contains(b.Under, r.From))
}
