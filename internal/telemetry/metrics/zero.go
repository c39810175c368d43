package metrics

// stamp notes the time of a stored point.
func (f *family) stamp(t int64) {
	if t > f.at {
		f.before, f.at = f.at, t
	}
}

// zeroAt returns when a cumulative stream that starts at start and is stored at
// t was last known to be zero, and false if that needs no sample. That is its
// start or, for a new series of a metric that was exported before, the export
// before: it had no such series yet.
func (f *family) zeroAt(s *Series, start uint64, t int64) (int64, bool) {
	st := millis(start)
	if st == 0 {
		return 0, false
	}
	old := s.start.Load()
	if old == st {
		return 0, false
	}
	s.start.Store(st)
	if st >= t { // no later export may add the zero either: it would come after this sample
		return 0, false
	}
	if old != 0 {
		return st, t-st < maxZeroAge // a restart
	}
	before := f.at
	if before >= t {
		before = f.before
	}
	if before > st && before < t {
		return before, true
	}
	return st, t-st < maxZeroAge
}

// zeroAt is family.zeroAt, but leaves out the start of a stream that began before its node
// was readmitted. The series of the node's earlier ID already hold that increase.
func (w *writer) zeroAt(f *family, s *Series, start uint64, t int64) (int64, bool) {
	zero, ok := f.zeroAt(s, start, t)
	if readmittedAt := w.s.opts.ReadmittedAt; ok && zero == millis(start) && w.origin.Managed && readmittedAt != nil {
		ok = zero >= readmittedAt(w.origin.Node).UnixMilli()
	}
	return zero, ok
}

// maxZeroAge is the greatest age of a zero sample in ms: half of the TSDB's head
// window. An older one would count as out of order, or set the start of all blocks in
// an empty store.
const maxZeroAge = 3_600_000
