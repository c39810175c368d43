package thresholds

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
)

// This file reads what a condition measures, step by step.

// edges are the durations between which a quantile is interpolated. All are bounds of a stock KrakenD.
var edges = [...]float64{0.01, 0.02, 0.05, 0.1, 0.2, 0.35, 0.5, 0.75, 1, 1.5, 2, 3.5, 5, 10, 30}

// A count has the requests of some time. Each condition compares its hits with a limit: they are the requests
// that it counts, or those that took longer than its latency.
type count struct {
	requests, hits float64
	// slower has the requests beyond each of the edges. It serves only the value that is shown.
	slower [len(edges)]float64
}

func (c count) plus(other count, sign float64) count {
	c.requests += sign * other.requests
	c.hits += sign * other.hits
	for i, n := range other.slower {
		c.slower[i] += sign * n
	}
	return c
}

// A series has adjacent steps, as the sums up to their edges. Only the differences of those mean something.
type series struct {
	edges []time.Time
	sums  []count
}

// index returns that of the first edge that is not before t.
func (s *series) index(t time.Time) (int, bool) {
	return slices.BinarySearchFunc(s.edges, t, time.Time.Compare)
}

// within returns the count of the steps that overlap a range.
func (s *series) within(since, until time.Time) count {
	from, isEdge := s.index(since)
	if !isEdge {
		from = max(from-1, 0)
	}
	to, _ := s.index(until)
	to = min(to, len(s.edges)-1)
	if from >= to || !since.Before(until) {
		return count{}
	}
	return s.sums[to].plus(s.sums[from], -1)
}

// keep drops the steps outside a range, and returns where the next must begin.
func (s *series) keep(since, until time.Time) time.Time {
	from, _ := s.index(since)
	to, _ := s.index(until.Add(time.Nanosecond))
	if from >= to {
		*s = series{}
		return since
	}
	s.edges, s.sums = s.edges[from:to], s.sums[from:to]
	return s.edges[len(s.edges)-1]
}

// A meter reads the series of one threshold.
type meter struct {
	traffic   traffic.API
	condition api.ThresholdCondition
	// filters are resolved, and have the group.
	filters api.Filters
	isStock bool
}

// extend adds the steps of a range that begins where s ends. They are minutes, or as short as they are kept.
// It reports whether it has skipped some that are too long for the window.
func (m meter) extend(ctx context.Context, s *series, since, until time.Time) (hasSkipped bool, _ error) {
	q := api.TrafficQuery{Filters: m.filters, Step: time.Minute, Brief: true}
	if isStatus(m.condition.Of) {
		q.By = "status"
	}
	store, err := m.traffic.History()
	if err != nil {
		return false, err
	}
	for q.Since = since; q.Since.Before(until); q.Since = q.Until {
		q.Until = timerange.Earlier(endOfPart(store, q.Since), until)
		list, rows, err := m.traffic.ReadTimed(ctx, q)
		if err != nil {
			return false, err
		}
		step := time.Duration(list.Step) * time.Second
		if m.condition.Length()%step != 0 {
			*s, hasSkipped = series{}, true
			continue
		}
		counts := map[int64]count{}
		for _, row := range rows {
			counts[row.Time.Unix()] = counts[row.Time.Unix()].plus(m.countOf(row), 1)
		}
		if len(s.edges) == 0 {
			*s = series{[]time.Time{list.Since}, make([]count, 1)}
		}
		for at := list.Since; !at.Add(step).After(list.Until); at = at.Add(step) {
			s.edges = append(s.edges, at.Add(step))
			s.sums = append(s.sums, s.sums[len(s.sums)-1].plus(counts[at.Unix()], 1))
		}
	}
	return hasSkipped, nil
}

// endOfPart returns where a read from a time on ends: with its day, or where finer steps are kept.
func endOfPart(store tally.History, since time.Time) time.Time {
	end := since.Truncate(day).Add(day)
	for at := since.Truncate(time.Hour).Add(time.Hour); at.Before(end); at = at.Add(time.Hour) {
		if store.Resolution(at) != store.Resolution(since) {
			return at
		}
	}
	return end
}

func isStatus(of string) bool { return of != "" && of[0] <= '9' }

func (m meter) countOf(row traffic.TimedRow) count {
	c := count{requests: float64(row.Requests)}
	switch of := m.condition.Of; {
	case m.condition.Quantile() > 0:
		return m.latencyOf(row)
	case of == "":
		c.hits = c.requests
	case isStatus(of):
		if strings.HasPrefix(strconv.Itoa(row.Status), strings.TrimSuffix(of, "xx")) {
			c.hits = c.requests
		}
	case of == "served":
		c.hits = c.requests - float64(row.Failures)
	default:
		c.hits = float64(results.Count(row.Reasons, reason.Kind(of)))
	}
	return c
}

// latencyOf counts only the requests that have a duration.
func (m meter) latencyOf(row traffic.TimedRow) (c count) {
	if row.Slower == nil || row.Requests <= row.Limited {
		return c
	}
	c.requests = float64(row.Requests - row.Limited)
	c.hits = row.Slower(m.condition.Value)
	if m.isStock {
		below := func(seconds float64) float64 { return 1 - row.Slower(seconds)/c.requests }
		c.hits = math.Round(c.requests * (1 - krakend.ShareUpTo(m.condition.Value, below)))
	}
	for i, edge := range edges {
		if c.slower[i] = row.Slower(edge); c.slower[i] == 0 {
			break
		}
	}
	return c
}

// valueOf returns the measure of a count, or nil if it has none.
func valueOf(condition api.ThresholdCondition, c count) *float64 {
	switch {
	case condition.Measure == api.MeasureRequests:
		return new(max(math.Round(c.hits), 0))
	case math.Round(c.requests) == 0:
		return nil
	case condition.Measure == api.MeasureShare:
		return new(min(max(c.hits/c.requests, 0), 1))
	}
	// The estimate must lie on the side of the threshold on which the hits put it.
	allowed := limitOf(condition, c.requests)
	estimate := quantileOf(c, allowed)
	if c.hits > allowed+roundingError {
		return new(max(estimate, condition.Value))
	}
	return new(min(estimate, condition.Value))
}

// quantileOf returns the duration that a number of requests exceed.
func quantileOf(c count, exceeding float64) float64 {
	from, beyond := 0., c.requests
	for i, edge := range edges {
		if c.slower[i] <= exceeding {
			return from + (edge-from)*(beyond-exceeding)/(beyond-c.slower[i])
		}
		from, beyond = edge, c.slower[i]
	}
	return from
}
