package traces

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/storage/pebbledir"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

func salvageAll(db *pebble.DB, each pebbledir.Entries) error {
	c := salvage{db: db, batch: db.NewBatch(), deleted: map[string]bool{}, bounds: map[string]bounds{}}
	return errors.Join(each(c.collectDeletions), each(c.copy), c.finish())
}

// salvage copies entries to a new database in any order. That is safe because only
// an hour's bounds are ever overwritten, and no deleted key is reused.
type salvage struct {
	db      *pebble.DB
	batch   *pebble.Batch
	deleted map[string]bool   // keys of parts and undecided blocks
	bounds  map[string]bounds // by key
}

// collectDeletions records the keys that were deleted.
func (c *salvage) collectDeletions(k pebble.InternalKey, _ []byte) error {
	kind, key := k.Kind(), k.UserKey
	if kind == pebble.InternalKeyKindDelete || kind == pebble.InternalKeyKindSingleDelete || kind == pebble.InternalKeyKindDeleteSized {
		c.deleted[string(key)] = true
	}
	return nil
}

func (c *salvage) copy(k pebble.InternalKey, value []byte) error {
	kind, key := k.Kind(), k.UserKey
	if kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindSetWithDelete && kind != pebble.InternalKeyKindMerge || c.deleted[string(key)] {
		return nil
	}
	_, what, _, err := parseKey(key)
	switch {
	case err != nil:
		return nil
	case what == kindTrace: // merge even a set, which a compaction makes of several merges
		err = c.batch.Merge(key, value, nil)
	case what == kindBounds:
		b := bounds{min: ^uint64(0)}
		if was, ok := c.bounds[string(key)]; ok {
			b = was
		}
		lo, hi := block.SummaryTimes(value)
		c.bounds[string(key)] = bounds{min(b.min, lo), max(b.max, hi)}
	default:
		err = c.batch.Set(key, value, nil)
	}
	if err != nil || c.batch.Len() < 4<<20 {
		return err
	}
	return c.commit()
}

func (c *salvage) commit() error {
	err := errors.Join(c.batch.Commit(pebble.NoSync), c.batch.Close())
	c.batch = c.db.NewBatch()
	return err
}

func (c *salvage) finish() error {
	for key, b := range c.bounds {
		if err := c.batch.Set([]byte(key), b.encode(), nil); err != nil {
			return err
		}
	}
	return errors.Join(c.commit(), c.batch.Close(), c.db.Flush())
}
