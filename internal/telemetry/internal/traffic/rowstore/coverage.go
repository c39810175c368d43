package rowstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file finds the times for which the gateways of a group have exported. Hours and days keep only the number
// of each process's heartbeats, and the time of the last. A period that one process has filled needs no more. Any
// other is read from the tier below, for as long as that is kept.

// shortestSilence is the longest time without exports that still counts as covered, as it does for the reports of nodes.
const shortestSilence = 3 * traffic.Step

var _ tally.History = (*DB)(nil)

// Coverage implements tally.History.
func (db *DB) Coverage(ctx context.Context, groups []binnacle.Group, since, until time.Time) (map[binnacle.Group]tally.Coverage, error) {
	from, to := since.UnixMilli(), until.UnixMilli()
	all := map[binnacle.Group]tally.Coverage{}
	err := db.Read(ctx, func(r *Reader) error {
		beats := newHeartbeats(r, groups, from, to)
		if len(beats.counters) == 0 {
			return nil
		}
		for _, g := range groups {
			s := &survey{Reader: r, group: g, heartbeats: beats, intervals: map[uint32]int64{}}
			if err := s.cover(traffic.Day, from, to); err != nil {
				return err
			}
			all[g] = tally.Coverage{Spans: joinSpans(s.spans, from, to), IsEstimate: s.isEstimate}
		}
		return nil
	})
	return all, err
}

// A survey collects the spans of one group.
type survey struct {
	*Reader
	group      binnacle.Group
	heartbeats *heartbeats
	// intervals has the time between the exports of each process, as the nearest filled period has shown it.
	intervals  map[uint32]int64
	spans      [][2]int64
	isEstimate bool
}

// intervalOf returns the time between two exports of a process, in whole seconds.
func (s *survey) intervalOf(id uint32) int64 {
	if known := s.intervals[id]; known != 0 {
		return known
	}
	s.db.mu.Lock()
	defer s.db.mu.Unlock()
	interval := traffic.Step
	if p := get(s.db.processes, id); p != nil && !p.Managed {
		interval = min(cmp.Or(p.Interval(), p.expectedInterval()), increases.MaxInterval)
	}
	s.intervals[id] = wholeSeconds(interval)
	return s.intervals[id]
}

func wholeSeconds(ms int64) int64 {
	return max(traffic.Floor(ms+traffic.Second/2, traffic.Second), traffic.Second)
}

// cover adds the spans of (from, to], which it divides into periods of a length.
func (s *survey) cover(length, from, to int64) (err error) {
	edges := []int64{from}
	for edge := traffic.Floor(from, length) + length; edge < to; edge += length {
		edges = append(edges, edge)
	}
	edges = append(edges, to)
	periods := make([]map[uint32]beats, len(edges)-1)
	for i := range periods {
		if periods[i], err = s.heartbeats.count(rangeOfGroup{edges[i], edges[i+1], s.group}); err != nil {
			return err
		}
	}
	for i := 0; i < len(periods) && err == nil; i++ {
		start, end := edges[i], edges[i+1]
		isWhole := end-start == length
		isFinest := s.meta.resolution(start) >= length
		switch {
		case isWhole && s.isFilled(periods, i, length, end):
			s.spans = append(s.spans, [2]int64{start, end})
		case len(periods[i]) == 0 && (isWhole || isFinest):
		case isFinest:
			s.estimate(periods[i], start, end)
		case length == traffic.Day:
			err = s.cover(traffic.Hour, start, end)
		default:
			err = s.coverByExports(start, end)
		}
	}
	return err
}

// isFilled reports whether a process has all its exports in the period with the index i.
func (s *survey) isFilled(periods []map[uint32]beats, i int, length, end int64) bool {
	for id, b := range periods[i] {
		fills := func(interval int64, b beats) bool {
			return b.count*interval >= length-interval && b.count*interval <= length+interval
		}
		// The process may have had another interval at that time. It then fills a neighbor too.
		other := wholeSeconds(length / b.count)
		isUsual := other <= increases.MaxInterval && traffic.Hour%other == 0 && fills(other, b)
		hasNeighbor := i > 0 && fills(other, periods[i-1][id]) || i+1 < len(periods) && fills(other, periods[i+1][id])
		if isUsual && hasNeighbor {
			s.intervals[id] = other
		}
		if interval := s.intervalOf(id); fills(interval, b) && end-b.newest <= interval+traffic.Step {
			return true
		}
	}
	return false
}

// estimate gives each process one span that ends with its last export in a period.
func (s *survey) estimate(period map[uint32]beats, start, end int64) {
	var spans [][2]int64
	for id, b := range period {
		interval := s.intervalOf(id)
		last := b.newest
		if end-last <= interval+traffic.Step {
			last = end
		}
		spans = append(spans, [2]int64{max(last-b.count*interval, start), last})
	}
	joined := joinSpans(spans, start, end)
	isFilled := len(joined) == 1 && joined[0][1].Sub(joined[0][0]).Milliseconds() >= end-start-shortestSilence
	s.isEstimate = s.isEstimate || !isFilled
	s.spans = append(s.spans, spans...)
}

// coverByExports adds a span for each export of (from, to]. An export stands for the interval before it.
func (s *survey) coverByExports(from, to int64) error {
	exports, err := s.heartbeats.times(rangeOfGroup{from - increases.MaxInterval, to + increases.MaxInterval, s.group})
	if err != nil {
		return err
	}
	for id, times := range exports {
		times = slices.Compact(slices.Sorted(slices.Values(times)))
		interval := cmp.Or(usualPause(times), s.intervalOf(id))
		var span [2]int64
		for i, at := range times {
			missesExport := i == 0 || at-times[i-1] > interval*3/2+traffic.Step
			if missesExport {
				s.addWithin(span, from, to)
				span[0] = at - interval
			}
			span[1] = at
		}
		s.addWithin(span, from, to)
	}
	return nil
}

func (s *survey) addWithin(span [2]int64, from, to int64) {
	if span[1] > from && span[0] < to {
		s.spans = append(s.spans, [2]int64{max(span[0], from), min(span[1], to)})
	}
}

// usualPause returns the median time between some exports, or 0 if they are too few.
func usualPause(times []int64) int64 {
	const fewest = 4

	if len(times) < fewest {
		return 0
	}
	pauses := make([]int64, len(times)-1)
	for i := range pauses {
		pauses[i] = times[i+1] - times[i]
	}
	slices.Sort(pauses)
	return min(pauses[(len(pauses)-1)/2], increases.MaxInterval)
}

// joinSpans returns the union of spans within a range. It closes the gaps of up to shortestSilence.
func joinSpans(spans [][2]int64, from, to int64) (joined [][2]time.Time) {
	slices.SortFunc(spans, func(a, b [2]int64) int { return cmp.Compare(a[0], b[0]) })
	reached := from
	for _, span := range spans {
		switch {
		case span[1] <= reached:
			continue
		case span[0]-reached > shortestSilence:
			joined = append(joined, [2]time.Time{time.UnixMilli(span[0])})
		case joined == nil:
			joined = append(joined, [2]time.Time{time.UnixMilli(from)})
		}
		reached = min(span[1], to)
		joined[len(joined)-1][1] = time.UnixMilli(reached)
	}
	return joined
}
