package traces

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// Trace returns all spans of a trace, ordered by start time and without duplicates.
// It returns ErrNotFound if there are none.
func (s *Store) Trace(ctx context.Context, id pcommon.TraceID) (ptrace.Traces, error) {
	return s.traceWithin(ctx, id, anyTime)
}

// traceWithin is Trace with a time hint.
func (s *Store) traceWithin(ctx context.Context, id pcommon.TraceID, w timeHint) (ptrace.Traces, error) {
	if err := s.beginQuery(); err != nil {
		return ptrace.Traces{}, err
	}
	defer s.endQuery()
	defer s.meters.query.UpdateDuration(time.Now())
	return s.trace(ctx, id, w)
}

func (s *Store) trace(ctx context.Context, id pcommon.TraceID, w timeHint) (ptrace.Traces, error) {
	blocks, _, err := s.blocksOf(ctx, []pcommon.TraceID{id}, w, math.MaxInt)
	if err != nil {
		return ptrace.Traces{}, err
	}
	return assemble(blocks[0], id)
}

func assemble(blocks []*block.Block, id pcommon.TraceID) (ptrace.Traces, error) {
	td, ok := block.Assemble(blocks, id)
	if !ok {
		return td, ErrNotFound
	}
	return td, nil
}

// beginQuery keeps the store open until endQuery.
func (s *Store) beginQuery() error {
	s.life.RLock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		s.life.RUnlock()
		return errClosed
	}
	return nil
}

func (s *Store) endQuery() { s.life.RUnlock() }

// blocksOf returns, for each trace, the blocks that hold its spans. It reads each
// block once, in parallel, so a block may hold the other traces too. ok is false if
// the disk has more than maxSpans of their spans.
func (s *Store) blocksOf(ctx context.Context, ids []pcommon.TraceID, w timeHint, maxSpans int) (blocks [][]*block.Block, ok bool, err error) {
	// Read memory first, so that a block on its way to disk is found at least once.
	blocks = make([][]*block.Block, len(ids))
	hasAny := func(b *block.Block) bool { return w.overlaps(b.Starts()) && slices.ContainsFunc(ids, b.HasTrace) }
	for _, b := range s.fromMemory(hasAny, func(b *block.Block) *block.Block { return b.Pick(ids...) }) {
		for i, id := range ids {
			if b.HasTrace(id) {
				blocks[i] = append(blocks[i], b)
			}
		}
	}
	places, err := s.locate(ctx, ids, w)
	if err != nil {
		return nil, false, err
	}
	var spans atomic.Int64
	read := make([]*block.Block, len(places))
	err = parallel(ctx, len(places), func(i int) error {
		if spans.Load() > int64(maxSpans) {
			return nil
		}
		place := &places[i]
		o, err := s.readBlock(place.id)
		if err != nil || o == nil {
			return err
		}
		want := make([]pcommon.TraceID, len(place.of))
		for j, n := range place.of {
			want[j] = ids[n]
		}
		b, err := o.Pick(want...)
		if err != nil {
			s.reportMalformed(place.id, err)
		} else if b != nil {
			read[i] = b
			spans.Add(int64(b.Len()))
		}
		return nil
	})
	for i, b := range read {
		if b != nil {
			for _, n := range places[i].of {
				blocks[n] = append(blocks[n], b)
			}
		}
	}
	return blocks, spans.Load() <= int64(maxSpans), err
}

// location names a block on disk, and the indexes of the requested traces in it.
type location struct {
	id blockID
	of []int
}

func (s *Store) locate(ctx context.Context, ids []pcommon.TraceID, w timeHint) (places []location, err error) {
	at := map[blockID]int{}
	for _, p := range s.partitions.newestFirst(w.from, w.to) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for i, id := range ids {
			seqs, err := s.get(traceKey(p, traceHash(id)))
			if err != nil {
				return nil, fmt.Errorf("look up trace %s: %w", id, err)
			}
			for ; len(seqs) >= 4; seqs = seqs[4:] {
				bid := blockID{p, binary.BigEndian.Uint32(seqs)}
				n, ok := at[bid]
				if !ok {
					n = len(places)
					at[bid] = n
					places = append(places, location{id: bid})
				}
				places[n].of = append(places[n].of, i)
			}
		}
	}
	return places, nil
}

// fromMemory returns the blocks in memory for which want is true. For a block that
// is still growing, it returns the copy that pick makes.
func (s *Store) fromMemory(want func(*block.Block) bool, pick func(*block.Block) *block.Block) []*block.Block {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []*block.Block
	for _, b := range s.growingLocked() {
		if want(b) {
			out = append(out, pick(b))
		}
	}
	for _, b := range s.frozenLocked() {
		if want(b) {
			out = append(out, b)
		}
	}
	return out
}

// growingLocked lists the blocks in memory that change: they are read under the lock.
func (s *Store) growingLocked() []*block.Block { return []*block.Block{s.open, s.gathering.Block} }

// frozenLocked lists the blocks in memory that no longer change: they may be
// read without the lock.
func (s *Store) frozenLocked() []*block.Block {
	out := make([]*block.Block, 0, len(s.sealing)+len(s.undecided))
	for _, sb := range s.sealing {
		out = append(out, sb.Block)
	}
	for _, u := range s.undecided {
		out = append(out, u.Block)
	}
	return out
}

// get returns a copy of a key's value, or nil if it has none.
func (s *Store) get(key []byte) ([]byte, error) {
	v, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return slices.Clone(v), nil
}

// readBlock returns a block from the cache or the disk. It returns nil for a dropped
// or malformed block, so that one bad block does not fail a query.
func (s *Store) readBlock(id blockID) (*block.Stored, error) {
	if o := s.cache.get(id); o != nil {
		return o, nil
	}
	v, closer, err := s.db.Get(seqKey(id.p, kindBlock, id.seq))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil // its hour was dropped meanwhile
	}
	if err != nil {
		return nil, fmt.Errorf("read block %d of hour %s: %w", id.seq, id.p.time(), err)
	}
	defer closer.Close()
	o, err := block.Open(v)
	if err != nil {
		s.reportMalformed(id, err)
		return nil, nil
	}
	s.cache.put(id, o)
	return o, nil
}

// reportMalformed counts and logs an unreadable block.
func (s *Store) reportMalformed(id blockID, err error) {
	s.meters.corrupt.Inc()
	s.log.Error("skipped a block in a query", "block", id.seq, "hour", id.p.time(), "err", err)
}
