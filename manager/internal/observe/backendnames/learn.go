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
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
)

const (
	// A round makes at most perRound lookups, each in the traces of sampleSize requests.
	interval, perRound, sampleSize = 10 * time.Second, 10, 25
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
	BackendEndpoints(binnacle.BackendID) []string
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

	turns map[lookup]turn
}

// A lookup is about the calls to a backend, from one route or from any.
type lookup struct {
	backend binnacle.BackendID
	route   string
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
			key := url.PathEscape(string(address)) + "/" + url.PathEscape(at.route)
			old := stored[key]
			if len(services) == 0 { // One that is down keeps its name.
				services = old.Services
			}
			services = services[:min(len(services), 2)]
			isMerged := old.IsMerged || address != at.backend
			isNews := !slices.Equal(services, old.Services) || isMerged != old.IsMerged || now.Sub(old.Seen) > renewAfter
			if isNews && (isMerged || len(services) > 0) && len(key) <= maxKey {
				changes[key] = &sighting{Address: address, Route: at.route, IsMerged: isMerged, Services: services, Seen: now.UTC()}
			}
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

// due returns the lookups of a round, and sets their next turns.
func (l *Learner) due(now time.Time) (due []lookup) {
	turns := map[lookup]turn{}
	for id := range l.Activity.Backends(time.Minute) {
		for _, route := range l.routesOf(id) {
			at := lookup{id, route}
			turns[at] = l.turns[at]
			if !now.Before(turns[at].next) {
				due = append(due, at)
			}
		}
	}
	slices.SortFunc(due, func(a, b lookup) int {
		return cmp.Or(turns[a].next.Compare(turns[b].next), cmp.Compare(a.backend, b.backend), cmp.Compare(a.route, b.route))
	})
	due = due[:min(len(due), perRound)]
	for _, at := range due {
		pause := min(max(2*turns[at].pause, interval), longestPause)
		turns[at] = turn{now.Add(pause), pause}
	}
	l.turns = turns
	return due
}

// routesOf returns the routes that are looked up one by one, or the empty one for all. A host without a port can have
// another service for each, and a sample of all its calls would miss the rare ones.
func (l *Learner) routesOf(id binnacle.BackendID) []string {
	if HostOf(id) == id {
		if routes := l.Activity.BackendEndpoints(id); len(routes) > 0 {
			return routes
		}
	}
	return []string{""}
}

func (l *Learner) callsOf(ctx context.Context, at lookup, now time.Time) (sample []*origin.Request) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	q := api.RequestQuery{Route: at.route, Since: now.Add(-2 * longestPause), Until: now.Add(-origin.SpansWithin), Limit: sampleSize}
	if at.route == "" {
		q.Backend = at.backend
	}
	err := l.Traces.Scan(ctx, q, func(k api.KeptRequest, td ptrace.Traces) bool {
		if r := origin.Read(td, k); r != nil {
			sample = append(sample, r)
		}
		return true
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
