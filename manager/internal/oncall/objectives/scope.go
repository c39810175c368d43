package objectives

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file finds the groups and the objective that a request means.

var scopeParams = feature.Selecting(spec.Query("unnamed", spec.Boolean, "Is the same as group=-."))

// describe names a group in an error.
func (s *Service) describe(g binnacle.Group) string { return s.o.Services().Describe(g) }

// choiceOf returns what a request selects. An unknown service or environment is an error, because an empty answer
// would look like good news.
func choiceOf(r *http.Request) (services.Choice, error) {
	unnamed, err := flagOf(r, "unnamed")
	if err != nil {
		return services.Choice{}, err
	}
	return checked(feature.Services(r), feature.Selected(r).Choice, unnamed)
}

// flagOf reads a parameter that is true or false.
func flagOf(r *http.Request, name string) (bool, error) {
	text := r.URL.Query().Get(name)
	isSet, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return false, httpkit.Fail(http.StatusBadRequest, "%s=%.40q: want true or false", name, text)
	}
	return isSet, nil
}

// choiceOfBody is choiceOf for a scope in the body of a request.
func choiceOfBody(r *http.Request, scope api.ObjectiveScope) (services.Choice, error) {
	params := url.Values{filter.Service: {scope.Service}, filter.Environment: {scope.Environment}, filter.Group: {string(scope.Group)}}
	return checked(feature.Services(r), services.ChoiceOf(params), scope.Unnamed)
}

func checked(d services.Directory, c services.Choice, unnamed bool) (services.Choice, error) {
	if unnamed && c.Groups.Only != nil {
		return c, httpkit.Fail(http.StatusBadRequest, "give either a group or unnamed, not both")
	}
	if unnamed {
		c.Groups.Only = []binnacle.Group{""}
	}
	if unknown := d.Unknown(services.Choice{Services: c.Services, Environments: c.Environments}); unknown != nil {
		return c, httpkit.Fail(http.StatusBadRequest, "%s", strings.Join(unknown, " "))
	}
	return c, nil
}

func groupsOf(r *http.Request) (filter.Groups, error) {
	choice, err := choiceOf(r)
	return feature.PresentGroups(feature.Services(r), choice), err
}

// find returns the objective that a request names. It returns that of the group default unless exactly one
// other fits, so the result need not be among those that are known.
func find(r *http.Request, known []api.ObjectiveID) (api.ObjectiveID, error) {
	id := api.ObjectiveID{Group: binnacle.DefaultGroup, Name: nameOf(r.URL.Query().Get("name"))}
	chosen, err := groupsOf(r)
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
		return id, feature.Ambiguous(feature.Services(r), groups, "objective")
	case len(chosen.Only) > 0:
		id.Group = chosen.Only[0]
	case chosen.Narrows():
		return id, httpkit.Fail(http.StatusNotFound, "no service fits all these names; `binnacle objectives` lists all objectives")
	}
	return id, nil
}
