package rowstore

import (
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// An increase that is spread over a long time can reach beyond the steps that are kept. This file adds those
// shares to the hours and days, as further blocks beside the ones that downsampling has written.

// A backfill has the counted rows of one export that are older than the steps.
type backfill map[backfillKey][]Row

type backfillKey struct {
	period
	family family
}

// isBeforeSteps reports whether the minute of a row has expired.
func (m *meta) isBeforeSteps(r *Row) bool {
	return traffic.StartOf(r.At, traffic.Minute) < m.kept[stepsKept]
}

// add adds a row to its hour and its day, as far as those are kept.
func (all backfill) add(m *meta, r *newRow) {
	for t, kept := range map[tier]int64{hours: m.kept[hoursKept], days: m.kept[daysKept]} {
		k := backfillKey{period{t, traffic.StartOf(r.At, Lengths[t])}, r.family}
		if k.start >= kept {
			all[k] = append(all[k], r.Row)
		}
	}
}

// storeBackfill adds the blocks of the rows to the batch.
func (w *Writer) storeBackfill(all backfill) {
	db := w.db
	db.meta.serial++
	f := downsampler{Reader: &Reader{meta: db.meta, attrSets: db.attrSets.byID}, encoder: blockEncoder{zstd: db.zstd}}
	for k, rows := range all {
		db.changes.Add(k.start + 1)
		if k.tier == days && db.mayDownsampleLocked(k.period) {
			db.markDirtyLocked(w.batch, k.period) // It gets the rows from its hours.
			continue
		}
		f.period = k.period
		rows = condense(&f.condensed, rows, counted)
		for _, r := range rows {
			f.preaggregate(r, w.p.aggregate)
		}
		p := piece{k.family, bandOf(w.p.id), commonShard}
		f.putShards(w.batch, full, p, rows)
		f.put(w.batch, byNode, p, f.nodes.take())
		f.putShards(w.batch, byEndpoint, piece{family: k.family}, f.endpoints.take())
	}
}

// mayDownsampleLocked reports whether a day can still be written from its hours. Any other must not become dirty,
// because the checkpoint before it may have expired.
func (db *DB) mayDownsampleLocked(day period) bool {
	for p := range db.dirty {
		if p.tier == days && p.start <= day.start {
			return true
		}
	}
	return day.end() > db.meta.kept[stepsKept]
}
