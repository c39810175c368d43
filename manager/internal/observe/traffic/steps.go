package traffic

import (
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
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
func plan(list *api.TrafficList, q api.TrafficQuery, reader tally.Reader, selects func(binnacle.Group, binnacle.NodeID) bool) ([]time.Time, error) {
	now, resolution := time.Now(), step
	since, until := align(q.Since, q.Until, now)
	if store := reader.Store(); store != nil {
		whole, shown := store.Reported(selects)
		length := now.Sub(q.Since).Round(time.Second)
		isRecent := q.Until.IsZero() && length <= liveLength && length == until.Sub(since)
		if isRecent && shown.Before(until) {
			since, until = shown.Add(-length), shown
		}
		if whole.Before(until) {
			list.ReportedUntil = whole.UTC()
		}
		resolution = reader.Resolution(since)
		last := reader.Resolution(until)
		since, until = since.Truncate(resolution), until.Add(last-1).Truncate(last)
	}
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

// align returns the range of whole steps that stands for since to until. A range that reaches
// into the present keeps its length if that is a whole number of steps.
func align(since, until, now time.Time) (from, to time.Time) {
	if until.IsZero() || until.After(now) {
		until = now
	}
	from, to = since.Truncate(step), until.Add(step-1).Truncate(step)
	if newest := now.Add(-writeTime).Truncate(step); to.After(newest) {
		to = newest
		if length := until.Sub(since).Round(time.Second); length%step == 0 {
			from = to.Add(-length)
		}
	}
	if !from.Before(to) {
		from = to.Add(-step)
	}
	return from, to
}
