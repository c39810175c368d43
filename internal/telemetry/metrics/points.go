package metrics

import (
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

func (w *writer) number(fam *family, p *point, dp *wire.Point, t int64) error {
	s := p.series
	v := dp.Value
	start := dp.Start
	switch {
	case dp.NoValue:
		return w.float(fam, s, t, staleNaN, storage.AppendV2Options{})
	case fam.key.kind.delta():
		s.mu.Lock()
		defer s.mu.Unlock()
		d, at, err := w.nextDeltaLocked(s, dp, true)
		if err != nil {
			return err
		}
		d.value += v
		t, v, start = at, d.value, d.start
	}
	if fam.key.kind == kindCounter || fam.key.kind == kindCounterDelta {
		if zero, ok := w.zeroAt(fam, s, start, t); ok {
			if err := s.appendZeroFloat(w.app, zero); err != nil {
				return err
			}
		}
	}
	return w.float(fam, s, t, v, storage.AppendV2Options{Exemplars: w.exemplars(dp.Exemplars, &p.exemplar, t)})
}

// float appends one float sample.
func (w *writer) float(fam *family, s *Series, t int64, v float64, o storage.AppendV2Options) error {
	if value.IsStaleNaN(v) && !w.exists(s) {
		fam.stamp(t)
		return nil
	}
	if err := w.stored(s.appendFloat(w.app, t, v, o)); err != nil {
		return err
	}
	fam.stamp(t)
	return nil
}

func (w *writer) exponential(fam *family, p *point, dp *wire.Point, t int64) error {
	if dp.NoValue {
		return w.stale(fam, p, t)
	}
	if err := w.expo.load(dp); err != nil {
		return err
	}
	if !fam.key.kind.delta() {
		return w.native(fam, p, t, dp.Start, &w.expo, dp.Exemplars)
	}
	s := p.series
	s.mu.Lock()
	defer s.mu.Unlock()
	d, t, err := w.nextDeltaLocked(s, dp, false)
	if err != nil {
		return err
	}
	if err := d.addExpo(&w.expo, dp.Start); err != nil {
		return err
	}
	return w.native(fam, p, t, d.start, d.expo, dp.Exemplars)
}

// nativeForm is a decoded histogram that can become a native one.
type nativeForm interface {
	encode(*bucketEncoder, *shape) (*recyclable, error)
}

// native appends one native histogram sample, with a zero before a new one.
func (w *writer) native(fam *family, p *point, t int64, start uint64, e nativeForm, exs []wire.Exemplar) error {
	h, err := e.encode(&w.buckets, p.shape)
	if err != nil {
		return err
	}
	var empty *recyclable
	if zero, ok := w.zeroAt(fam, p.series, start, t); ok {
		empty = w.buckets.recycler.get(h.Schema, 0)
		if err := p.series.appendZero(w.app, zero, &empty.Histogram, &h.Histogram); err != nil {
			return err
		}
	}
	err = p.series.appendHistogram(w.app, t, &h.Histogram, storage.AppendV2Options{Exemplars: w.exemplars(exs, &p.exemplar, t)})
	if err := w.stored(err); err != nil {
		return err
	}
	w.buckets.recycler.hold(p, t, h, empty)
	fam.stamp(t)
	return nil
}

// exists reports whether a series has samples in memory. If not, no stale marker is
// stored, because it would block the zero before the first value.
func (w *writer) exists(s *Series) bool {
	if s.ref.Load() != 0 {
		return true
	}
	head, ok := w.app.(storage.GetRef)
	if !ok {
		return true
	}
	ref, _ := head.GetRef(s.lbls, s.lbls.Hash())
	return ref != 0
}

// stale ends a native series: the sender says that there is no value now.
func (w *writer) stale(fam *family, p *point, t int64) error {
	if !w.exists(p.series) {
		fam.stamp(t)
		return nil
	}
	if err := p.series.appendHistogram(w.app, t, staleHistogram(), storage.AppendV2Options{}); err != nil {
		return err
	}
	w.buckets.recycler.hold(p, t, nil, nil)
	fam.stamp(t)
	return nil
}
