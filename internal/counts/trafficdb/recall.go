package trafficdb

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"
)

// This file turns rows back into Increases, for a follower that starts.

// Recall calls f with what was counted from a time on, oldest first. The last minutes come export
// by export, and the rest in sums of five minutes.
func (db *DB) Recall(ctx context.Context, since int64, f func(*Increases)) error {
	return db.recall(ctx, func(rc *recollection) (err error) {
		const length = 5 * minute
		now := time.Now().UnixMilli()
		for from := floor(since, length); from < now && err == nil; from += length {
			t, to := fiveMinutes, from+length
			if to > now-length-minute {
				t = minutes
			}
			// The export of a row may come after its end.
			err = cmp.Or(rc.each(func(s selection) error {
				s.shards = 1 << commonShard
				return rc.scan(s, minutes, from-length, to+length, rc.mark)
			}), rc.each(func(s selection) error { return rc.scan(s, t, from, to, rc.add) }))
			rc.flush(f)
		}
		return err
	})
}

// RecallUnsaved calls f with what was counted after the result of State was saved.
func (db *DB) RecallUnsaved(ctx context.Context, f func(*Increases)) error {
	return db.recall(ctx, func(rc *recollection) error {
		defer rc.flush(f)
		rc.firstSerial = rc.saved + 1
		return rc.each(func(s selection) error {
			s.cube = fresh
			return rc.blocks(s, minutes, 0, math.MaxUint32*minute, rc.add)
		})
	})
}

type recollection struct {
	*reader
	processes map[uint32]*Sender
	marks     map[uint32][]int64 // the exports of each process, in order
	exports   map[slot]*Increases
	arena     arena
}

// recall does not read again after a repair, because f would count twice.
func (db *DB) recall(ctx context.Context, f func(*recollection) error) error {
	if db.volatile() {
		return nil
	}
	return db.readOnce(ctx, func(r *reader) error {
		return f(&recollection{reader: r, processes: r.senders(0, math.MaxInt64), marks: map[uint32][]int64{}, exports: map[slot]*Increases{}})
	})
}

// each calls read for the metrics that a follower gets.
func (rc *recollection) each(read func(selection) error) (err error) {
	for name, shapes := range rc.names {
		if err == nil && slices.ContainsFunc(shapes, func(s *Shape) bool { return s.timed() || s.explains() }) {
			err = read(selection{family: familyOf(name), shards: allShards, buckets: true})
		}
	}
	return err
}

func (rc *recollection) mark(r *row) {
	if r.shape != markShape {
		return
	}
	marks := rc.marks[r.process]
	if i, _ := slices.BinarySearch(marks, r.at-sameExport); i == len(marks) || marks[i] > r.at+sameExport {
		rc.marks[r.process] = slices.Insert(marks, i, r.at)
	}
}

func (rc *recollection) add(r *row) {
	s, sender := get(rc.shapes, r.shape), rc.processes[r.process]
	if !r.flags.has(counted) || sender == nil || s == nil || !s.timed() && !s.explains() {
		return
	}
	export, from, marks := r.slot, r.at-step, rc.marks[r.process]
	if i, _ := slices.BinarySearch(marks, r.at-sameExport); i > 0 && i < len(marks) {
		from, export.at = marks[i-1], marks[i]
	}
	x := rc.exports[export]
	if x == nil {
		x = &Increases{Sender: *sender, Revision: r.revision, Previous: from, From: from, Time: export.at}
		rc.exports[export] = x
	}
	x.List = append(x.List, Increase{s, rc.arena.keep(*r).packed})
}

func (rc *recollection) flush(f func(*Increases)) {
	for _, export := range slices.SortedFunc(maps.Keys(rc.exports), compareSlots) {
		f(rc.exports[export])
	}
	clear(rc.exports)
	rc.arena = rc.arena[:0]
}
