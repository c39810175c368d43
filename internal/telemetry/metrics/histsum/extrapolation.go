package histsum

// spacing caches the extrapolation for one step. Most series of a group have the
// same timestamps, so they can share it.
type spacing struct {
	first, last      int64 // times, milliseconds
	intervals        int
	toStart, sampled float64 // seconds
	toEnd            float64
	whole            float64 // the factor, if the counter was not near zero
	near             float64 // a counter is near zero below this multiple of its increase
}

// factor returns PromQL's extrapolation factor for an increase, divided by
// perSecond. It extends to the window's edges if a sample is close enough, but never
// to before the counter was zero.
func (s *spacing) factor(first, last, begin, end int64, intervals int, firstCount, increase, perSecond float64) float64 {
	if s.first != first || s.last != last || s.intervals != intervals {
		s.first, s.last, s.intervals = first, last, intervals
		s.toStart, s.toEnd = float64(first-begin)/1000, float64(end-last)/1000
		s.sampled = float64(last-first) / 1000
		average := s.sampled / float64(intervals)
		threshold := average * 1.1
		if s.toStart >= threshold {
			s.toStart = average / 2
		}
		if s.toEnd >= threshold {
			s.toEnd = average / 2
		}
		s.whole = (s.sampled + s.toStart + s.toEnd) / s.sampled / perSecond
		s.near = s.toStart / s.sampled * 1.000001 // with room for rounding
	}
	if !(increase > 0 && firstCount >= 0) || firstCount > increase*s.near {
		return s.whole
	}
	toStart := min(s.toStart, s.sampled*(firstCount/increase))
	return (s.sampled + toStart + s.toEnd) / s.sampled / perSecond
}
