package filters

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file resolves the services, environments and groups of all calls that select some.

// Selecting returns the handler of a route, which can then use feature.Selected and feature.Services.
func (c *Catalog) Selecting(rt feature.Route) httpkit.HandlerFunc {
	selects := rt.Selects()
	return func(w http.ResponseWriter, r *http.Request) (err error) {
		call := feature.CallOf(r.Context())
		r = r.WithContext(feature.WithCall(r.Context(), call))
		call.Services = sync.OnceValue(c.directory)
		if selects {
			if call.Selection, err = c.selectionOf(r); err != nil {
				return err
			}
			w.Header().Set(api.HeaderSelected, "true")
		}
		return rt.Handler.Serve(w, r)
	}
}

func (c *Catalog) selectionOf(r *http.Request) (s feature.Selection, _ error) {
	params := r.URL.Query()
	if err := checkCount(params, feature.SelectionParams); err != nil {
		return s, err
	}
	s.Choice = services.ChoiceOf(params)
	if !s.Choice.HasNames() && !s.Choice.Groups.Narrows() {
		return s, nil
	}
	d := feature.Services(r)
	s.Groups = d.Resolve(s.Choice)
	if feature.Caller(r.Context()).Role < access.Viewer { // A single right does not include the names of services.
		return s, nil
	}
	s.Notices = d.Notices(s.Choice)
	for not, g := range values(s.Choice.Groups) {
		if d.Of(g) != nil || c.hasTraffic(g) {
			continue
		}
		notices, err := feature.Search(r, func(ctx context.Context) ([]api.QueryNotice, error) {
			since, until, _ := feature.Bounds(r) // The handler refuses an invalid range.
			return c.newResolver(ctx, since, until).checkGroup(not+filter.Group, g, d), nil
		})
		if err != nil {
			return s, err
		}
		s.Notices = append(s.Notices, notices...)
	}
	return s, nil
}

// directory leaves out the former groups without traffic, which would only widen queries.
func (c *Catalog) directory() services.Directory {
	if c.Services == nil {
		return nil
	}
	d := slices.Clone(c.Services())
	for i, m := range d {
		isIdle := func(g binnacle.Group) bool { return d.Of(g) == nil && !c.hasTraffic(g) }
		d[i].Former = slices.DeleteFunc(slices.Clone(m.Former), isIdle)
	}
	return d
}

func (c *Catalog) hasTraffic(g binnacle.Group) bool {
	store := tally.Reader{Metrics: c.Metrics}.Store()
	return store != nil && hasKey(store.SeenSenders(), func(k tally.Key) bool { return k.Group == g })
}

// checkGroup returns the notice of a group that is unknown. People take a service for its group.
func (r *resolver) checkGroup(parameter string, g binnacle.Group, d services.Directory) []api.QueryNotice {
	known := r.groups().all()
	if slices.Contains(known, string(g)) {
		return nil
	}
	text := filter.GroupText(g)
	r.unknown(parameter, filter.Group, text, func() string { return words.Nearest(bareName(text), slices.Values(known)) })
	n := &r.Notices[0]
	if d.HasService(text) {
		n.Text += " A service has that name: select it as a service."
	} else {
		n.Text += services.Offer("service", d.Strings())
	}
	return r.Notices
}

// Feature declares the route that lists the services.
func (c *Catalog) Feature() feature.Feature {
	return feature.Feature{Name: "services", Routes: []feature.Route{{
		Pattern: "GET /v1/services", Role: access.Viewer,
		ID: "listServices", Tag: "traffic", Summary: "List the services and environments, with their groups", Command: "services",
		Params:  feature.SelectionParams,
		Handler: feature.OK(listServices),
	}}}
}

func listServices(r *http.Request) (api.ServiceList, error) {
	d := feature.Services(r)
	selected := feature.Selected(r)
	list := api.ServiceList{Items: []api.ServiceMember{}}
	list.Notices = append(unknownParams(r.URL.Query(), feature.SelectionParams), selected.Notices...)
	for _, m := range d.Select(selected.Choice).Members {
		item := api.ServiceMember{Service: m.Service, QualifiedService: m.Qualified, Environment: m.Environment, Group: m.Group, Gone: m.IsGone}
		item.DisplayName = d.NameOf(m.Group)
		if heir, isFormer := d.Heirs()[m.Group]; isFormer {
			item.RenamedTo = &heir
		}
		list.Items = append(list.Items, item)
	}
	return list, nil
}
