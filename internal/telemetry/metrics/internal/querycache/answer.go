package querycache

import (
	"errors"
	"slices"
	"sort"
	"time"
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"
)

// An answer is the result of a query. Only used changes after it has been made.
type answer struct {
	// matrix has the steps from start to end of a range query, and vector the result of an instant query.
	matrix     promql.Matrix
	start, end int64
	vector     promql.Vector
	notes      annotations.Annotations

	// longest is the longest range that has been asked for. Older steps are dropped.
	longest int64
	watch   Watch
	// began and ended are the readings of Cache.clock around its evaluation.
	began, ended uint64

	used time.Time // guarded by Cache.mu
}

// isCurrentFor reports whether a is what a query would have got at some moment since it arrived.
func (a *answer) isCurrentFor(arrived uint64) bool {
	return a.began > arrived || (a.ended > arrived && !a.watch.Changed())
}

// bytes estimates the memory of a.
func (a *answer) bytes() int64 {
	const overhead = 512 // of the answer, its watch and its place in the cache
	n := overhead + cap(a.matrix)*int(unsafe.Sizeof(promql.Series{}))
	for _, s := range a.matrix {
		n += int(s.Metric.ByteSize()) + cap(s.Floats)*int(unsafe.Sizeof(promql.FPoint{})) + cap(s.Histograms)*int(unsafe.Sizeof(promql.HPoint{}))
		for _, p := range s.Histograms {
			n += p.H.Size()
		}
	}
	for text := range a.notes {
		n += 2 * len(text)
	}
	return int64(n)
}

// between returns the steps from start to end of the series that wanted selects. It shares their memory
// with m. wanted may be nil.
func between(m promql.Matrix, start, end int64, wanted func(labels.Labels) bool) promql.Matrix {
	all := promql.Matrix{}
	for _, s := range m {
		s.Floats = pointsBetween(s.Floats, start, end, func(p promql.FPoint) int64 { return p.T })
		s.Histograms = pointsBetween(s.Histograms, start, end, func(p promql.HPoint) int64 { return p.T })
		if len(s.Floats)+len(s.Histograms) > 0 && (wanted == nil || wanted(s.Metric)) {
			all = append(all, s)
		}
	}
	return all
}

func pointsBetween[P any](points []P, start, end int64, timeOf func(P) int64) []P {
	first := sort.Search(len(points), func(i int) bool { return timeOf(points[i]) >= start })
	after := sort.Search(len(points), func(i int) bool { return timeOf(points[i]) > end })
	if first >= after {
		return nil
	}
	return points[first:after]
}

// concat joins the results of consecutive ranges. The result has its own lists of points, and is sorted.
func concat(parts ...promql.Matrix) promql.Matrix {
	all := slices.Concat(parts...)
	slices.SortStableFunc(all, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	var joined promql.Matrix
	for len(all) > 0 {
		var floats [][]promql.FPoint
		var histograms [][]promql.HPoint
		metric := all[0].Metric
		for ; len(all) > 0 && labels.Equal(all[0].Metric, metric); all = all[1:] {
			floats = append(floats, all[0].Floats)
			histograms = append(histograms, all[0].Histograms)
		}
		joined = append(joined, promql.Series{Metric: metric, Floats: slices.Concat(floats...), Histograms: slices.Concat(histograms...)})
	}
	return joined
}

// detach gives the series of m their own memory, so that the caller may change them.
func detach(m promql.Matrix) {
	for i := range m {
		s := &m[i]
		s.Floats = slices.Clone(s.Floats)
		s.Histograms = slices.Clone(s.Histograms)
		for j := range s.Histograms {
			s.Histograms[j].H = s.Histograms[j].H.Copy()
		}
	}
}

func cloneVector(v promql.Vector) promql.Vector {
	v = slices.Clone(v)
	for i := range v {
		if v[i].H != nil {
			v[i].H = v[i].H.Copy()
		}
	}
	return v
}

// addNotes adds the annotations of an evaluation of text to a.
func (a *answer) addNotes(notes annotations.Annotations, text string) {
	notes.AsStrings(text, 0, 0) // This gives them their positions.
	for _, err := range notes {
		a.notes.Add(note{err.Error(), err})
	}
}

// A note is an annotation that several answers can share. It does not unwrap, because whoever prints the
// engine's annotations also changes them.
type note struct {
	text  string
	cause error
}

func (n note) Error() string        { return n.text }
func (n note) Is(target error) bool { return errors.Is(n.cause, target) }
