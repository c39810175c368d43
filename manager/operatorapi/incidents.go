package operatorapi

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Incidents finds incidents in the traffic and keeps the history of all.
type Incidents interface {
	// Current returns the incidents of the traffic that last or have just ended.
	Current() []api.Incident
	// List returns the incidents that overlap a range of time, whose ends may be zero.
	List(ctx context.Context, since, until time.Time) ([]api.Incident, error)
}

func (a *API) currentIncidents() []api.Incident {
	if a.Incidents == nil {
		return nil
	}
	return a.marked(a.Incidents.Current()...)
}

// hidesNames reports whether an incident names consumers that p may not see. The names do not tell
// their groups, so p needs the right for all groups of the incident.
func hidesNames(p access.Principal, in *api.Incident) bool {
	return len(in.Consumers) > 0 && !seesConsumers(p) && !operatesAll(p, in.Groups)
}

// operatesAll reports whether there are groups, and p operates each.
func operatesAll(p access.Principal, groups []binnacle.Group) bool {
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g binnacle.Group) bool { return !p.Operates(g) })
}

// incidentsFor returns a copy of list as p may see it.
func incidentsFor(p access.Principal, list ...api.Incident) []api.Incident {
	list = slices.Clone(list)
	for i := range list {
		if hidesNames(p, &list[i]) {
			list[i].Consumers = nil
		}
	}
	return list
}

// healthFor returns a copy of h as p may see it.
func healthFor(p access.Principal, h *api.Health) *api.Health {
	if h == nil {
		return nil
	}
	shown := *h
	shown.Attention, shown.Incidents = slices.Clone(h.Attention), incidentsFor(p, h.Incidents...)
	for i := range shown.Attention {
		if t := &shown.Attention[i]; t.Incident != nil {
			t.Incident = &incidentsFor(p, *t.Incident)[0]
		}
	}
	return &shown
}

func (a *API) handleIncidents(w http.ResponseWriter, r *http.Request) error {
	since, until, err := boundsOf(r)
	if err != nil {
		return err
	}
	var list []api.Incident
	if a.Incidents != nil {
		if list, err = a.Incidents.List(r.Context(), since, until); err != nil {
			return err
		}
	}
	return httpkit.WriteList(w, incidentsFor(principal(r.Context()), a.marked(list...)...))
}
