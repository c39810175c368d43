package activity

import "github.com/binnacle-project/binnacle"

// openSlot is a key's current slot of the finest tier. It is unpacked, so that
// adding many nodes' increases is cheap. It is packed into the ring when a newer
// slot begins, or after the batch if the key has a single sender.
type openSlot struct {
	at int32 // its end is at*fineStep, Unix seconds
	n  [numColumns]uint64
	h  counts
}

// add adds an increase of one outcome. Rate-limited requests do not count toward
// latency.
func (s *openSlot) add(o binnacle.Outcome, inc *increase) {
	s.n[o] += inc.count
	if o < binnacle.Limited {
		s.h.add(inc)
	}
}

// space is scratch memory for writes.
type space struct {
	sum    dense
	packed []byte // what is entered
	merged []byte // used by ring.put

	opened []*key      // of a single sender, whose slots sealOpened packs
	spare  []*openSlot // to use again
}

// maxSpareSlots is more than the pairs of a usual node.
const maxSpareSlots = 256

// slot returns an empty slot.
func (ws *space) slot(at int32) *openSlot {
	last := len(ws.spare) - 1
	if last < 0 {
		return &openSlot{at: at}
	}
	s := ws.spare[last]
	ws.spare = ws.spare[:last]
	*s = openSlot{at: at, h: counts{n: s.h.n[:0]}}
	return s
}

// sealOpened ends a batch. Most keys have a single sender, whose next export falls into
// another slot. Their open slots would take much memory, and be read again from outside the
// processor's cache.
func (ws *space) sealOpened(now int64) {
	for _, k := range ws.opened {
		k.seal(now, ws)
	}
	clear(ws.opened)
	ws.opened = ws.opened[:0]
}

// record adds an increase to the slot that holds t (Unix ns), seen at now (Unix
// s).
func (k *key) record(o binnacle.Outcome, inc *increase, t, now int64, ws *space) {
	k.touched++ // A gap is recorded without a new point.
	at := slotOf(t, fineStep)
	switch {
	case k.open == nil:
		k.open = ws.slot(at)
		if k.id.node != "" {
			ws.opened = append(ws.opened, k)
		}
	case at > k.open.at:
		k.seal(now, ws)
		k.open = ws.slot(at)
	case at < k.open.at: // late, or another node's clock is behind
		late := ws.slot(at)
		late.add(o, inc)
		k.file(late, now, ws)
		return
	}
	k.open.add(o, inc)
}

// seal moves the open slot into the ring.
func (k *key) seal(now int64, ws *space) {
	k.file(k.open, now, ws)
	k.open = nil
}

// file adds s to the finest tier, and frees it. Coarser tiers get it later from carry, so most
// counts are packed only once.
func (k *key) file(s *openSlot, now int64, ws *space) {
	k.carry(1, whole(1, oldestSlot(1, now)-1), now, ws) // or it would be dropped
	k.carry(0, max(whole(0, oldestSlot(0, now)-1), whole(0, s.at)-perCoarser(0)), now, ws)
	k.carry(1, whole(1, coarserSlot(0, s.at))-perCoarser(1), now, ws)
	ws.packed = s.h.pack(ws.packed[:0])
	k.enter(0, s.at, &s.n, ws.packed, now, ws)
	if len(ws.spare) < maxSpareSlots {
		ws.spare = append(ws.spare, s)
	}
}
