package traces

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// searchDisk goes through the summaries, newest first, and searches the blocks that
// could improve best.
func (s *Store) searchDisk(ctx context.Context, m *block.Matcher, best *newest) (truncated bool, err error) {
	scanned := 0
	for _, p := range s.partitions.newestFirst(m.Starts()) {
		truncated, err = s.searchPartition(ctx, p, m, best, &scanned)
		if err != nil || truncated {
			return truncated, err
		}
	}
	return false, nil
}

func (s *Store) searchPartition(ctx context.Context, p partition, m *block.Matcher, best *newest, scanned *int) (truncated bool, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: key(p, kindSummary), UpperBound: key(p, kindSummary+1)})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, it.Error(), it.Close()) }()
	index := &hourIndex{s: s, p: p, m: m, cursors: map[string]*reverseCursor{}}
	defer func() { err = errors.Join(err, index.close()) }()
	round := &searchRound{s: s, p: p, m: m, best: best, scanned: scanned}
	for ok := it.Last(); ok; ok = it.Prev() {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		_, _, rest, err := parseKey(it.Key())
		if err != nil || len(rest) != 4 {
			return false, errors.Join(errBadKey, err)
		}
		seq := binary.BigEndian.Uint32(rest)
		v, err := it.ValueAndErr()
		if err != nil {
			return false, err
		}
		first, last := block.SummaryTimes(v)
		if !m.Overlaps(first, last) || !best.wants(last) {
			continue
		}
		may, err := index.candidates(seq, v)
		if err != nil {
			return false, err
		}
		if may.Empty() {
			continue
		}
		round.blocks = append(round.blocks, searchBlock{seq: seq, may: may, last: last})
		if len(round.blocks) < parallelism() {
			continue
		}
		if truncated, err := round.run(ctx); err != nil || truncated {
			return truncated, err
		}
	}
	return round.run(ctx)
}

// searchRound is a few blocks that are searched in parallel. Its results decide
// which blocks the next round needs.
type searchRound struct {
	s       *Store
	p       partition
	m       *block.Matcher
	best    *newest
	scanned *int
	blocks  []searchBlock
}

type searchBlock struct {
	seq   uint32
	may   block.RowSet
	last  uint64 // the newest start of its spans
	spans int
	found *newest
}

// run searches the blocks of the round and empties it.
func (r *searchRound) run(ctx context.Context) (truncated bool, err error) {
	err = parallel(ctx, len(r.blocks), func(i int) error {
		b := &r.blocks[i]
		id := blockID{r.p, b.seq}
		o, err := r.s.readBlock(id)
		if err != nil || o == nil {
			return err
		}
		b.spans, b.found = o.Len(), newNewest(r.best.limit)
		if err := o.Search(r.m, b.may, b.found.add); err != nil {
			r.s.reportMalformed(id, err)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	for _, b := range r.blocks {
		if *r.scanned += b.spans; *r.scanned > maxScan {
			r.best.unread = b.last
			return true, nil
		}
		if b.found != nil {
			for id, start := range b.found.starts {
				r.best.add(id, start)
			}
		}
	}
	r.best.trim() // raises the floor for the next round
	r.blocks = r.blocks[:0]
	return false, nil
}
