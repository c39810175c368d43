package feature

import (
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// SelectionParams select services. A route that has them gets what they mean from Selected.
var SelectionParams = slices.Concat(
	Filter(filter.Service, "services, as GET /v1/services lists them"),
	Filter(filter.Environment, "environments, such as production. A hyphen stands for gateways that report none"),
	Filter(filter.Group, "groups. A hyphen stands for the group without a name"),
)

// Filter describes a parameter that may be repeated, and its exclusion. what completes "Selects".
func Filter(name, what string) []spec.Param {
	repeated := &spec.Schema{Type: "array", Items: spec.Text}
	return []spec.Param{
		spec.Query(name, repeated, "Selects "+what+"."),
		spec.Query(filter.Not+name, repeated, "Excludes what "+name+" would select."),
	}
}

// Selecting returns some parameters and then SelectionParams.
func Selecting(params ...spec.Param) []spec.Param { return slices.Concat(params, SelectionParams) }

// Selects reports whether the route has SelectionParams.
func (rt Route) Selects() bool { return slices.Contains(rt.Params, SelectionParams[0]) }

// A Selection is what the SelectionParams of a call mean. The zero value selects all.
type Selection struct {
	// Choice has the names as they were typed, and Groups what they stand for.
	Choice services.Choice
	Groups filter.Groups
	// Notices name what is unknown, or cannot be told from other services.
	Notices []api.QueryNotice
}

// Selected returns the selection of a call.
func Selected(r *http.Request) Selection { return CallOf(r.Context()).Selection }

// KeepSelected returns those items that belong to a selected service. It changes their slice.
func KeepSelected[T any](r *http.Request, items []T, groupOf func(T) binnacle.Group) []T {
	selected := Selected(r).Groups
	return slices.DeleteFunc(items, func(item T) bool { return !selected.Has(groupOf(item)) })
}

// Services returns the services that the manager knows. It reads them once for a call.
func Services(r *http.Request) services.Directory {
	if read := CallOf(r.Context()).Services; read != nil {
		return read()
	}
	return nil
}

// Namer returns Services(r).NameOf for many rows.
func Namer(r *http.Request) func(binnacle.Group) string {
	names := map[binnacle.Group]string{}
	return func(g binnacle.Group) string {
		if names[g] == "" {
			names[g] = Services(r).NameOf(g)
		}
		return names[g]
	}
}
