package metrics

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Increase is how much one counter rose within a range.
type Increase struct {
	Labels labels.Labels
	// By is exact: it is not extrapolated, and a decrease counts as a reset to zero.
	By float64
	// First is the first value of a series without a sample in the five minutes before the
	// range. By does not include it. It is zero for other series.
	First float64
}

// Increases returns the increase within (since, until] of each selected series that has a
// sample there. It reads only this store, in one pass, where PromQL needs three queries or
// more. The limits of Query apply.
func (s *Store) Increases(ctx context.Context, selector string, since, until time.Time) ([]Increase, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Query.Timeout)
	defer cancel()
	matchers, err := s.parser.ParseMetricSelector(selector)
	var list []Increase
	if err == nil {
		list, err = s.increases(ctx, matchers, since.UnixMilli(), until.UnixMilli())
		if err != nil && s.repairedAfterError(ctx) {
			list, err = s.increases(ctx, matchers, since.UnixMilli(), until.UnixMilli())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read the increases of %s: %w", selector, err)
	}
	return list, nil
}

func (s *Store) increases(ctx context.Context, matchers []*labels.Matcher, since, until int64) (list []Increase, _ error) {
	q, err := s.queryable().Querier(since-lookback.Milliseconds()+1, until)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	var it chunkenc.Iterator
	set := q.Select(ctx, false, nil, matchers...)
	for set.Next() && ctx.Err() == nil {
		series := set.At()
		it = series.Iterator(it)
		if inc, ok := increaseAfter(it, since); ok {
			inc.Labels = series.Labels()
			list = append(list, inc)
		}
		if err := it.Err(); err != nil {
			return nil, err
		}
		if len(list) > s.opts.Query.MaxSamples {
			return nil, promql.ErrTooManySamples("reading increases")
		}
	}
	return list, cmp.Or(set.Err(), ctx.Err())
}

// increaseAfter reads a series to its end. It returns false if it has no value after since.
func increaseAfter(it chunkenc.Iterator, since int64) (inc Increase, ok bool) {
	var base, last float64
	known := false
	for vt := it.Next(); vt != chunkenc.ValNone; vt = it.Next() {
		if vt != chunkenc.ValFloat {
			continue
		}
		t, v := it.At()
		switch {
		case math.IsNaN(v): // a stale marker, mostly
			continue
		case t <= since:
			base = v
		case !known:
			base, inc.First = v, v
		case v < last:
			base -= last
		}
		last, known, ok = v, true, t > since
	}
	inc.By = last - base
	return inc, ok
}
