package metrics

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/tsdb"
)

// compactionGuard keeps blocks of late samples out of compactions while they overlap the head.
//
// Such a block spans two full hours, so it can end in the future. At its start, the TSDB
// drops all of its log before the end of the newest block, unless that block is marked as
// out of order. A compaction removes the mark, so the next restart would lose the head.
// Snapshots and repairs write the overlapping blocks that cause such a compaction.
type compactionGuard struct {
	db atomic.Pointer[tsdb.DB] // nil while it opens
}

// excludes reports whether a block ends after all blocks of in-order samples.
func (g *compactionGuard) excludes(meta *tsdb.BlockMeta) bool {
	if !meta.Compaction.FromOutOfOrder() {
		return false
	}
	db := g.db.Load()
	return db == nil || !slices.ContainsFunc(db.Blocks(), func(b *tsdb.Block) bool {
		other := b.Meta()
		return !other.Compaction.FromOutOfOrder() && other.MaxTime >= meta.MaxTime
	})
}
