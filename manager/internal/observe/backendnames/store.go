// Package backendnames knows which service answers at each host of a backend. The team gives names, and a Learner
// finds them in traces. Both kinds are control state, because a backend that is down sends no spans.
//
// Filters, traffic, incidents and silences read the result as a Directory. Counts and labels keep their hosts.
package backendnames

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/holders"
)

const (
	// teamPrefix begins the keys of the team's names, which end with the name.
	teamPrefix = "backend-names/"
	// tracedPrefix begins those of the sightings.
	tracedPrefix = "traced-backends/"
	// holdersPrefix begins those of the claims to the names in traces.
	holdersPrefix = "backend-holders/"
	// servicesLast is how long a Directory goes by the environments that the groups had when it was made.
	servicesLast = 10 * time.Second
	// maxNames bounds the team's names.
	maxNames = 1000
)

// given is what the team has said of a name.
type given struct {
	// Hosts is in order.
	Hosts []binnacle.BackendID `json:"hosts"`
}

// version is empty for a name that the team has not given.
func (g given) version() string {
	if len(g.Hosts) == 0 {
		return ""
	}
	return etag.Of(g.Hosts)
}

// A sighting is what the spans of a group have last shown of the calls to an address, from one route or from any.
type sighting struct {
	// Group is nil if version 0.10 has stored it. It then holds in all groups, until any shows a service there.
	Group   *binnacle.Group    `json:"group,omitempty"`
	Address binnacle.BackendID `json:"address"`
	Route   string             `json:"route,omitempty"`
	// IsMerged says that the calls are counted under the host alone.
	IsMerged bool `json:"merged,omitempty"`
	// Services has those that have answered, in order. Two are enough to show that the address has no name.
	Services []string `json:"services,omitempty"`
	// Seen is renewed only once in a while.
	Seen time.Time `json:"seen"`
}

// A Store holds the names. It is safe for concurrent use, and a nil one has none. Only the leader can change them.
type Store struct {
	// Holders decides which of several backends keeps the name that they have in their spans.
	Holders *holders.Book

	state    *state.Store
	services func() services.Directory
	team     *objects.Store[given]
	traced   *mirror.Map[sighting]
	latest   atomic.Pointer[snapshot]
}

// A snapshot is a Directory with the values from which it was made.
type snapshot struct {
	*Directory
	given     map[string]given
	sightings map[string]sighting
	made      time.Time
}

// Open reads the control state.
func Open(ctx context.Context, store *state.Store, known func() services.Directory, log *slog.Logger) (s *Store, err error) {
	log = log.With("component", "backend names")
	s = &Store{state: store, services: known}
	s.team, err = objects.Open(ctx, store, objects.Kind[given]{
		Prefix: teamPrefix, Plural: "names of backends", Limit: maxNames, Version: given.version,
		Audit: func(ctx context.Context, name string, old, changed given) {
			feature.Changed(ctx, "hosts of "+name, words.And(texts(old.Hosts)), words.And(texts(changed.Hosts)))
		},
	}, log)
	if err != nil {
		return nil, err
	}
	if s.traced, err = mirror.Open[sighting](ctx, store, tracedPrefix, log); err != nil {
		return nil, fmt.Errorf("read the traced names of backends: %w", err)
	}
	if s.Holders, err = holders.Open(ctx, store, holdersPrefix, log); err != nil {
		return nil, err
	}
	return s, nil
}

// Run follows the control state until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { s.team.Run(ctx) })
	wg.Go(func() { s.traced.Run(ctx) })
	wg.Go(func() { s.Holders.Run(ctx) })
	wg.Wait()
	return nil
}

// Directory returns the present names of all groups.
func (s *Store) Directory() *Directory {
	if s == nil {
		return nil
	}
	team, sightings := s.team.All(), s.traced.All()
	last := s.latest.Load()
	isCurrent := last != nil && isSameMap(last.given, team) && isSameMap(last.sightings, sightings)
	if isCurrent && (len(sightings) == 0 || time.Since(last.made) < servicesLast) {
		return last.Directory
	}
	var known services.Directory
	var held holders.Table
	if len(sightings) > 0 {
		known = s.services()
		held = s.Holders.Table()
	}
	next := snapshot{given: team, sightings: sightings, made: time.Now()}
	if isCurrent && reflect.DeepEqual(known, last.scopes.services) && reflect.DeepEqual(held, last.scopes.holders) {
		next.Directory = last.Directory
	} else {
		next.Directory = newDirectory(team, sightings, known, held)
	}
	s.latest.Store(&next)
	return next.Directory
}

// isSameMap compares by identity, which is enough because a mirror replaces its map with each change.
func isSameMap[T any](a, b map[string]T) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

// NameOf returns the present name of a backend in some groups, or "".
func (s *Store) NameOf(id binnacle.BackendID, in filter.Groups) string {
	return s.Directory().Within(in).NameOf(id)
}

// Set gives a name to some hosts, which are in order, in place of those that it had. Without hosts, it removes the
// name. A host has one name, so it leaves any other. Set returns the former hosts of each name that has changed.
func (s *Store) Set(ctx context.Context, name string, hosts []binnacle.BackendID) (former map[string][]binnacle.BackendID, err error) {
	former = map[string][]binnacle.BackendID{}
	isTaken := func(host binnacle.BackendID) bool { return slices.Contains(hosts, host) }
	err = s.team.Change(ctx, target.Kind+" "+target.Name(ctx, name), name, func(all map[string]given) (map[string]*given, error) {
		changes := map[string]*given{}
		change := func(name string, next []binnacle.BackendID) {
			if slices.Equal(next, all[name].Hosts) {
				return
			}
			former[name] = all[name].Hosts
			changes[name] = nil
			if len(next) > 0 {
				changes[name] = &given{Hosts: next}
			}
		}
		for other, g := range all {
			if other != name {
				change(other, slices.DeleteFunc(slices.Clone(g.Hosts), isTaken))
			}
		}
		change(name, hosts)
		return changes, nil
	})
	return former, err
}
