package rowstore

import (
	"bytes"
	"cmp"
	"slices"
)

// Each point of a spool takes its part of a pending increase. Reading that from Pebble costs several times as
// much as the point, so the increases of the processes whose spools are arriving are also in memory.

const (
	// maxPendingCache bounds the bytes of all caches. Beyond it, increases are read for each point.
	maxPendingCache = 32 << 20
	// pendingOverhead is about what an increase or a stream takes in a cache, beside its encoding.
	pendingOverhead = 160
)

// A pendingCache has all pending increases of some streams of one process.
type pendingCache struct {
	byAttrSet map[uint32][]pending
	bytes     int
}

func (w *Writer) storePending(s *AttrSet, g *pending) {
	w.scratch = g.encode(w.scratch[:0])
	encoded := w.scratch
	if w.Unstored {
		own, _ := decodePending(bytes.Clone(encoded)) // It has just been encoded.
		w.p.unstored = append(w.p.unstored, remainder{own, s})
		return
	}
	w.batch.set(pendingKey(w.p.id, s.id, g.head.At), encoded)
	all, isCached := w.p.pending.byAttrSet[s.id]
	if !isCached {
		return
	}
	own, _ := decodePending(bytes.Clone(encoded)) // It has just been encoded. g points into the memory of this export.
	i, found := slices.BinarySearchFunc(all, g.head.At, func(other pending, at int64) int {
		return cmp.Compare(other.head.At, at)
	})
	if found {
		all[i] = own
		return
	}
	w.cachePending(s, slices.Insert(all, i, own), len(encoded)+pendingOverhead)
}

// pendingAround returns the pending increase of a stream that a point of time at falls into.
func (w *Writer) pendingAround(s *AttrSet, at int64) (pending, bool) {
	if !w.p.Waits() || w.Unstored {
		return pending{}, false
	}
	for _, g := range slices.Backward(w.pendingOf(s)) {
		if g.base.At < at && at < g.head.At {
			return g, true
		}
	}
	return pending{}, false
}

// pendingOf returns the pending increases of a stream, in the order of their ends.
func (w *Writer) pendingOf(s *AttrSet) []pending {
	all, isCached := w.p.pending.byAttrSet[s.id]
	if isCached {
		return all
	}
	size := pendingOverhead
	err := eachKey(w.db.pebble, pendingKey(w.p.id, s.id, 0), pendingKey(w.p.id, s.id+1, 0), func(_, stored []byte) error {
		g, err := decodePending(bytes.Clone(stored))
		all = append(all, g)
		size += len(stored) + pendingOverhead
		return err
	})
	if err != nil {
		w.err = cmp.Or(w.err, err)
		return nil
	}
	if w.db.pendingBytes+size <= maxPendingCache {
		w.cachePending(s, all, size)
	}
	return all
}

func (w *Writer) cachePending(s *AttrSet, all []pending, addedBytes int) {
	c := &w.p.pending
	if c.byAttrSet == nil {
		c.byAttrSet = map[uint32][]pending{}
	}
	c.byAttrSet[s.id] = all
	c.bytes += addedBytes
	w.db.pendingBytes += addedBytes
}

func (db *DB) dropPendingCacheLocked(p *process) {
	db.pendingBytes -= p.pending.bytes
	p.pending = pendingCache{}
}
