package rowstore

import (
	"cmp"
	"slices"
)

// A deltaLog has a stream's newest deltas. It tells the late part of a split export from a
// repeated one, which the gaps of the process cannot.
type deltaLog struct {
	// The log was begun at the time began, and has all deltas after the time since.
	began, since int64
	deltas       []loggedDelta // by time
}

type loggedDelta struct {
	at    int64
	count uint64
}

// maxLoggedDeltas covers the five minutes for which a Collector retries, at an interval of ten seconds.
const maxLoggedDeltas = 32

// find returns the place of the delta of time at.
func (l *deltaLog) find(at int64) (i int, found bool) {
	return slices.BinarySearchFunc(l.deltas, at, func(d loggedDelta, at int64) int { return cmp.Compare(d.at, at) })
}

// lacks reports whether the stream is known to have had no delta of time at. l may be nil.
func (l *deltaLog) lacks(at int64) bool {
	if l == nil || at <= l.since {
		return false
	}
	_, found := l.find(at)
	return !found
}

// doubts reports whether a delta that was taken for a repeated one may be another: the log has a different
// count for its time, or has forgotten that time. Deltas from before the log are not doubted, because
// senders repeat them after each restart of the manager. l may be nil.
func (l *deltaLog) doubts(at int64, count uint64) bool {
	if l == nil {
		return false
	}
	if i, found := l.find(at); found {
		return l.deltas[i].count != count
	}
	return at > l.began
}

// logDelta notes that a stream has counted a delta of time at.
func (m *metric) logDelta(st *stream, at int64, count uint64) {
	if m.deltas == nil {
		m.deltas = map[*stream]*deltaLog{}
	}
	l := m.deltas[st]
	if l == nil {
		l = &deltaLog{began: st.at, since: st.at}
		m.deltas[st] = l
	}
	if len(l.deltas) == maxLoggedDeltas {
		l.since = max(l.since, l.deltas[0].at)
		l.deltas = slices.Delete(l.deltas, 0, 1)
	}
	i, _ := l.find(at)
	l.deltas = slices.Insert(l.deltas, i, loggedDelta{at, count})
	st.at = max(st.at, at)
}
