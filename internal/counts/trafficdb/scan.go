package trafficdb

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/bits"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A reader sees the store as it was at one moment. It is not safe for concurrent use.
type reader struct {
	db      *DB
	ctx     context.Context
	it      *pebble.Iterator
	meta    meta
	dirty   [numTiers][]int64 // the starts of dirty periods, in order
	shapes  []*Shape
	names   map[string][]*Shape
	running int // processes
	seams   seams
	saved   uint64 // see DB.saved
	decoder decoder
	// firstSerial leaves out the blocks of earlier exports. Only those of minutes have one.
	firstSerial uint64
}

func (db *DB) newReaderLocked(ctx context.Context) (*reader, error) {
	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte{keyRollupTotals}, UpperBound: []byte{keyBlock + 1}})
	r := &reader{db: db, ctx: ctx, it: it, meta: db.meta, seams: db.seams, saved: db.saved, running: len(db.awake), shapes: db.shapes.byID, names: maps.Clone(db.shapes.byName)}
	for p := range db.dirty {
		r.dirty[p.tier] = append(r.dirty[p.tier], p.start)
	}
	for _, starts := range r.dirty {
		slices.Sort(starts)
	}
	return r, err
}

func (r *reader) close() { _ = r.it.Close() } // It repeats the error of a read.

// senders returns the cohorts, and the processes that may have rows from one time to another.
func (r *reader) senders(from, to int64) map[uint32]*Sender {
	r.db.mu.Lock()
	defer r.db.mu.Unlock()
	all := map[uint32]*Sender{}
	for _, p := range r.db.processes {
		if p != nil && (p.isCohort() || p.oldest-minute <= to && p.newest+minute >= from) {
			all[p.id] = new(p.Sender)
		}
	}
	return all
}

// A selection says which blocks to read. They may have other rows too.
type selection struct {
	family  family
	cube    cube
	bands   []uint32 // in order; nil stands for all
	shards  uint32   // a set of bits
	buckets bool
}

// next returns the first key from k on that is selected.
func (s *selection) next(k blockKey) blockKey {
	first := blockKey{period: k.period, cube: k.cube, piece: piece{family: s.family}}
	if k.family < s.family {
		k = first
	}
	if s.shards>>k.shard == 0 {
		k.band, k.shard, k.serial = k.band+1, 0, 0
	}
	i, found := slices.BinarySearch(s.bands, k.band)
	switch {
	case k.family > s.family, s.bands != nil && i == len(s.bands):
		first.start = k.end()
		return s.next(first)
	case s.bands != nil && !found:
		k.band, k.shard, k.serial = s.bands[i], 0, 0
	}
	if skip := uint8(bits.TrailingZeros32(s.shards >> k.shard)); skip > 0 {
		k.shard, k.serial = k.shard+skip, 0
	}
	return k
}

// blocks visits the selected blocks of a tier that start from one time up to another.
func (r *reader) blocks(s selection, t tier, from, to int64, visit func(*row)) error {
	if from >= to {
		return nil
	}
	for ok := r.it.SeekGE(s.next(blockKey{period: period{t, from}, cube: s.cube}).bytes()); ok; {
		k, valid := parseBlockKey(r.it.Key())
		if !valid || k.tier != t || k.cube != s.cube || k.start >= to {
			break
		}
		if next := s.next(k); next.start >= to {
			break
		} else if next != k {
			ok = r.it.SeekGE(next.bytes())
			continue
		}
		data, err := r.it.ValueAndErr()
		if err == nil && k.serial >= r.firstSerial {
			err = r.decoder.decode(data, s.buckets, visit)
		}
		if err = cmp.Or(err, context.Cause(r.ctx)); err != nil {
			return err
		}
		ok = r.it.Next()
	}
	return r.it.Error()
}

// scan visits the rows that count in (from, to], from the coarsest tier up to t that has them. Where
// a smaller cube does not have them, they come from the full one.
func (r *reader) scan(s selection, t tier, from, to int64, visit func(*row)) error {
	if from >= to {
		return nil
	}
	if t == minutes {
		return r.scanMinutes(s, from, to, visit)
	}
	first, last := ceil(from, lengths[t]), floor(to, lengths[t])
	if first >= last {
		return r.scan(s, t-1, from, to, visit)
	}
	err := r.scan(s, t-1, from, first, visit)
	for _, start := range r.dirty[t] {
		if err == nil && start >= first && start < last {
			err = cmp.Or(r.blocks(s, t, first, start, visit), r.scan(s, t-1, start, start+lengths[t], visit))
			first = start + lengths[t]
		}
	}
	if err != nil {
		return err
	}
	return cmp.Or(r.blocks(s, t, first, last, visit), r.scan(s, t-1, last, to, visit))
}

func (r *reader) scanMinutes(s selection, from, to int64, visit func(*row)) error {
	within := func(x *row) {
		if at := x.at - slack; at > from && at <= to {
			visit(x)
		}
	}
	// The smaller cubes have whole steps, so a minute that is cut elsewhere comes from the full one.
	first, last := floor(from, minute), ceil(to, minute)
	begin, end := max(first, r.meta.kept[stepsKept]), last
	if from%step != 0 {
		begin = max(begin, first+minute)
	}
	if to%step != 0 {
		end -= minute
	}
	begin = min(begin, last)
	end = max(begin, end)
	exact := s
	exact.cube = full
	err := cmp.Or(r.blocks(exact, minutes, first, begin, within), r.blocks(s, minutes, begin, end, within), r.blocks(exact, minutes, end, last, within))
	s.cube, s.shards = fresh, allShards
	for _, start := range r.dirty[minutes] {
		if err == nil && start >= first && start < last {
			err = r.blocks(s, minutes, start, start+minute, within)
		}
	}
	return err
}

// pieces returns the pieces that a cube has in a tier from one time up to another, in order.
func (r *reader) pieces(t tier, c cube, from, to int64) ([]piece, error) {
	found, end := map[piece]bool{}, firstKey(t, c, to)
	for ok := r.it.SeekGE(firstKey(t, c, from)); ok && bytes.Compare(r.it.Key(), end) < 0; ok = r.it.Next() {
		if k, valid := parseBlockKey(r.it.Key()); valid {
			found[k.piece] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b piece) int {
		return cmp.Or(cmp.Compare(a.family, b.family), cmp.Compare(a.band, b.band), cmp.Compare(a.shard, b.shard))
	}), r.it.Error()
}

// totalsBefore returns the newest day with totals that ends by t, and that no dirty day precedes.
// It is the day before 1970 if there is none.
func (r *reader) totalsBefore(t int64) (period, error) {
	if len(r.dirty[days]) > 0 {
		t = min(t, r.dirty[days][0])
	}
	if r.it.SeekLT(firstKey(days, totals, floor(t, day))) {
		if k, valid := parseBlockKey(r.it.Key()); valid && k.cube == totals {
			return k.period, nil
		}
	}
	return period{days, -day}, r.it.Error()
}
