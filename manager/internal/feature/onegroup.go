package feature

import (
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// This file finds the group of a setting that belongs to one service in one environment, such as an objective.

// PresentGroups returns the groups of a choice. A former name of a service stands for its present one.
func PresentGroups(d services.Directory, c services.Choice) filter.Groups {
	groups := d.Resolve(c)
	heirs := d.Heirs()
	groups.Only = slices.Clone(groups.Only)
	for i, g := range groups.Only {
		groups.Only[i] = heirs.Of(g)
	}
	return groups
}

// OneGroup returns the one group for which a choice sets a thing, which a noun names.
func OneGroup(d services.Directory, c services.Choice, noun string) (binnacle.Group, error) {
	chosen := PresentGroups(d, c)
	heirs := d.Heirs()
	groups := slices.DeleteFunc(d.Select(services.Choice{}).Groups, func(g binnacle.Group) bool { return !chosen.Has(g) || heirs.Of(g) != g })
	switch selected := d.Select(c); {
	case len(groups) == 0:
		return "", httpkit.Fail(http.StatusBadRequest, "No gateway of such a service has reported.%s", services.Offer("service", d.Strings()))
	case len(groups) > 1:
		return "", Ambiguous(d, groups, noun)
	case selected.Others != nil && c.Groups.Only == nil:
		return "", httpkit.Fail(http.StatusBadRequest, "%s. %s To set one %s for all of them, use --group %s.",
			selected.Shared(), selected.Remedy(), noun, filter.GroupText(groups[0]))
	}
	return groups[0], nil
}

// Ambiguous returns the error for a choice that has several groups.
func Ambiguous(d services.Directory, groups []binnacle.Group, noun string) error {
	members := d.Select(services.Choice{Groups: filter.Groups{Only: groups}}).Members
	return httpkit.Fail(http.StatusBadRequest, "Each %s belongs to one service in one environment, so choose one of: %s",
		noun, strings.Join(services.Directory(members).Flags(), "; "))
}
