package activity

import (
	"maps"
	"slices"
	"time"
)

// Each restart of a gateway begins new streams, and each revision new roll-ups. This file frees
// those of the process and the revision before.

const (
	// endedAfter is the silence after which a node's process, a revision or a node has ended.
	endedAfter = int64(2 * time.Minute)
	// quietFor is how long other roll-ups stay after their last increase. One that returns
	// later begins at zero, and a remote engine can count exactly only over resets that are rare.
	// Package tally relies on this time.
	quietFor = int64(time.Hour)
	// owedFor is how long after a start the streams may take to repeat what a crash has lost.
	owedFor = 2 * unchangedFor
)

// release frees the streams and roll-ups that have ended.
func (a *Aggregator) release(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, crowded := at.UnixNano(), a.crowded()
	running := map[GroupRevision]bool{}
	for id, s := range a.senders {
		d := a.deliveries[id]
		// A spool may hold the last exports of a process that has ended.
		if d == nil || d.until == 0 && now-d.progress > endedAfter {
			if ended := s.endProcesses(now, crowded); len(ended) > 0 {
				a.freeStreams(s, func(st *stream) bool { return slices.Contains(ended, st.process) })
			}
		}
		a.freeRestarted(s, crowded)
		maps.DeleteFunc(s.shared, func(id sharedID, _ *target) bool { return id.revision != s.revision })
		if s.active(now) {
			running[GroupRevision{s.group, s.revision}] = true
		}
	}
	maps.DeleteFunc(a.in.placeTargets, func(id placeID, _ *target) bool {
		return id.managed && !running[GroupRevision{id.group, id.revision}]
	})
	settled := now-a.started.UnixNano() > owedFor && a.rollups.horizon(now, true) == now
	a.rollups.drop(func(r *rollup) bool {
		if settled {
			r.owed = 0
		}
		if r.owed > 0 || !r.finished(at) && a.o.Rollups != nil || now-max(r.wrote*1e6, r.fed, a.started.UnixNano()) < endedAfter {
			return false
		}
		s := a.senders[r.id.node]
		return now-r.fed > quietFor || r.id.node != "" && (s == nil || !s.active(now)) ||
			r.id.managed && !running[GroupRevision{r.id.group, r.id.revision}]
	})
}

// active reports whether s has exported lately.
func (s *sender) active(now int64) bool {
	return now-s.info.LastSeen.UnixNano() < max(endedAfter, s.newest().limit(s.managed))
}

// freeStreams drops the streams of s for which gone returns true.
func (t *tables) freeStreams(s *sender, gone func(*stream) bool) {
	for hash, st := range s.streams {
		if gone(st) {
			delete(s.streams, hash)
			*st = stream{} // a cell of the metrics store may still point to it
			t.streams--
		}
	}
}

// crowded reports whether streams are scarce enough to take them from silent senders.
func (t *tables) crowded() bool { return t.streams > t.o.MaxStreams/4*3 }

// endProcesses marks and returns the processes of s that have been silent while another one has
// exported. If crowded is true, a long silence is enough.
func (s *sender) endProcesses(now int64, crowded bool) (ended []*process) {
	newest := s.newest().last
	for _, p := range s.processes {
		silence := maxLimit
		if s.managed {
			silence = max(endedAfter, p.limit(true))
		}
		if p.freed != p.last && (newest-p.last > silence || crowded && now-p.last > maxLimit) {
			p.freed = p.last
			ended = append(ended, p)
		}
	}
	return ended
}

// sameExport reports whether a point of time t can be part of the export whose newest point is of time last.
func sameExport(t, last int64) bool { return t <= last && last-t < int64(time.Second) }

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
