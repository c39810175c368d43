package histsum

import (
	"context"
	"errors"
	"sort"
	"time"

	"github.com/prometheus/prometheus/promql"
)

// sliceLength is the most time that a range query evaluates at once. It bounds what a long query holds
// of the index. Slices begin at its multiples, as blocks do.
const sliceLength = 4 * time.Hour

// longSlice is tried first for a range of days, because each slice reads every series from the index again.
// Such a slice holds batchSize series at once, and the sums of all groups. So does an instant query.
const (
	longSlice = 24 * time.Hour
	batchSize = 1 << 15
)

// errTooLarge means that fewer steps would fit into memory.
var errTooLarge = errors.New("too many steps at once")

// inSlices evaluates a range query in slices of time, which get shorter until they fit the limit
// on samples. That limit also applies to the whole result.
func (q *query) inSlices(ctx context.Context) *promql.Result {
	var all joined
	most := q.end.Sub(q.start)/q.interval + 1 // steps of a slice
	length := sliceLength
	if q.end.Sub(q.start) >= 2*longSlice {
		length = longSlice
	}
	for start := q.start; !start.After(q.end); {
		steps := min(most, q.end.Sub(start)/q.interval+1)
		if q.end.Sub(q.start) > length && q.longestWindow() < length {
			steps = min(steps, (start.Truncate(length).Add(length).Sub(start)-1)/q.interval+1)
		}
		steps = min(steps, q.stepsToCutover(start))
		end := start.Add((steps - 1) * q.interval)
		res, err := q.fast(ctx, start, end, length)
		if err != nil && length == longSlice && ctx.Err() == nil {
			length = sliceLength // Less then has to fit, or is left to the engine.
			continue
		} else if errors.Is(err, errTooLarge) && steps > 1 {
			most = (steps + 1) / 2
			continue
		} else if err != nil {
			res = q.slow(ctx, start, end, err)
		}
		if _, tooMany := errors.AsType[promql.ErrTooManySamples](res.Err); tooMany && steps > 1 {
			most = (steps + 1) / 2
			continue
		}
		if res.Err != nil || start.Equal(q.start) && end.Add(q.interval).After(q.end) {
			return res
		}
		all.add(res)
		if all.matrix.TotalSamples() > q.e.cells {
			return &promql.Result{Err: promql.ErrTooManySamples("query execution")}
		}
		start = end.Add(q.interval)
	}
	sort.Sort(all.matrix)
	all.result.Value = append(promql.Matrix{}, all.matrix...)
	return &all.result
}

func (q *query) longestWindow() (longest time.Duration) {
	for _, p := range q.parts {
		if p.at == nil || q.interval == 0 { // The others are evaluated apart from the steps.
			longest = max(longest, p.window)
		}
	}
	return longest
}

// joined is the result of the slices so far.
type joined struct {
	result promql.Result
	matrix promql.Matrix
	index  map[string]int // in matrix, by labels
}

func (j *joined) add(res *promql.Result) {
	j.result.Warnings.Merge(res.Warnings)
	if j.index == nil {
		j.index = map[string]int{}
	}
	slice, _ := res.Value.(promql.Matrix) // A range query returns nothing else.
	for _, s := range slice {
		key := s.Metric.String()
		i, ok := j.index[key]
		if !ok {
			i, j.index[key], j.matrix = len(j.matrix), len(j.matrix), append(j.matrix, promql.Series{Metric: s.Metric})
		}
		to := &j.matrix[i]
		to.Floats, to.Histograms = append(to.Floats, s.Floats...), append(to.Histograms, s.Histograms...)
	}
}
