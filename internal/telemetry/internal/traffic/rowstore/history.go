package rowstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file copies the store for a scheduled backup. The copy is the store as it would be with a shorter
// retention, so it opens like any other.

// A historyCopy chooses the keys of a copy, as of one moment.
type historyCopy struct {
	ctx context.Context
	// it sees all keys.
	it *pebble.Iterator
	// meta is that of the copy.
	meta        meta
	keptByStore [numKept]int64
	// checkpoint and rollupCheckpoint are the times of the first checkpoints that the copy needs.
	checkpoint, rollupCheckpoint int64
}

// A keyRange has the keys from lower up to upper. A nil upper has no end.
type keyRange struct{ lower, upper []byte }

// CopyHistory implements tally.Store.
func (db *DB) CopyHistory(ctx context.Context, dir string, limits tally.CopyLimits) (lacks tally.CopyLacks, _ error) {
	err := db.use(func() error {
		c, whole, err := db.beginCopy(ctx)
		if err != nil {
			return err
		}
		defer c.it.Close()
		if err := c.fit(limits, whole); err != nil {
			return err
		}
		lacks = tally.CopyLacks{HoursBefore: c.cutAt(hoursKept, whole), DaysBefore: c.cutAt(daysKept, whole)}
		return pebbledir.Create(db.fs, dir, tuning(), c.write)
	})
	return lacks, err
}

// beginCopy returns the smallest copy: it has what downsampling and the streams of running processes still need.
// whole has the times from which the store has rows of each kind.
func (db *DB) beginCopy(ctx context.Context) (c *historyCopy, whole [numKept]int64, err error) {
	oldest := traffic.StartOf(db.Oldest(), traffic.Day)
	db.mu.Lock()
	defer db.mu.Unlock()
	r, err := db.newReaderLocked(ctx)
	if err != nil {
		return nil, whole, err
	}
	defer r.close()

	detail := traffic.Floor(time.Now().UnixMilli()-traffic.Hour, traffic.Hour)
	if dirty := r.dirty[hours]; len(dirty) > 0 {
		detail = min(detail, dirty[0])
	}
	detail = max(detail, r.meta.kept[stepsKept])
	base, baseErr := r.checkpointBefore(detail)
	ofRollups, rollupErr := r.RollupCheckpointIn(0, detail)
	if err := cmp.Or(baseErr, rollupErr); err != nil {
		return nil, whole, err
	}

	c = &historyCopy{ctx: ctx, meta: r.meta, keptByStore: r.meta.kept, checkpoint: base.start, rollupCheckpoint: ofRollups}
	c.meta.kept[stepsKept] = detail
	c.meta.kept[detailKept] = detail
	for _, kind := range [...]int{hoursKept, daysKept} {
		whole[kind] = max(r.meta.kept[kind], oldest)
		c.meta.kept[kind] = max(whole[kind], min(base.end(), traffic.Floor(detail, traffic.Day)))
	}
	c.it, err = db.pebble.NewIter(nil)
	return c, whole, err
}

// fit adds earlier days to the copy, and then earlier hours, as far as the limits allow.
func (c *historyCopy) fit(limits tally.CopyLimits, whole [numKept]int64) error {
	size, err := c.sizeOf(c.ranges())
	if err != nil {
		return err
	}
	if size > limits.MaxBytes {
		return fmt.Errorf("the names and the newest hours alone have %d bytes, and the limit is %d", size, limits.MaxBytes)
	}
	if size, err = c.extend(days, daysKept, whole, size, limits.MaxBytes); err != nil {
		return err
	}
	if size > limits.Room {
		return fmt.Errorf("the days of traffic need %d bytes, and the disk can spare %d: free some space", size, limits.Room)
	}
	// No hours are kept of a day that is not.
	whole[hoursKept] = max(whole[hoursKept], c.meta.kept[daysKept])
	_, err = c.extend(hours, hoursKept, whole, size, min(limits.MaxBytes, limits.Room))
	return err
}

// cutAt returns the time before which the copy lacks rows of a kind, or zero. It then keeps them as long as the store.
func (c *historyCopy) cutAt(kind int, whole [numKept]int64) time.Time {
	if kept := c.meta.kept[kind]; kept > whole[kind] {
		return time.UnixMilli(kept).UTC()
	}
	c.meta.kept[kind] = c.keptByStore[kind]
	return time.Time{}
}

// extend lets a tier of a copy of some size begin earlier, day by day. It returns the new size.
func (c *historyCopy) extend(t tier, kind int, whole [numKept]int64, size, maxBytes int64) (int64, error) {
	for kept := &c.meta.kept[kind]; *kept > whole[kind]; *kept -= traffic.Day {
		more, err := c.sizeOf(blockRanges(t, *kept-traffic.Day, *kept))
		if err != nil || size+more > maxBytes {
			return size, err
		}
		size += more
	}
	return size, nil
}

// endOfTime is after the start of any block.
const endOfTime = 1 << 62

// blockRanges returns the keys of the full blocks and pre-aggregates of a tier from one time up to another.
func blockRanges(t tier, from, to int64) (all []keyRange) {
	for kind := range fresh {
		all = append(all, keyRange{firstKey(t, kind, from), firstKey(t, kind, to)})
	}
	return all
}

// ranges returns the keys of the copy, in order. It has no exemplars.
func (c *historyCopy) ranges() []keyRange {
	kept := &c.meta.kept
	all := []keyRange{{rollupCheckpointKey(c.rollupCheckpoint), []byte{keyRollupCheckpoint + 1}}}
	all = append(all, blockRanges(minutes, kept[detailKept], endOfTime)...)
	all = append(all, keyRange{firstKey(minutes, fresh, 0), firstKey(minutes, fresh+1, 0)})
	all = append(all, blockRanges(FiveMinutes, kept[detailKept], endOfTime)...)
	all = append(all, blockRanges(hours, kept[hoursKept], endOfTime)...)
	all = append(all, blockRanges(days, kept[daysKept], endOfTime)...)
	return append(all, keyRange{firstKey(days, checkpoint, c.checkpoint), []byte{keyExemplar}}, keyRange{[]byte{keyExemplar + 1}, nil})
}

// each calls f with the keys of some ranges.
func (c *historyCopy) each(ranges []keyRange, f func(key, value []byte) error) error {
	for _, keys := range ranges {
		c.it.SetBounds(keys.lower, keys.upper)
		for ok := c.it.First(); ok; ok = c.it.Next() {
			value, err := c.it.ValueAndErr()
			if err := cmp.Or(err, c.ctx.Err()); err != nil {
				return err
			}
			if err := f(c.it.Key(), value); err != nil {
				return err
			}
		}
		if err := c.it.Error(); err != nil {
			return err
		}
	}
	return nil
}

// sizeOf returns the bytes that some keys take in a table at most.
func (c *historyCopy) sizeOf(ranges []keyRange) (size int64, err error) {
	// An entry also has its lengths, its sequence number, and a part of the index.
	const overhead = 32

	err = c.each(ranges, func(key, value []byte) error {
		size += int64(len(key) + len(value) + overhead)
		return nil
	})
	return size, err
}

// write gives all keys of the copy to set.
func (c *historyCopy) write(set func(key, value []byte) error) error {
	return c.each(c.ranges(), func(key, value []byte) error {
		if bytes.Equal(key, []byte{keyMeta}) {
			value = c.meta.encode(nil)
		}
		return set(key, value)
	})
}
