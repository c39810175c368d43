package rowstore

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// On a full disk, exports are counted only for the follower, and are refused. They come again when there is room.
// This file remembers what the follower has got, so that it gets each request once, and in its own step.

// maxWithheld bounds the withheld points of a process. The follower never gets the increases of further ones.
const maxWithheld = 4096

// unstoredCounts says what the follower has got of one process, and the disk has not.
type unstoredCounts struct {
	times []unstoredTime
	// withheld has the points of those times whose increases it has not got.
	withheld map[pointID]bool
}

// An unstoredTime is the time (from, to].
type unstoredTime struct{ from, to int64 }

// A pointID names a point of a process, also after the store has reloaded itself.
type pointID struct {
	stream uint64
	export int64
}

func pointOf(s *AttrSet, export int64) pointID { return pointID{s.inheritanceKey(), export} }

// overlaps reports whether the follower has got some requests of x. u may be nil.
func (u *unstoredCounts) overlaps(x *Update) bool {
	return u != nil && slices.ContainsFunc(u.times, func(t unstoredTime) bool {
		endsWithin := t.from < x.Time && x.Time <= t.to
		return endsWithin || (x.From < t.to-increases.ExportSkew && x.Time > t.from+increases.ExportSkew)
	})
}

// add adds a time, or extends the last one if they touch or room is short.
func (u *unstoredCounts) add(t unstoredTime) {
	if n := len(u.times); n > 0 {
		last := &u.times[n-1]
		if touches := t.from <= last.to && last.from <= t.to; touches || n >= increases.MaxGaps {
			*last = unstoredTime{min(t.from, last.from), max(t.to, last.to)}
			return
		}
	}
	u.times = append(u.times, t)
}

func (u *unstoredCounts) endsBefore(at int64) bool {
	return !slices.ContainsFunc(u.times, func(t unstoredTime) bool { return t.to >= at })
}

// storedUntilLocked returns the time up to which the steps are whole when the disk has just filled. Pending increases
// stay out of their steps until there is room.
func (db *DB) storedUntilLocked() int64 {
	until := time.Now().UnixMilli() - traffic.Step
	for p := range db.awake {
		if !p.isService() {
			until = p.WholeUntil(until)
		}
	}
	return until
}

// beginUnstored decides what the follower gets of an export that is not stored.
func (w *Writer) beginUnstored(arrival increases.Arrival) {
	db, p := w.db, w.p
	if !w.Service && arrival.Previous != 0 { // The export can be late, or have a long interval.
		db.aheadSince = min(db.aheadSince, arrival.Previous)
	}
	// Only a node's spool tells the steps and revisions of the requests in a gap.
	followsGap := slices.ContainsFunc(p.Gaps, func(g increases.Gap) bool { return w.Time < g.To+increases.ExportSkew })
	w.awaitsSpool = w.Managed && (followsGap || arrival.Previous == 0)

	// An open gap shows which streams sparse exports have left out since. The parts of a split export wait in memory.
	mayBeSparse := p.Sparse || (w.Managed && w.ServiceName == binnacle.ServiceGateway)
	needsGaps := p.splits() || (mayBeSparse && len(p.Gaps) < increases.MaxGaps)
	if !needsGaps {
		p.CloseGaps()
	}
}

// noteUnstored notes what the follower has got of w.
func (w *Writer) noteUnstored() {
	id := w.p.Labels.Hash()
	got := w.db.unstored[id]
	from := w.state.Arrival.Previous
	switch {
	case got == nil:
		got = &unstoredCounts{withheld: map[pointID]bool{}}
		w.db.unstored[id] = got
	case !w.Managed: // Its increases leave out no time.
		from = got.times[0].from
	}
	to := w.Time
	if awaitsParts := len(w.p.unstored) > 0; awaitsParts || to < from {
		to = from
	}
	got.add(unstoredTime{from, to})
	for _, s := range w.withheld {
		if len(got.withheld) < maxWithheld {
			got.withheld[pointOf(s, w.Time)] = true
		}
	}
}

// forgetUnstoredLocked prepares for the exports that were only counted in memory to come again.
func (db *DB) forgetUnstoredLocked() {
	for id, got := range db.unstored {
		if earlier := db.notified[id]; earlier != nil {
			got.addEarlier(earlier)
		}
		db.notified[id] = got
	}
	clear(db.unstored)
	if !db.ahead.Swap(false) {
		return
	}
	now := time.Now().UnixMilli()
	for _, n := range db.nodes {
		n.reached = min(n.reached, cmp.Or(n.stored, db.aheadSince))
		n.busy = min(n.busy, n.reached)
		n.due = min(n.due, now)
	}
}

// addEarlier adds what the follower got when the disk was full before, because that may not have come again yet.
func (u *unstoredCounts) addEarlier(earlier *unstoredCounts) {
	maps.DeleteFunc(earlier.withheld, func(p pointID, _ bool) bool {
		return u.overlaps(&Update{From: p.export, Time: p.export}) // It has come again, and was given then.
	})
	if len(u.withheld)+len(earlier.withheld) <= maxWithheld {
		maps.Copy(u.withheld, earlier.withheld)
	}
	for _, t := range earlier.times {
		u.add(t)
	}
}
