package traces

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

const (
	// answerCopies is how many times its weight an answer takes in memory: decoded, in the form of its API, and as JSON.
	answerCopies = 4
	// A trace may have an eighth of an answer, unless it is all that was asked for.
	traceShare = 8
	// maxExcerptScan limits the spans that are read for the excerpt of one trace, to about a second.
	maxExcerptScan = 1 << 20
	// The blocks of at least tracesAtOnce traces are read in one go, and of more while they have about spansAtOnce spans.
	tracesAtOnce, spansAtOnce = 20, 5000
)

// A reading collects the traces of one answer, within Options.ReadBytes.
type reading struct {
	*Store
	hint timeHint
	// matcher selects the requests of a trace that is too large to be read whole.
	matcher *block.Matcher

	found  []ptrace.Traces
	weight int64
	// next is the first trace that did not fit, if isFull.
	next   pcommon.TraceID
	isFull bool
	// excerpts has the traces of which a part was read. Matching requests up to stoppedAt may be missing from them.
	excerpts  []pcommon.TraceID
	stoppedAt uint64
}

// maxWeight returns the limit of an answer, which is about the bytes of its JSON.
func (o Options) maxWeight() int64 { return o.ReadBytes / answerCopies }

// hold waits until the viewer has memory for the answer so far, and for some bytes more.
func (r *reading) hold(ctx context.Context, more int64) error {
	done, err := membudget.Hold(ctx, answerCopies*r.weight+more)
	done() // See the Keep in read.
	return err
}

// read collects the traces that exist among ids, until the answer is full. It always includes the first.
func (r *reading) read(ctx context.Context, ids []pcommon.TraceID) error {
	defer membudget.Keep(ctx)()
	limit := r.o.maxWeight()
	if len(ids) > 1 || r.matcher != nil {
		limit /= traceShare
	}
	spans := 0
	for rest := ids; len(rest) > 0; rest = rest[len(ids):] {
		// Each go inflates its blocks again, so it takes as many traces as those before suggest.
		atOnce := max(tracesAtOnce, spansAtOnce*len(r.found)/max(spans, 1))
		ids = rest[:min(len(rest), atOnce)]
		blocks, err := r.blocksOf(ctx, ids)
		if err != nil {
			return err
		}
		for i, id := range ids {
			var own []*block.Block
			if blocks != nil {
				own = blocks[i]
			}
			weight := weightOf(own, id)
			if blocks == nil || weight > limit {
				if own, weight, err = r.upTo(ctx, id, limit); err != nil {
					return err
				}
			}
			if r.weight+weight > r.o.maxWeight() && len(r.found) > 0 {
				r.next, r.isFull = id, true
				return nil
			}
			r.weight += weight
			if err := r.hold(ctx, 0); err != nil {
				return err
			}
			if td, ok := block.Assemble(own, id); ok {
				r.found = append(r.found, td)
				spans += td.SpanCount()
			}
		}
	}
	return nil
}

func weightOf(blocks []*block.Block, id pcommon.TraceID) (weight int64) {
	for _, b := range blocks {
		weight += b.TraceWeight(id)
	}
	return weight
}

// blocksOf returns, for each trace, the blocks that hold its spans. It reads each block once, in parallel, so a
// block may hold the other traces too. It returns nil if they would take more memory than an answer.
func (r *reading) blocksOf(ctx context.Context, ids []pcommon.TraceID) ([][]*block.Block, error) {
	// Read memory first, so that a block on its way to disk is found at least once.
	blocks := make([][]*block.Block, len(ids))
	for _, b := range r.inMemory(ids, r.hint) {
		for i, id := range ids {
			if b.HasTrace(id) {
				blocks[i] = append(blocks[i], b)
			}
		}
	}
	places, err := r.locate(ctx, ids, r.hint)
	if err != nil {
		return nil, err
	}
	var size atomic.Int64
	read := make([]*block.Block, len(places))
	err = parallel(ctx, len(places), func(i int) (err error) {
		if size.Load() > r.o.maxWeight() {
			return nil
		}
		want := make([]pcommon.TraceID, len(places[i].of))
		for j, n := range places[i].of {
			want[j] = ids[n]
		}
		if read[i], err = r.pick(ctx, places[i].id, size.Load(), want...); read[i] != nil {
			size.Add(int64(read[i].Size()))
		}
		return err
	})
	if err != nil || size.Load() > r.o.maxWeight() {
		return nil, err
	}
	for i, b := range read {
		if b == nil {
			continue
		}
		for _, n := range places[i].of {
			blocks[n] = append(blocks[n], b)
		}
	}
	return blocks, nil
}

// pick reads the spans of some traces from a block on disk, beside some bytes that the caller holds. It may return nil.
func (r *reading) pick(ctx context.Context, from blockID, beside int64, ids ...pcommon.TraceID) (*block.Block, error) {
	o, err := r.readBlock(from)
	if err != nil || o == nil {
		return nil, err
	}
	if err := r.hold(ctx, beside+int64(parallelism())*o.DecodedSize()); err != nil {
		return nil, err
	}
	b, err := o.Pick(ids...)
	if err != nil {
		r.reportMalformed(from, err)
	}
	return b, nil
}

// upTo reads a trace block by block. It returns all of it if that is within a weight, and else an excerpt.
func (r *reading) upTo(ctx context.Context, id pcommon.TraceID, limit int64) (_ []*block.Block, weight int64, _ error) {
	e, err := r.excerpt(ctx, id, block.NewMatcher(block.Query{}), limit)
	if err != nil {
		return nil, 0, err
	}
	if e.StoppedAt == 0 {
		return []*block.Block{e.Block}, e.Weight, nil
	}
	if r.matcher != nil {
		if e, err = r.excerpt(ctx, id, r.matcher, limit); err != nil {
			return nil, 0, err
		}
	}
	r.excerpts = append(r.excerpts, id)
	r.stoppedAt = max(r.stoppedAt, e.StoppedAt)
	return []*block.Block{e.Block}, e.Weight, nil
}

func (r *reading) excerpt(ctx context.Context, id pcommon.TraceID, m *block.Matcher, limit int64) (*block.Excerpt, error) {
	e := block.NewExcerpt(id, m, limit)
	ids := []pcommon.TraceID{id}
	hint := r.hint.within(m.Starts())
	blocks := r.inMemory(ids, hint)
	slices.SortFunc(blocks, func(a, b *block.Block) int { return cmp.Compare(lastStart(b), lastStart(a)) })
	for _, b := range blocks {
		if !e.Add(b) {
			return e, nil
		}
	}
	places, err := r.locate(ctx, ids, hint)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(places, func(a, b location) int {
		return cmp.Or(cmp.Compare(b.id.p, a.id.p), cmp.Compare(b.id.seq, a.id.seq))
	})
	scanned := 0
	for _, place := range places {
		b, err := r.pick(ctx, place.id, e.Weight, id)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if b == nil {
			continue
		}
		scanned += b.Len()
		if scanned > maxExcerptScan {
			e.StoppedAt = lastStart(b)
			break
		}
		if !e.Add(b) {
			break
		}
	}
	return e, nil
}

func lastStart(b *block.Block) uint64 {
	_, last := b.Starts()
	return last
}
