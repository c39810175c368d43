package traces

import (
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// A slow stream produces small blocks, which compress badly and slow searches down.
// So a small block is written as a part, without an index, and its spans are also
// gathered into one block in memory. Once that block is large or old, it is written
// with an index and replaces its parts.
const (
	// A block below both mergeSpans and mergeBytes is small.
	mergeSpans = 4 << 10
	mergeBytes = maxBlockBytes / 4
	// gatherFor limits how long spans are gathered, and so how many parts a start
	// must read. The spans are durable and searchable meanwhile. At eight spans a
	// second, ten minutes exceed mergeSpans.
	gatherFor = 10 * time.Minute
)

func isSmall(b *block.Block) bool { return b.Len() < mergeSpans && b.Size() < mergeBytes }

// gathering is the block in memory into which parts are merged. Store.mu guards it.
type gathering struct {
	*block.Block
	parts [][]byte  // their keys
	hour  partition // in which all parts arrived
	since time.Time // when the first part was added
}

// newGathering returns an empty gathering, sized like the previous block.
func newGathering(before *block.Block) *gathering { return &gathering{Block: block.NewAfter(before)} }

// part is a small block on disk.
type part struct {
	*block.Block
	key  []byte
	hour partition // in which it came
}

// due reports whether the block is full or old enough to be written. It is also due
// when its hour ends, because a block belongs to one partition.
func (g *gathering) due(now time.Time) bool {
	if g.Len() == 0 {
		return false
	}
	return isFull(g.Block) || now.Sub(g.since) >= gatherFor || partitionOf(now) != g.hour
}

// add copies the spans of a part.
func (g *gathering) add(p part, now time.Time) {
	if len(g.parts) == 0 {
		g.hour, g.since = p.hour, now
	}
	keep := make([]bool, len(p.Traces()))
	for t := range keep {
		keep[t] = true
	}
	g.CopyTraces(p.Block, keep)
	g.parts = append(g.parts, p.key)
}

// gatherLocked merges parts that have been written to disk.
func (s *Store) gatherLocked(parts []part) {
	for _, p := range parts {
		now := s.o.now()
		// The parts of a past hour share a block too. With one each, the store would refuse spans after a start.
		g := s.gathering
		hasRoom := !isFull(g.Block) && now.Sub(g.since) < gatherFor && g.hour == p.hour
		if len(g.parts) > 0 && !hasRoom {
			s.rotateGatheringLocked()
		}
		s.gathering.add(p, now)
	}
}

// rotateGatheringLocked queues the gathered block for writing and starts a new one.
func (s *Store) rotateGatheringLocked() {
	g := s.gathering
	s.sealing = append(s.sealing, &sealingBlock{Block: g.Block, merged: g})
	s.gathering = newGathering(g.Block)
}

// restoreParts gathers the parts that the last run left on disk. Parts of earlier
// hours are queued for writing into their own hour.
func (s *Store) restoreParts() error {
	s.gathering, s.sealing = newGathering(block.New()), nil
	return s.restore(kindPart, func(hour partition, seq uint32, b *block.Block) {
		s.nextPart = max(s.nextPart, seq+1)
		s.gatherLocked([]part{{b, seqKey(hour, kindPart, seq), hour}})
	})
}
