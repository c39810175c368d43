package traces

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// seal writes a block that the caller has marked busy. It encodes outside all locks,
// and removes the block from memory only after the sync, so the spans are always
// readable. After an error the block waits for the next flush. With sampling it is
// written as undecided; a small one is written as a part.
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

// recoverPebble turns a panic into ErrReadOnly. pebbledir.Fence panics when Pebble
// fails to write its log, and the store then stays up for reading.
func recoverPebble(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %v", ErrReadOnly, p)
	}
}

// encoded is a block with everything that is written for it.
type encoded struct {
	*block.Block
	data, sum []byte
	index     block.Index
	hashes    []uint64 // of trace IDs; sorted keys cost Pebble half as much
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

// commit writes blocks and deletes the undecided blocks they came from, in one
// synced batch. Large blocks get indexes. Small ones are written as parts and
// returned, and the caller passes them to gatherLocked.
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

// commitMerged writes a gathered block and deletes its parts.
func (s *Store) commitMerged(g *gathering) error {
	return s.write(&commit{partition: g.hour, blocks: []*block.Block{g.Block}, deletes: g.parts})
}

// commit lists the writes and deletes of one synced batch.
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

// fill adds a block, its summary and its indexes to batch.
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
