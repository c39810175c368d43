package trafficdb

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// foldAfter is how long a period waits after its end, for the exports that are on their way.
var foldAfter = [numTiers]int64{3 * second, 15 * second, 2 * minute, 2 * minute}

// dirt describes a period whose blocks lack something. Readers go one tier down there.
type dirt struct {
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
}

// fold writes the blocks of the dirty periods that are due at now. Late exports need nothing else.
func (db *DB) fold(ctx context.Context, now int64) error {
	return db.foldEach(ctx, func(p period, d dirt) bool { return now >= max(p.end(), d.since)+foldAfter[p.tier] })
}

func (db *DB) foldEach(ctx context.Context, isDue func(period, dirt) bool) error {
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
		err := db.read(ctx, func(r *reader) error { return (&folder{reader: r, period: p, encoder: encoder{zstd: db.zstd}}).fold() })
		if err != nil {
			return fmt.Errorf("fold the traffic from %s on: %w", time.UnixMilli(p.start).UTC().Format(time.RFC3339), err)
		}
	}
	return nil
}

// A folder folds one period. Writes and reads go on meanwhile.
type folder struct {
	*reader
	period
	encoder encoder
	rows    []row
	arena   arena
	shards  [commonShard + 1][]row
}

func (f *folder) fold() error {
	var err error
	switch {
	case f.tier == minutes && f.unsaved():
		return nil
	case f.tier == minutes:
		err = f.foldFresh()
	case slices.ContainsFunc(f.dirty[f.tier-1], func(start int64) bool { return start >= f.start && start < f.end() }):
		return nil
	case f.tier == days && f.dirty[days][0] < f.start:
		return nil // Its totals build on those of that day.
	default:
		err = cmp.Or(f.foldCube(full), f.foldCube(byEndpoint), f.foldCube(byNode), f.foldTotals(), f.foldRollupTotals())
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
		db.meta.forgotten = max(db.meta.forgotten, f.start-totalsKept)
		if f.it.SeekGE(firstKey(days, totals, f.end())) {
			later, _ := parseBlockKey(f.it.Key()) // Totals are the last blocks.
			db.markDirtyLocked(b, later.period)
		}
	}
	return db.commitLocked(b)
}

// unsaved reports whether the period has exports that the saved state of the follower lacks.
func (f *folder) unsaved() bool {
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	return f.db.follower != nil && f.db.dirty[f.period].serial > f.db.saved
}

// keep adds r to f.rows, unless its shape has expired.
func (f *folder) keep(r *row) {
	if r.shape == markShape || get(f.shapes, r.shape) != nil {
		f.rows = append(f.rows, f.arena.keep(*r))
	}
}

// gather adds the rows of a piece to f.rows.
func (f *folder) gather(t tier, c cube, p piece, from, to int64) error {
	return f.blocks(selection{p.family, c, []uint32{p.band}, 1 << p.shard, true}, t, from, to, f.keep)
}

func (f *folder) clear() { f.rows, f.arena = f.rows[:0], f.arena[:0] }

// foldFresh replaces the exports of a minute by further blocks of the three cubes.
func (f *folder) foldFresh() error {
	pieces, err := f.pieces(minutes, fresh, f.start, f.end())
	for len(pieces) > 0 && err == nil {
		n := sort.Search(len(pieces), func(i int) bool { return pieces[i].family > pieces[0].family })
		err, pieces = f.foldFamily(pieces[:n]), pieces[n:]
	}
	return err
}

// foldFamily does that for the pieces of one family, at once.
func (f *folder) foldFamily(pieces []piece) error {
	b, endpoints := f.db.newBatch(), sums{}
	defer b.Close()
	for _, p := range pieces {
		f.clear()
		if err := f.gather(minutes, fresh, p, f.start, f.end()); err != nil {
			return err
		}
		nodes, cohorts := sums{}, f.cohorts(p.band)
		for _, r := range f.rows {
			if !r.flags.has(counted) {
				continue
			}
			r.at, r.flags = startOf(r.at, step)+step, r.flags&(counted|hidden)
			ofCohort := r
			ofCohort.process = cohorts[r.process%processesPerBand]
			endpoints.add(&ofCohort)
			if r.shape != markShape {
				r.shape = f.shapes[r.shape].wider
			}
			nodes.add(&r)
		}
		f.putShards(b, full, p, sortRows(f.rows))
		f.put(b, byNode, p, nodes.rows())
		first := blockKey{f.period, fresh, p, 0}.bytes()
		for ok := f.it.SeekGE(first); ok && bytes.HasPrefix(f.it.Key(), first[:blockKeyLength-8]); ok = f.it.Next() {
			b.delete(f.it.Key())
		}
		if err := f.it.Error(); err != nil {
			return err
		}
	}
	f.putShards(b, byEndpoint, piece{family: pieces[0].family}, endpoints.rows())
	return b.Commit(pebble.NoSync)
}

func (f *folder) cohorts(band uint32) (ids [processesPerBand]uint32) {
	f.db.mu.Lock()
	defer f.db.mu.Unlock()
	for i := range uint32(processesPerBand) {
		if p := get(f.db.processes, band*processesPerBand+i); p != nil {
			ids[i] = p.cohort
		}
	}
	return ids
}

func (f *folder) putShards(b batch, c cube, p piece, rows []row) {
	for _, r := range rows {
		shard := uint8(commonShard)
		if r.shape != markShape {
			shard = f.shapes[r.shape].shard
		}
		f.shards[shard] = append(f.shards[shard], r)
	}
	for i, rows := range f.shards {
		p.shard, f.shards[i] = uint8(i), rows[:0]
		f.put(b, c, p, rows)
	}
}

func (f *folder) put(b batch, c cube, p piece, rows []row) {
	if len(rows) > 0 {
		b.set(blockKey{f.period, c, p, f.meta.serial}.bytes(), f.encoder.encode(rows))
	}
}

// foldCube adds up the blocks of the tier below. Nobody reads the result while the period is dirty.
func (f *folder) foldCube(c cube) error {
	keep := counted
	if c == full && f.tier < days {
		keep |= chained
	}
	pieces, err := f.pieces(f.tier-1, c, f.start, f.end())
	for _, p := range pieces {
		f.clear()
		if err == nil {
			err = f.gather(f.tier-1, c, p, f.start, f.end())
		}
		if err == nil {
			err = f.replace(c, p, condense(sortRows(f.rows), keep))
		}
	}
	return err
}

// foldTotals adds the hours of a day to the totals before it. It drops the streams that have been
// absent all day, and those of processes that have long been silent.
func (f *folder) foldTotals() error {
	if f.tier != days {
		return nil
	}
	before, err := f.totalsBefore(f.start)
	old, oldErr := f.pieces(days, totals, before.start, before.end())
	pieces, newErr := f.pieces(hours, full, f.start, f.end())
	if err := cmp.Or(err, oldErr, newErr); err != nil {
		return err
	}
	running, done := f.senders(f.start-totalsKept, math.MaxInt64), map[piece]bool{}
	for _, p := range append(pieces, old...) {
		if done[p] {
			continue
		}
		done[p] = true
		f.clear()
		if err := cmp.Or(f.gather(days, totals, p, before.start, before.end()), f.gather(hours, full, p, f.start, f.end())); err != nil {
			return err
		}
		gone := map[[2]uint32]bool{}
		for _, r := range f.rows {
			gone[[2]uint32{r.process, r.shape}] = r.flags.has(absent) && startOf(r.at, day) < f.start || running[r.process] == nil
		}
		rows := slices.DeleteFunc(f.rows, func(r row) bool { return gone[[2]uint32{r.process, r.shape}] })
		if err := f.replace(totals, p, condense(sortRows(rows), chained)); err != nil {
			return err
		}
	}
	return nil
}

// totalsKept is how long a silent process keeps its totals. One that returns later begins without them.
const totalsKept = 2 * day

func (f *folder) replace(c cube, p piece, rows []row) error {
	if len(rows) == 0 {
		return nil
	}
	return f.db.pebble.Set(blockKey{f.period, c, p, 0}.bytes(), f.encoder.encode(rows), pebble.NoSync)
}
