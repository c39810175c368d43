package activity

import (
	"slices"
	"time"
)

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

// isOf reports whether st belongs to one of the processes. A checkpoint does not say that, so a
// restored stream belongs to the process whose last export had its newest point.
func (st *stream) isOf(processes []*process) bool {
	return slices.ContainsFunc(processes, func(p *process) bool {
		return st.process == p || st.process == nil && sameExport(st.t, p.last)
	})
}

// sameExport reports whether a point of time t can be part of the export whose newest point is of time last.
func sameExport(t, last int64) bool { return t <= last && last-t < int64(time.Second) }

// restoreFreed marks the processes from a checkpoint that have no stream from their last export.
func (s *sender) restoreFreed() {
	kept := map[int64]bool{} // by Unix second
	for _, st := range s.streams {
		kept[st.t/int64(time.Second)] = true
	}
	for _, p := range s.processes {
		if second := p.last / int64(time.Second); !kept[second] && !kept[second-1] {
			p.freed = p.last
		}
	}
}

// mayRepeat reports whether the first point of a stream can include what a freed stream has counted.
func (p *process) mayRepeat(first *point) bool { return p.freed != 0 && first.start < p.freed }
