package activity

import (
	"log/slog"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
)

// tables is the state that the parts of an Aggregator share: the senders and the aggregates.
type tables struct {
	o    Options
	log  *slog.Logger
	self counters

	mu         sync.Mutex // guards all below, and ingest and writer
	senders    map[binnacle.NodeID]*sender
	deliveries map[binnacle.NodeID]*delivery
	layouts    layouts
	keys       index
	chart      chart
	endpoints  callers
	demands    demands
	now        func() time.Time
	started    time.Time
	restored   int64 // when the previous run ended, Unix ns; 0 is none
	upgraded   int64 // the time of the checkpoint of an older version, Unix ns; 0 is none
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

// setDelayLocked sets the chart's delay to the slowest of the gateways that
// are live.
func (t *tables) setDelayLocked(at time.Time) {
	var slowest int64
	for _, s := range t.senders {
		if s.isGateway() && at.UnixNano()-s.newest <= s.limit() {
			slowest = max(slowest, s.interval())
		}
	}
	if slowest > 0 {
		t.chart.setDelay(time.Duration(slowest))
	}
}
