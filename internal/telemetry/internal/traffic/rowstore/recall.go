package rowstore

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file turns rows back into updates, for a follower that starts.

// Recall calls f with what was counted from a time on, oldest first. From stepsSince on it comes
// export by export, and before that in sums of five minutes.
func (db *DB) Recall(ctx context.Context, since, stepsSince int64, f func(*Update)) error {
	return db.recall(ctx, func(rc *recollection) (err error) {
		const length = 5 * traffic.Minute
		now := time.Now().UnixMilli()
		for from := traffic.Floor(since, length); from < now && err == nil; from += length {
			t, to := FiveMinutes, from+length
			if to > stepsSince {
				t = minutes
			}
			// The export of a row may come after its end.
			err = cmp.Or(rc.each(func(s selection) error {
				s.shards = 1 << commonShard
				return rc.scan(s, minutes, from-length, to+length, rc.heartbeat)
			}), rc.each(func(s selection) error { return rc.scan(s, t, from, to, rc.add) }))
			rc.flush(f)
		}
		return err
	})
}

// RecallUnsaved calls f with what was counted after the result of State was saved.
func (db *DB) RecallUnsaved(ctx context.Context, f func(*Update)) error {
	return db.recall(ctx, func(rc *recollection) error {
		defer rc.flush(f)
		rc.firstSerial = rc.saved + 1
		return rc.each(func(s selection) error {
			s.kind = fresh
			return rc.blocks(s, minutes, 0, math.MaxUint32*traffic.Minute, rc.add)
		})
	})
}

type recollection struct {
	*Reader
	processes  map[uint32]*Sender
	heartbeats map[uint32][]int64 // the exports of each process, in order
	exports    map[Slot]*Update
	arena      traffic.Arena
}

// recall does not read again after a repair, because f would count twice.
func (db *DB) recall(ctx context.Context, f func(*recollection) error) error {
	return db.readOnce(ctx, func(r *Reader) error {
		return f(&recollection{Reader: r, processes: r.Senders(0, math.MaxInt64), heartbeats: map[uint32][]int64{}, exports: map[Slot]*Update{}})
	})
}

// each calls read for the metrics that a follower gets.
func (rc *recollection) each(read func(selection) error) (err error) {
	for name, attrSets := range rc.names {
		if err == nil && slices.ContainsFunc(attrSets, func(s *AttrSet) bool { return s.isFollowed() }) {
			err = read(selection{family: familyOf(name), shards: allShards, buckets: true})
		}
	}
	return err
}

func (rc *recollection) heartbeat(r *Row) {
	if r.attrSet != heartbeatID {
		return
	}
	heartbeats := rc.heartbeats[r.process]
	if i, _ := slices.BinarySearch(heartbeats, r.At-increases.ExportSkew); i == len(heartbeats) || heartbeats[i] > r.At+increases.ExportSkew {
		rc.heartbeats[r.process] = slices.Insert(heartbeats, i, r.At)
	}
}

func (rc *recollection) add(r *Row) {
	s := get(rc.attrSets, r.attrSet)
	sender := rc.processes[r.process]
	if !r.flags.has(counted) || sender == nil || s == nil || !s.isFollowed() {
		return
	}
	export := r.Slot
	from := r.At - traffic.Step
	heartbeats := rc.heartbeats[r.process]
	if i, _ := slices.BinarySearch(heartbeats, r.At-increases.ExportSkew); i > 0 && i < len(heartbeats) {
		from = heartbeats[i-1]
		export.At = heartbeats[i]
	}
	x := rc.exports[export]
	if x == nil {
		x = &Update{Sender: *sender, Revision: r.revision, Previous: from, From: from, Time: export.At}
		x.LateAfter = tally.LateAfter(0, sender.Managed).Milliseconds()
		rc.exports[export] = x
	}
	x.List = append(x.List, Increase{s, r.At, rc.arena.Copy(r.Packed)})
}

func (rc *recollection) flush(f func(*Update)) {
	for _, export := range slices.SortedFunc(maps.Keys(rc.exports), compareSlots) {
		f(rc.exports[export])
	}
	clear(rc.exports)
	rc.arena = rc.arena[:0]
}
