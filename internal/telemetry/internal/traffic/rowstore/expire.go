package rowstore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// What is kept for how long. Each is kept at least as long as the one before.
const (
	stepsKept  = iota // the pre-aggregates of minutes; nothing older is written
	detailKept        // minutes and five minutes
	hoursKept
	daysKept
	numKept
)

const (
	// MinDetail covers the spools of nodes.
	MinDetail = 7 * traffic.Hour
	// minHours covers a month in any time zone, until the next one has ended.
	minHours = 63 * traffic.Day
	// Shrink deletes one of shrinkParts at a time, so that it frees little more than is needed. It
	// spares the last minShrunk, which gates and incidents read.
	shrinkParts, minShrunk = 10, 2 * traffic.Hour
)

// retentions returns how long steps are kept, and how long days are.
func (db *DB) retentions() (detail, history int64) {
	detail = max(db.o.Retention.Milliseconds(), MinDetail)
	return detail, max(db.o.History.Milliseconds(), detail)
}

// expire deletes what is older than its retention at now.
func (db *DB) expire(now int64) error {
	detail, history := db.retentions()
	return db.deleteBefore([numKept]int64{now - detail, now - detail, now - min(max(detail, minHours), history), now - history})
}

// Shrink deletes the oldest tenth of the detail, to free some bytes. When two hours of it are left, it
// goes on with hours and days, unless all of these would free less. It reports whether it has deleted anything.
func (db *DB) Shrink(ctx context.Context, excess int64) (shrunk bool, _ error) {
	now := time.Now().UnixMilli()
	for kind := detailKept; kind < numKept && !shrunk; kind++ {
		if kind > detailKept && db.historySize(now-minShrunk) < excess {
			break
		}
		before := db.currentMeta().kept
		oldest := max(before[kind], db.Oldest())
		unit := traffic.Day
		if kind == detailKept {
			unit = traffic.Hour
		}
		var from [numKept]int64
		for k := range kind + 1 {
			from[k] = min(oldest+max((now-oldest)/shrinkParts, unit), now-minShrunk)
		}
		if err := db.deleteBefore(from); err != nil {
			return false, err
		}
		shrunk = db.currentMeta().kept[kind] > oldest
	}
	if !shrunk {
		return false, nil
	}
	return true, db.use(func() (err error) {
		m := db.currentMeta()
		for lower, upper := range m.expired {
			err = cmp.Or(err, db.pebble.Compact(ctx, lower, upper, false))
		}
		return err
	})
}

// historySize returns about how many bytes the hours and days before a time take.
func (db *DB) historySize(before int64) (size int64) {
	_ = db.use(func() error { // A closed store can free nothing.
		for _, t := range []tier{hours, days} {
			for c := range fresh {
				n, _ := db.pebble.EstimateDiskUsage(firstKey(t, c, 0), firstKey(t, c, traffic.Floor(before, traffic.Day)))
				size += int64(n)
			}
		}
		return nil
	})
	return size
}

// Oldest returns a time before all rows.
func (db *DB) Oldest() int64 {
	db.mu.Lock()
	defer db.mu.Unlock()
	oldest := time.Now().UnixMilli()
	for _, p := range db.processes {
		if p != nil && !p.isAggregate() {
			oldest = min(oldest, p.oldest)
		}
	}
	return oldest
}

// OldestDetail returns the time from which there are samples.
func (db *DB) OldestDetail() time.Time {
	return time.UnixMilli(max(db.Oldest(), db.currentMeta().kept[detailKept]))
}

// expired yields the ranges of blocks that are not kept, but for checkpoints.
func (m *meta) expired(yield func(lower, upper []byte) bool) {
	for t, kind := range [numTiers]int{detailKept, detailKept, hoursKept, daysKept} {
		for c := range fresh {
			from := m.kept[kind]
			if tier(t) == minutes && c != full {
				from = m.kept[stepsKept]
			}
			if from > 0 && !yield(firstKey(tier(t), c, 0), firstKey(tier(t), c, from)) {
				return
			}
		}
	}
}

// deleteBefore moves the times from which things are kept. It spares what downsampling still needs.
func (db *DB) deleteBefore(from [numKept]int64) error {
	return db.change(func() error {
		r, err := db.newReaderLocked(context.Background())
		if err != nil {
			return err
		}
		defer r.close()
		kept := db.meta.kept
		for kind, t := range [numKept]tier{hours, hours, days, days} {
			if len(r.dirty[t]) > 0 {
				from[kind] = min(from[kind], r.dirty[t][0])
			}
			// A clock that was once far ahead must not keep the store from taking exports.
			kept[kind] = traffic.Floor(min(max(kept[kind], from[kind]), time.Now().UnixMilli()-traffic.Hour), Lengths[t])
		}
		if kept == db.meta.kept && db.o.Full() {
			return nil
		}
		// The oldest samples begin with this checkpoint, so expiry changes none.
		base, err := r.checkpointBefore(kept[detailKept])
		if err != nil {
			return err
		}
		ofRollups, err := r.RollupCheckpointIn(0, kept[detailKept])
		if err != nil {
			return err
		}
		b := db.newBatch()
		db.expireExemplarsLocked(b)
		if kept != db.meta.kept {
			db.meta.kept = kept
			for lower, upper := range db.meta.expired {
				b.deleteRange(lower, upper)
			}
			if base.start > 0 {
				b.deleteRange(firstKey(days, checkpoint, 0), firstKey(days, checkpoint, base.start))
			}
			if ofRollups > 0 {
				b.deleteRange(rollupCheckpointKey(0), rollupCheckpointKey(ofRollups))
			}
			db.expireNamesLocked(b)
			db.losses.expire(b, kept[daysKept])
			db.absences.expire(kept[daysKept])
			err = db.expireMergesLocked(b)
		}
		if err != nil {
			return errors.Join(err, b.Close())
		}
		return db.commitLocked(b)
	})
}

// expireNamesLocked forgets the attribute sets and processes that no row has any more. The names of
// services expire with their detail.
func (db *DB) expireNamesLocked(b batch) {
	expired := func(at int64, service bool) bool {
		if service {
			return at < db.meta.kept[detailKept]-traffic.Day
		}
		return at < db.meta.kept[daysKept]-traffic.Day
	}
	db.forgetAttrSetsLocked(b, func(s *AttrSet) bool { return expired(s.usedOn, s.Signal == tally.ServiceResponses) })
	db.forgetProcessesLocked(b, func(p *process) bool { return p.live == nil && expired(p.Newest, p.isService()) })
}

func (db *DB) forgetAttrSetsLocked(b batch, gone func(*AttrSet) bool) {
	old := db.attrSets.byID
	if !slices.ContainsFunc(old, func(s *AttrSet) bool { return s != nil && gone(s) }) {
		return
	}
	db.attrSets = newAttrSets(uint32(len(old)))
	clear(db.explained)
	for _, s := range old {
		switch {
		case s == nil:
		case gone(s):
			b.delete(numberedKey(keyAttrSet, s.id))
		default:
			db.attrSets.add(s)
		}
	}
}

// forgetProcessesLocked spares the aggregates.
func (db *DB) forgetProcessesLocked(b batch, gone func(*process) bool) {
	for id, p := range db.processes {
		if p != nil && !p.isAggregate() && gone(p) {
			b.delete(numberedKey(keyProcess, p.id))
			db.processes[id] = nil
			db.meta.forgotten = max(db.meta.forgotten, p.Newest+1)
		}
	}
	maps.DeleteFunc(db.senders, func(_ string, p *process) bool { return db.processes[p.id] == nil })
}

// Since returns the time from which the store has counts that are not about to expire.
func (db *DB) Since() time.Time { return time.UnixMilli(max(db.currentMeta().created, db.keptSince())) }

// keptSince returns the time, in Unix ms, before which counts have expired or are about to.
func (db *DB) keptSince() int64 {
	m := db.currentMeta()
	_, history := db.retentions()
	oldest := db.o.Aged().UnixMilli() - history
	return max(traffic.Ceil(oldest, max(m.resolution(oldest), traffic.Hour)), m.kept[daysKept])
}

// Resolution returns the length of the finest steps that are kept of a time.
func (db *DB) Resolution(at time.Time) time.Duration {
	m := db.currentMeta()
	return time.Duration(m.resolution(at.UnixMilli())) * time.Millisecond
}

func (m *meta) resolution(at int64) int64 {
	switch {
	case at >= m.kept[detailKept], m.created >= m.kept[stepsKept]: // Nothing has expired yet.
		return traffic.Step
	case at >= m.kept[hoursKept]:
		return traffic.Hour
	}
	return traffic.Day
}
