package activity

import (
	"slices"
	"time"
)

// Each restart of a gateway begins new streams. This file frees those of the process before,
// which would otherwise count against the limits until forgetAfter.

// crowded reports whether streams are scarce enough to take them from silent senders.
func (t *tables) crowded() bool { return t.streams > t.o.MaxStreams/4*3 }

// endProcesses marks the processes of s that have been silent for maxLimit while another one
// has exported. If crowded is true, silence is enough. It returns the times of their last exports.
func (s *sender) endProcesses(now int64, crowded bool) (ended lastExports) {
	if !crowded {
		now = min(now, s.newest().last)
	}
	for _, p := range s.processes {
		if !p.ended && p.last != 0 && now-p.last > maxLimit {
			p.ended = true
			ended = append(ended, p.last)
		}
	}
	return ended
}

// lastExports holds times of last exports, in Unix ns. They identify the streams of a process,
// because a checkpoint does not say to which one a stream belongs.
type lastExports []int64

// include reports whether the newest point of st was part of one of the exports.
func (l lastExports) include(st *stream) bool {
	return slices.ContainsFunc(l, func(last int64) bool { return st.t <= last && last-st.t < int64(time.Second) })
}

// resumes notes the first point of a stream at time t. It reports whether that is part of the first
// export since p was taken for ended, whose counts include what the freed streams have counted.
func (p *process) resumes(t int64) bool {
	if p.ended {
		p.ended, p.resumed = false, t
	}
	return p.resumed != 0 && t-p.resumed < int64(time.Second)
}
