package requests

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// group is a dialect.Declared.
func (f *finder) group(service string) binnacle.Group {
	for _, d := range f.declared {
		if d.Service == service {
			return d.Group
		}
	}
	return ""
}

// plan extends the function plan to declared gateways. Their spans have a service instead of a
// group, and may name route and backend on a span below the request.
func (f *finder) plan() (searches, fallback []tags) {
	q := f.RequestQuery
	var services []string
	for _, d := range f.declared {
		if f.Group == "" || d.Group == f.Group {
			services = append(services, d.Service)
		}
	}
	if f.Group != "" && len(services) > 0 {
		q.Group = ""
		searches, fallback = plan(q)
		searches, fallback = with(searches, tagService, services...), with(fallback, tagService, services...)
	} else {
		searches, fallback = plan(q)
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
