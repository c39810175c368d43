package objectives

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/services"
)

// This file finds the groups and the objective that a request means.

var scopeParams = []spec.Param{
	feature.GroupParam,
	spec.Query("service", spec.Text, "Selects the groups of one service."),
	spec.Query("environment", spec.Text, "Selects the groups of one environment."),
	spec.Query("unnamed", spec.Boolean, "Selects the group of the cluster's first service, whose name is empty."),
}

// describe names a group in an error.
func (s *Service) describe(g binnacle.Group) string {
	if g == "" {
		return "service " + s.o.Services().NameOf(g)
	}
	return "group " + strconv.Quote(string(g))
}

func scopeOf(r *http.Request) (api.ObjectiveScope, error) {
	get := r.URL.Query().Get
	unnamed, err := strconv.ParseBool(cmp.Or(get("unnamed"), "false"))
	if err != nil {
		err = httpkit.Fail(http.StatusBadRequest, "unnamed=%.40q: want true or false", get("unnamed"))
	}
	return api.ObjectiveScope{Service: get("service"), Environment: get("environment"), Group: binnacle.Group(get("group")), Unnamed: unnamed}, err
}

// choose returns the groups of a scope. An unknown service or environment is an error, because an empty answer
// would look like good news.
func choose(d services.Directory, scope api.ObjectiveScope) (filter.Set[binnacle.Group], error) {
	chosen := filter.Is(scope.Group)
	if scope.Unnamed {
		if scope.Group != "" {
			return chosen, httpkit.Fail(http.StatusBadRequest, "give either a group or unnamed, not both")
		}
		chosen.Only = []binnacle.Group{""}
	}
	choice := services.Named(scope.Service, scope.Environment)
	if !choice.Narrows() {
		return chosen, nil
	}
	if unknown := d.Unknown(choice); unknown != nil {
		return chosen, httpkit.Fail(http.StatusBadRequest, "%s", strings.Join(unknown, " "))
	}
	groups := slices.DeleteFunc(d.Select(choice).Groups, func(g binnacle.Group) bool { return !chosen.Has(g) })
	return filter.Set[binnacle.Group]{Only: groups}, nil
}

func (a API) groupsOf(r *http.Request) (filter.Set[binnacle.Group], error) {
	scope, err := scopeOf(r)
	if err != nil {
		return filter.Set[binnacle.Group]{}, err
	}
	return choose(a.Objectives.o.Services(), scope)
}

// chooseOne returns the one group for which a scope sets an objective.
func chooseOne(d services.Directory, scope api.ObjectiveScope) (binnacle.Group, error) {
	chosen, err := choose(d, scope)
	if err != nil {
		return "", err
	}
	groups := slices.DeleteFunc(d.Select(services.Choice{}).Groups, func(g binnacle.Group) bool { return !chosen.Has(g) })
	namesGroup := scope.Group != "" || scope.Unnamed
	shared := d.Select(services.Named(scope.Service, scope.Environment)).Shared()
	switch {
	case len(groups) == 0:
		return "", httpkit.Fail(http.StatusBadRequest, "No gateway has reported in such a group.%s", services.Offer("service", d.Strings()))
	case len(groups) > 1:
		return "", ambiguous(d, groups)
	case shared != "" && !namesGroup:
		return "", httpkit.Fail(http.StatusBadRequest, "%s, so their requests cannot be told apart. Name the group to set one objective for all of them.", shared)
	}
	return groups[0], nil
}

func ambiguous(d services.Directory, groups []binnacle.Group) error {
	var members services.Directory
	for _, g := range groups {
		members = append(members, d.Of(g)...)
	}
	return httpkit.Fail(http.StatusBadRequest, "An objective belongs to one service in one environment, so name both.%s", services.Offer("service", members.Strings()))
}

// find returns the objective that a request names. It returns that of the group default unless exactly one
// other fits, so the result need not be among those that are known.
func (a API) find(r *http.Request, known []api.ObjectiveID) (api.ObjectiveID, error) {
	id := api.ObjectiveID{Group: binnacle.DefaultGroup, Name: nameOf(r.URL.Query().Get("name"))}
	chosen, err := a.groupsOf(r)
	if err != nil {
		return id, err
	}
	var groups []binnacle.Group
	for _, other := range known {
		if other.Name == id.Name && chosen.Has(other.Group) {
			groups = append(groups, other.Group)
		}
	}
	switch {
	case !chosen.Narrows() && slices.Contains(groups, id.Group):
	case len(groups) == 1:
		id.Group = groups[0]
	case len(groups) > 1:
		return id, ambiguous(a.Objectives.o.Services(), groups)
	case len(chosen.Only) > 0:
		id.Group = chosen.Only[0]
	case chosen.Narrows():
		return id, httpkit.Fail(http.StatusNotFound, "that service is not in that group; `binnacle objectives` lists all objectives")
	}
	return id, nil
}
