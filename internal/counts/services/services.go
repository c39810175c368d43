// Package services translates between the names of services and their groups. Traffic, incidents and alerts
// are kept by group, and people know a service by its name and its environment. The manager's package senders
// knows who is in which group.
//
// Directory.Select decides what names mean, for silences, receivers and Directory.Resolve, which serves all
// lists. Directory.NameOf writes the name of a group for people.
package services

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// A Member is one service in one environment.
type Member struct {
	// Service is the service.name of unmanaged gateways, or the group of nodes. It is Qualified if gateways of another
	// namespace have had that name first.
	Service string
	// Qualified is NAMESPACE/NAME, or empty for a service that has neither a namespace nor a namesake.
	Qualified string
	// Environment is empty if the gateways name none.
	Environment string
	// Group has its traffic. That of a cluster's first service is empty.
	Group binnacle.Group
	// Alias is the service.name that all nodes of a group share, if they have set one.
	Alias string
	// Former has the other groups in which it has counted, before and during its renames.
	Former []binnacle.Group
	// PartedInto has the environments that some of its gateways have gained while others kept none, or gained another.
	PartedInto []string
	// IsRenamed says that it goes on as another member, and IsGone that it has not reported for a day.
	IsRenamed, IsGone bool
	// HasNodes says that its gateways are nodes, and IsDeclared that an operator has declared them gateways.
	HasNodes, IsDeclared bool
	// IsEphemeral says that its environment comes and goes, as a preview does.
	IsEphemeral bool
}

// names returns all names that select m. Its plain name also selects its namesakes.
func (m Member) names() []string {
	names := []string{m.Service}
	if m.Alias != "" {
		names = append(names, m.Alias)
	}
	if of, isQualified := identity.ParseQualified(m.Qualified); isQualified {
		names = append(names, m.Qualified, of.Name)
	}
	return names
}

// A Directory has all members that the manager knows.
type Directory []Member

// A Selection is what a Choice stands for.
type Selection struct {
	// Members are those that were chosen.
	Members []Member
	// Groups has all their groups, in order. It is not nil, so it can be the Only of a filter.Set.
	Groups []binnacle.Group
	// Others are the members that were not chosen, but share one of those groups. Their traffic and
	// their alerts cannot be told from those of Members.
	Others []Member
}

// Owns reports whether a group holds chosen members and no others.
func (s Selection) Owns(g binnacle.Group) bool {
	isShared := slices.ContainsFunc(s.Others, func(m Member) bool { return m.Group == g })
	return slices.Contains(s.Groups, g) && !isShared
}

// Select returns what a choice stands for. A name that no member has exactly also fits in another case.
func (d Directory) Select(c Choice) Selection {
	isService := sameAs(d.serviceNames)
	isEnvironment := sameAs(d.Environments)
	isChosen := func(m Member) bool {
		hasService := c.Services.HasFunc(func(name string) bool {
			return slices.ContainsFunc(m.names(), func(own string) bool { return isService(name, own) })
		})
		hasEnvironment := c.Environments.HasFunc(func(name string) bool { return isEnvironment(name, m.Environment) })
		return hasService && hasEnvironment && c.Groups.Has(m.Group)
	}

	s := Selection{Groups: []binnacle.Group{}}
	for _, m := range d {
		if isChosen(m) {
			s.Members = append(s.Members, m)
			s.Groups = append(s.Groups, m.Group)
		}
	}
	slices.Sort(s.Groups)
	s.Groups = slices.Compact(s.Groups)
	for _, m := range d {
		if !isChosen(m) && slices.Contains(s.Groups, m.Group) && !d.isOutlived(m) {
			s.Others = append(s.Others, m)
		}
	}
	return s
}

// SelectingName returns the shortest name that selects a member and no namesake of its environment.
func (d Directory) SelectingName(m Member) string {
	isNamesake := func(other Member) bool {
		return other.Service != m.Service && other.Environment == m.Environment && slices.Contains(other.names(), m.Service)
	}
	if m.Qualified != "" && slices.ContainsFunc(d, isNamesake) {
		return m.Qualified
	}
	return m.Service
}

// sameAs returns a function that reports whether a typed name means a known one.
func sameAs(known func() []string) func(typed, name string) bool {
	return func(typed, name string) bool {
		return typed == name || strings.EqualFold(typed, name) && !slices.Contains(known(), typed)
	}
}

// isOutlived reports whether a member has left a group in which others still report.
func (d Directory) isOutlived(m Member) bool {
	return m.IsGone && slices.ContainsFunc(d, func(other Member) bool { return other.Group == m.Group && !other.IsGone })
}

// Of returns the members of a group, without those that the others have outlived.
func (d Directory) Of(g binnacle.Group) (members Directory) {
	for _, m := range d {
		if m.Group == g && !d.isOutlived(m) {
			members = append(members, m)
		}
	}
	return members
}

// Heirs maps the former groups of renamed services to their present ones.
type Heirs map[binnacle.Group]binnacle.Group

// Heirs returns the heir of each former group.
func (d Directory) Heirs() Heirs {
	heirs := Heirs{}
	for _, m := range d {
		for _, former := range m.Former {
			heirs[former] = m.Group
		}
	}
	return heirs
}

// Of returns the group in which the service of g counts now. That is g, unless the service was renamed.
func (h Heirs) Of(g binnacle.Group) binnacle.Group {
	if heir, isFormer := h[g]; isFormer {
		return heir
	}
	return g
}

// Services returns the names of the services, in order.
func (d Directory) Services() []string {
	return d.names(func(m Member) string { return m.Service })
}

// Environments returns the names of the environments, in order.
func (d Directory) Environments() []string {
	return d.names(func(m Member) string { return m.Environment })
}

// serviceNames is Services with all other names that select one.
func (d Directory) serviceNames() []string {
	names := d.Services()
	for _, m := range d {
		names = append(names, m.names()[1:]...)
	}
	return names
}

func (d Directory) names(of func(Member) string) (names []string) {
	for _, m := range d {
		if name := of(m); name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Incident returns a copy of an incident under the present groups of its services.
func (h Heirs) Incident(in api.Incident) api.Incident {
	in.Groups = slices.Clone(in.Groups)
	for i, g := range in.Groups {
		in.Groups[i] = h.Of(g)
	}
	in.Endpoints = slices.Clone(in.Endpoints)
	for i, e := range in.Endpoints {
		in.Endpoints[i].Group = h.Of(e.Group)
	}
	return in
}
