package metrics

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// Dashboards written for classic histograms ask for NAME_count, NAME_sum and
// NAME_bucket{le}. Where NAME is stored native these series do not exist; the
// queryable makes them while a query reads, so that ingest pays nothing for
// them and they cost as much as classic ones to read (bucketset.go). Sums of their
// rates need no such series where the store of traffic has the histogram (package histsum).
//
// A selector gets them if it matches their name, exactly or by a regular expression
// such as http_.+. A selector without a name, or with one that matches anything
// (.+), gets only stored series. Otherwise {job="x"} would return ten times as many.

// queryable serves the store with virtual classic series.
type queryable struct {
	s       *Store
	db      *maskedDB
	traffic *views.Querier // may be nil
	meta    *metaStore
	// cells bounds the bucket values that one selector may hold in memory.
	cells int
}

func (s *Store) queryable() storage.SampleAndChunkQueryable {
	return &queryable{s: s, db: s.masked, traffic: s.views, meta: s.meta, cells: s.opts.Query.MaxSamples}
}

// Querier returns a querier over both kinds of series.
func (q *queryable) Querier(mint, maxt int64) (storage.Querier, error) {
	inner, err := newRepeatQuerier(q.db, mint, maxt)
	if err != nil {
		return nil, err
	}
	return &querier{Querier: withTraffic(inner, q.traffic, mint, maxt), repeats: inner, q: q, mint: mint, maxt: maxt}, nil
}

// chunkQuerier returns the chunks of the TSDB.
func (q *queryable) chunkQuerier(mint, maxt int64) (*repeatChunkQuerier, error) {
	samples, err := newRepeatQuerier(q.db, mint, maxt)
	if err != nil {
		return nil, err
	}
	stored, err := q.db.ChunkQuerier(mint, maxt)
	if err != nil {
		return nil, errors.Join(err, samples.Close())
	}
	return &repeatChunkQuerier{repeatQuerier: samples, stored: stored}, nil
}

type querier struct {
	storage.Querier
	repeats    *repeatQuerier // the same
	q          *queryable
	mint, maxt int64

	mu     sync.Mutex
	chunks storage.ChunkQuerier // nil until a scalarSet needs it
}

// chunkQuerier returns a querier of stored chunks, which Close closes. It begins early enough
// for the samples that are repeated within the range.
func (q *querier) chunkQuerier() (_ storage.ChunkQuerier, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.chunks == nil {
		q.chunks, err = q.q.db.ChunkQuerier(earlier(q.mint), q.maxt)
	}
	return q.chunks, err
}

// Close implements storage.Querier.
func (q *querier) Close() error {
	err := q.Querier.Close()
	if q.chunks != nil {
		err = errors.Join(err, q.chunks.Close())
	}
	return err
}

// part is which classic series of a histogram a name asks for.
type part int

const (
	partCount part = iota
	partSum
	partBucket
)

var partSuffix = [...]string{partCount: "_count", partSum: "_sum", partBucket: "_bucket"}

// splitClassic returns the histogram and part that a classic name stands for.
func splitClassic(name string) (base string, p part, ok bool) {
	for p, suffix := range partSuffix {
		if base, ok := strings.CutSuffix(name, suffix); ok && base != "" {
			return base, part(p), true
		}
	}
	return "", 0, false
}

// matchVirtual returns the virtual series that matchers ask for by name, and the
// matchers without the name.
func (m *metaStore) matchVirtual(matchers []*labels.Matcher) (virtual []virtualName, rest []*labels.Matcher) {
	var named []*labels.Matcher
	for _, mt := range matchers {
		if mt.Name == nameLabel {
			named = append(named, mt)
		} else {
			rest = append(rest, mt)
		}
	}
	matches := func(name string) bool {
		return !slices.ContainsFunc(named, func(mt *labels.Matcher) bool { return !mt.Matches(name) })
	}
	for _, mt := range named {
		var names []string
		switch mt.Type {
		case labels.MatchEqual:
			names = []string{mt.Value}
		case labels.MatchRegexp:
			names = mt.SetMatches()
		}
		if len(names) == 0 {
			continue
		}
		for _, name := range names {
			if base, p, ok := splitClassic(name); ok && matches(name) && m.maybeHistogram(base) {
				virtual = append(virtual, virtualName{name, base, p})
			}
		}
		return virtual, rest
	}
	if !slices.ContainsFunc(named, func(mt *labels.Matcher) bool { return mt.Type == labels.MatchRegexp }) {
		return nil, rest // open: {job="x"}, or all but one name
	}
	if matches(noName) {
		return nil, rest // as open: .+
	}
	for _, base := range m.histograms() {
		for p, suffix := range partSuffix {
			if name := base + suffix; matches(name) {
				virtual = append(virtual, virtualName{name, base, part(p)})
			}
		}
	}
	return virtual, rest
}

// noName is an impossible metric name. A matcher that accepts it is taken to accept
// any name.
const noName = "\x00"

// virtualName is a virtual series name with the histogram and the part of it
// that it stands for.
type virtualName struct {
	name, base string
	part       part
}

// Select returns the stored series that match and the virtual ones. It warns if some of their samples have expired.
func (q *querier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	set := q.selectBoth(ctx, sorted, hints, matchers...)
	if hints == nil || hints.Func == "series" {
		return set
	}
	if warning := q.samplesWarning(ctx, hints.Start, matchers); warning != nil {
		return warnedSet{set, warning}
	}
	return set
}

func (q *querier) selectBoth(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	asked, rest := q.q.meta.matchVirtual(matchers)
	if len(asked) == 0 {
		return q.Querier.Select(ctx, sorted, hints, matchers...)
	}
	limit := 0
	if hints != nil {
		limit = hints.Limit
	}
	// Stored series win where both exist, sample by sample: their set is first.
	sets := []storage.SeriesSet{q.Querier.Select(ctx, true, hints, matchers...)}
	for _, v := range asked {
		sets = append(sets, q.classic(ctx, hints, v, rest))
	}
	return storage.NewMergeSeriesSet(sets, limit, storage.ChainedSeriesMerge)
}

// lookupRange is how many milliseconds of samples the series and label calls read to
// find virtual buckets. It counts back from the end of the range, or from the newest
// sample.
const lookupRange = 3_600_000

// classic returns the virtual series of one name, sorted by labels.
func (q *querier) classic(ctx context.Context, hints *storage.SelectHints, v virtualName, rest []*labels.Matcher) storage.SeriesSet {
	matchers := make([]*labels.Matcher, 0, len(rest)+1)
	var le []*labels.Matcher
	for _, m := range rest {
		if m.Name == leLabel {
			le = append(le, m)
			continue
		}
		matchers = append(matchers, m)
	}
	if v.part != partBucket {
		for _, m := range le {
			if !m.Matches("") {
				return storage.EmptySeriesSet()
			}
		}
	}
	matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, nameLabel, v.base))

	lookup := hints != nil && hints.Func == "series" // wants labels, gets no samples
	inner := storage.SelectHints{Start: q.mint, End: q.maxt}
	if hints != nil {
		inner = *hints
		inner.Limit = 0 // the answer is cut after it was made
	}
	if lookup && q.q.traffic != nil && views.RollupLabels(v.base) != nil {
		return classicLabelSet(q.Querier.Select(ctx, true, &inner, matchers...), v, le)
	}
	if lookup {
		inner.Func = ""
		inner.End = min(inner.End, q.q.newest()) // the range of all time is asked for mostly
		inner.Start = max(inner.Start, inner.End-lookupRange)
	}
	if v.part == partBucket {
		return newBucketSet(ctx, q.Querier.Select(ctx, true, &inner, matchers...), v.name, v.base, le, q.q.cells, lookup)
	}
	marks, err := q.repeats.marks(ctx, inner.Start, inner.End, matchers)
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	asked := inner
	if marks != nil {
		inner.Start = earlier(inner.Start)
	}
	chunks, err := q.chunkQuerier()
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	inner.DisableTrimming = true // it would re-encode the first and last chunk
	stored := &scalarSet{ChunkSeriesSet: chunks.Select(ctx, true, &inner, matchers...), marks: marks, name: v.name, part: v.part, mint: inner.Start, maxt: inner.End}
	if !inTraffic(ctx, q.q.traffic, matchers) {
		return stored
	}
	of := [...]views.Part{partCount: views.Counts, partSum: views.Sums}[v.part]
	return storage.NewMergeSeriesSet([]storage.SeriesSet{stored, q.q.traffic.Select(ctx, asked, of, matchers...)}, 0, storage.ChainedSeriesMerge)
}

// classicLabelSet returns the virtual series of roll-ups, without samples. All have the same bounds, so none is read.
func classicLabelSet(set storage.SeriesSet, v virtualName, le []*labels.Matcher) storage.SeriesSet {
	if strings.HasSuffix(v.base, "_total") {
		return storage.EmptySeriesSet()
	}
	bounds := []string{""}
	if v.part == partBucket {
		bounds = []string{"+Inf"}
		for _, step := range leSteps(v.base) {
			bounds = append(bounds, step.le)
		}
	}
	bounds = slices.DeleteFunc(bounds, func(bound string) bool {
		return slices.ContainsFunc(le, func(m *labels.Matcher) bool { return !m.Matches(bound) })
	})
	out := &bucketSet{inner: set, at: -1}
	for set.Next() {
		b := labels.NewBuilder(set.At().Labels()).Set(nameLabel, v.name)
		for _, bound := range bounds {
			out.series = append(out.series, &bucketSeries{lbls: b.Set(leLabel, bound).Labels(), row: new(bucketRow)})
		}
	}
	out.err = set.Err()
	slices.SortFunc(out.series, func(a, b *bucketSeries) int { return labels.Compare(a.lbls, b.lbls) })
	return out
}

// LabelValues adds the names of virtual series, and their le values.
func (q *querier) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	values, warnings, err := q.Querier.LabelValues(ctx, name, hints, matchers...)
	if err != nil {
		return nil, warnings, err
	}
	var more []string
	if name == nameLabel && !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel }) {
		for _, v := range values {
			if q.q.meta.isHistogram(v) {
				for _, suffix := range partSuffix {
					more = append(more, v+suffix)
				}
			}
		}
		return mergeNames(values, more, hints), warnings, nil
	}
	asked, rest := q.q.meta.matchVirtual(matchers)
	if name == leLabel && len(asked) == 0 && !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel && !m.Matches(noName) }) {
		more, err = q.allBounds(ctx, rest)
		return mergeNames(values, more, hints), warnings, err
	}
	for _, v := range asked {
		found, w, err := q.classicLabelValues(ctx, name, v, rest)
		warnings.Merge(w)
		if err != nil {
			return nil, warnings, err
		}
		more = append(more, found...)
	}
	return mergeNames(values, more, hints), warnings, nil
}

// classicLabelValues returns the values of a label of one virtual name.
func (q *querier) classicLabelValues(ctx context.Context, label string, v virtualName, rest []*labels.Matcher) ([]string, annotations.Annotations, error) {
	if label == nameLabel { // of one series or many
		set := q.classic(ctx, &storage.SelectHints{Start: q.mint, End: q.maxt, Func: "series"}, v, rest)
		if set.Next() {
			return []string{v.name}, set.Warnings(), set.Err()
		}
		return nil, set.Warnings(), set.Err()
	}
	needsBounds := label == leLabel || slices.ContainsFunc(rest, func(m *labels.Matcher) bool { return m.Name == leLabel })
	if v.part != partBucket || !needsBounds {
		matchers := append(slices.Clone(rest), labels.MustNewMatcher(labels.MatchEqual, nameLabel, v.base))
		return q.Querier.LabelValues(ctx, label, nil, matchers...)
	}
	set := q.classic(ctx, &storage.SelectHints{Start: q.mint, End: q.maxt, Func: "series"}, v, rest)
	seen := map[string]bool{}
	for set.Next() {
		if v := set.At().Labels().Get(label); v != "" {
			seen[v] = true
		}
	}
	var out []string
	for v := range seen {
		out = append(out, v)
	}
	return out, set.Warnings(), set.Err()
}

// LabelNames adds the label names of virtual series.
func (q *querier) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	names, warnings, err := q.Querier.LabelNames(ctx, hints, matchers...)
	if err != nil {
		return nil, warnings, err
	}
	asked, rest := q.q.meta.matchVirtual(matchers)
	var more []string
	if len(matchers) == 0 && len(q.q.meta.histograms()) > 0 {
		more = append(more, leLabel)
	}
	for _, v := range asked {
		found, w, err := q.Querier.LabelNames(ctx, nil, append(slices.Clone(rest), labels.MustNewMatcher(labels.MatchEqual, nameLabel, v.base))...)
		warnings.Merge(w)
		if err != nil {
			return nil, warnings, err
		}
		if v.part == partBucket && len(found) > 0 {
			found = append(found, leLabel)
		}
		more = append(more, found...)
	}
	return mergeNames(names, more, hints), warnings, nil
}

// mergeNames returns both lists as one sorted set within the limit.
func mergeNames(a, b []string, hints *storage.LabelHints) []string {
	if len(b) > 0 {
		a = append(slices.Clone(a), b...)
		slices.Sort(a)
		a = slices.Compact(a)
	}
	if hints != nil && hints.Limit > 0 && len(a) > hints.Limit {
		a = a[:hints.Limit]
	}
	return a
}

// isHistogram says whether a name is known to be a histogram.
func (m *metaStore) isHistogram(name string) bool {
	h, _ := m.kind(name)
	return h
}

// maybeHistogram is isHistogram, or true for a name that nothing is known of,
// as after a restart.
func (m *metaStore) maybeHistogram(name string) bool {
	h, known := m.kind(name)
	return h || !known
}

// histograms returns the names that are known to be histograms.
func (m *metaStore) histograms() (names []string) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for name, list := range m.m {
		if slices.ContainsFunc(list, isHistogram) {
			names = append(names, name)
		}
	}
	return names
}

func isHistogram(d Metadata) bool { return d.Type == kindHistogram.promType() }

func (m *metaStore) kind(name string) (histogram, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	list, known := m.m[name]
	return slices.ContainsFunc(list, isHistogram), known
}
