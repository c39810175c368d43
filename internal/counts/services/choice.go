package services

import (
	"net/url"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// This file reads what people type, and resolves it to groups.

// NoEnvironment is how a parameter or a flag names the environment of gateways that report none.
const NoEnvironment = "-"

// A Choice names services, environments and groups. A member must fit all three. The zero value chooses all.
type Choice struct {
	Services filter.Set[string]
	// Environments has the empty name for gateways that report none.
	Environments filter.Set[string]
	Groups       filter.Groups
}

// ChoiceOf reads the parameters service, environment and group, and their exclusions. It skips empty values.
func ChoiceOf(params url.Values) Choice {
	return Choice{
		Services:     setOf(params, filter.Service, func(text string) string { return text }),
		Environments: setOf(params, filter.Environment, ParseEnvironment),
		Groups:       setOf(params, filter.Group, filter.ParseGroup),
	}
}

// ParseEnvironment returns the environment that a parameter or a flag names.
func ParseEnvironment(text string) string {
	if text == NoEnvironment {
		return ""
	}
	return text
}

func setOf[T comparable](params url.Values, name string, parse func(string) T) filter.Set[T] {
	read := func(texts []string) (values []T) {
		for _, text := range texts {
			if text != "" && !slices.Contains(values, parse(text)) {
				values = append(values, parse(text))
			}
		}
		return values
	}
	return filter.Set[T]{Only: read(params[name]), Not: read(params[filter.Not+name])}
}

// Named returns the choice of one service in one environment. An empty name stands for all.
func Named(service, environment string) Choice {
	return Choice{Services: filter.Is(service), Environments: filter.Is(environment)}
}

// HasNames reports whether c names a service or an environment.
func (c Choice) HasNames() bool { return c.Services.Narrows() || c.Environments.Narrows() }

// Resolve returns the groups that have what belongs to the chosen services, also from before their renames.
// A group that is chosen as such needs no member, because stored traffic can outlast it.
func (d Directory) Resolve(c Choice) filter.Groups {
	groups := c.Groups
	c.Groups = filter.Groups{}
	if !c.HasNames() {
		return groups
	}
	selected := d.Select(c)
	if c.Services.Only != nil || c.Environments.Only != nil {
		isLeftOut := func(g binnacle.Group) bool { return !groups.Has(g) }
		return filter.Groups{Only: slices.DeleteFunc(groupsOf(selected.Members), isLeftOut)}
	}
	// Mere exclusions keep the stored traffic of services that the manager has forgotten.
	isSelected := func(m Member) bool { return slices.Contains(selected.Groups, m.Group) }
	groups.Not = slices.Concat(groups.Not, groupsOf(slices.DeleteFunc(slices.Clone(d), isSelected)))
	return groups
}

// groupsOf returns the present and former groups of some members. It is not nil.
func groupsOf(members []Member) []binnacle.Group {
	groups := []binnacle.Group{}
	for _, m := range members {
		groups = append(groups, m.Group)
		groups = append(groups, m.Former...)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// noGroup takes the place of an empty selection, because a parameter without values selects all.
// No group can have that name.
const noGroup = "--"

// Encode returns the parameters that select exactly some groups.
func Encode(groups filter.Groups) (encoded api.Filters) {
	if groups.Only != nil && len(groups.Only) == 0 {
		return encoded.With(filter.Group, noGroup)
	}
	for _, g := range groups.Only {
		encoded = encoded.With(filter.Group, filter.GroupText(g))
	}
	for _, g := range groups.Not {
		encoded = encoded.With(filter.Not+filter.Group, filter.GroupText(g))
	}
	return encoded
}
