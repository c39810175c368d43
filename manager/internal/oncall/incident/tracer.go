package incident

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

// A tracer has what traces show of the incidents. They are read in a loop of their own, so neither detection nor the
// first message waits for them.
type tracer struct {
	mu sync.Mutex // guards the next three, which are replaced and never changed
	// sightings goes by episode, and the others by incident.
	sightings map[int]episodes.Sighting
	agents    map[int]string
	users     map[int]int

	// Only trace uses these.
	nextSighting, nextAgent map[int]time.Time
	userSets                map[int]*userSet
	nextUsers               time.Time
}

func (t *tracer) answers() (map[int]episodes.Sighting, map[int]string, map[int]int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sightings, t.agents, t.users
}

// trace makes the searches that are due, and forgets the answers that nothing asks for.
func (w *Watcher) trace(ctx context.Context, now time.Time) error {
	t, s := &w.tracer, w.state.Load()
	sightings, agents, users := t.answers()
	var errs [3]error
	if w.o.Traces != nil {
		sightings, errs[0] = t.findOrigins(ctx, w.sources(), s.Inquiries(), now)
	}
	if w.o.Requests != nil {
		agents, errs[1] = t.findAgents(ctx, w.o.Requests, s.Incidents, now)
	}
	if w.o.HasReportedUsers && !now.Before(t.nextUsers) {
		users, errs[2] = t.countUsers(ctx, w.o.Requests, s.Incidents, now)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sightings, t.agents, t.users = sightings, agents, users
	return errors.Join(errs[:]...)
}

// findOrigins answers the inquiries that have been due longest.
func (t *tracer) findOrigins(ctx context.Context, from evidence.Sources, inquiries map[int]evidence.Inquiry, now time.Time) (all map[int]episodes.Sighting, err error) {
	const (
		// Traces are read less often as the episode ages, because its origin seldom changes.
		tracesPerAge, leastPause, longestPause = 15, 4 * time.Second, 30 * time.Second
		// atOnce bounds the analyses of one tick, and within the time of each.
		atOnce, within = 8, 20 * time.Second
	)

	all = map[int]episodes.Sighting{}
	next := map[int]time.Time{}
	byWait := func(a, b int) int { return t.nextSighting[a].Compare(t.nextSighting[b]) }
	for i, id := range slices.SortedFunc(maps.Keys(inquiries), byWait) {
		all[id], next[id] = t.sightings[id], t.nextSighting[id]
		if i >= atOnce || now.Before(next[id]) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, within)
		origins, newest, readErr := from.Origins(ctx, inquiries[id], now)
		cancel()
		all[id] = episodes.Sighting{Origins: origins, Newest: newest}
		next[id] = now.Add(min(max(now.Sub(inquiries[id].Since)/tracesPerAge, leastPause), longestPause))
		err = errors.Join(err, readErr)
	}
	t.nextSighting = next
	return all, err
}
