// Package filter parses and matches the filters of a query for traffic or requests. The store of
// traffic, the PromQL reader, the count by consumer and the search for requests all select with it.
//
// It takes each value literally. The manager's package filters first finds out what a person meant.
package filter

import (
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A Filter selects the requests that meet all its fields. The zero value selects everything.
type Filter struct {
	Group    Groups
	Node     Set[binnacle.NodeID]
	Revision Set[binnacle.Revision]
	Method   Set[string]
	Route    Routes
	Backend  Set[binnacle.BackendID]
	Status   Statuses
	Reason   Set[reason.Reason]
	Consumer Set[string]
}

// HasEndpoint reports whether f selects a method and a route.
func (f *Filter) HasEndpoint(method, route string) bool {
	return f.Method.Has(method) && f.Route.Has(method, route)
}

// A Set has the values of Only, or all values if Only is nil, except for those of Not.
type Set[T comparable] struct{ Only, Not []T }

// Is returns the set of one value. The zero value stands for all, so it takes no group; see OfGroup.
func Is[T string | binnacle.NodeID | binnacle.BackendID | binnacle.Revision | Endpoint](v T) Set[T] {
	var zero T
	if v == zero {
		return Set[T]{}
	}
	return Set[T]{Only: []T{v}}
}

// Groups selects services by their groups. Only its zero value selects all. The empty group is one like
// any other: it has the first service that has reported to a cluster.
type Groups = Set[binnacle.Group]

// OfGroup returns the set of exactly one group.
func OfGroup(g binnacle.Group) Groups { return Groups{Only: []binnacle.Group{g}} }

// Has reports whether v is in the set.
func (s Set[T]) Has(v T) bool {
	return (s.Only == nil || slices.Contains(s.Only, v)) && !slices.Contains(s.Not, v)
}

// HasFunc is Has for a thing that can match several values, such as a request with several backends.
// One excluded value excludes it.
func (s Set[T]) HasFunc(matches func(T) bool) bool {
	return (s.Only == nil || slices.ContainsFunc(s.Only, matches)) && !slices.ContainsFunc(s.Not, matches)
}

// HasAny reports whether one of some values is in the set. A set that does not narrow needs none.
func (s Set[T]) HasAny(values []T) bool { return !s.Narrows() || slices.ContainsFunc(values, s.Has) }

// Narrows reports whether the set lacks any value.
func (s Set[T]) Narrows() bool { return s.Only != nil || len(s.Not) > 0 }

// Single returns the value of a set that names exactly one, and otherwise the zero value.
func (s Set[T]) Single() (v T) {
	if len(s.Only) == 1 {
		return s.Only[0]
	}
	return v
}

// An Endpoint selects one route, or all routes that begin with a text.
type Endpoint struct {
	// Method is empty for all methods.
	Method, Route string
	IsPrefix      bool
}

// String returns e as the value of a parameter.
func (e Endpoint) String() string {
	if e.Method == "" {
		return e.Route
	}
	return e.Method + " " + e.Route
}

// Matches reports whether e selects a method and a route.
func (e Endpoint) Matches(method, route string) bool {
	return e.MatchesRoute(route) && (e.Method == "" || e.Method == method)
}

// MatchesRoute is Matches for any method.
func (e Endpoint) MatchesRoute(route string) bool {
	return route == e.Route || e.IsPrefix && strings.HasPrefix(route, e.Route)
}

// Routes is a set of endpoints.
type Routes struct{ Set[Endpoint] }

// IsRoute returns the set of the endpoints with one route. The empty route stands for all.
func IsRoute(route string) Routes { return Routes{Is(Endpoint{Route: route})} }

// Has reports whether an endpoint is in the set.
func (s Routes) Has(method, route string) bool {
	return s.HasFunc(func(e Endpoint) bool { return e.Matches(method, route) })
}

// HasRoute is Has for calls to backends, which are counted without the method of their endpoint.
func (s Routes) HasRoute(route string) bool {
	return s.HasFunc(func(e Endpoint) bool { return e.MatchesRoute(route) })
}

// A Status is a code such as 503, or a class such as 5xx. A class has the first of its codes.
type Status struct {
	Code    int
	IsClass bool
}

// String returns s as the value of a parameter.
func (s Status) String() string {
	if s.IsClass {
		return strconv.Itoa(s.Code/100) + "xx"
	}
	return strconv.Itoa(s.Code)
}

// Statuses is a set of status codes.
type Statuses struct{ Set[Status] }

// Has reports whether a code is in the set.
func (s Statuses) Has(code int) bool {
	return s.HasFunc(func(want Status) bool { return code == want.Code || want.IsClass && code/100 == want.Code/100 })
}
