package metrics

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	// maxGaps bounds the periods for which a series still takes late points.
	maxGaps = 128
	// resumeWithin is how far before its first point a series' stored samples are sought.
	resumeWithin = time.Hour
	millisecond  = uint64(time.Millisecond)
)

// deltaState turns the delta points of one series into a cumulative one. It
// lives as long as the series is in memory. After that, or after a restart, it
// takes only points that are newer than the stored samples, so a replay adds
// nothing. A number then continues from its stored value. A histogram starts
// again from zero, which readers see as a counter reset.
//
// A batch whose commit fails leaves its increases in the sum: the next sample
// of the series carries them, and the same batch sent again is refused as late.
// So nothing is lost and nothing counted twice.
type deltaState struct {
	start uint64 // of the cumulative stream, Unix ns; 0 needs no zero sample
	last  uint64 // end of the newest delta, Unix ns
	// gaps are the periods before last that no point has covered, the oldest first.
	gaps   []period
	sample int64 // time of the newest sample, Unix ms

	value    float64
	expo     *expo
	explicit *explicit
}

// A period is the times t with from < t <= to, in Unix ns.
type period struct{ from, to uint64 }

// nextDeltaLocked admits a delta point to its series. It returns the series' state and the time
// of the sample, which for a late point follows the newest one. It returns errLateDelta if the
// point may have been counted. The caller holds s.mu.
func (w *writer) nextDeltaLocked(s *Series, dp *wire.Point, number bool) (*deltaState, int64, error) {
	if s.delta == nil {
		d, err := w.s.resumeDelta(s.lbls, dp, number)
		if err != nil {
			return nil, 0, err
		}
		s.delta = d
	}
	d := s.delta
	if !d.cover(dp.Start, dp.Time) {
		return nil, 0, errLateDelta
	}
	d.sample = max(millis(dp.Time), d.sample+1)
	return d, d.sample, nil
}

// cover records the period of a point, and reports whether its end was uncovered.
func (d *deltaState) cover(start, at uint64) bool {
	if start == 0 || start >= at { // its start is not known
		start = at - 1
	}
	i, open := len(d.gaps), period{d.last, at}
	if at <= d.last {
		if i = slices.IndexFunc(d.gaps, func(g period) bool { return g.from < at && at <= g.to }); i < 0 {
			return false
		}
		open = d.gaps[i]
		d.gaps = slices.Delete(d.gaps, i, i+1)
	}
	for _, rest := range []period{{at, open.to}, {open.from, start}} {
		if rest.from < rest.to {
			d.gaps = slices.Insert(d.gaps, i, rest)
		}
	}
	d.gaps = slices.Delete(d.gaps, 0, max(0, len(d.gaps)-maxGaps))
	d.last = max(d.last, at)
	return true
}

// resumeDelta returns the state in which a series meets its first point.
func (s *Store) resumeDelta(lbls labels.Labels, first *wire.Point, number bool) (*deltaState, error) {
	d := &deltaState{start: first.Start, last: first.Time - min(first.Time, uint64(resumeWithin))}
	t, v, err := s.newestSample(lbls, millis(d.last))
	if err != nil {
		return nil, fmt.Errorf("read the stored sum of a delta series: %w", err)
	}
	if t == 0 {
		return d, nil
	}
	d.last, d.sample = uint64(t+1)*millisecond-1, t
	if number && !value.IsStaleNaN(v) {
		d.start, d.value = 0, v
		return d, nil
	}
	// Without a zero, readers would miss the reset if the new sum began above the old one.
	d.start = max(min(first.Start, first.Time), d.last+1)
	d.sample = millis(d.start)
	return d, nil
}

// newestSample returns the time of a series' newest sample from a time on, or 0 if it has none.
// The value of a histogram is 0.
func (s *Store) newestSample(lbls labels.Labels, from int64) (t int64, v float64, err error) {
	q, err := s.masked.Querier(from, math.MaxInt64)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, q.Close()) }()
	var matchers []*labels.Matcher
	lbls.Range(func(l labels.Label) {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
	})
	set := q.Select(context.Background(), false, nil, matchers...)
	for set.Next() {
		if !labels.Equal(set.At().Labels(), lbls) {
			continue
		}
		it := set.At().Iterator(nil)
		for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
			t, v = it.AtT(), 0
			if kind == chunkenc.ValFloat {
				_, v = it.At()
			}
		}
		return t, v, it.Err()
	}
	return 0, 0, set.Err()
}

// addExpo adds e to the running sum. A new zero threshold restarts the sum, because
// counts cannot be moved out of the zero bucket.
func (d *deltaState) addExpo(e *expo, start uint64) error {
	if d.expo == nil || d.expo.threshold != e.threshold {
		if d.expo != nil {
			d.start = start
		}
		d.expo = e.clone()
		return nil
	}
	return d.expo.add(e)
}

// addExplicit is addExpo for explicit buckets. New bounds restart the sum.
func (d *deltaState) addExplicit(e *explicit, start uint64) {
	if d.explicit == nil || !slices.Equal(d.explicit.bounds.upper, e.bounds.upper) {
		if d.explicit != nil {
			d.start = start
		}
		d.explicit = e.clone()
		return
	}
	d.explicit.add(e)
}
