package backendnames

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
)

const (
	// A round makes at most perRound lookups, each in the traces of sampleSize requests.
	interval, perRound, sampleSize = 10 * time.Second, 10, 25
	// maxRead bounds the traces that a lookup reads, since those of other groups lie among them.
	maxRead = 200
	// The pause between two lookups of the same calls doubles up to longestPause.
	longestPause = 10 * time.Minute
	// A sighting that has not changed is written again after renewAfter. It is deleted after forgetAfter.
	renewAfter, forgetAfter = 24 * time.Hour, 30 * 24 * time.Hour
	// maxSightings bounds the control state, also if the addresses of backends keep changing.
	maxSightings = 5000
	// maxKey bounds the address and the route of a sighting, which senders choose.
	maxKey = 1000
)

// Activity has the backends that gateways call. See activity.Aggregator.
type Activity interface {
	Backends(window time.Duration) map[binnacle.BackendID]*api.Activity
	Groups(window time.Duration) map[binnacle.Group]*api.Activity
	BackendCallers(binnacle.BackendID) []activity.Caller
}

// Traces has the requests of gateways. See requests.Scanner.
type Traces interface {
	Scan(context.Context, api.RequestQuery, func(api.KeptRequest, ptrace.Traces) bool) error
}

// A Learner stores the ports and the services that recent traces show. It works only on the leader.
type Learner struct {
	Names    *Store
	Traces   Traces
	Activity Activity
	Log      *slog.Logger

	turns map[groupLookup]turn
}

// A lookup is about the calls to a backend, from one route or from any.
type lookup struct {
	backend binnacle.BackendID
	route   string
}

// A groupLookup is about those calls of one group.
type groupLookup struct {
	group binnacle.Group
	lookup
}

type turn struct {
	next  time.Time
	pause time.Duration
}

// Feature declares the loop.
func (l *Learner) Feature() feature.Feature {
	return feature.Feature{Name: "traced names of backends", Run: l.run}
}

func (l *Learner) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-time.After(interval):
			if l.Names.state.Leads() {
				l.round(ctx, now)
			}
		}
	}
}

func (l *Learner) round(ctx context.Context, now time.Time) {
	stored := l.Names.traced.All()
	changes := map[string]*sighting{}
	for _, at := range l.due(now) {
		for address, services := range origin.ServicesAt(at.backend, l.callsOf(ctx, at, now)) {
			seen := sighting{Group: new(at.group), Address: address, Route: at.route, IsMerged: address != at.backend, Seen: now.UTC()}
			seen.Services = services[:min(len(services), 2)]
			noteSighting(changes, stored, seen)
		}
	}
	for _, key := range outdated(stored, now) {
		if changes[key] == nil {
			changes[key] = nil
		}
	}
	if err := l.Names.traced.Write(ctx, changes); err != nil { // The summary reports a control state that fails.
		l.Log.Debug("the names of backends were not stored", "err", err)
	}
}

// noteSighting adds the changes that a sighting makes to the stored ones.
func noteSighting(changes map[string]*sighting, stored map[string]sighting, seen sighting) {
	keyOfAll := url.PathEscape(string(seen.Address)) + "/" + url.PathEscape(seen.Route)
	key := keyOfAll + "/" + url.PathEscape(filter.GroupText(*seen.Group))
	old := stored[key]
	ofAll, hasOfAll := stored[keyOfAll]
	if len(key) > maxKey || len(seen.Services) == 0 && len(ofAll.Services) > 0 {
		return
	}
	if hasOfAll {
		changes[keyOfAll] = nil
	}
	if len(seen.Services) == 0 { // One that is down keeps its name.
		seen.Services = old.Services
	}
	seen.IsMerged = seen.IsMerged || old.IsMerged
	isNews := !slices.Equal(seen.Services, old.Services) || seen.IsMerged != old.IsMerged || seen.Seen.Sub(old.Seen) > renewAfter
	if isNews && (seen.IsMerged || len(seen.Services) > 0 || isNamedElsewhere(stored, seen.Address)) {
		changes[key] = &seen
	}
}

// isNamedElsewhere reports whether it is worth knowing that a group's spans show no service at an address.
func isNamedElsewhere(stored map[string]sighting, address binnacle.BackendID) bool {
	for _, s := range stored {
		if s.Address == address && len(s.Services) > 0 {
			return true
		}
	}
	return false
}

// due returns the lookups of a round, and sets their next turns.
func (l *Learner) due(now time.Time) (due []groupLookup) {
	turns := map[groupLookup]turn{}
	serving := l.Activity.Groups(time.Minute)
	for id := range l.Activity.Backends(time.Minute) {
		for _, at := range l.lookupsOf(id) {
			if serving[at.group] == nil {
				continue
			}
			turns[at] = l.turns[at]
			if !now.Before(turns[at].next) {
				due = append(due, at)
			}
		}
	}
	slices.SortFunc(due, func(a, b groupLookup) int {
		byPlace := cmp.Or(cmp.Compare(a.backend, b.backend), cmp.Compare(a.route, b.route), cmp.Compare(a.group, b.group))
		return cmp.Or(turns[a].next.Compare(turns[b].next), byPlace)
	})
	due = due[:min(len(due), perRound)]
	for _, at := range due {
		pause := min(max(2*turns[at].pause, interval), longestPause)
		turns[at] = turn{now.Add(pause), pause}
	}
	l.turns = turns
	return due
}

// lookupsOf returns those of a backend. A host without a port can have another service for each route, and a sample
// of all its calls would miss the rare ones. So its routes are looked up one by one.
func (l *Learner) lookupsOf(id binnacle.BackendID) (all []groupLookup) {
	callers := l.Activity.BackendCallers(id)
	hasRoutes := map[binnacle.Group]bool{}
	for _, from := range callers {
		hasRoutes[from.Group] = hasRoutes[from.Group] || from.Route != "" && HostOf(id) == id
	}
	for _, from := range callers {
		if hasRoutes[from.Group] && from.Route != "" {
			all = append(all, groupLookup{from.Group, lookup{id, from.Route}})
		}
	}
	for g, has := range hasRoutes {
		if !has {
			all = append(all, groupLookup{g, lookup{id, ""}})
		}
	}
	return all
}

func (l *Learner) callsOf(ctx context.Context, at groupLookup, now time.Time) (sample []*origin.Request) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	q := api.RequestQuery{Route: at.route, Since: now.Add(-2 * longestPause), Until: now.Add(-origin.SpansWithin), Limit: maxRead}
	q.Filters = services.Encode(filter.OfGroup(at.group))
	if at.route == "" {
		q.Backend = at.backend
	}
	held := l.Names.Holders.Table()
	err := l.Traces.Scan(ctx, q, func(k api.KeptRequest, td ptrace.Traces) bool {
		if r := origin.Read(td, k, held.NameOf); r != nil {
			sample = append(sample, r)
		}
		return len(sample) < sampleSize
	})
	if err != nil { // The summary reports an engine that fails.
		l.Log.Debug("the name of a backend is not known", "backend", at.backend, "err", err)
	}
	return sample
}

// outdated returns the keys of the sightings that are too old or too many.
func outdated(stored map[string]sighting, now time.Time) []string {
	var expired int
	for _, s := range stored {
		if now.Sub(s.Seen) > forgetAfter {
			expired++
		}
	}
	n := max(expired, len(stored)-maxSightings)
	if n == 0 {
		return nil
	}
	oldestFirst := slices.SortedFunc(maps.Keys(stored), func(a, b string) int { return stored[a].Seen.Compare(stored[b].Seen) })
	return oldestFirst[:n]
}
