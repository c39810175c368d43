package metrics

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// compactor is the TSDB's compactor, with care for early blocks: those of late samples and of
// the series that older versions have retired, while they overlap the head.
//
// At its start, the TSDB drops all of its log before the end of the newest block, unless that
// block is marked as out of order. Its own compactions remove the mark, so the next restart would
// lose the head. Early blocks are therefore only merged with each other, and keep the mark.
type compactor struct {
	*tsdb.LeveledCompactor
	db atomic.Pointer[tsdb.DB] // nil while it opens
}

// mergeEarly is how many early blocks of one range and level become one of the next level. So
// their number, and how often a sample is rewritten, grow with the logarithm of those written.
const mergeEarly = 4

// open is a tsdb.NewCompactorFunc.
func (c *compactor) open(ctx context.Context, r prometheus.Registerer, l *slog.Logger, ranges []int64, pool chunkenc.Pool, o *tsdb.Options) (_ tsdb.Compactor, err error) {
	c.LeveledCompactor, err = tsdb.NewLeveledCompactorWithOptions(ctx, r, l, ranges, pool, tsdb.LeveledCompactorOptions{
		MaxBlockChunkSegmentSize:    o.MaxBlockChunkSegmentSize,
		EnableOverlappingCompaction: o.EnableOverlappingCompaction,
		PD:                          o.PostingsDecoderFactory,
		BlockExcludeFilter:          c.early,
	})
	return c, err
}

// early reports whether a block ends after all blocks of in-order samples.
func (c *compactor) early(meta *tsdb.BlockMeta) bool {
	if !meta.Compaction.FromOutOfOrder() {
		return false
	}
	db := c.db.Load()
	return db == nil || !slices.ContainsFunc(db.Blocks(), func(b *tsdb.Block) bool {
		other := b.Meta()
		return !other.Compaction.FromOutOfOrder() && other.MaxTime >= meta.MaxTime
	})
}

// Plan returns the TSDB's plan, or else early blocks to merge.
func (c *compactor) Plan(dir string) ([]string, error) {
	dirs, err := c.LeveledCompactor.Plan(dir)
	db := c.db.Load()
	if len(dirs) > 0 || err != nil || db == nil {
		return dirs, err
	}
	alike := map[[2]int64][]string{}
	for _, b := range db.Blocks() {
		if meta := b.Meta(); c.early(&meta) && !meta.Compaction.Failed {
			key := [2]int64{meta.MinTime / tsdb.DefaultBlockDuration, int64(meta.Compaction.Level)}
			if alike[key] = append(alike[key], b.Dir()); len(alike[key]) == mergeEarly {
				return alike[key], nil
			}
		}
	}
	return nil, nil
}

// Compact merges blocks, and keeps the mark of early ones.
func (c *compactor) Compact(dest string, dirs []string, open []*tsdb.Block) ([]ulid.ULID, error) {
	if slices.ContainsFunc(open, func(b *tsdb.Block) bool { return slices.Contains(dirs, b.Dir()) && c.early(new(b.Meta())) }) {
		return c.CompactWithBlockPopulator(dest, dirs, open, earlyPopulator{})
	}
	return c.LeveledCompactor.Compact(dest, dirs, open)
}

// earlyPopulator marks a block as out of order before it is written, so no crash can leave it unmarked.
type earlyPopulator struct{}

func (earlyPopulator) PopulateBlock(ctx context.Context, m *tsdb.CompactorMetrics, l *slog.Logger, pool chunkenc.Pool, merge storage.VerticalChunkSeriesMergeFunc,
	blocks []tsdb.BlockReader, meta *tsdb.BlockMeta, iw tsdb.IndexWriter, cw tsdb.ChunkWriter, postings tsdb.IndexReaderPostingsFunc) error {
	meta.Compaction.SetOutOfOrder()
	return tsdb.DefaultBlockPopulator{}.PopulateBlock(ctx, m, l, pool, merge, blocks, meta, iw, cw, postings)
}

// withoutOverlaps drops the warning that the TSDB logs each minute while blocks overlap, as early ones do.
type withoutOverlaps struct{ slog.Handler }

func (h withoutOverlaps) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "Overlapping blocks found") {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h withoutOverlaps) WithAttrs(attrs []slog.Attr) slog.Handler {
	return withoutOverlaps{h.Handler.WithAttrs(attrs)}
}
