package traces

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// load restores the state in memory: partition bounds, service and operation names,
// the next block number, parts and undecided blocks.
func (s *Store) load() error {
	if err := errors.Join(s.restoreUndecided(), s.restoreParts()); err != nil {
		return err
	}
	return s.eachPartition(s.loadPartition)
}

// eachPartition calls f with every hour on disk, the oldest first, and an iterator that
// it may move.
func (s *Store) eachPartition(f func(*pebble.Iterator, partition) error) error {
	it, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.First(); ok; {
		p, _, _, err := parseKey(it.Key())
		if err != nil {
			return err
		}
		if err := f(it, p); err != nil {
			return err
		}
		ok = it.SeekGE(key(p+1, 0))
	}
	return it.Error()
}

// restore reads all parts or all undecided blocks, oldest hour first. It deletes
// those that are unreadable.
func (s *Store) restore(kind byte, found func(hour partition, seq uint32, b *block.Block)) error {
	var bad [][]byte
	err := s.eachPartition(func(it *pebble.Iterator, p partition) error {
		for ok := it.SeekGE(key(p, kind)); ok; ok = it.Next() {
			kp, k, rest, err := parseKey(it.Key())
			if err == nil && (kp != p || k != kind) {
				break
			}
			if err != nil || len(rest) != 4 {
				return errors.Join(errBadKey, err)
			}
			v, err := it.ValueAndErr()
			if err != nil {
				return err
			}
			seq := binary.BigEndian.Uint32(rest)
			b, err := block.Decode(v)
			if err != nil {
				s.meters.corrupt.Inc()
				s.log.Error("dropping a pending block that cannot be read", "kind", string(kind), "block", seq, "hour", p.time(), "err", err)
				bad = append(bad, slices.Clone(it.Key()))
				continue
			}
			found(p, seq, b)
		}
		return it.Error()
	})
	for _, k := range bad {
		err = errors.Join(err, s.db.Delete(k, pebble.NoSync))
	}
	return err
}

func (s *Store) loadPartition(it *pebble.Iterator, p partition) error {
	if !holdsSpans(it, p) {
		return nil
	}
	b := bounds{0, math.MaxUint64} // in case the bounds were in a damaged file
	if it.SeekGE(key(p, kindBounds)) && string(it.Key()) == string(key(p, kindBounds)) {
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		b.min, b.max = block.SummaryTimes(v)
	}
	s.partitions.set(p, b)
	for ok := it.SeekGE(key(p, kindOp)); ok; ok = it.Next() {
		kp, kind, rest, err := parseKey(it.Key())
		if err != nil {
			return err
		}
		if kp != p || kind != kindOp {
			break
		}
		service, op, err := parseOp(rest)
		if err != nil {
			return fmt.Errorf("operation %q: %w", rest, err)
		}
		s.names.add(service, op, p)
	}
	if it.SeekLT(key(p, kindBlock+1)) {
		if kp, kind, rest, err := parseKey(it.Key()); err == nil && kp == p && kind == kindBlock && len(rest) == 4 {
			s.nextSeq = max(s.nextSeq, binary.BigEndian.Uint32(rest)+1)
		}
	}
	return it.Error()
}

// holdsSpans reports whether an hour has any keys besides parts and undecided
// blocks.
func holdsSpans(it *pebble.Iterator, p partition) bool {
	for _, from := range []byte{0, kindPart + 1} { // the ranges before and between those two kinds
		if !it.SeekGE(key(p, from)) {
			continue
		}
		if kp, kind, _, err := parseKey(it.Key()); err == nil && kp == p && kind != kindPart && kind != kindUndecided {
			return true
		}
	}
	return false
}
