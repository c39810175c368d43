package rowstore

import (
	"context"
	"slices"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Cutover ends a time in which an older version has written the roll-ups to the TSDB. The views go
// on from its last samples.
type Cutover struct {
	First, Last int64 // the times of the written samples
	// Serial numbers the last export before the cutover. The written roll-ups lack the later ones, however old.
	Serial uint64
}

// At returns the time of the views' first sample.
func (s Cutover) At() int64 { return traffic.Floor(s.Last, traffic.Step) + traffic.Step }

// cutovers are in order, and a list is never changed.
type cutovers []Cutover

func (all cutovers) encode() (out traffic.Encoder) {
	for _, s := range all {
		out.Int(s.First)
		out.Int(s.Last)
		out.Uint(s.Serial)
	}
	return out
}

func decodeCutovers(b []byte) (all cutovers, _ error) {
	in := traffic.NewDecoder(b)
	for in.More() {
		all = append(all, Cutover{in.Int(), in.Int(), in.Uint()})
	}
	return all, in.Err()
}

// CutOver makes the views go on from the roll-ups that were written. Open calls it. A further call adds what
// was written since, but only until the store has got its next export.
func (db *DB) CutOver(ctx context.Context) error {
	db.maintaining.Lock()
	defer db.maintaining.Unlock()
	all := slices.Clone(db.currentCutovers())
	serial := db.currentMeta().serial
	next := Cutover{Serial: serial}
	isRepeated := len(all) > 0
	if isRepeated {
		next, all = all[len(all)-1], all[:len(all)-1]
	}
	if db.o.Rollups == nil || next.Serial != serial {
		return nil
	}
	written, lastValues := db.o.Rollups.Written(next.Last)
	if written.Last <= next.Last {
		return nil
	}
	next.Last = written.Last
	if !isRepeated && serial != 0 { // In a new store, no segment comes before.
		next.First = written.First
	}
	// A block must not have exports from both sides of the cutover.
	if err := db.downsampleEach(ctx, func(p period, _ dirtyState) bool { return p.tier == minutes }); err != nil {
		return err
	}
	return db.change(func() error {
		b := db.newBatch()
		b.deleteRange(rollupCheckpointKey(next.First), []byte{keyRollupCheckpoint + 1})
		db.storeRollupCheckpoints(b, next.At(), lastValues)
		db.cutovers = append(all, next)
		b.set([]byte{keyCutovers}, db.cutovers.encode())
		return db.commitLocked(b)
	})
}

func (db *DB) currentCutovers() cutovers {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.cutovers
}

// Cutovers returns the ranges in which series have moved between the TSDB and the store. The series of a
// node that was cut off have moved before the others.
func (db *DB) Cutovers() (all [][2]int64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if to := db.meta.switched(); to != 0 {
		from := to
		for _, p := range db.processes[min(int(db.meta.firstProcess), len(db.processes)):] {
			if p != nil && !p.isAggregate() && !p.isService() {
				from = min(from, p.oldest)
			}
		}
		all = append(all, [2]int64{from, to})
	}
	for _, s := range db.cutovers {
		all = append(all, [2]int64{s.First - traffic.Step, s.First}, [2]int64{s.Last, s.At()})
	}
	return all
}
