package marking

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

// This file says what a mark fits, and why it has no effect.

// maxListed bounds the endpoints of a mark, and the incidents of a trial.
const maxListed = 20

// A describer has what the caller of one request may know.
type describer struct {
	filters.Known
	services  services.Directory
	endpoints func() map[binnacle.Group][]api.IncidentEndpoint
	backends  func() []string
	means     func(g binnacle.Group, typed string, id binnacle.BackendID) bool
	names     *backendnames.Directory
}

func (a API) describer(ctx context.Context) describer {
	d := describer{Known: a.Known(ctx), services: a.Marks.o.Services(), means: a.Marks.tableOf(nil).Means}
	d.names = a.Marks.o.Backends()
	d.backends = sync.OnceValue(d.Backends)
	d.endpoints = sync.OnceValue(func() map[binnacle.Group][]api.IncidentEndpoint {
		heirs := d.services.Heirs()
		byGroup := map[binnacle.Group][]api.IncidentEndpoint{}
		for _, e := range d.Endpoints() {
			byGroup[heirs.Of(e.Group)] = append(byGroup[heirs.Of(e.Group)], e)
		}
		return byGroup
	})
	return d
}

func (d describer) describe(r record) api.Mark {
	m := api.Mark{
		Group: r.Group, Service: d.services.NameOf(r.Group), Route: r.Route, Backend: r.Backend, Level: r.Level,
		FromFlag: r.isFlag, By: r.By, At: r.At, Version: r.version(),
	}
	fitting := namesOf(r.Among(d.endpoints()[r.Group]))
	m.Endpoints, m.EndpointCount = fitting[:min(len(fitting), maxListed)], len(fitting)
	if len(fitting) == 0 {
		m.Warnings = append(m.Warnings, "It fits no endpoint that "+d.services.Describe(r.Group)+" is known to have."+d.suggest(r))
	}
	isMeant := func(id string) bool { return d.means(r.Group, r.Backend, binnacle.BackendID(id)) }
	if r.Backend != "" && !slices.ContainsFunc(d.backends(), isMeant) {
		m.Warnings = append(m.Warnings, d.whyNoBackend(r.Backend))
	}
	return m
}

// whyNoBackend says why no counted backend is the one that a mark names.
func (d describer) whyNoBackend(typed string) string {
	for _, id := range append([]binnacle.BackendID{binnacle.BackendID(typed)}, d.names.HostsOf(typed)...) {
		if host, _ := id.Split(); slices.Contains(d.backends(), host) {
			return "A stock KrakenD counts all ports of " + host + " together, so the part of " + typed +
				" cannot be told from the others. Give it a host name of its own, or mark " + host + "."
		}
	}
	return "No backend has the name or the host " + typed + "." + services.Offer("backend", slices.Concat(d.names.Names(), d.backends()))
}

// suggest returns a sentence with the endpoint that a mark may mean, or "". It begins with a space.
func (d describer) suggest(r record) string {
	own := d.endpoints()[r.Group]
	for _, serving := range d.Interpret(r.Route) {
		if importance.At(serving, "").Among(own) != nil {
			return " Did you mean " + serving + "?"
		}
	}
	names := namesOf(own)
	for i := 0; strings.HasPrefix(r.Route, "/") && i < len(names); i++ {
		_, names[i], _ = strings.Cut(names[i], " ")
	}
	if nearest := words.Nearest(r.Route, slices.Values(names)); nearest != "" {
		return " Did you mean " + nearest + "?"
	}
	return ""
}

func namesOf(endpoints []api.IncidentEndpoint) (names []string) {
	for _, e := range endpoints {
		names = append(names, e.Method+" "+e.Route)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// withoutService returns the marks of the flags that choose no service.
func (a API) withoutService() (marks []api.Mark) {
	d := a.Marks.o.Services()
	for _, f := range a.Marks.flags {
		if len(objects.GroupsOf(d, f.choice)) == 0 {
			why := "No gateway of its service has reported: --mark " + words.Argument(f.text) + "." + services.Offer("service", d.Strings())
			marks = append(marks, api.Mark{Route: f.Route, Backend: f.Backend, Level: f.Level, FromFlag: true, Warnings: []string{why}})
		}
	}
	return marks
}
