package senders

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// Each environment of a declared service is a group, so that staging cannot hide or harm production. One
// of them holds the declared group. It keeps that for good, because the group's history is its own.
// The leader stores the holder with the declaration. The names of the other groups follow from the
// environments, and so are the same on all managers.

const (
	// maxEnvironments bounds those of one declaration. Further ones share the group of overflowEnvironment.
	maxEnvironments     = 20
	overflowEnvironment = "other-environments"
	// noEnvironment stands for the empty environment in the name of a group.
	noEnvironment = "no-environment"
)

// A holder is the environment that has the declared group.
type holder struct {
	Environment string `json:"environment"`
	// Former is the environment under which its gateways had the group until Renamed, or nil.
	Former  *string   `json:"former,omitempty"`
	Renamed time.Time `json:"renamed,omitzero"`
}

// environments is what a manager knows of those of one declaration. It is guarded by Service.mu.
type environments struct {
	// declared is the Since of the declaration, which differs if the service is declared anew.
	declared time.Time
	// seen has the last export of each.
	seen map[string]time.Time
	// holder is nil until one has exported. The stored one replaces it after proposedUntil.
	holder        *holder
	proposedUntil time.Time
}

// note adds an export. If there is no room, the environment that has been silent for longest must make some.
func (e *environments) note(name string, at time.Time) {
	last, isKnown := e.seen[name]
	if !isKnown && len(e.seen) >= maxEnvironments && !e.makeRoom(at.Add(-makesRoomAfter)) {
		return
	}
	if !isKnown || at.After(last) {
		e.seen[name] = at
	}
}

// makeRoom drops an environment that has been silent since before a time, and reports whether there was one.
func (e *environments) makeRoom(before time.Time) bool {
	oldest, found := "", false
	for name, last := range e.seen {
		if last.Before(before) && !e.isHolder(name) {
			oldest, before, found = name, last, true
		}
	}
	if found {
		delete(e.seen, oldest)
	}
	return found
}

func (e *environments) isHolder(name string) bool {
	return e.holder != nil && e.holder.Environment == name
}

// isFormer reports whether the gateways of an environment have all become those of the holder.
func (e *environments) isFormer(name string) bool {
	h := e.holder
	return h != nil && h.Former != nil && *h.Former == name && !e.seen[name].After(h.Renamed)
}

// names returns the present environments, in order.
func (e *environments) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e.seen)), e.isFormer)
}

// environmentsLocked returns the environments of a declared service, or nil if it is not declared.
func (s *Service) environmentsLocked(service string) *environments {
	d, isDeclared := s.declarations.All()[service]
	if !isDeclared {
		delete(s.environments, service)
		return nil
	}
	e := s.environments[service]
	if e == nil || !e.declared.Equal(d.Since) {
		e = s.findEnvironmentsLocked(service)
		e.declared = d.Since
		s.environments[service] = e
	}
	if d.Holder != nil && time.Now().After(e.proposedUntil) {
		e.holder = d.Holder
	}
	for name, last := range d.Environments {
		e.note(name, last)
	}
	return e
}

// A candidate is an environment that may get the declared group.
type candidate struct {
	name string
	// first is zero if it has exported before the start.
	first, last time.Time
}

// findEnvironmentsLocked returns the environments in which a service is known to export metrics, with the best
// as their holder. For a declaration of version 0.9 or earlier, the stored sources have them.
func (s *Service) findEnvironmentsLocked(service string) *environments {
	var all []candidate
	for _, src := range s.sources {
		if src.Service == service && !src.isManaged() && !src.predatesGroups {
			all = append(all, candidate{src.Environment, src.began, src.heard})
		}
	}
	for id, one := range s.others {
		last := one.signals[metrics]
		if id.service == service && !one.isResumed && !last.IsZero() {
			all = append(all, candidate{one.environment, one.first, last})
		}
	}
	slices.SortFunc(all, s.compareCandidates)

	e := &environments{seen: map[string]time.Time{}}
	if len(all) > 0 {
		e.holder = &holder{Environment: all[0].name}
	}
	for _, c := range all {
		e.note(c.name, c.last)
	}
	return e
}

// compareCandidates puts production first, and otherwise the environment that has exported first.
func (s *Service) compareCandidates(a, b candidate) int {
	rank := func(name string) int {
		switch {
		case isProduction(name):
			return 0
		case s.o.Grouping.isEphemeral(name):
			return 2
		}
		return 1
	}
	return cmp.Or(cmp.Compare(rank(a.name), rank(b.name)), a.first.Compare(b.first), cmp.Compare(a.name, b.name))
}

// isProduction reports whether the first word of an environment is "production" or "prod".
func isProduction(environment string) bool {
	words := strings.FieldsFunc(strings.ToLower(environment), func(r rune) bool { return !unicode.IsLetter(r) })
	return len(words) > 0 && (words[0] == "production" || words[0] == "prod")
}

// noteDeclaredLocked notes an export of metrics by a declared service.
func (s *Service) noteDeclaredLocked(d deployment) {
	e := s.environmentsLocked(d.Service)
	if e == nil {
		return
	}
	if e.holder == nil {
		e.holder = &holder{Environment: d.Environment}
	}
	e.note(d.Environment, time.Now().UTC())
}

// declaredGroupLocked returns the group of a declared service in one environment, or "" if it is not declared.
func (s *Service) declaredGroupLocked(d deployment) binnacle.Group {
	e := s.environmentsLocked(d.Service)
	declared := s.groupLocked(d.Service)
	if declared == "" {
		return ""
	}
	if e == nil {
		return s.namesakeGroupLocked(d)
	}
	_, isKnown := e.seen[d.Environment]
	switch {
	case e.isHolder(d.Environment):
	case isKnown && !e.isFormer(d.Environment):
		return s.environmentGroupLocked(declared, d.Environment)
	case !isKnown && len(e.seen) >= maxEnvironments:
		return s.environmentGroupLocked(declared, overflowEnvironment)
	}
	return declared // It also has the senders that export only spans.
}

// environmentGroupLocked returns the group of an environment that does not hold the declared one, such as
// proxy:edge-staging. It is never one of nodes, or of another service.
func (s *Service) environmentGroupLocked(declared binnacle.Group, environment string) binnacle.Group {
	plain, isProxy := strings.CutPrefix(string(declared), dialect.ProxyPrefix)
	group := binnacle.Group(deployment{plain, cmp.Or(environment, noEnvironment)}.groupName())
	for s.groups.ofNodes[group] || s.isDeclaredGroup(group) || s.isDerivedGroupLocked(group) {
		group += "-declared"
	}
	if isProxy {
		return dialect.ProxyPrefix + group
	}
	return group
}

// isDerivedGroupLocked reports whether the group of an undeclared service has a name.
func (s *Service) isDerivedGroupLocked(group binnacle.Group) bool {
	for d, known := range s.groups.seen {
		if _, isDeclared := s.declarations.All()[d.Service]; !isDeclared && known.name == string(group) {
			return true
		}
	}
	return false
}

// resumedGroupLocked returns the group of a declared gateway that has not shown its environment since the start.
func (s *Service) resumedGroupLocked(service string, former binnacle.Group) binnacle.Group {
	plain := func(g binnacle.Group) string { return strings.TrimPrefix(string(g), dialect.ProxyPrefix) }
	for _, d := range s.environmentGroupsLocked(service) {
		if plain(d.Group) == plain(former) {
			return d.Group
		}
	}
	return s.groupLocked(service)
}

// environmentGroupsLocked returns the groups that a declared service has besides the declared one.
func (s *Service) environmentGroupsLocked(service string) (list []api.Declaration) {
	e := s.environmentsLocked(service)
	if e == nil {
		return nil
	}
	for _, name := range e.names() {
		if !e.isHolder(name) {
			group := s.environmentGroupLocked(s.groupLocked(service), name)
			list = append(list, api.Declaration{Service: service, Environment: name, Group: group, Position: api.PositionDerived})
		}
	}
	return list
}

// passDeclaredGroupLocked gives the declared group to the best successor of its holder in the same service.
func (s *Service) passDeclaredGroupLocked(old deployment, successors []*source) {
	e := s.environmentsLocked(old.Service)
	if e == nil || !e.isHolder(old.Environment) {
		return
	}
	var all []candidate
	for _, next := range successors {
		if next.Service == old.Service {
			all = append(all, candidate{next.Environment, next.began, next.heard})
		}
	}
	if len(all) == 0 {
		return
	}
	heir := slices.MinFunc(all, s.compareCandidates)
	e.holder = &holder{Environment: heir.name, Former: &old.Environment, Renamed: time.Now().UTC()}
	e.proposedUntil = time.Now().Add(proposalLasts)
}

// formerDeclaredLocked returns the group in which a deployment has counted until it inherited the declared one.
func (s *Service) formerDeclaredLocked(d deployment) []binnacle.Group {
	e := s.environmentsLocked(d.Service)
	if e == nil || !e.isHolder(d.Environment) || e.holder.Former == nil {
		return nil
	}
	return []binnacle.Group{s.environmentGroupLocked(s.groupLocked(d.Service), d.Environment)}
}

// storeEnvironments brings the stored declarations up to date.
func (s *Service) storeEnvironments(ctx context.Context) error {
	s.declaring.Lock()
	defer s.declaring.Unlock()
	return s.declarations.Write(ctx, s.changedDeclarations())
}

// changedDeclarations returns the changes that the control state lacks.
func (s *Service) changedDeclarations() map[string]*declaration {
	s.mu.Lock()
	defer s.mu.Unlock()
	isClose := func(a, b time.Time) bool { return a.Sub(b).Abs() <= seenPrecision }
	changes := map[string]*declaration{}
	for service, d := range s.declarations.All() {
		e := s.environmentsLocked(service)
		if e == nil { // Another leader has just removed it.
			continue
		}
		hasHolder := e.holder == nil || (d.Holder != nil && e.isHolder(d.Holder.Environment))
		if !hasHolder || !maps.EqualFunc(e.seen, d.Environments, isClose) {
			d.Holder = e.holder
			d.Environments = maps.Clone(e.seen)
			changes[service] = &d
		}
	}
	return changes
}
