package trafficdb

import (
	"context"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A seam ends a time in which an older version has written the roll-ups to the TSDB. The views go
// on from its last samples.
type seam struct {
	first, last int64 // its samples
	// serial is that of the last export before the seam. The written roll-ups lack the later ones, however old.
	serial uint64
}

// at returns the time of the views' first sample.
func (s seam) at() int64 { return floor(s.last, step) + step }

// seamReach is how far before a seam the first regular exports after it reach. Their requests count in its first step.
const seamReach = 2 * step

// seams are in order, and a list is never changed.
type seams []seam

func (all seams) encode() (out output) {
	for _, s := range all {
		out.int(s.first)
		out.int(s.last)
		out.uint(s.serial)
	}
	return out
}

func decodeSeams(b []byte) (all seams, _ error) {
	in := input{b: b}
	for in.more() {
		all = append(all, seam{in.int(), in.int(), in.uint()})
	}
	return all, in.err()
}

// An era is a time in which the roll-ups are views. A late one has what spools have delivered of
// the time before a seam, in series with the label late.
type era struct {
	span
	serial uint64 // of its seam
	late   bool
}

// end returns the time after which it has no samples.
func (e era) end() int64 {
	if e.late {
		return e.to + counterTail + 2*step
	}
	return e.to
}

func (e era) labels() labels.Labels {
	if e.late {
		return labels.FromStrings(tally.LabelLate, "0") // Written series count from 1.
	}
	return labels.EmptyLabels()
}

func (all seams) eras(yield func(era) bool) {
	var e era
	for _, s := range all {
		e.to = floor(s.first-2, step)
		if !yield(e) || !yield(era{span{max(s.at()-minDetail, e.to), s.at() - seamReach}, s.serial, true}) {
			return
		}
		e = era{span: span{from: s.at()}, serial: s.serial}
	}
	e.to = math.MaxInt64
	yield(e)
}

// Written is the last value of a series in the TSDB.
type Written struct {
	Labels labels.Labels
	// Ended says that a stale marker follows it.
	Ended bool
	Inherited
}

// ContinueRollups makes the views go on from the roll-ups that were written since the last call.
// Open calls it. Nothing may have been written to the store since.
func (db *DB) ContinueRollups(ctx context.Context) error {
	if db.o.Written == nil {
		return nil
	}
	db.maintaining.Lock()
	defer db.maintaining.Unlock()
	all := slices.Clone(db.currentSeams())
	var before, s seam
	if len(all) > 0 {
		before = all[len(all)-1]
	}
	var series []Written
	if s.first, s.last, series = db.o.Written(before.last); s.last <= before.last {
		return nil
	}
	if s.serial = db.currentMeta().serial; len(all) > 0 && s.serial == before.serial {
		s.first, all = before.first, all[:len(all)-1]
	} else if s.serial == 0 {
		s.first = 0 // The store is new, so no era comes before.
	}
	// A block must not have exports from both sides of the seam.
	if err := db.foldEach(ctx, func(p period, _ dirt) bool { return p.tier == minutes }); err != nil {
		return err
	}
	return db.change(func() error {
		b := db.newBatch()
		b.deleteRange(rollupTotalsKey(s.first), []byte{keyRollupTotals + 1})
		for name := range rollups {
			inheritTotals(name, series, s).store(db, b, s.at(), name)
		}
		db.seams = append(all, s)
		b.set([]byte{keySeams}, db.seams.encode())
		return db.commitLocked(b)
	})
}

func inheritTotals(name string, series []Written, s seam) *totalsWriter {
	var w totalsWriter
	ofSender := []string{binnacle.LabelGroup, binnacle.LabelInstance, binnacle.LabelRevision}
	for _, last := range series {
		if last.Labels.Get(nameLabel) != name || last.Labels.Has(tally.LabelLate) {
			continue
		}
		value := cell[float64]{Count: last.Number, Scale: countScale}
		if !rollups[name].isCounter() {
			value = cell[float64]{Sum: last.Number * seconds.perUnit()}
			value.add(&last.packed, 1)
		}
		active := s.at()
		if last.Ended || s.last-last.Time > 2*minute {
			active = floor(last.Time-longestPause, step)
		}
		if value.Count >= 1 {
			w.add(last.Labels.MatchLabels(true, ofSender...), last.Labels.MatchLabels(false, ofSender...), active, active, &value)
		}
	}
	return &w
}

func (db *DB) currentSeams() seams {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.seams
}

// Seams returns the ranges in which series have moved between the TSDB and the store. Those of a
// node that was cut off have moved before the others.
func (db *DB) Seams() (all [][2]int64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if to := db.meta.switched(); to != 0 {
		from := to
		for _, p := range db.processes[min(int(db.meta.firstProcess), len(db.processes)):] {
			if p != nil && !p.isCohort() && !p.isService() {
				from = min(from, p.oldest)
			}
		}
		all = append(all, [2]int64{from, to})
	}
	for _, s := range db.seams {
		all = append(all, [2]int64{s.first - step, s.first}, [2]int64{s.last, s.at()})
	}
	return all
}
