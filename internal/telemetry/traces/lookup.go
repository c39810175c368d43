package traces

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// Trace returns the spans of a trace, ordered by start time and without duplicates. Of a trace beyond
// Options.ReadBytes it returns the newest. It returns ErrNotFound if there are none.
func (s *Store) Trace(ctx context.Context, id pcommon.TraceID) (ptrace.Traces, error) {
	found, _, err := s.byID(ctx, []pcommon.TraceID{id}, anyTime)
	if len(found) == 0 {
		return ptrace.Traces{}, cmp.Or(err, ErrNotFound)
	}
	return found[0], err
}

// byID returns the traces that exist among ids, and what it has left out.
func (s *Store) byID(ctx context.Context, ids []pcommon.TraceID, w timeHint) ([]ptrace.Traces, truncation, error) {
	if err := s.beginQuery(); err != nil {
		return nil, truncation{}, err
	}
	defer s.endQuery()
	defer s.meters.query.UpdateDuration(time.Now())
	r := reading{Store: s, hint: w}
	if err := r.read(ctx, ids); err != nil {
		return nil, truncation{}, err
	}
	return r.found, truncation{spans: r.isFull, excerpts: r.excerpts}, nil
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

// inMemory returns the blocks in memory that have any of some traces. For a block that is still growing,
// it returns a copy of their spans.
func (s *Store) inMemory(ids []pcommon.TraceID, w timeHint) []*block.Block {
	hasAny := func(b *block.Block) bool { return w.overlaps(b.Starts()) && slices.ContainsFunc(ids, b.HasTrace) }
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []*block.Block
	for _, b := range s.growingLocked() {
		if hasAny(b) {
			out = append(out, b.Pick(ids...))
		}
	}
	for _, b := range s.frozenLocked() {
		if hasAny(b) {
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
