package requests

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// groupOf returns the declared or derived group of some gateways, or "".
func (f *finder) groupOf(of identity.Service, isGateway bool) binnacle.Group {
	group := f.declaredGroup(of.Name)
	if group == "" && !isGateway {
		return ""
	}
	for _, d := range slices.Backward(f.declared) {
		switch {
		case d.Service != of.Name || d.Position != api.PositionDerived || d.Environment != of.Environment:
		case d.Namespace == cmp.Or(of.Namespace, identity.NoNamespace):
			return d.Group
		case d.Namespace == "": // It holds the name.
			group = d.Group
		}
	}
	return group
}

// declaredGroup returns the group with which a service was declared, or "". Its other environments have derived ones.
func (f *finder) declaredGroup(service string) binnacle.Group {
	for _, d := range f.declared {
		if d.Service == service && d.Position != api.PositionDerived {
			return d.Group
		}
	}
	return ""
}

// servicesOf returns the services of a group of unmanaged gateways. The empty group stands for all that f selects.
func (f *finder) servicesOf(g binnacle.Group) (services []string) {
	for _, d := range f.declared {
		isSelected := g == d.Group || (g == "" && f.declaredGroup(d.Service) != "") // A search among all finds the others anyway.
		if isSelected && f.filter.Group.Has(d.Group) && !slices.Contains(services, d.Service) {
			services = append(services, d.Service)
		}
	}
	return services
}

// plan extends the function plan to declared gateways. Their spans have a service instead of a
// group, may use older names, and may name route and backend on a span below the request.
func (f *finder) plan(q api.RequestQuery) (searches, fallback []tags) {
	services := f.servicesOf(q.Group)
	if q.Group != "" && len(services) > 0 {
		q.Group = ""
		searches, fallback = plan(q)
		searches, fallback = with(searches, tagService, services...), with(fallback, tagService, services...)
	} else {
		searches, fallback = plan(q)
	}
	searches = append(searches, with(respelled(searches), tagService, services...)...)
	fallback = append(fallback, with(respelled(fallback), tagService, services...)...)
	if q.Path != "" {
		// A span may have its path only within a whole URL, which no search by equality finds.
		anyPath := q
		anyPath.Path = ""
		anyPath.Group = ""
		wider, _ := plan(anyPath)
		fallback = append(fallback, with(slices.Concat(ofAnyProduct(wider), respelled(wider)), tagService, services...)...)
	}
	ofServices := with([]tags{{}}, tagService, services...)
	for _, d := range dialect.Products {
		switch {
		case d.SpanRoute == "":
		case q.Route != "":
			searches = slices.Concat(searches, with(ofServices, d.SpanRoute, q.Route), with(ofServices, d.SpanBackend, q.Route))
		case q.Backend != "":
			searches = append(searches, with(ofServices, d.SpanBackend, string(q.Backend))...)
		}
	}
	return searches, fallback
}

// ofAnyProduct returns the searches without those for attributes that only Binnacle's gateway sets.
func ofAnyProduct(searches []tags) []tags {
	return slices.DeleteFunc(slices.Clone(searches), func(t tags) bool {
		for name := range t {
			if strings.HasPrefix(name, "binnacle.") {
				return true
			}
		}
		return false
	})
}

// respelled returns the searches that find the same requests under the other names of their attributes. They are for any service.
func respelled(searches []tags) (out []tags) {
	add := func(t tags) {
		delete(t, tagService)
		if !slices.ContainsFunc(out, func(known tags) bool { return maps.Equal(known, t) }) {
			out = append(out, t)
		}
	}
	for _, t := range ofAnyProduct(searches) {
		// A sender uses either today's names or those before the HTTP conventions became stable.
		older := maps.Clone(t)
		for _, a := range []conventions.Attribute{
			conventions.Method, conventions.Status, conventions.Path, conventions.URL, conventions.Client, conventions.ServerAddress, conventions.ServerPort,
		} {
			rename(older, a.Current(), a[1])
		}
		if !maps.Equal(older, t) {
			add(older)
		}
		if _, ok := t[attrRequestID]; ok {
			for _, name := range conventions.RequestID[1:] {
				other := maps.Clone(older)
				rename(other, attrRequestID, name)
				add(other)
			}
		}
	}
	return out
}

// rename gives a tag another name, if the search has it.
func rename(t tags, from, to string) {
	if value, ok := t[from]; ok {
		delete(t, from)
		t[to] = value
	}
}
