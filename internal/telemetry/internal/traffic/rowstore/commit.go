package rowstore

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// maxKeptRows bounds the memory that one export leaves to the next.
const maxKeptRows = 1 << 15

// commit stores the rows in a fresh block for each minute and family.
func (w *Writer) commit() error {
	db := w.db
	if w.Unstored {
		w.notifyFollower()
		return w.batch.Close()
	}
	w.blocks = freshBlocks{list: w.blocks.list[:0]}
	var old backfill
	for i := range w.rows {
		r := &w.rows[i]
		if r.flags&^hidden == 0 {
			continue
		}
		w.p.oldest = min(w.p.oldest, r.At)
		if !db.meta.isBeforeSteps(&r.Row) {
			w.blocks.add(r)
			continue
		}
		if old == nil {
			old = backfill{}
		}
		old.add(&db.meta, r)
	}
	if old != nil {
		w.storeBackfill(old)
	}
	for _, b := range w.blocks.list {
		db.meta.serial++
		key := blockKey{period{minutes, b.start}, fresh, piece{b.family, bandOf(w.p.id), commonShard}, db.meta.serial}
		w.batch.set(key.bytes(), w.encoder.encode(b.rows))
		for t := range numTiers {
			db.markDirtyLocked(w.batch, period{t, traffic.Floor(b.start, Lengths[t])})
		}
	}
	if cap(w.rows) > maxKeptRows {
		w.rows = nil
		w.arena = nil
		w.blocks = freshBlocks{}
	}
	w.exemplars.store(db, w.batch, w.p.id)
	w.scratch = w.p.encode(w.scratch[:0])
	w.batch.set(numberedKey(keyProcess, w.p.id), w.scratch)
	if w.err != nil {
		db.broken.Store(true) // Memory is ahead of the disk.
		return w.err
	}
	if err := db.commitLocked(w.batch); err != nil {
		return err
	}
	w.notifyFollower()
	return nil
}

// freshBlocks sorts rows into their blocks, and keeps their order.
type freshBlocks struct {
	list []freshBlock
	last int
	// places has the index of each block before the last fewBlocks.
	places map[freshKey]int
}

// fewBlocks is more than a metric of an export usually has. One that is spread over a day has over a thousand.
const fewBlocks = 8

type freshKey struct {
	family family
	start  int64
}

type freshBlock struct {
	freshKey
	rows []Row
}

func (f *freshBlocks) add(r *newRow) {
	key := freshKey{r.family, traffic.StartOf(r.At, traffic.Minute)}
	if f.last >= len(f.list) || f.list[f.last].freshKey != key {
		f.last = f.place(key)
	}
	b := &f.list[f.last]
	b.rows = append(b.rows, r.Row)
}

// place returns the index of a block, which it adds if need be.
func (f *freshBlocks) place(key freshKey) int {
	for i := len(f.list) - 1; i >= max(len(f.list)-fewBlocks, 0); i-- {
		if f.list[i].freshKey == key {
			return i
		}
	}
	if i, isKnown := f.places[key]; isKnown {
		return i
	}
	i := len(f.list)
	if i >= fewBlocks {
		if f.places == nil {
			f.places = map[freshKey]int{}
		}
		f.places[f.list[i-fewBlocks].freshKey] = i - fewBlocks
	}
	f.list = slices.Grow(f.list, 1)[:i+1]
	f.list[i] = freshBlock{key, f.list[i].rows[:0]}
	return i
}
