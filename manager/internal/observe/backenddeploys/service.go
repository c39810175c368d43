package backenddeploys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/holders"
)

const (
	deploysPrefix  = "backend-deploys/"
	versionsPrefix = "backend-versions/"

	roundEvery   = 2 * time.Second
	roundTimeout = 30 * time.Second
	// maxBackends bounds the services whose versions are followed, each counted once for each group.
	maxBackends = 2000
	// A manager keeps the deploys that it has seen for unstoredFor, in case the leader has not. Those are at most
	// maxPerHour of each backend.
	unstoredFor = time.Hour
)

// Options configure a Service. All are required.
type Options struct {
	Traces *Traces
	State  *state.Store
	Events *events.Log
	// Traffic answers as GET /v1/traffic does.
	Traffic func(context.Context, api.TrafficQuery) (api.TrafficList, error)
	// Spread returns how far from its time the counts of a group can place a request.
	Spread   func(binnacle.Group) time.Duration
	Names    func() *backendnames.Directory
	Holders  *holders.Book
	Services func() services.Directory
	// Leads reports whether this manager leads, and has the telemetry of its group.
	Leads func() bool
	Log   *slog.Logger
}

// A Service finds, records and keeps the deploys of backends. It is safe for concurrent use. Each manager of a group
// follows the versions, and only the leader stores.
type Service struct {
	o        Options
	deploys  *mirror.Map[api.BackendDeploy]
	versions *mirror.Map[running]

	writing sync.Mutex // orders the changes of deploys

	mu       sync.Mutex // guards backends
	backends map[key]*backend

	// Only run uses the rest. unstored has the deploys that traces have shown.
	unstored    []*api.BackendDeploy
	harmChecked time.Time
}

// Open reads the control state.
func Open(ctx context.Context, o Options) (s *Service, err error) {
	o.Log = o.Log.With("component", "backend deploys")
	s = &Service{o: o, backends: map[key]*backend{}}
	if s.deploys, err = mirror.Open[api.BackendDeploy](ctx, o.State, deploysPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the deploys of backends: %w", err)
	}
	if s.versions, err = mirror.Open[running](ctx, o.State, versionsPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the versions of backends: %w", err)
	}
	return s, nil
}

func (s *Service) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.deploys.Run(ctx) })
	wg.Go(func() { s.versions.Run(ctx) })
	for failing := false; sleep.ToTick(ctx, roundEvery) == nil; {
		err := s.round(ctx, time.Now().UTC())
		if err != nil && !failing && ctx.Err() == nil {
			s.o.Log.Warn("could not store the deploys of backends; will retry", "err", err)
		}
		failing = err != nil
	}
	return nil
}

func (s *Service) round(ctx context.Context, now time.Time) error {
	s.follow(s.o.Traces.take(now), now)
	s.unstored = slices.DeleteFunc(s.unstored, func(d *api.BackendDeploy) bool { return now.Sub(d.Detected) > unstoredFor })
	if !s.o.Leads() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := s.o.Holders.Store(ctx); err != nil {
		return err
	}
	for len(s.unstored) > 0 {
		if err := s.storeSeen(ctx, s.unstored[0]); err != nil {
			return err
		}
		s.unstored = s.unstored[1:]
	}
	// The versions come after their deploys, so that a crash in between loses none.
	return errors.Join(s.versions.Write(ctx, s.changedVersions()), s.reviewRecords(ctx, now), s.storeTraffic(ctx, now))
}

// follow notes the deploys that some sightings show.
func (s *Service) follow(sightings []sighting, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiting := map[key]int{}
	for _, d := range s.unstored {
		waiting[key{d.Group, d.Backend}]++
	}
	for _, one := range sightings {
		of := key{one.group, s.nameLocked(one)}
		d := s.backendLocked(of, now).see(one)
		if d != nil && waiting[of] < maxPerHour {
			waiting[of]++
			d.Backend = of.Service
			d.Detected = now
			s.unstored = append(s.unstored, d)
		}
	}
}

// knownLocked returns a backend that is followed or stored, or nil.
func (s *Service) knownLocked(of key) *backend {
	if _, isStored := s.versions.All()[of.stored()]; isStored {
		return s.backendLocked(of, time.Now().UTC())
	}
	return s.backends[of]
}

// backendLocked finds, restores or adds a backend. If there is no room, the one that was seen least lately makes some.
func (s *Service) backendLocked(of key, now time.Time) *backend {
	if b := s.backends[of]; b != nil {
		return b
	}
	if len(s.backends) >= maxBackends {
		byLast := func(a, b key) int { return s.backends[a].last.Compare(s.backends[b].last) }
		delete(s.backends, slices.MinFunc(slices.Collect(maps.Keys(s.backends)), byLast))
	}
	s.backends[of] = newBackend()
	if r, isStored := s.versions.All()[of.stored()]; isStored {
		s.backends[of] = restore(r, now)
	}
	return s.backends[of]
}

func (k key) stored() string {
	return url.PathEscape(k.Service) + "/" + url.PathEscape(string(k.Group))
}

// changedVersions returns the changes that the control state lacks. Beyond maxBackends, it drops those not seen since
// the start.
func (s *Service) changedVersions() map[string]*running {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := s.versions.All()
	changes := map[string]*running{}
	for of, b := range s.backends {
		if r := b.running(of); b.isSettled(b.last) && !reflect.DeepEqual(r, stored[of.stored()]) {
			changes[of.stored()] = &r
		}
	}
	for name, r := range stored {
		if len(stored) > maxBackends && s.backends[r.key] == nil {
			changes[name] = nil
		}
	}
	return changes
}

// tracedEndpoints returns by group the endpoints whose traces have reached a service.
func (s *Service) tracedEndpoints(service string) map[binnacle.Group][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[binnacle.Group][]string{}
	for of, b := range s.backends {
		if of.Service == service {
			found[of.Group] = slices.Collect(maps.Keys(b.endpoints))
		}
	}
	return found
}

// storeSeen stores a deploy that traces have shown, under the name that the team has for its backend.
func (s *Service) storeSeen(ctx context.Context, d *api.BackendDeploy) error {
	if d.ID == 0 { // Otherwise an earlier try has got as far as its event.
		if before, after := s.neighbors(*d); isTooMany(*d, slices.Concat(before, after)) { // This spares the queries.
			return nil
		}
		names := s.o.Names().Of(d.Group)
		hosts := slices.Concat(names.TracedHostsOf(d.Backend), names.HostsOf(d.Backend))
		found, err := s.callersOf(ctx, d.Backend, hosts, func(binnacle.Group) []binnacle.BackendID { return hosts })
		if err != nil {
			return err
		}
		found[d.Group].describe(d)
		if len(d.Hosts) > 0 && names.NameOf(d.Hosts[0]) != "" {
			d.Backend = names.NameOf(d.Hosts[0])
		}
	}
	_, err := s.add(ctx, d, false)
	if errors.Is(err, errTooMany) {
		return nil
	}
	return err
}
