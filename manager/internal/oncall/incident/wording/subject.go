package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file names what is broken, in as many words as a lock screen shows.

// maxNamesBytes bounds the two endpoints that a headline names.
const maxNamesBytes = 36

// harmed describes the requests that a headline is about.
type harmed struct {
	// quantity is such as "half of requests".
	quantity string
	// consumers counts those to which they are confined, and is 0 for all.
	consumers int
	// endpoints has the worst first.
	endpoints []harm.Subject
}

// locate sets the parts that name the harmed requests of an incident.
func (n Names) locate(w *Parts, in *api.Incident, h harmed) {
	routes := routesOf(h.endpoints)
	w.Service, w.Backend, w.Routes = "", "", ""
	if n.SeveralGroups || len(routes) == 0 {
		w.Service = n.ServiceOf(in.Groups)
	}
	w.Place = n.ofTo(h.consumers, h.endpoints, in.Groups)

	backends := n.culprits(in)
	named, count := words.And(slices.Sorted(slices.Values(routes))), len(routes)
	switch {
	case count <= 1:
	case len(backends) > 0:
		w.Backend, w.Routes = backendNames(backends), listRoutes(routes)
		named, count = words.Plural(count, "endpoint"), len(backends)
	case count > 2 || len(named) > maxNamesBytes:
		w.Routes = "also " + listRoutes(routes[1:])
		named = routes[0] + " and " + words.Plural(count-1, "more endpoint")
	}
	w.Subject = join(" ", h.quantity, whose(h.consumers))
	if named != "" {
		w.Subject += " to " + named
	}
	w.Recovery = recovery(in.Kind, cmp.Or(w.Backend, named), count)
}

// recovery says that some endpoints or backends are well again. Their name is empty for all of a service.
func recovery(kind api.IncidentKind, name string, count int) string {
	switch {
	case kind == api.IncidentNoTraffic && name == "":
		return "requests arrive again"
	case kind == api.IncidentNoTraffic:
		return "requests reach " + name + " again"
	case kind == api.IncidentSlow:
		return cmp.Or(name, "requests") + words.Agree(count, " is", " are") + " fast again"
	}
	return cmp.Or(name, "requests") + words.Agree(count, " works", " work") + " again"
}

// culprits returns the names of the backends that an incident blames, if they are few.
func (n Names) culprits(in *api.Incident) (names []binnacle.BackendID) {
	const mostNamed = 2

	for _, name := range in.BackendNames {
		names = append(names, binnacle.BackendID(name))
	}
	if names == nil {
		names = n.withAddress(in.Backends)
	}
	if len(names) > mostNamed || in.Kind == api.IncidentNoTraffic {
		return nil
	}
	return names
}

// ServiceOf returns what a brief calls some groups.
func (n Names) ServiceOf(groups []binnacle.Group) string {
	return Named(groups, "service", n.Services.NameOf)
}

// routesOf names an endpoint once, although several groups may have it.
func routesOf(endpoints []harm.Subject) (routes []string) {
	isListed := map[string]bool{}
	for _, e := range endpoints {
		if name := e.Method + " " + e.Route; !isListed[name] {
			isListed[name] = true
			routes = append(routes, name)
		}
	}
	return routes
}

// listRoutes names the first endpoints, and counts the others.
func listRoutes(routes []string) string {
	named := slices.Sorted(slices.Values(routes[:min(len(routes), harm.MaxNamed)]))
	text := strings.Join(named, ", ")
	if more := len(routes) - len(named); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func endpointNames(endpoints []harm.Subject) string {
	return Named(routesOf(endpoints), "endpoint", func(name string) string { return name })
}

// whose names some consumers, or none for 0.
func whose(consumers int) string {
	if consumers == 0 {
		return ""
	}
	return "of " + words.Agree(consumers, "one consumer", words.Plural(consumers, "consumer"))
}

// ofTo names the requests of some consumers to some endpoints of some groups, such as "to GET /orders".
func (n Names) ofTo(consumers int, endpoints []harm.Subject, groups []binnacle.Group) string {
	to := "to " + endpointNames(endpoints)
	switch {
	case len(endpoints) == 0 && consumers > 0 && !n.SeveralGroups: // The requests of a consumer that is locked out have no endpoints.
		to = ""
	case len(endpoints) == 0:
		to = "to " + n.GroupNames(groups)
	case n.SeveralGroups:
		to += " in " + n.GroupNames(groups)
	}
	return join(" ", whose(consumers), to)
}
