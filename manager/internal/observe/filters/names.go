package filters

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Known lists the names that one caller may see, for features that check what a person has typed. It reads the
// endpoints once, when they are first needed. It is not safe for concurrent use.
type Known struct {
	r       *resolver
	routers func() routers
}

// Known returns the names that the caller of ctx may see.
func (c *Catalog) Known(ctx context.Context) Known {
	r := c.newResolver(ctx, time.Time{}, time.Time{})
	return Known{r, sync.OnceValue(r.readRouters)}
}

// Groups returns the names of the groups in order. The empty one is among them if it has had traffic.
func (k Known) Groups() []string { return k.r.groups().all() }

// Backends returns the backends in order.
func (k Known) Backends() []string { return withoutEmpty(k.r.backends().all()) }

// Nodes returns the names of the nodes, and the ids of all other gateways, in order.
func (k Known) Nodes() []string {
	var names []string
	for _, n := range k.r.allNodes() {
		if n.Managed {
			names = append(names, n.Name)
		} else {
			names = append(names, string(n.ID))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Endpoints returns those of all groups, in no order.
func (k Known) Endpoints() (all []api.IncidentEndpoint) {
	for id, routes := range k.routers() {
		for route := range routes {
			all = append(all, api.IncidentEndpoint{Group: id.group, Method: id.method, Route: route})
		}
	}
	return all
}

// Interpret returns the endpoints that serve a concrete path or a URL, which may begin with a method. A prefix ends
// in an asterisk. The catch-all is left out, because it serves every misspelled path too.
func (k Known) Interpret(text string) (endpoints []string) {
	typed := filter.ParseEndpoint(text, false)
	for _, e := range k.routers().interpret(typed, filter.Is(typed.Method)) {
		switch {
		case e.IsPrefix:
			endpoints = append(endpoints, e.String()+"*")
		case e.Route != routing.CatchAllPath:
			endpoints = append(endpoints, e.String())
		}
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints)
}

// all returns the values of a dimension in order.
func (d dimension) all() []string {
	names := d.others()
	for k := range d.stored {
		names = append(names, d.of(k))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func withoutEmpty(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
