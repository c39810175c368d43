package metrics

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/histsum"
)

// repeatQuerier serves the stored series with the samples that repeat.go has left out, and
// hides the mark series. A selector that matches no mark goes straight to the TSDB.
type repeatQuerier struct {
	storage.Querier
	db         *maskedDB
	mint, maxt int64

	mu   sync.Mutex
	wide storage.Querier // begins at earlier(mint); nil until it is needed
}

func newRepeatQuerier(db *maskedDB, mint, maxt int64) (*repeatQuerier, error) {
	inner, err := db.Querier(mint, maxt)
	return &repeatQuerier{Querier: inner, db: db, mint: mint, maxt: maxt}, err
}

// earlier returns the oldest time from which a sample can be repeated at t.
func earlier(t int64) int64 {
	return max(t, math.MinInt64+sparse.MaxAge.Milliseconds()) - sparse.MaxAge.Milliseconds()
}

// widened returns q.wide. It is opened after q, so it sees the samples of every commit whose
// marks q sees.
func (q *repeatQuerier) widened() (_ storage.Querier, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.wide == nil {
		q.wide, err = q.db.Querier(earlier(q.mint), q.maxt)
	}
	return q.wide, err
}

// Close implements storage.Querier.
func (q *repeatQuerier) Close() error {
	if q.wide == nil {
		return q.Querier.Close()
	}
	return errors.Join(q.Querier.Close(), q.wide.Close())
}

// repeatMarks are the mark series of one selector.
type repeatMarks struct {
	mint   int64
	series map[markKey]storage.Series
}

// markKey holds the values of markKeyLabels.
type markKey [len(markKeyLabels)]string

var markKeyLabels = [...]string{nameLabel, binnacle.LabelJob, binnacle.LabelInstance, binnacle.LabelGroup, binnacle.LabelProcess}

// marks returns the marks in a range that may belong to series that match, or nil if there is none.
func (q *repeatQuerier) marks(ctx context.Context, mint, maxt int64, matchers []*labels.Matcher) (*repeatMarks, error) {
	var translated []*labels.Matcher
	for _, m := range matchers {
		if name, ok := markLabels[m.Name]; ok {
			renamed := *m
			renamed.Name = name
			translated = append(translated, &renamed)
		}
	}
	if !slices.ContainsFunc(translated, func(m *labels.Matcher) bool { return !m.Matches("") }) {
		translated = append(translated, labels.MustNewMatcher(labels.MatchNotEqual, markLabels[nameLabel], ""))
	}
	var marks *repeatMarks
	set := q.Querier.Select(ctx, false, &storage.SelectHints{Start: mint, End: maxt}, translated...)
	for set.Next() {
		if marks == nil {
			marks = &repeatMarks{mint, map[markKey]storage.Series{}}
		}
		var key markKey
		s := set.At()
		for i, name := range markKeyLabels {
			key[i] = s.Labels().Get(markLabels[name])
		}
		marks.series[key] = s
	}
	return marks, set.Err()
}

// repeat returns the samples of s from m.mint on, with the repeated ones. stored are the labels
// under which it is stored.
func (m *repeatMarks) repeat(s storage.Series, stored labels.Labels) storage.Series {
	return &repeatSeries{s, m.series[markKeyOf(stored)], m.mint}
}

func markKeyOf(stored labels.Labels) (key markKey) {
	for i, name := range markKeyLabels {
		key[i] = stored.Get(name)
	}
	return key
}

// reader returns a function for the marks of a series. It is not safe for concurrent use.
func (m *repeatMarks) reader() func(labels.Labels) ([]histsum.Mark, error) {
	read := map[markKey][]histsum.Mark{}
	return func(stored labels.Labels) ([]histsum.Mark, error) {
		key := markKeyOf(stored)
		marks, ok := read[key]
		if ok || m.series[key] == nil {
			return marks, nil
		}
		it := m.series[key].Iterator(nil)
		for it.Next() == chunkenc.ValFloat {
			t, full := it.At()
			marks = histsum.AppendMark(marks, t, int64(full))
		}
		read[key] = marks
		return marks, it.Err()
	}
}

// Select implements storage.Querier.
func (q *repeatQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	matchers = withoutMarks(matchers)
	h := *cmp.Or(hints, &storage.SelectHints{Start: q.mint, End: q.maxt})
	lookup := h.Func == "series"
	if lookup { // a series that is repeated later also has a stored sample in the range
		h.Func, h.Limit, h.End = "", 0, min(h.End, firstFull(h.Start))
	}
	repeated := q.repeated(ctx, sorted || lookup, h, matchers)
	switch {
	case repeated == nil:
		return q.Querier.Select(ctx, sorted, hints, matchers...)
	case lookup:
		sets := []storage.SeriesSet{q.Querier.Select(ctx, true, hints, matchers...), &nonEmptySet{SeriesSet: repeated}}
		return storage.NewMergeSeriesSet(sets, hints.Limit, storage.ChainedSeriesMerge)
	}
	return repeated
}

// withoutMarks makes sure that matchers do not select mark series, which lack every ordinary label.
func withoutMarks(matchers []*labels.Matcher) []*labels.Matcher {
	if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches("") && !isMarkLabel(m.Name) }) || len(matchers) == 0 {
		return matchers
	}
	return append(slices.Clip(matchers), labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ""))
}

func isMarkLabel(name string) bool { return strings.HasPrefix(name, markPrefix) }

// firstFull returns the time after which no sample from before t is repeated.
func firstFull(t int64) int64 {
	return min(t, math.MaxInt64-sparse.MaxAge.Milliseconds()) + sparse.MaxAge.Milliseconds()
}

// repeated selects series with their repeated samples. It returns nil if there is no mark.
func (q *repeatQuerier) repeated(ctx context.Context, sorted bool, h storage.SelectHints, matchers []*labels.Matcher) storage.SeriesSet {
	marks, err := q.marks(ctx, h.Start, h.End, matchers)
	if err != nil {
		return storage.ErrSeriesSet(err)
	} else if marks == nil {
		return nil
	}
	wide, err := q.widened()
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	h.Start, h.DisableTrimming = earlier(h.Start), false
	return repeatSet{wide.Select(ctx, sorted, &h, matchers...), marks}
}

// labelSource returns the querier that knows the labels of all matching series in the range.
func (q *repeatQuerier) labelSource(ctx context.Context, matchers []*labels.Matcher) (storage.Querier, error) {
	marks, err := q.marks(ctx, q.mint, min(q.maxt, firstFull(q.mint)), matchers)
	if marks == nil || err != nil {
		return q.Querier, err
	}
	return q.widened()
}

// LabelValues implements storage.Querier.
func (q *repeatQuerier) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	from, err := q.labelSource(ctx, matchers)
	if err != nil || isMarkLabel(name) {
		return nil, nil, err
	}
	return from.LabelValues(ctx, name, hints, matchers...)
}

// LabelNames implements storage.Querier.
func (q *repeatQuerier) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	from, err := q.labelSource(ctx, matchers)
	if err != nil {
		return nil, nil, err
	}
	names, warnings, err := from.LabelNames(ctx, nil, matchers...)
	return mergeNames(slices.DeleteFunc(names, isMarkLabel), nil, hints), warnings, err
}

// repeatChunkQuerier serves the stored chunks, and encodes new ones where samples are repeated.
type repeatChunkQuerier struct {
	*repeatQuerier
	stored storage.ChunkQuerier
	// opened are those that SelectStored has opened, for the same reason as repeatQuerier.wide.
	opened []storage.ChunkQuerier
}

// Select implements storage.ChunkQuerier.
func (q *repeatChunkQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.ChunkSeriesSet {
	matchers = withoutMarks(matchers)
	if set := q.repeated(ctx, sorted, *cmp.Or(hints, &storage.SelectHints{Start: q.mint, End: q.maxt}), matchers); set != nil {
		return storage.NewSeriesSetToChunkSet(&nonEmptySet{SeriesSet: set})
	}
	return q.stored.Select(ctx, sorted, hints, matchers...)
}

// SelectStored implements histsum.RepeatQuerier.
func (q *repeatChunkQuerier) SelectStored(ctx context.Context, hints *storage.SelectHints, matchers ...*labels.Matcher) (storage.ChunkSeriesSet, func(labels.Labels) ([]histsum.Mark, error)) {
	matchers = withoutMarks(matchers)
	marks, err := q.marks(ctx, hints.Start, hints.End, matchers)
	if err != nil {
		return storage.ErrChunkSeriesSet(err), nil
	} else if marks == nil {
		return q.stored.Select(ctx, false, hints, matchers...), nil
	}
	h := *hints
	h.Start = earlier(h.Start)
	wide, err := q.db.ChunkQuerier(h.Start, h.End)
	if err != nil {
		return storage.ErrChunkSeriesSet(err), nil
	}
	q.opened = append(q.opened, wide)
	return wide.Select(ctx, false, &h, matchers...), marks.reader()
}

// Close implements storage.ChunkQuerier.
func (q *repeatChunkQuerier) Close() error {
	err := errors.Join(q.repeatQuerier.Close(), q.stored.Close())
	for _, wide := range q.opened {
		err = errors.Join(err, wide.Close())
	}
	return err
}

type repeatSet struct {
	storage.SeriesSet
	marks *repeatMarks
}

func (s repeatSet) At() storage.Series {
	series := s.SeriesSet.At()
	return s.marks.repeat(series, series.Labels())
}

// nonEmptySet leaves out series without samples.
type nonEmptySet struct {
	storage.SeriesSet
	it chunkenc.Iterator
}

func (s *nonEmptySet) Next() bool {
	for s.SeriesSet.Next() {
		if s.it = s.At().Iterator(s.it); s.it.Next() != chunkenc.ValNone || s.it.Err() != nil {
			return true
		}
	}
	return false
}
