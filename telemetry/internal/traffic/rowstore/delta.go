package rowstore

import "slices"

// A deltaLog has the times of a stream's last deltas. It tells the late part of a split export from a
// repeated one, which the gaps of the process cannot.
type deltaLog struct {
	since int64 // the log has all deltas after this time
	times []int64
}

// maxDeltaTimes covers the five minutes for which a Collector retries, at an interval of ten seconds.
const maxDeltaTimes = 32

// lacks reports whether the stream is known to have had no delta of time at. l may be nil.
func (l *deltaLog) lacks(at int64) bool {
	return l != nil && at > l.since && !slices.Contains(l.times, at)
}

// logDelta notes that a stream has counted a delta of time at.
func (m *metric) logDelta(st *stream, at int64) {
	if m.deltas == nil {
		m.deltas = map[*stream]*deltaLog{}
	}
	l := m.deltas[st]
	if l == nil {
		l = &deltaLog{since: st.at}
		m.deltas[st] = l
	}
	if len(l.times) == maxDeltaTimes {
		l.since = max(l.since, l.times[0])
		l.times = slices.Delete(l.times, 0, 1)
	}
	l.times = append(l.times, at)
	st.at = max(st.at, at)
}
