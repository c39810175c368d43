package rowstore

import (
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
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

// Products implements tally.Store. The body of the loop must not call db.
func (db *DB) Products(since, until time.Time) iter.Seq[tally.Product] {
	return func(yield func(tally.Product) bool) {
		db.mu.Lock()
		defer db.mu.Unlock()
		for _, p := range db.processes {
			if p == nil || p.isService() || p.isAggregate() {
				continue
			}
			isWithin := p.Newest >= since.UnixMilli() && p.oldest-maxFirstInterval <= until.UnixMilli()
			if isWithin && !yield(tally.Product{Group: p.Group, Node: p.Node, IsKrakenD: p.isKrakenD()}) {
				return
			}
		}
	}
}

// FirstExport implements tally.Store.
func (db *DB) FirstExport(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time {
	kept := db.keptSince() // The first export can have requests from before the store was created.
	db.mu.Lock()
	defer db.mu.Unlock()
	first := int64(math.MaxInt64)
	for _, p := range db.processes {
		if p != nil && !p.isService() && !p.isAggregate() && selects(p.Group, p.Node) {
			first = min(first, p.oldest)
		}
	}
	if first == math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(max(first, kept))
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
