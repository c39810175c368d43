package silences

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// This file reads the names of services, environments, endpoints and kinds as people type them.

// These names have a meaning beyond the label of an alert.
const (
	labelService     = filter.Service
	labelEnvironment = filter.Environment
	labelEndpoint    = "endpoint"
	labelKind        = "kind"
	labelBackend     = "backend"
	labelNode        = "node"
)

// aspects has the aspect of harm that a matcher's name stands for.
var aspects = map[string]string{
	labelService: labelService, "service_name": labelService,
	labelEnvironment: labelEnvironment, "env": labelEnvironment, "deploy_env": labelEnvironment,
	labelEndpoint: labelEndpoint, "route": labelEndpoint, "path": labelEndpoint,
	labelKind: labelKind,
}

// kindWords has the words for each kind of harm. The first is its name in the API.
var kindWords = [][]string{
	{string(api.IncidentFailing), "failed", "failure", "failures", "error", "errors"},
	{string(api.IncidentSlow), "slowness", "latency"},
	{string(api.IncidentNoTraffic), "no-traffic", "no traffic", "missing", "silent"},
	{string(api.IncidentBurn), "budget"},
	{string(api.IncidentAlert)},
	{string(api.IncidentOther)},
}

// A matcher is a compiled api.Matcher.
type matcher struct {
	Name, Value string
	Type        labels.MatchType
	// names is Matches without the negation.
	names func(string) bool
	// aspect is empty for a plain label.
	aspect string
	// routes has the endpoints that served a concrete path when the silence was made.
	routes []string
}

// Matches reports whether the matcher fits the value of a label.
func (m *matcher) Matches(value string) bool { return m.names(value) != m.isNegative() }

func (m *matcher) isNegative() bool {
	return m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp
}

func (m *matcher) isLiteral() bool {
	return m.Type == labels.MatchEqual || m.Type == labels.MatchNotEqual
}

func (m *matcher) isOfService() bool { return m.aspect == labelService || m.aspect == labelEnvironment }

// fitsAll reports whether a matcher fits each of some values, of which there must be one. names reports whether its
// text names a value.
func fitsAll[T any](m *matcher, values []T, names func(T) bool) bool {
	return len(values) > 0 && !slices.ContainsFunc(values, func(v T) bool { return names(v) == m.isNegative() })
}

// namesEndpoint takes a route with or without its method, a prefix that ends in an asterisk, and any spelling of
// the route's parameters.
func (m *matcher) namesEndpoint(e api.IncidentEndpoint) bool {
	if !m.isLiteral() {
		return m.names(e.Route) || m.names(e.Method+" "+e.Route)
	}
	names := func(text string) bool {
		typed := filter.ParseEndpoint(strings.TrimSpace(text), false)
		typed.Route, typed.IsPrefix = strings.CutSuffix(shapeOf(typed.Route), "*")
		return typed.Matches(e.Method, shapeOf(e.Route))
	}
	return names(m.Value) || slices.ContainsFunc(m.routes, names)
}

// shapeOf returns a route without the names of its parameters.
func shapeOf(route string) string {
	if routing.IsWildcard(route) || !strings.ContainsAny(route, "{:") {
		return route
	}
	return importance.ShapeOf(route)
}

func (m *matcher) namesKind(kind api.IncidentKind) bool {
	return slices.ContainsFunc(kindWords, func(words []string) bool {
		if words[0] != string(kind) {
			return false
		}
		return m.names(words[0]) || slices.ContainsFunc(words, m.namesWord)
	})
}

// namesWord leaves other words to literal values, because a pattern could fit them by chance.
func (m *matcher) namesWord(word string) bool {
	return m.isLiteral() && strings.EqualFold(m.Value, word)
}

// choiceOf returns what one matcher of a service or an environment chooses.
func (m *matcher) choiceOf(d services.Directory) services.Choice {
	names := []string{m.Value}
	if !m.isLiteral() {
		known := d.Services()
		if m.aspect == labelEnvironment {
			known = append(d.Environments(), "")
		}
		names = slices.DeleteFunc(append([]string{}, known...), func(name string) bool { return !m.names(name) })
	}
	set := filter.Set[string]{Only: names}
	if m.isNegative() {
		set = filter.Set[string]{Not: names}
	}
	if m.aspect == labelEnvironment {
		return services.Choice{Environments: set}
	}
	return services.Choice{Services: set}
}
