package pebbledir

import (
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// This file tells a store where a repair has lost data.

// reportLostKeys calls Options.LostKeys for a damaged table that has not been rewritten yet.
func (d *Dir) reportLostKeys(info pebble.DataCorruptionInfo) {
	if d.o.LostKeys == nil {
		return
	}
	first := slices.Clone(info.Bounds.Start)
	last := info.Bounds.End.Key
	if r, err := openTable(d.o.FS, info.Path, d.tableOptions()); err == nil {
		defer r.Close()
		_, _ = readRange(r, nil, nil, func(k pebble.InternalKey, _ []byte) error { // It ends at the damage.
			first = append(first[:0], k.UserKey...)
			return nil
		})
		if behind, ok := firstAfterDamage(r); ok {
			last = behind
		}
	}
	d.o.LostKeys(first, last)
}

// A batchSequence finds the batches that a log lacks by their sequence numbers.
type batchSequence struct {
	lost     func(before, after []byte)
	previous []byte
	holes    int
}

// add takes the next intact batch.
func (s *batchSequence) add(batch []byte) {
	before, hasPrevious := batchrepr.ReadHeader(s.previous)
	header, ok := batchrepr.ReadHeader(batch)
	if !ok || header.Count == 0 { // An empty batch only asks for a sync.
		return
	}
	if hasPrevious && header.SeqNum != before.SeqNum+pebble.SeqNum(before.Count) {
		s.holes++
		s.lost(s.previous, batch)
	}
	s.previous = append(s.previous[:0], batch...)
}

// end follows the last batch of a log that is damaged in some places, or ends within a record.
func (s *batchSequence) end(places int, torn bool) {
	switch {
	case s.holes < places: // It is unknown at which end the other places are.
		s.lost(nil, nil)
	case torn:
		s.lost(s.previous, nil)
	}
}
