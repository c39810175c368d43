package activity

import "github.com/binnacle-project/binnacle"

// openSlot is a key's current slot of the finest tier. It is unpacked, so that
// adding many nodes' increases is cheap. It is packed into the ring when a newer
// slot begins.
type openSlot struct {
	at int32 // its end is at*fineStep, Unix seconds; 0 is none
	n  [binnacle.NumOutcomes]uint64
	h  counts
}

// add adds an increase of one outcome. Rate-limited requests do not count toward
// latency.
func (s *openSlot) add(o binnacle.Outcome, inc *increase) {
	s.n[o] += inc.count
	if o != binnacle.Limited {
		s.h.add(inc)
	}
}

// reset empties s and keeps its memory.
func (s *openSlot) reset() { *s = openSlot{h: counts{n: s.h.n[:0]}} }

// space is scratch memory for writes.
type space struct {
	sum    dense
	late   openSlot
	dealer dealer // used by flow.flush
	packed []byte // what is entered
	merged []byte // used by ring.put
}

// record adds an increase to the slot that holds t (Unix ns), seen at now (Unix
// s).
func (k *key) record(o binnacle.Outcome, inc *increase, t, now int64, ws *space) {
	at := slotOf(t, fineStep)
	if at < k.open.at { // late, or another node's clock is behind
		ws.late.reset()
		ws.late.at = at
		ws.late.add(o, inc)
		k.file(&ws.late, now, ws)
		return
	}
	if at > k.open.at {
		k.seal(now, ws)
		k.open.at = at
	}
	k.open.add(o, inc)
}

// seal moves the open slot into the ring.
func (k *key) seal(now int64, ws *space) {
	if k.open.at != 0 {
		k.file(&k.open, now, ws)
		k.open.reset()
	}
}

// file adds s to the finest tier. Coarser tiers get it later from carry, so most
// counts are packed only once.
func (k *key) file(s *openSlot, now int64, ws *space) {
	k.carry(1, whole(1, oldestSlot(1, now)-1), now, ws) // or it would be dropped
	k.carry(0, max(whole(0, oldestSlot(0, now)-1), whole(0, s.at)-perCoarser(0)), now, ws)
	k.carry(1, whole(1, coarserSlot(0, s.at))-perCoarser(1), now, ws)
	ws.packed = s.h.pack(ws.packed[:0])
	k.enter(0, s.at, &s.n, ws.packed, now, ws)
}
