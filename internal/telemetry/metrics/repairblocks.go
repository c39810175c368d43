package metrics

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// The TSDB fails a query that meets a corrupt chunk, but keeps the block forever. So
// the store watches for such errors, and also scrubs all blocks regularly. It
// quarantines a damaged block and rewrites it without the unreadable parts.

// inspectEvery is how often all blocks are scrubbed, beginning at the start.
const inspectEvery = 24 * time.Hour

// repairer tracks the blocks that queries could not read.
type repairer struct {
	mu   sync.Mutex      // held while blocks are repaired
	ctx  context.Context // for repairs, which outlive the query that started them
	stop context.CancelFunc
	wg   sync.WaitGroup

	known    sync.Mutex // guards suspects
	suspects map[string]error
}

func newRepairer() *repairer {
	m := &repairer{suspects: map[string]error{}}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

func (m *repairer) close() {
	m.stop()
	m.wg.Wait()
}

func (m *repairer) suspect(block string, err error) {
	m.known.Lock()
	defer m.known.Unlock()
	m.suspects[block] = err
}

func (m *repairer) suspicious() bool {
	m.known.Lock()
	defer m.known.Unlock()
	return len(m.suspects) > 0
}

// drain returns the suspects and forgets them.
func (m *repairer) drain() map[string]error {
	m.known.Lock()
	defer m.known.Unlock()
	taken := m.suspects
	m.suspects = map[string]error{}
	return taken
}

// watch wraps a block on disk, so that read errors mark it as suspect.
func (m *repairer) watch(b tsdb.BlockReader) tsdb.BlockReader {
	if block, ok := b.(*tsdb.Block); ok {
		return watched{block, m}
	}
	return b
}

type watched struct {
	*tsdb.Block
	m *repairer
}

// found marks the block as suspect, and adds its ID to the error.
func (w watched) found(err error) error {
	if err == nil || errors.Is(err, storage.ErrNotFound) {
		return err
	}
	id := w.Meta().ULID.String()
	w.m.suspect(id, err)
	return fmt.Errorf("block %s: %w", id, err)
}

// Index implements tsdb.BlockReader.
func (w watched) Index() (tsdb.IndexReader, error) {
	r, err := w.Block.Index()
	if err != nil {
		return nil, err // it was closed
	}
	return watchedIndex{r, w}, nil
}

// Chunks implements tsdb.BlockReader.
func (w watched) Chunks() (tsdb.ChunkReader, error) {
	r, err := w.Block.Chunks()
	if err != nil {
		return nil, err
	}
	return watchedChunks{r, w}, nil
}

type watchedIndex struct {
	tsdb.IndexReader
	of watched
}

// Series implements tsdb.IndexReader.
func (r watchedIndex) Series(ref storage.SeriesRef, b *labels.ScratchBuilder, chks *[]chunks.Meta) error {
	return r.of.found(r.IndexReader.Series(ref, b, chks))
}

// Postings implements tsdb.IndexReader.
func (r watchedIndex) Postings(ctx context.Context, name string, values ...string) (index.Postings, error) {
	p, err := r.IndexReader.Postings(ctx, name, values...)
	if ctx.Err() != nil {
		return p, err
	}
	return p, r.of.found(err)
}

type watchedChunks struct {
	tsdb.ChunkReader
	of watched
}

// ChunkOrIterable implements tsdb.ChunkReader.
func (r watchedChunks) ChunkOrIterable(m chunks.Meta) (chunkenc.Chunk, chunkenc.Iterable, error) {
	c, it, err := r.ChunkReader.ChunkOrIterable(m)
	return c, it, r.of.found(err)
}

// repairSuspects repairs the blocks that queries could not read. It reports whether a
// retry may succeed.
func (s *Store) repairSuspects(ctx context.Context) bool {
	s.repairer.mu.Lock()
	defer s.repairer.mu.Unlock()
	suspects := s.repairer.drain()
	repaired := false
	for _, b := range s.db.Blocks() {
		if err := suspects[b.Meta().ULID.String()]; err != nil {
			repaired = s.repairBlock(ctx, b, err) || repaired
		}
	}
	s.reloadBlocks(ctx, repaired)
	return len(suspects) > 0 // a concurrent call may have repaired them
}

// inspectRegularly inspects all blocks now and each day until ctx ends.
func (s *Store) inspectRegularly(ctx context.Context) {
	tick := time.NewTicker(inspectEvery)
	defer tick.Stop()
	for {
		s.inspectBlocks(ctx)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// inspectBlocks reads all blocks and repairs the damaged ones.
func (s *Store) inspectBlocks(ctx context.Context) {
	for _, b := range s.db.Blocks() {
		found, err := inspect(ctx, b)
		if ctx.Err() != nil {
			return
		}
		if err != nil || found == nil {
			continue
		}
		s.repairer.mu.Lock()
		s.reloadBlocks(ctx, s.repairBlock(ctx, b, found))
		s.repairer.mu.Unlock()
	}
}

// repairBlock quarantines a damaged block and rewrites it without the unreadable
// parts. The TSDB switches to the new block when it reloads.
func (s *Store) repairBlock(ctx context.Context, b *tsdb.Block, found error) bool {
	meta := b.Meta()
	aside := filepath.Join(s.opts.Dir, corruptDir, meta.ULID.String())
	if _, err := os.Stat(b.Dir()); err != nil {
		return false // replaced or dropped meanwhile
	}
	if err := damage.Keep(b.Dir(), aside); err != nil {
		s.log.Error("could not move a damaged metrics block aside; queries for its time range will fail", "block", meta.ULID, "damage", found, "err", err)
		return false
	}
	v := &sieve{BlockReader: b}
	compactor, err := tsdb.NewLeveledCompactor(ctx, nil, s.log.With("part", "tsdb"), []int64{tsdb.DefaultBlockDuration}, nil, nil)
	made := 0
	if err == nil {
		blocks, writeErr := compactor.Write(s.opts.Dir, v, meta.MinTime, meta.MaxTime, &meta)
		made, err = len(blocks), writeErr
	}
	span := fmt.Sprintf("from %s to %s", time.UnixMilli(meta.MinTime).UTC().Format(time.DateTime), time.UnixMilli(meta.MaxTime).UTC().Format(time.DateTime))
	lost := fmt.Sprintf("%d chunks of up to 120 samples and %d whole series are missing from queries %s", v.chunks, v.series, span)
	if v.chunks+v.series == 0 {
		lost = "nothing is missing, because the damaged part could be rebuilt"
	}
	if err != nil || made == 0 {
		if damage.Environmental(err) || ctx.Err() != nil {
			s.log.Error("could not repair a damaged metrics block; queries for its time range will fail", "block", meta.ULID, "damage", found, "err", err)
			return false
		}
		gone := b.Dir() + ".tmp-for-deletion" // which the TSDB removes at its next start
		if err := errors.Join(os.Rename(b.Dir(), gone), os.RemoveAll(gone)); err != nil {
			s.log.Error("could not move a damaged metrics block aside; queries for its time range will fail", "block", meta.ULID, "damage", found, "err", err)
			return false
		}
		lost = "all samples " + span + " are missing from queries"
	}
	s.damaged(b.Dir(), aside, lost, found)
	return true
}

// reloadBlocks makes the TSDB reload its blocks now, instead of within a minute.
func (s *Store) reloadBlocks(ctx context.Context, changed bool) {
	if !changed {
		return
	}
	// This is the most harmless call that reloads. It only writes late samples to a
	// block a little earlier.
	if err := s.db.CompactOOOHead(ctx); err != nil {
		s.log.Warn("the repaired metrics blocks will be loaded within a minute", "err", err)
	}
}

// repairingEngine repairs a damaged block that failed a query, and retries the query.
type repairingEngine struct {
	promql.QueryEngine
	s *Store
}

// NewInstantQuery implements promql.QueryEngine.
func (e repairingEngine) NewInstantQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, ts time.Time) (promql.Query, error) {
	return e.newQuery(func() (promql.Query, error) { return e.QueryEngine.NewInstantQuery(ctx, q, opts, qs, ts) })
}

// NewRangeQuery implements promql.QueryEngine.
func (e repairingEngine) NewRangeQuery(ctx context.Context, q storage.Queryable, opts promql.QueryOpts, qs string, start, end time.Time, interval time.Duration) (promql.Query, error) {
	return e.newQuery(func() (promql.Query, error) {
		return e.QueryEngine.NewRangeQuery(ctx, q, opts, qs, start, end, interval)
	})
}

func (e repairingEngine) newQuery(make func() (promql.Query, error)) (promql.Query, error) {
	q, err := make()
	if err != nil {
		return nil, err
	}
	return &repairingQuery{Query: q, s: e.s, again: make}, nil
}

type repairingQuery struct {
	promql.Query
	s     *Store
	again func() (promql.Query, error)
}

// Exec implements promql.Query.
func (q *repairingQuery) Exec(ctx context.Context) *promql.Result {
	res := q.Query.Exec(ctx)
	// A series is not found if it was retired after the query had selected it.
	if res.Err == nil || !errors.Is(res.Err, storage.ErrNotFound) && !q.s.repairedAfterError(ctx) {
		return res
	}
	next, err := q.again()
	if err != nil {
		return res
	}
	q.Query.Close()
	q.Query = next
	return next.Exec(ctx)
}

// repairedAfterError repairs the blocks that failed a read, and reports whether to repeat it.
func (s *Store) repairedAfterError(ctx context.Context) bool {
	if ctx.Err() != nil || !s.repairer.suspicious() {
		return false
	}
	// Finish the repair even if the client leaves, because the next query needs it
	// too.
	done := make(chan bool, 1)
	s.repairer.wg.Go(func() { done <- s.repairSuspects(s.repairer.ctx) })
	select {
	case <-ctx.Done():
		return false
	case again := <-done:
		return again
	}
}
