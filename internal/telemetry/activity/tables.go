package activity

import (
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// tables is the state that the parts of an Aggregator share: the senders and the aggregates.
type tables struct {
	o    Options
	log  *slog.Logger
	self counters
	db   *rowstore.DB

	mu        sync.Mutex // guards all below, and ingest and writer
	senders   map[binnacle.NodeID]*sender
	layouts   layouts
	keys      index
	compactor compactor
	began     map[scope]int64 // see noteBeginning
	endpoints callers
	demands   demands
	now       func() time.Time
	started   time.Time
	restored  int64 // when the previous run ended, Unix ns; 0 is none
	upgraded  int64 // the time of the checkpoint of an older version, Unix ns; 0 is none
	// countedSince is when counting by reason began, Unix ns. It does not change after Open.
	countedSince int64
}

// keyOf finds or makes a key; nil when there are too many.
func (t *tables) keyOf(id keyID) *key {
	k := t.keys.get(id)
	if k == nil {
		if len(t.keys.byID) >= t.o.MaxKeys {
			t.self.overKeys.Inc()
			return nil
		}
		k = t.keys.make(id)
	}
	return k
}
