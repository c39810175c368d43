// Package services decides what the name of a service or of an environment selects. Traffic, incidents and
// alerts are kept by group, so such a name stands for groups. Package senders knows who is in which group.
//
// The filters of traffic, silences and the filters of receivers all use Directory.Select.
package services

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// maxNameBytes bounds a name in a sentence. A sender chooses its own.
const maxNameBytes = 60

// A Member is one service in one environment.
type Member struct {
	// Service is the service.name of unmanaged gateways, or the group of nodes.
	Service string
	// Environment is empty if the gateways name none.
	Environment string
	// Group has its traffic. That of a cluster's first service is empty.
	Group binnacle.Group
	// Alias is the service.name that all nodes of a group share, if they have set one.
	Alias string
	// Interim is the group in which it counted until it was recognized as a renamed service, if it ever did.
	Interim binnacle.Group
	// IsGone says that it has not reported for a day.
	IsGone bool
}

// String returns a name such as "shop (staging)".
func (m Member) String() string {
	name := words.Clip(binnacle.Line(m.Service), maxNameBytes)
	if m.Environment == "" {
		return name
	}
	return name + " (" + words.Clip(binnacle.Line(m.Environment), maxNameBytes) + ")"
}

// A Directory has all members that the manager knows.
type Directory []Member

// A Choice names services and environments. A member must fit both. The zero value chooses all.
type Choice struct {
	Services, Environments filter.Set[string]
}

// Named returns the choice of one service in one environment. An empty name stands for all.
func Named(service, environment string) Choice {
	return Choice{filter.Is(service), filter.Is(environment)}
}

// Narrows reports whether c names anything.
func (c Choice) Narrows() bool { return c.Services.Narrows() || c.Environments.Narrows() }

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
	isService := sameAs(d.serviceNames())
	isEnvironment := sameAs(d.Environments())
	isChosen := func(m Member) bool {
		hasService := c.Services.HasFunc(func(name string) bool {
			return isService(name, m.Service) || m.Alias != "" && isService(name, m.Alias)
		})
		return hasService && c.Environments.HasFunc(func(name string) bool { return isEnvironment(name, m.Environment) })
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

// sameAs returns a function that reports whether a typed name means a known one.
func sameAs(known []string) func(typed, name string) bool {
	return func(typed, name string) bool {
		return typed == name || strings.EqualFold(typed, name) && !slices.Contains(known, typed)
	}
}

// isOutlived reports whether a member has left a group in which others still report.
func (d Directory) isOutlived(m Member) bool {
	return m.IsGone && slices.ContainsFunc(d, func(other Member) bool { return other.Group == m.Group && !other.IsGone })
}

// Of returns the members of a group, without those that the others have outlived.
func (d Directory) Of(g binnacle.Group) Directory {
	return slices.DeleteFunc(slices.Clone(d), func(m Member) bool { return m.Group != g || d.isOutlived(m) })
}

// Services returns the names of the services, in order.
func (d Directory) Services() []string {
	return d.names(func(m Member) string { return m.Service })
}

// Environments returns the names of the environments, in order.
func (d Directory) Environments() []string {
	return d.names(func(m Member) string { return m.Environment })
}

// serviceNames is Services with the aliases.
func (d Directory) serviceNames() []string {
	return append(d.Services(), d.names(func(m Member) string { return m.Alias })...)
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
