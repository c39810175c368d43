package rowstore

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A selection says which blocks to read. They may have other rows too.
type selection struct {
	family  family
	kind    blockKind
	bands   []uint32 // in order; nil stands for all
	shards  uint32   // a set of bits
	buckets bool
}

// next returns the first key from k on that is selected.
func (s *selection) next(k blockKey) blockKey {
	first := blockKey{period: k.period, kind: k.kind, piece: piece{family: s.family}}
	if k.family < s.family {
		k = first
	}
	if s.shards>>k.shard == 0 {
		k.band++
		k.shard = 0
		k.serial = 0
	}
	i, found := slices.BinarySearch(s.bands, k.band)
	switch {
	case k.family > s.family, s.bands != nil && i == len(s.bands):
		first.start = k.end()
		return s.next(first)
	case s.bands != nil && !found:
		k.band = s.bands[i]
		k.shard = 0
		k.serial = 0
	}
	if skip := uint8(bits.TrailingZeros32(s.shards >> k.shard)); skip > 0 {
		k.shard, k.serial = k.shard+skip, 0
	}
	return k
}

// blocks visits the selected blocks of a tier that start from one time up to another.
func (r *Reader) blocks(s selection, t tier, from, to int64, visit func(*Row)) error {
	if from >= to {
		return nil
	}
	visit = r.merges.around(visit)
	// Without a limit, the search for one more block would read all the deleted fresh blocks that follow.
	last := period{t, traffic.Floor(to-1, Lengths[t])}
	limit := blockKey{period: last, kind: s.kind, piece: piece{s.family, math.MaxUint32, math.MaxUint8}}.bytes()
	first := s.next(blockKey{period: period{t, from}, kind: s.kind})
	for state := r.it.SeekGEWithLimit(first.bytes(), limit); state == pebble.IterValid; {
		k, valid := parseBlockKey(r.it.Key())
		if !valid || k.tier != t || k.kind != s.kind || k.start >= to {
			break
		}
		if next := s.next(k); next.start >= to {
			break
		} else if next != k {
			state = r.it.SeekGEWithLimit(next.bytes(), limit)
			continue
		}
		data, err := r.it.ValueAndErr()
		if err == nil && k.serial >= r.firstSerial {
			err = r.decoder.decode(data, s.buckets, visit)
		}
		if err = cmp.Or(err, context.Cause(r.ctx)); err != nil {
			return err
		}
		state = r.it.NextWithLimit(limit)
	}
	return r.it.Error()
}

// scan visits the rows that count in (from, to], from the coarsest tier up to t that has them. Where
// a pre-aggregate does not have them, they come from the full blocks.
func (r *Reader) scan(s selection, t tier, from, to int64, visit func(*Row)) error {
	if from >= to {
		return nil
	}
	if t == minutes {
		return r.scanMinutes(s, from, to, visit)
	}
	first := traffic.Ceil(from, Lengths[t])
	last := traffic.Floor(to, Lengths[t])
	if first >= last {
		return r.scan(s, t-1, from, to, visit)
	}
	err := r.scan(s, t-1, from, first, visit)
	for _, start := range r.dirty[t] {
		if err == nil && start >= first && start < last {
			err = cmp.Or(r.blocks(s, t, first, start, visit), r.scan(s, t-1, start, start+Lengths[t], visit))
			first = start + Lengths[t]
		}
	}
	if err != nil {
		return err
	}
	return cmp.Or(r.blocks(s, t, first, last, visit), r.scan(s, t-1, last, to, visit))
}

func (r *Reader) scanMinutes(s selection, from, to int64, visit func(*Row)) error {
	within := func(x *Row) {
		if at := x.At - traffic.Slack; at > from && at <= to {
			visit(x)
		}
	}
	// The pre-aggregates have whole steps, so a minute that is cut elsewhere comes from the full blocks.
	first := traffic.Floor(from, traffic.Minute)
	last := traffic.Ceil(to, traffic.Minute)
	begin := max(first, r.meta.kept[stepsKept])
	end := last
	if from%traffic.Step != 0 {
		begin = max(begin, first+traffic.Minute)
	}
	if to%traffic.Step != 0 {
		end -= traffic.Minute
	}
	begin = min(begin, last)
	end = max(begin, end)
	exact := s
	exact.kind = full
	err := cmp.Or(r.blocks(exact, minutes, first, begin, within), r.blocks(s, minutes, begin, end, within), r.blocks(exact, minutes, end, last, within))
	s.kind, s.shards = fresh, allShards
	for _, start := range r.dirty[minutes] {
		if err == nil && start >= first && start < last {
			err = r.blocks(s, minutes, start, start+traffic.Minute, within)
		}
	}
	return err
}

// pieces returns the pieces that one kind of block has in a tier from one time up to another, in order.
func (r *Reader) pieces(t tier, c blockKind, from, to int64) ([]piece, error) {
	found := map[piece]bool{}
	end := firstKey(t, c, to)
	state := r.it.SeekGEWithLimit(firstKey(t, c, from), end)
	for ; state == pebble.IterValid && bytes.Compare(r.it.Key(), end) < 0; state = r.it.NextWithLimit(end) {
		if k, valid := parseBlockKey(r.it.Key()); valid {
			found[k.piece] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b piece) int {
		return cmp.Or(cmp.Compare(a.family, b.family), cmp.Compare(a.band, b.band), cmp.Compare(a.shard, b.shard))
	}), r.it.Error()
}
