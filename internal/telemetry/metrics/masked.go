package metrics

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
)

// A maskedDB reads the TSDB with the labels that its series would get today. Earlier versions masked
// less. Matchers see the masked values too, or a reader could guess a secret letter by letter.
type maskedDB struct {
	db   *tsdb.DB
	mask *masking.Series
	// affected has the labels that masking changes. It is empty for most stores, whose reads then go straight to db.
	affected map[string]bool
}

// newMaskedDB looks for values that need masking. Those that are written later have been masked on arrival.
func newMaskedDB(db *tsdb.DB, mask *masking.Series) (*maskedDB, error) {
	m := &maskedDB{db: db, mask: mask, affected: map[string]bool{}}
	if mask == nil {
		return m, nil
	}
	q, err := db.Querier(math.MinInt64, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	names, _, err := q.LabelNames(context.Background(), nil)
	if err != nil { // The first query will repair the damaged block.
		names = []string{tally.LabelRoute, "clientname"}
	}
	for _, name := range names {
		values, _, err := q.LabelValues(context.Background(), name, nil)
		isUnmasked := func(value string) bool { return masking.AnyLabel(name, value) != value }
		if err != nil || slices.ContainsFunc(values, isUnmasked) { // A damaged index can hide such a value.
			m.affected[name] = true
			m.affected[masking.LabelVariant] = true
		}
	}
	return m, q.Close()
}

// Querier implements storage.Queryable.
func (m *maskedDB) Querier(mint, maxt int64) (storage.Querier, error) {
	q, err := m.db.Querier(mint, maxt)
	if err != nil || len(m.affected) == 0 {
		return q, err
	}
	return maskedQuerier{q, m, mint, maxt}, nil
}

// ChunkQuerier implements storage.ChunkQueryable. Only its Select is masked.
func (m *maskedDB) ChunkQuerier(mint, maxt int64) (storage.ChunkQuerier, error) {
	q, err := m.db.ChunkQuerier(mint, maxt)
	if err != nil || len(m.affected) == 0 {
		return q, err
	}
	return maskedChunkQuerier{q, m}, nil
}

// ExemplarQuerier implements storage.ExemplarQueryable.
func (m *maskedDB) ExemplarQuerier(ctx context.Context) (storage.ExemplarQuerier, error) {
	q, err := m.db.ExemplarQuerier(ctx)
	if err != nil || len(m.affected) == 0 {
		return q, err
	}
	return maskedExemplars{q, m}, nil
}

var anyName = labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, "")

// split returns the matchers that the TSDB can apply, and those that must wait for the masked labels.
func (m *maskedDB) split(all []*labels.Matcher) (before, after []*labels.Matcher) {
	for _, matcher := range all {
		if m.affected[matcher.Name] {
			after = append(after, matcher)
		} else {
			before = append(before, matcher)
		}
	}
	if len(before) == 0 {
		before = append(before, anyName)
	}
	return before, after
}

func matchesAll(matchers []*labels.Matcher, ls labels.Labels) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(ls.Get(m.Name)) })
}

// withoutLimit returns hints for a selection that is filtered afterwards.
func withoutLimit(hints *storage.SelectHints) *storage.SelectHints {
	if hints == nil {
		return nil
	}
	unlimited := *hints
	unlimited.Limit = 0
	return &unlimited
}

// A set is a storage.SeriesSet or a storage.ChunkSeriesSet.
type set[S storage.Labels] interface {
	Next() bool
	At() S
	Err() error
	Warnings() annotations.Annotations
}

// A maskedSet has sorted series. It joins the parts of a series from before and after the upgrade.
type maskedSet[S storage.Labels] struct {
	set[S]
	merge    func(...S) S
	at, rest []S
}

func newMaskedSet[S storage.Labels](m *maskedDB, stored set[S], matchers []*labels.Matcher, rename func(S, labels.Labels) S, merge func(...S) S) *maskedSet[S] {
	var all []S
	for stored.Next() {
		series := stored.At()
		if masked := m.mask.Labels(series.Labels()); matchesAll(matchers, masked) {
			all = append(all, rename(series, masked))
		}
	}
	slices.SortFunc(all, func(a, b S) int { return labels.Compare(a.Labels(), b.Labels()) })
	return &maskedSet[S]{set: stored, merge: merge, rest: all}
}

// Next implements set.
func (s *maskedSet[S]) Next() bool {
	n := min(len(s.rest), 1)
	for n < len(s.rest) && labels.Equal(s.rest[n].Labels(), s.rest[0].Labels()) {
		n++
	}
	s.at, s.rest = s.rest[:n], s.rest[n:]
	return n > 0
}

// At implements set.
func (s *maskedSet[S]) At() S {
	if len(s.at) == 1 {
		return s.at[0]
	}
	return s.merge(s.at...)
}

type maskedQuerier struct {
	storage.Querier
	db         *maskedDB
	mint, maxt int64
}

// Select implements storage.Querier.
func (q maskedQuerier) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	before, after := q.db.split(matchers)
	rename := func(s storage.Series, ls labels.Labels) storage.Series {
		return &storage.SeriesEntry{Lset: ls, SampleIteratorFn: s.Iterator}
	}
	return newMaskedSet(q.db, q.Querier.Select(ctx, false, withoutLimit(hints), before...), after, rename, storage.ChainedSeriesMerge)
}

// LabelValues implements storage.Querier.
func (q maskedQuerier) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	if _, after := q.db.split(matchers); after == nil && !q.db.affected[name] {
		return q.Querier.LabelValues(ctx, name, hints, matchers...)
	}
	return q.collect(ctx, hints, matchers, func(l labels.Label) (string, bool) { return l.Value, l.Name == name })
}

// LabelNames implements storage.Querier.
func (q maskedQuerier) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	if _, after := q.db.split(matchers); after == nil {
		return q.Querier.LabelNames(ctx, hints, matchers...)
	}
	return q.collect(ctx, hints, matchers, func(l labels.Label) (string, bool) { return l.Name, true })
}

// collect returns what pick takes from the labels of the matching series, sorted.
func (q maskedQuerier) collect(ctx context.Context, hints *storage.LabelHints, matchers []*labels.Matcher, pick func(labels.Label) (string, bool)) ([]string, annotations.Annotations, error) {
	found := map[string]bool{}
	all := q.Select(ctx, false, &storage.SelectHints{Start: q.mint, End: q.maxt, Func: "series"}, matchers...)
	for all.Next() {
		all.At().Labels().Range(func(l labels.Label) {
			if text, isPicked := pick(l); isPicked {
				found[text] = true
			}
		})
	}
	return mergeNames(nil, slices.Collect(maps.Keys(found)), hints), all.Warnings(), all.Err()
}

type maskedChunkQuerier struct {
	storage.ChunkQuerier
	db *maskedDB
}

// Select implements storage.ChunkQuerier.
func (q maskedChunkQuerier) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.ChunkSeriesSet {
	before, after := q.db.split(matchers)
	rename := func(s storage.ChunkSeries, ls labels.Labels) storage.ChunkSeries {
		return &storage.ChunkSeriesEntry{Lset: ls, ChunkIteratorFn: s.Iterator}
	}
	merge := storage.NewCompactingChunkSeriesMerger(storage.ChainedSeriesMerge)
	return newMaskedSet(q.db, q.ChunkQuerier.Select(ctx, false, withoutLimit(hints), before...), after, rename, merge)
}

type maskedExemplars struct {
	stored storage.ExemplarQuerier
	db     *maskedDB
}

// Select implements storage.ExemplarQuerier.
func (q maskedExemplars) Select(start, end int64, selectors ...[]*labels.Matcher) ([]exemplar.QueryResult, error) {
	wider := make([][]*labels.Matcher, len(selectors))
	for i, matchers := range selectors {
		wider[i], _ = q.db.split(matchers)
	}
	all, err := q.stored.Select(start, end, wider...)
	for i := range all {
		all[i].SeriesLabels = q.db.mask.Labels(all[i].SeriesLabels)
	}
	return slices.DeleteFunc(all, func(r exemplar.QueryResult) bool {
		return !slices.ContainsFunc(selectors, func(matchers []*labels.Matcher) bool { return matchesAll(matchers, r.SeriesLabels) })
	}), err
}
