package rowstore

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/changes"
)

// Attribute sets are shared by all groups, so only the rows say which group has had which endpoint. This file
// remembers that, and reads only what has been written since.

const oneDay = 24 * time.Hour

// seenEndpoints has the groups and endpoints of all requests, as of a version.
type seenEndpoints struct {
	mu       sync.Mutex
	keys     map[tally.Key]bool // nil until the first read
	version  Version
	firstDay time.Time // of the history at that version
}

// SeenEndpoints implements tally.Store.
func (db *DB) SeenEndpoints(ctx context.Context) ([]tally.Key, error) {
	s := &db.seenEndpoints
	s.mu.Lock()
	defer s.mu.Unlock()
	present := db.Version()               // It is read first, so that no change falls between two calls.
	present.epoch.kept = [numKept]int64{} // The expiry of steps and hours keeps the sums of days.
	firstDay := db.Since().Truncate(oneDay)
	from := changes.All
	if s.keys != nil && present.epoch == s.version.epoch && firstDay.Equal(s.firstDay) {
		from = db.changes.Since(s.version.writes)
	}
	if from == changes.All {
		s.keys = nil
	}
	if from != changes.None {
		sums, err := db.endpointsSince(ctx, max(from, firstDay.UnixMilli()+1))
		if err != nil {
			return nil, err
		}
		if s.keys == nil {
			s.keys = map[tally.Key]bool{}
		}
		for _, sum := range sums {
			s.keys[sum.Key] = true
		}
	}
	s.version, s.firstDay = present, firstDay
	return slices.Collect(maps.Keys(s.keys)), nil
}

// endpointsSince reads whole periods, which have the fewest rows.
func (db *DB) endpointsSince(ctx context.Context, from int64) ([]tally.Sum, error) {
	since := time.UnixMilli(traffic.Floor(from-1, traffic.Minute))
	since = since.Truncate(db.Resolution(since))
	return db.Sum(ctx, tally.Selection{
		Signal: tally.Responses, Endpoints: true, Edges: []time.Time{since, time.Now().Truncate(oneDay).Add(2 * oneDay)},
		Selects: func(binnacle.Group, binnacle.NodeID) bool { return true },
		Sender:  func(k tally.Key, _ bool) (tally.Key, bool) { return tally.Key{Group: k.Group}, true },
		Place:   func(k tally.Key) (tally.Key, bool) { return tally.Key{Method: k.Method, Route: k.Route}, true },
	})
}
