package metrics

import (
	"errors"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
)

// View is the data source for queries: the store, with or without a remote engine.
type View struct {
	Engine    promql.QueryEngine
	Queryable storage.SampleAndChunkQueryable
	Exemplars storage.ExemplarQueryable
}

// ErrIncomplete is wrapped by the warning of a result that lacks a part of its
// data. Clients of Handler get the result and the warning. Query and QueryRange
// fail, because the manager decides by their answers.
var ErrIncomplete = errors.New("the result is incomplete")

// Local returns the view of this store alone.
func (s *Store) Local() View { return View{s.frontend, s.queryable(), s.exemplarQueryable()} }

// SetView makes Handler, Query and QueryRange read v. Call it before these and
// before Run.
func (s *Store) SetView(v View) { s.wider = &v }

func (s *Store) view() View {
	if s.wider != nil {
		return *s.wider
	}
	return s.Local()
}

// Complete returns res, or a failed result if res is incomplete.
func Complete(res *promql.Result) *promql.Result {
	for _, w := range res.Warnings {
		if errors.Is(w, ErrIncomplete) {
			return &promql.Result{Err: w}
		}
	}
	return res
}

// Masked returns the labels of a series in a remote engine as this store would show them.
func (s *Store) Masked(ls labels.Labels) labels.Labels { return s.opts.Masking.Labels(ls) }

// Oldest returns the time of the oldest sample, or the zero time without one.
func (s *Store) Oldest() time.Time {
	t, err := s.db.StartTime() // that of the first block, which may be younger than the head
	if t = min(t, s.db.Head().MinTime()); err != nil || t == math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(t)
}

// Kind reports whether a sender or Describe has named a metric, and whether as a
// histogram.
func (s *Store) Kind(name string) (histogram, known bool) { return s.meta.kind(name) }

// ClassicBounds returns the finite le values under which the exponential
// histogram of a name is served as NAME_bucket, in rising order.
func ClassicBounds(name string) []float64 {
	var bounds []float64
	for _, step := range leSteps(name) {
		bounds = append(bounds, step.bound)
	}
	return bounds
}
