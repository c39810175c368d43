package traces

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/telemetry/traces/internal/block"
)

// seal writes a block that its caller has marked busy: encoded outside of all
// locks, committed and synced, and only then taken off the list of blocks in
// memory, so that its spans are readable at every moment. After an error it
// waits on the list for the next flush. Under sampling it is written to wait for
// its verdict; a small one, to be merged.
func (s *Store) seal(sb *sealingBlock) (err error) {
	start := time.Now()
	var held *undecided
	var small []part
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		sb.busy = false
		if err != nil {
			return
		}
		s.sealing = slices.DeleteFunc(s.sealing, func(o *sealingBlock) bool { return o == sb })
		if held != nil {
			s.undecided = append(s.undecided, held)
			s.undecidedBytes += held.bytes
		}
		s.gatherLocked(small)
	}()
	switch {
	case sb.merged != nil:
		err = s.commitMerged(sb.merged)
	case len(s.o.Sampling.Rules) > 0:
		held, err = s.writeUndecided(sb)
	default:
		small, err = s.commit([]*block.Block{sb.Block}, nil)
	}
	if err != nil {
		s.meters.failed.Inc()
		return fmt.Errorf("write %d spans: %w", sb.Len(), err)
	}
	s.meters.seal.UpdateDuration(start)
	return nil
}

// recoverPebble turns a panic into an error. Pebble cannot go on after a failed
// write of its log; its logger panics with that, and the store stays, read-only.
func recoverPebble(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %v", ErrReadOnly, p)
	}
}

// encoded is a block as it goes to disk.
type encoded struct {
	*block.Block
	data, sum []byte
	index     block.Index
	hashes    []uint64 // of trace ids, sorted: Pebble takes keys in order for half
}

// traceHashes returns the hashes of the block's trace ids, sorted.
func traceHashes(b *block.Block) []uint64 {
	out := make([]uint64, len(b.Traces()))
	for i, id := range b.Traces() {
		out[i] = traceHash(id)
	}
	slices.Sort(out)
	return out
}

// commit writes blocks, and deletes what they were decided from, in one synced
// batch: large ones with their indexes, small ones as parts, which the caller
// hands to gatherLocked once they are found nowhere else.
func (s *Store) commit(blocks []*block.Block, from []*undecided) (small []part, err error) {
	c := commit{partition: partitionOf(s.o.now())}
	for _, b := range blocks {
		if isSmall(b) {
			c.parts = append(c.parts, part{Block: b})
		} else {
			c.blocks = append(c.blocks, b)
		}
	}
	for _, u := range from {
		c.deletes = append(c.deletes, u.key)
	}
	return c.parts, s.write(&c)
}

// commitMerged writes a block that was gathered in place of its parts.
func (s *Store) commitMerged(g *gathering) error {
	return s.write(&commit{partition: g.hour, blocks: []*block.Block{g.Block}, deletes: g.parts})
}

// commit is what one synced batch does.
type commit struct {
	partition partition
	blocks    []*block.Block
	parts     []part // get their keys when they are written
	deletes   [][]byte
}

func (s *Store) write(c *commit) (err error) {
	ready := make([]encoded, len(c.blocks))
	size := 64
	for i, b := range c.blocks {
		e := encoded{b, block.Encode(nil, b), block.Summary(b), block.NewIndex(b), traceHashes(b)}
		ready[i] = e
		size += len(e.data) + len(e.sum) + e.index.Size() + 40*len(b.Traces())
	}
	small := make([][]byte, len(c.parts))
	for i, p := range c.parts {
		small[i] = block.Encode(nil, p.Block)
		size += len(small[i]) + 32
	}
	s.commits.Lock()
	defer s.commits.Unlock()
	defer recoverPebble(&err)
	p := c.partition
	batch := s.db.NewBatchWithSize(size + 16*len(c.deletes))
	defer batch.Close()
	for i, e := range ready {
		if err := s.fill(batch, p, s.nextSeq+uint32(i), e); err != nil {
			return err
		}
	}
	hour, changed := s.partitions.widened(p, c.blocks)
	if changed {
		if err := batch.Set(key(p, kindBounds), hour.encode(), nil); err != nil {
			return err
		}
	}
	for i, data := range small {
		k := seqKey(p, kindPart, s.nextPart+uint32(i))
		c.parts[i].key, c.parts[i].hour = k, p
		if err := batch.Set(k, data, nil); err != nil {
			return err
		}
	}
	for _, k := range c.deletes {
		if err := batch.Delete(k, nil); err != nil {
			return err
		}
	}
	if err := batch.Commit(pebble.Sync); err != nil {
		return err
	}
	s.nextSeq += uint32(len(ready))
	s.nextPart += uint32(len(small))
	if len(ready) > 0 {
		s.partitions.set(p, hour)
	}
	for _, e := range ready {
		for service, op := range e.Operations() {
			s.names.add(service, Operation(op), p)
		}
		s.meters.blocks.Inc()
		s.meters.blockBytes.Add(len(e.data))
	}
	return nil
}

// fill puts everything that a block leaves on disk into batch.
func (s *Store) fill(batch *pebble.Batch, p partition, seq uint32, b encoded) error {
	for _, kv := range []struct {
		kind  byte
		value []byte
	}{{kindBlock, b.data}, {kindSummary, b.sum}, {kindDurations, b.index.Durations}} {
		if err := batch.Set(seqKey(p, kv.kind, seq), kv.value, nil); err != nil {
			return err
		}
	}
	for i, page := range b.index.Pages {
		if err := batch.Set(indexKey(p, b.index.PageNumber(i), seq), page, nil); err != nil {
			return err
		}
	}
	number := binary.BigEndian.AppendUint32(nil, seq)
	for _, h := range b.hashes {
		if err := batch.Merge(traceKey(p, h), number, nil); err != nil {
			return err
		}
	}
	for service, op := range b.Operations() {
		if !s.names.isNew(service, Operation(op), p) {
			continue
		}
		if err := batch.Set(opsKey(p, service, Operation(op)), nil, nil); err != nil {
			return err
		}
	}
	return nil
}
