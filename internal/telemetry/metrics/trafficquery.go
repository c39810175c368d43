package metrics

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// trafficQuerier adds the series of the store of traffic to those of the TSDB.
type trafficQuerier struct {
	storage.Querier
	traffic    *views.Querier
	mint, maxt int64
}

func withTraffic(q storage.Querier, traffic *views.Querier, mint, maxt int64) storage.Querier {
	if traffic == nil {
		return q
	}
	return trafficQuerier{q, traffic, mint, maxt}
}

// inTraffic reports whether a selector reads the store of traffic, which may be nil.
func inTraffic(ctx context.Context, traffic *views.Querier, matchers []*labels.Matcher) bool {
	return traffic != nil && tally.ReadsStore(ctx) && len(traffic.Names(matchers...)) > 0
}

// Select implements storage.Querier.
func (q trafficQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	if !inTraffic(ctx, q.traffic, matchers) {
		return q.Querier.Select(ctx, sorted, hints, matchers...)
	}
	h, part := cmp.Or(hints, &storage.SelectHints{Start: q.mint, End: q.maxt}), views.Samples
	if h.Func == "series" {
		part = views.LabelsOnly
	}
	sets := []storage.SeriesSet{q.Querier.Select(ctx, true, hints, matchers...), q.traffic.Select(ctx, *h, part, matchers...)}
	return storage.NewMergeSeriesSet(sets, h.Limit, storage.ChainedSeriesMerge)
}

// LabelValues implements storage.Querier.
func (q trafficQuerier) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	values, warnings, err := q.Querier.LabelValues(ctx, name, hints, matchers...)
	more := map[string]bool{}
	if err == nil {
		err = q.traffic.Labels(ctx, q.mint, q.maxt, matchers, func(ls labels.Labels, _ *rowstore.AttrSet) { more[ls.Get(name)] = true })
	}
	delete(more, "")
	if warning := q.labelsWarning(matchers); warning != nil {
		warnings.Add(warning)
	}
	return mergeNames(values, slices.Collect(maps.Keys(more)), hints), warnings, err
}

// LabelNames implements storage.Querier.
func (q trafficQuerier) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	names, warnings, err := q.Querier.LabelNames(ctx, hints, matchers...)
	more := map[string]bool{}
	if err == nil {
		err = q.traffic.Labels(ctx, q.mint, q.maxt, matchers, func(ls labels.Labels, _ *rowstore.AttrSet) {
			ls.Range(func(l labels.Label) { more[l.Name] = true })
		})
	}
	return mergeNames(names, slices.Collect(maps.Keys(more)), hints), warnings, err
}

// ChunkQuerier returns only stored series, because virtual ones have no chunks.
func (q *queryable) ChunkQuerier(mint, maxt int64) (storage.ChunkQuerier, error) {
	stored, err := q.chunkQuerier(mint, maxt)
	if err != nil {
		return nil, err
	} else if q.traffic == nil {
		return stored, nil
	}
	return trafficChunkQuerier{stored, trafficQuerier{stored.repeatQuerier, q.traffic, mint, maxt}}, nil
}

// trafficChunkQuerier encodes chunks for the series of traffic. SelectStored leaves those out,
// because package histsum asks for their Rates.
type trafficChunkQuerier struct {
	*repeatChunkQuerier
	samples trafficQuerier
}

// Select implements storage.ChunkQuerier.
func (q trafficChunkQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.ChunkSeriesSet {
	if !inTraffic(ctx, q.samples.traffic, matchers) {
		return q.repeatChunkQuerier.Select(ctx, sorted, hints, matchers...)
	}
	return storage.NewSeriesSetToChunkSet(&nonEmptySet{SeriesSet: q.samples.Select(ctx, sorted, hints, matchers...)})
}

// Rates returns what the store of traffic adds to a sum of rates, and whether that is all.
func (q *queryable) Rates(ctx context.Context, rq views.RateQuery) (rates []*views.Rate, whole bool, err error) {
	if !inTraffic(ctx, q.traffic, rq.Matchers) {
		return nil, false, nil
	}
	if rq.Classic == views.ClassicBuckets {
		rq.ExponentialBounds = ClassicBounds(rq.Name())
	}
	rates, err = q.traffic.Rates(ctx, rq)
	return rates, q.traffic.Covers(rq), err
}

// HasTraffic reports whether the store of traffic has a metric, or a roll-up of that name.
func (q *queryable) HasTraffic(name string) bool {
	return q.traffic != nil && len(q.traffic.Names(labels.MustNewMatcher(labels.MatchEqual, nameLabel, name))) > 0
}

// Cutovers is rowstore.DB.Cutovers.
func (q *queryable) Cutovers() [][2]int64 {
	if q.traffic == nil {
		return nil
	}
	return q.traffic.Store().Cutovers()
}

// newest returns the time of the newest sample.
func (q *queryable) newest() int64 {
	if q.traffic == nil {
		return q.s.db.Head().MaxTime()
	}
	return max(q.s.db.Head().MaxTime(), q.traffic.Store().Newest()+time.Second.Milliseconds())
}

// trafficBounds adds the le values of the matching histograms of traffic to seen.
func (q *queryable) trafficBounds(ctx context.Context, start, end int64, matchers []*labels.Matcher, seen map[float64]bool) error {
	if q.traffic == nil {
		return nil
	}
	classic := map[string][]float64{}
	return q.traffic.Labels(ctx, start, end, matchers, func(ls labels.Labels, s *rowstore.AttrSet) {
		if s == nil {
			return
		}
		bounds := s.Bounds
		if name := ls.Get(nameLabel); s.Kind == rowstore.KindExponential && classic[name] == nil {
			classic[name] = ClassicBounds(name)
			bounds = classic[name]
		}
		seen[math.Inf(1)] = true
		for _, b := range bounds {
			seen[b] = true
		}
	})
}

// trafficExemplars adds the exemplars of the store of traffic to those of the TSDB.
type trafficExemplars struct {
	ctx     context.Context
	tsdb    storage.ExemplarQuerier
	traffic *views.Querier
}

// Select implements storage.ExemplarQuerier.
func (q trafficExemplars) Select(start, end int64, selectors ...[]*labels.Matcher) ([]exemplar.QueryResult, error) {
	all, err := q.tsdb.Select(start, end, selectors...)
	if err != nil || !slices.ContainsFunc(selectors, func(ms []*labels.Matcher) bool { return len(q.traffic.Names(ms...)) > 0 }) {
		return all, err
	}
	more, err := q.traffic.Exemplars(q.ctx, start, end, selectors...)
	all = append(all, more...)
	slices.SortStableFunc(all, func(a, b exemplar.QueryResult) int { return labels.Compare(a.SeriesLabels, b.SeriesLabels) })
	joined := all[:0]
	for _, r := range all {
		if n := len(joined); n > 0 && labels.Equal(joined[n-1].SeriesLabels, r.SeriesLabels) {
			joined[n-1].Exemplars = append(joined[n-1].Exemplars, r.Exemplars...)
		} else {
			joined = append(joined, r)
		}
	}
	return joined, err
}
