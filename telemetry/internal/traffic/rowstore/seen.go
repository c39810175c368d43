package rowstore

import (
	"iter"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// SeenSenders implements tally.Store. The body of the loop must not call db.
func (db *DB) SeenSenders() iter.Seq[tally.Key] {
	return func(yield func(tally.Key) bool) {
		db.mu.Lock()
		defer db.mu.Unlock()
		for _, p := range db.processes {
			if p != nil && !p.isService() && !yield(tally.Key{Group: p.Group, Node: p.Node}) {
				return
			}
		}
	}
}

// SeenKeys implements tally.Store.
func (db *DB) SeenKeys(signals ...tally.Signal) iter.Seq[tally.Key] {
	return func(yield func(tally.Key) bool) {
		db.mu.Lock()
		metrics := slices.Collect(maps.Values(db.attrSets.byName))
		db.mu.Unlock()
		for _, attrSets := range metrics {
			for _, s := range attrSets {
				if slices.Contains(signals, s.Signal) && !yield(s.Key) {
					return
				}
			}
		}
	}
}
