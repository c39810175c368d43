package metrics

import "slices"

// deltaState turns the delta points of one series into a cumulative one. It
// lives as long as the series is in memory; after that, or after a restart, the
// sum starts again from zero, which readers see as a counter reset.
//
// A batch whose commit fails leaves its increases in the sum: the next sample
// of the series carries them, and the same batch sent again is refused as late.
// So nothing is lost and nothing counted twice.
type deltaState struct {
	start uint64 // of the cumulative stream, Unix ns
	last  uint64 // end of the newest delta, Unix ns

	value    float64
	expo     *expo
	explicit *explicit
}

// nextDeltaLocked advances the series to the delta point (start, at] and returns its
// state. It returns errLateDelta if the point is not newer than the last. The caller
// holds s.mu.
func (s *Series) nextDeltaLocked(start, at uint64) (*deltaState, error) {
	if s.delta == nil {
		s.delta = &deltaState{start: start}
	}
	if at <= s.delta.last {
		return nil, errLateDelta
	}
	s.delta.last = at
	return s.delta, nil
}

// addExpo adds e to the running sum. A new zero threshold restarts the sum, because
// counts cannot be moved out of the zero bucket.
func (d *deltaState) addExpo(e *expo, start uint64) error {
	if d.expo == nil || d.expo.threshold != e.threshold {
		d.expo, d.start = e.clone(), start
		return nil
	}
	return d.expo.add(e)
}

// addExplicit is addExpo for explicit buckets. New bounds restart the sum.
func (d *deltaState) addExplicit(e *explicit, start uint64) {
	if d.explicit == nil || !slices.Equal(d.explicit.bounds.upper, e.bounds.upper) {
		d.explicit, d.start = e.clone(), start
		return
	}
	d.explicit.add(e)
}
