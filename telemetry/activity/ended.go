package activity

import "time"

// Each restart of a gateway begins new streams. This file frees those of the process before,
// which would otherwise count against the limits until forgetAfter.

// crowded reports whether streams are scarce enough to take them from silent senders.
func (t *tables) crowded() bool { return t.streams > t.o.MaxStreams/4*3 }

// endProcesses marks and returns the processes of s that have been silent for maxLimit while
// another one has exported. If crowded is true, silence is enough.
func (s *sender) endProcesses(now int64, crowded bool) (ended []*process) {
	if !crowded {
		now = min(now, s.newest().last)
	}
	for _, p := range s.processes {
		if p.freed != p.last && now-p.last > maxLimit {
			p.freed = p.last
			ended = append(ended, p)
		}
	}
	return ended
}

// sameExport reports whether a point of time t can be part of the export whose newest point is of time last.
func sameExport(t, last int64) bool { return t <= last && last-t < int64(time.Second) }

// leftOut reports whether the process of st may have exported without it. The stream's time
// then says nothing about its process.
func (st *stream) leftOut() bool { return st.process == nil || !sameExport(st.t, st.process.last) }

// processAt returns the process that has streams and whose last export includes the time t.
// It returns nil unless there is exactly one.
func (s *sender) processAt(t int64) (found *process) {
	for _, p := range s.processes {
		if p.freed != p.last && sameExport(t, p.last) {
			if found != nil {
				return nil
			}
			found = p
		}
	}
	return found
}

// mayRepeat reports whether the first point of a stream can include what a freed stream has counted.
func (p *process) mayRepeat(first *point) bool { return p.freed != 0 && first.start < p.freed }
