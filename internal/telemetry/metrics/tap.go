package metrics

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
)

// Sample is one sample as the store has it: named, within the limits, and with
// deltas added up.
type Sample struct {
	Labels    labels.Labels
	T         int64 // Unix ms
	Value     float64
	Histogram *histogram.Histogram // nil for a float
	Exemplars []exemplar.Exemplar
	// Zero marks the sample that the store makes up before a counter's first one.
	Zero bool
}

// Tap sees the samples of one write.
type Tap interface {
	// Add must keep nothing of the sample's memory.
	Add(Sample)
	// Commit says that the write succeeded. It is not called otherwise.
	Commit()
}

type tapKey struct{}

// WithTap returns a context for one call of WriteMetrics or Scrape, whose
// samples then go to t as well.
func WithTap(ctx context.Context, t Tap) context.Context { return context.WithValue(ctx, tapKey{}, t) }

// appender begins a write, which reaches the TSDB only if keep is set.
func (s *Store) appender(ctx context.Context, keep bool) storage.AppenderV2 {
	var app storage.AppenderV2
	if keep {
		app = s.newAppender()
	} else {
		app = discard{discardRef(time.Now())}
	}
	if t, ok := ctx.Value(tapKey{}).(Tap); ok {
		return tapped{app, t}
	}
	return app
}

type tapped struct {
	storage.AppenderV2
	tap Tap
}

func (a tapped) Append(ref storage.SeriesRef, ls labels.Labels, st, t int64, v float64, h *histogram.Histogram, fh *histogram.FloatHistogram, o storage.AppendV2Options) (storage.SeriesRef, error) {
	ref, err := a.AppenderV2.Append(ref, ls, st, t, v, h, fh, o)
	if isStored(err) {
		a.tap.Add(Sample{Labels: ls, T: t, Value: v, Histogram: h, Exemplars: o.Exemplars, Zero: o.RejectOutOfOrder})
	}
	return ref, err
}

func (a tapped) Commit() error {
	err := a.AppenderV2.Commit()
	if err == nil {
		a.tap.Commit()
	}
	return err
}

// TapFloats returns app with its float samples going to the tap of ctx too, if
// there is one.
func TapFloats(ctx context.Context, app storage.Appender) storage.Appender {
	if t, ok := ctx.Value(tapKey{}).(Tap); ok {
		return tappedFloats{app, t}
	}
	return app
}

type tappedFloats struct {
	storage.Appender
	tap Tap
}

func (a tappedFloats) Append(ref storage.SeriesRef, ls labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	ref, err := a.Appender.Append(ref, ls, t, v)
	if err == nil {
		a.tap.Add(Sample{Labels: ls, T: t, Value: v})
	}
	return ref, err
}

func (a tappedFloats) Commit() error {
	err := a.Appender.Commit()
	if err == nil {
		a.tap.Commit()
	}
	return err
}

// discard is the appender of Options.Discard. No TSDB says then when a series has
// gone idle, so the reference that it hands out is the time of the write.
type discard struct{ ref storage.SeriesRef }

// discardIdle is when an unstored series is forgotten, about as in the TSDB's head.
const discardIdle = 2 * time.Hour

// discardRef lies above all references of the TSDB.
func discardRef(t time.Time) storage.SeriesRef { return 1<<63 | storage.SeriesRef(t.Unix()/60) }

func (d discard) Append(_ storage.SeriesRef, _ labels.Labels, _, _ int64, _ float64, h *histogram.Histogram, _ *histogram.FloatHistogram, _ storage.AppendV2Options) (storage.SeriesRef, error) {
	if h != nil {
		if err := h.Validate(); err != nil {
			return 0, err
		}
	}
	return d.ref, nil
}

func (discard) Commit() error   { return nil }
func (discard) Rollback() error { return nil }

// dropDiscarded forgets the unstored series that have been idle for discardIdle.
func (t *table) dropDiscarded(now time.Time) {
	from, to := uint64(discardRef(time.Unix(0, 0))), uint64(discardRef(now.Add(-discardIdle)))
	for i := range t.shards {
		sh := &t.shards[i]
		idle := map[*Series]uint64{}
		sh.mu.Lock()
		for _, chain := range sh.buckets {
			for s := chain.head; s != nil; s = s.next {
				if ref := s.ref.Load(); ref >= from && ref < to {
					idle[s] = ref
				}
			}
		}
		sh.mu.Unlock()
		for s, ref := range idle {
			t.remove(s.lbls, ref)
		}
	}
}
