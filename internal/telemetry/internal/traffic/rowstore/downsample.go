package rowstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// downsampleAfter is how long a period waits after its end, for the exports that are on their way.
var downsampleAfter = [numTiers]int64{3 * traffic.Second, 15 * traffic.Second, 2 * traffic.Minute, 2 * traffic.Minute}

// dirtyState describes a period whose blocks lack some rows. Readers go one tier down there.
type dirtyState struct {
	serial uint64 // of its last write
	since  int64
}

func (db *DB) markDirtyLocked(b batch, p period) {
	d, known := db.dirty[p]
	if !known {
		d.since = time.Now().UnixMilli()
		b.set(dirtyKey(p), nil)
	}
	d.serial = db.meta.serial
	db.dirty[p] = d
	if p.tier == minutes {
		db.changes.Add(p.start + 1)
	}
}

// downsample writes the blocks of the dirty periods that are due at now. A period waits for the senders
// whose next export will reach back into it, so that it is written once. Late exports need nothing else.
func (db *DB) downsample(ctx context.Context, now int64) error {
	reported := now
	db.EachExpected(func(p Progress) { reported = min(reported, p.Until) })
	reported = max(reported, now-usualInterval)
	return db.downsampleEach(ctx, func(p period, d dirtyState) bool {
		return reported >= p.end() && now >= max(p.end(), d.since)+downsampleAfter[p.tier]
	})
}

func (db *DB) downsampleEach(ctx context.Context, isDue func(period, dirtyState) bool) error {
	db.mu.Lock()
	var due []period
	for p, d := range db.dirty {
		if isDue(p, d) {
			due = append(due, p)
		}
	}
	db.mu.Unlock()
	if slices.ContainsFunc(due, func(p period) bool { return p.tier == minutes }) {
		if err := db.SaveState(); err != nil {
			return err
		}
	}
	slices.SortFunc(due, func(a, b period) int { return cmp.Or(cmp.Compare(a.tier, b.tier), cmp.Compare(a.start, b.start)) })
	for _, p := range due {
		err := db.Read(ctx, func(r *Reader) error {
			return (&downsampler{Reader: r, period: p, encoder: blockEncoder{zstd: db.zstd}}).downsample()
		})
		if err != nil {
			return fmt.Errorf("downsample the traffic from %s on: %w", time.UnixMilli(p.start).UTC().Format(time.RFC3339), err)
		}
	}
	return nil
}

// A downsampler writes the blocks of one period. Writes and reads go on meanwhile.
type downsampler struct {
	*Reader
	period
	encoder blockEncoder
	rows    []Row
	arena   traffic.Arena
	shards  [commonShard + 1][]Row
	sorter  rowSorter
	// These are empty between two families, and only keep their memory.
	endpoints, nodes, condensed sums
}

func (f *downsampler) downsample() error {
	var err error
	switch {
	case f.tier == minutes && f.unsaved():
		return nil
	case f.tier == minutes:
		err = f.compactFresh()
	case slices.ContainsFunc(f.dirty[f.tier-1], func(start int64) bool { return start >= f.start && start < f.end() }):
		return nil // The tier below comes first.
	case f.tier == days && f.dirty[days][0] < f.start:
		return nil // Its checkpoint builds on the checkpoint of that day.
	default:
		err = cmp.Or(f.downsampleKind(full), f.downsampleKind(byEndpoint), f.downsampleKind(byNode), f.checkpointStreams(), f.checkpointRollups())
	}
	if err != nil {
		return err
	}
	db := f.db
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.dirty[f.period].serial > f.meta.serial {
		return nil
	}
	b := db.newBatch()
	b.delete(dirtyKey(f.period))
	delete(db.dirty, f.period)
	if f.tier == days {
		db.meta.forgotten = max(db.meta.forgotten, f.start-checkpointKept)
		if f.it.SeekGE(firstKey(days, checkpoint, f.end())) {
			later, _ := parseBlockKey(f.it.Key()) // Checkpoints are the last blocks.
			db.markDirtyLocked(b, later.period)
		}
	}
	return db.commitLocked(b)
}

// unsaved reports whether the period has exports that the saved state of the follower lacks.
func (f *downsampler) unsaved() bool {
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	return f.db.follower != nil && f.db.dirty[f.period].serial > f.db.saved
}

// keep adds r to f.rows, unless its attribute set has expired.
func (f *downsampler) keep(r *Row) {
	if r.attrSet == heartbeatID || get(f.attrSets, r.attrSet) != nil {
		f.rows = append(f.rows, r.copyTo(&f.arena))
	}
}

// gather adds the rows of a piece to f.rows.
func (f *downsampler) gather(t tier, c blockKind, p piece, from, to int64) error {
	return f.blocks(selection{p.family, c, []uint32{p.band}, 1 << p.shard, true}, t, from, to, f.keep)
}

func (f *downsampler) clear() { f.rows, f.arena = f.rows[:0], f.arena[:0] }

// compactFresh replaces the single exports of a minute by full blocks and both pre-aggregates.
func (f *downsampler) compactFresh() error {
	pieces, err := f.pieces(minutes, fresh, f.start, f.end())
	for len(pieces) > 0 && err == nil {
		n := sort.Search(len(pieces), func(i int) bool { return pieces[i].family > pieces[0].family })
		err = f.compactFamily(pieces[:n])
		pieces = pieces[n:]
	}
	return err
}

// compactFamily compacts the fresh blocks of one family, in one batch.
func (f *downsampler) compactFamily(pieces []piece) error {
	b := f.db.newBatch()
	defer b.Close()
	for _, p := range pieces {
		f.clear()
		if err := f.gather(minutes, fresh, p, f.start, f.end()); err != nil {
			return err
		}
		aggregates := f.aggregates(p.band)
		for _, r := range f.sorter.sort(f.rows) {
			if r.flags.has(counted) {
				f.preaggregate(r, aggregates[r.process%ProcessesPerBand])
			}
		}
		f.putShards(b, full, p, f.rows)
		f.put(b, byNode, p, f.nodes.take())
		first := blockKey{f.period, fresh, p, 0}.bytes()
		for ok := f.it.SeekGE(first); ok && bytes.HasPrefix(f.it.Key(), first[:blockKeyLength-8]); ok = f.it.Next() {
			b.delete(f.it.Key())
		}
		if err := f.it.Error(); err != nil {
			return err
		}
	}
	f.putShards(b, byEndpoint, piece{family: pieces[0].family}, f.endpoints.take())
	return b.Commit(pebble.NoSync)
}

// preaggregate adds a counted row to both pre-aggregates. aggregate is that of its process.
func (f *downsampler) preaggregate(r Row, aggregate uint32) {
	r.At = traffic.StartOf(r.At, traffic.Step) + traffic.Step
	r.flags &= counted | hidden
	ofAggregate := r
	ofAggregate.process = aggregate
	f.endpoints.add(&ofAggregate)
	if r.attrSet != heartbeatID {
		r.attrSet = f.attrSets[r.attrSet].withoutEndpointID
	}
	f.nodes.add(&r)
}

func (f *downsampler) aggregates(band uint32) (ids [ProcessesPerBand]uint32) {
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	for i := range uint32(ProcessesPerBand) {
		if p := get(f.db.processes, band*ProcessesPerBand+i); p != nil {
			ids[i] = p.aggregate
		}
	}
	return ids
}

func (f *downsampler) putShards(b batch, c blockKind, p piece, rows []Row) {
	for _, r := range rows {
		shard := uint8(commonShard)
		if r.attrSet != heartbeatID {
			shard = f.attrSets[r.attrSet].shard
		}
		f.shards[shard] = append(f.shards[shard], r)
	}
	for i, rows := range f.shards {
		p.shard, f.shards[i] = uint8(i), rows[:0]
		f.put(b, c, p, rows)
	}
}

func (f *downsampler) put(b batch, c blockKind, p piece, rows []Row) {
	if len(rows) > 0 {
		b.set(blockKey{f.period, c, p, f.meta.serial}.bytes(), f.encoder.encode(rows))
	}
}

// downsampleKind adds up the blocks of the tier below. Nobody reads the result while the period is dirty.
func (f *downsampler) downsampleKind(c blockKind) error {
	keep := counted
	if c == full && f.tier < days {
		keep |= cumulative
	}
	pieces, err := f.pieces(f.tier-1, c, f.start, f.end())
	for _, p := range pieces {
		f.clear()
		if err == nil {
			err = f.gather(f.tier-1, c, p, f.start, f.end())
		}
		if err == nil {
			err = f.replace(c, p, condense(&f.condensed, f.rows, keep))
		}
	}
	return err
}

func (f *downsampler) replace(c blockKind, p piece, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	return f.db.pebble.Set(blockKey{f.period, c, p, 0}.bytes(), f.encoder.encode(rows), pebble.NoSync)
}
