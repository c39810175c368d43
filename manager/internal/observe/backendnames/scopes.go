package backendnames

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/observe/holders"
)

// Production and staging often call different programs under one host name. So what the traces of a group show holds
// in that group, and in those of its environment whose own traces show nothing of that host.

// scopes has what all directories of one moment are made of.
type scopes struct {
	team     map[string]given
	holders  holders.Table
	services services.Directory
	heirs    services.Heirs
	// byGroup has the sightings under the present groups. ofAll has those of version 0.10, which have no group.
	byGroup map[binnacle.Group][]sighting
	ofAll   []sighting
	// directories has a *Directory for each selection of groups that was asked for.
	directories sync.Map
}

// newDirectory returns the directory of all groups.
func newDirectory(team map[string]given, sightings map[string]sighting, known services.Directory, held holders.Table) *Directory {
	s := &scopes{team: team, holders: held, services: known, heirs: known.Heirs(), byGroup: map[binnacle.Group][]sighting{}}
	for _, one := range sightings {
		if one.Group == nil {
			s.ofAll = append(s.ofAll, one)
			continue
		}
		g := s.heirs.Of(*one.Group)
		s.byGroup[g] = append(s.byGroup[g], one)
	}
	for g, own := range s.byGroup {
		s.byGroup[g] = withoutStale(own)
	}
	s.ofAll = withoutStale(s.ofAll)
	return s.of(slices.Collect(maps.Keys(s.byGroup)))
}

// Of returns the names that hold in some groups. Without any, it returns d.
func (d *Directory) Of(groups ...binnacle.Group) *Directory {
	if d == nil || d.scopes == nil || len(groups) == 0 || len(d.scopes.byGroup) == 0 {
		return d
	}
	present := make([]binnacle.Group, len(groups))
	for i, g := range groups {
		present[i] = d.scopes.heirs.Of(g)
	}
	return d.scopes.of(present)
}

// Within is Of for the groups of a filter.
func (d *Directory) Within(selected filter.Groups) *Directory {
	if d == nil || d.scopes == nil || !selected.Narrows() {
		return d
	}
	var groups []binnacle.Group
	for _, m := range d.scopes.services {
		if selected.Has(m.Group) {
			groups = append(groups, m.Group)
		}
	}
	return d.Of(groups...)
}

func (s *scopes) of(groups []binnacle.Group) *Directory {
	slices.Sort(groups)
	groups = slices.Compact(groups)
	key := fmt.Sprintf("%q", groups)
	d, isKnown := s.directories.Load(key)
	if !isKnown {
		views := map[binnacle.Group][]sighting{}
		for _, g := range groups {
			views[g] = s.sightingsIn(g)
		}
		d, _ = s.directories.LoadOrStore(key, s.build(views))
	}
	return d.(*Directory)
}

// sightingsIn returns the sightings that hold in a group.
func (s *scopes) sightingsIn(g binnacle.Group) []sighting {
	isNamed := map[binnacle.BackendID]bool{}
	for _, one := range s.byGroup[g] {
		isNamed[HostOf(one.Address)] = isNamed[HostOf(one.Address)] || len(one.Services) > 0
	}
	found := slices.Clone(s.byGroup[g])
	borrow := func(others []sighting) {
		for _, one := range others {
			if !isNamed[HostOf(one.Address)] {
				found = append(found, one)
			}
		}
	}
	borrow(s.ofAll)
	environment := s.environmentOf(g)
	for other, sightings := range s.byGroup {
		if other != g && environment != "" && s.environmentOf(other) == environment {
			borrow(sightings)
		}
	}
	return found
}

// environmentOf returns "" unless all members of a group name the same.
func (s *scopes) environmentOf(g binnacle.Group) string {
	var names []string
	for _, m := range s.services.Of(g) {
		names = append(names, m.Environment)
	}
	return only(distinct(names))
}

// NameOfService is an origin.Namer.
func (d *Directory) NameOfService(environment string, backend identity.Service) string {
	if d == nil || d.scopes == nil {
		return backend.Name
	}
	return d.scopes.holders.NameOf(environment, backend)
}

// Held returns the plain name of the backend that a qualified name means, or "" unless that is the first with its name.
func (d *Directory) Held(qualified string) string {
	if d == nil || d.scopes == nil {
		return ""
	}
	return d.scopes.holders.Held(qualified)
}

// Without returns in order the groups whose spans show calls to a host of a name, where that host is something else.
func (d *Directory) Without(name string) (groups []binnacle.Group) {
	if d == nil || d.scopes == nil {
		return nil
	}
	for _, g := range slices.Sorted(maps.Keys(d.scopes.byGroup)) {
		callsHost := slices.ContainsFunc(d.scopes.byGroup[g], func(s sighting) bool { return slices.Contains(d.hosts[name], s.Address) })
		if callsHost && len(d.Of(g).Namesakes(name)) == 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// tracedIn returns what people call the services whose traces give a name to an address. It is nil if all agree.
func (d *Directory) tracedIn(address binnacle.BackendID, name string) (names []string) {
	if d.traced[address] == name {
		return nil
	}
	for g := range d.scopes.byGroup {
		if d.Of(g).traced[address] == name {
			names = append(names, d.scopes.services.NameOf(g))
		}
	}
	return distinct(names)
}
