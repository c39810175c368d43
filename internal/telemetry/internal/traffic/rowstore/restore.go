package rowstore

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// This file moves the streams of a process into memory and out of it.

// silence returns how long p may be silent before its streams leave memory.
func (p *process) silence() int64 {
	// Workers come and go with each restart. Other senders get three of the longest intervals.
	const ofWorkers, ofOthers = 2 * traffic.Minute, 3 * increases.MaxInterval
	if p.Managed {
		return max(ofWorkers, p.Patience())
	}
	return ofOthers
}

func (db *DB) wakeLocked(p *process) {
	now := time.Now().UnixMilli()
	p.live, db.awake[p] = &live{metrics: map[family]*metric{}, heard: now, waiting: now, replicas: replicas{unknown: p.Newest}, lostStreams: p.untracked}, true
}

func (db *DB) releaseLocked(p *process) {
	clear(p.metrics)
	db.chargeLocked(p)
	db.dropPendingCacheLocked(p)
	p.live = nil
	delete(db.awake, p)
}

// restoreLocked rebuilds the streams of p from its rows. It does the same for the others in those
// blocks that were running when the store was closed, since they will export soon.
func (db *DB) restoreLocked(p *process) (err error) {
	r, err := db.newReaderLocked(context.Background())
	if err != nil {
		return err
	}
	defer r.close()
	band := bandOf(p.id)
	wanted := map[uint32]bool{}
	newest := p.Newest
	for id := band * ProcessesPerBand; bandOf(id) == band; id++ {
		o := get(db.processes, id)
		if o == nil || o.live != nil {
			continue
		}
		ranUntilClose := max(p.Newest, o.Newest) < db.opened && o.Newest > p.Newest-traffic.Minute
		if o == p || ranUntilClose {
			wanted[id] = true
			newest = max(newest, o.Newest)
			db.wakeLocked(o)
			defer func() {
				if err != nil {
					db.releaseLocked(o)
				}
			}()
		}
	}
	var c Cursor
	var scratch traffic.Encoder
	var buckets traffic.Arena
	for name := range r.names {
		sel := selection{family: familyOf(name), bands: []uint32{band}, shards: allShards, buckets: true}
		end := traffic.Ceil(newest+traffic.Minute, traffic.Hour)
		all, err := r.tracks(sel, end, end, minutes, math.MaxInt, newTrack, func(x *Row) bool { return wanted[x.process] })
		if err != nil {
			return err
		}
		for _, t := range all {
			c.Open(t, math.MaxInt64)
			if !c.total.Used {
				continue
			}
			owner := db.processes[t.Process]
			m := owner.metric(sel.family)
			s := &stream{absent: true}
			buckets = buckets[:0]
			s.set(&increases.PackedPoint{At: c.cumulativeAt, Packed: buckets.Pack(&c.total)}, &scratch)
			m.streams[t.AttrSet.id] = s
			m.Newest = max(m.Newest, s.at)
			m.noteCounted(t.AttrSet, s.at)
			m.Whole = owner.Newest - sparse.MaxAge.Milliseconds()
			m.setAbsent(s, !c.present)
		}
	}
	return nil
}

// releaseIdleLocked frees the streams of silent processes, and those that exports have lacked for a day.
func (db *DB) releaseIdleLocked(now int64) error {
	db.noteRefusedSinceOpeningLocked(now)
	db.settleLocked(now)
	for p := range db.awake {
		silence := p.silence()
		unstored := db.ahead.Load()
		hasRoom := db.hidden < db.maxHidden/2
		if unstored && hasRoom { // No rows could restore its streams.
			silence = traffic.Hour
		}
		if now-p.heard > silence && !p.Waits() {
			if l, found := p.refusedSince(now); found {
				db.losses.add(l)
			}
			db.releaseLocked(p)
			if unstored {
				p.Doubt = p.Newest + increases.ExportSkew
			}
			continue
		}
		for _, m := range p.metrics {
			maps.DeleteFunc(m.overflow, func(_ uint64, s *stream) bool { return p.Newest-s.at > traffic.Day })
			if m.present < len(m.streams) {
				maps.DeleteFunc(m.streams, func(_ uint32, s *stream) bool {
					gone := s.absent && m.Newest-s.at > traffic.Day
					m.setUnlisted(s, s.unlisted && !gone)
					if gone {
						delete(m.deltas, s)
					}
					return gone
				})
			}
		}
		p.replicas.release(p.Newest - p.silence())
		db.chargeLocked(p)
	}
	maps.DeleteFunc(db.notified, func(_ uint64, u *unstoredCounts) bool { return u.endsBefore(now - traffic.Day) })
	maps.DeleteFunc(db.nodes, func(_ binnacle.NodeID, n *node) bool { return now-max(n.heard, db.opened) > n.keptFor() })
	return db.storeLossesLocked()
}
