package traffic

import (
	"cmp"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

const (
	step = tally.Step
	// writeTime is allowed for storing a step.
	writeTime = time.Second
	// liveLength is the longest range that waits for the slowest gateway when it ends now. A missing
	// export would lower its rates visibly.
	liveLength = 5 * time.Minute
	maxSteps   = 2000
)

// plan sets the times of list, and returns the edges of its steps.
func (r Reader) plan(list *api.TrafficList, q api.TrafficQuery, reader tally.Reader, selects func(binnacle.Group, binnacle.NodeID) bool) ([]time.Time, error) {
	now := time.Now()
	newest := now.Add(-writeTime).Truncate(step)
	length := r.slidingLength(q, now)
	until := timerange.Earlier(r.align(timerange.Earlier(cmp.Or(q.Until, now), now), step), newest)
	since := q.Since.Truncate(step)
	var whole, shown time.Time
	if store := reader.Store(); store != nil {
		whole, shown = store.Reported(selects)
	}
	if length != 0 {
		if q.Until.IsZero() && length <= liveLength && !shown.IsZero() {
			until = timerange.Earlier(until, shown)
		}
		since = until.Add(-length)
	}
	if !since.Before(newest) {
		since = newest.Add(-step)
	}
	if !whole.IsZero() && whole.Before(until) {
		list.ReportedUntil = whole.UTC()
	}

	resolution := reader.Resolution(since)
	since = since.Truncate(resolution)
	until = timerange.Later(r.align(until, reader.Resolution(until)), since.Add(resolution)) // A range within one step stands for it.
	list.Since, list.Until = since, until
	edges := []time.Time{since}
	if q.Step > 0 {
		every := max((q.Step + resolution - 1).Truncate(resolution), q.Step)
		list.Step = every.Seconds()
		if until.Sub(since)/every > maxSteps {
			return nil, fmt.Errorf("%w: it has more than %d steps; use a step of %v or more", ErrQuery, maxSteps, (until.Sub(since)/maxSteps + step).Truncate(step))
		}
		for edge := since.Truncate(every).Add(every); edge.Before(until); edge = edge.Add(every) {
			edges = append(edges, edge)
		}
	}
	return append(edges, until), nil
}

// align moves the end of a range to a boundary of steps. For a caller it moves back, as the start does, so
// adjacent ranges share no request.
func (r Reader) align(until time.Time, length time.Duration) time.Time {
	if r.forCaller {
		return until.Truncate(length)
	}
	return until.Add(length - 1).Truncate(length)
}

// slidingLength returns the length of a range that reaches into the present and keeps its length, or 0. A
// caller's start that is a time never moves.
func (r Reader) slidingLength(q api.TrafficQuery, now time.Time) time.Duration {
	length := q.Last
	reachesThePresent := q.Until.IsZero() || q.Until.After(now.Add(-writeTime).Truncate(step))
	if !r.forCaller && reachesThePresent {
		length = timerange.Earlier(cmp.Or(q.Until, now), now).Sub(q.Since).Round(time.Second)
	}
	if length%step != 0 {
		return 0
	}
	return length
}
