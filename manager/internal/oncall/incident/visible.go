package incident

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// HidesNames reports whether an incident names consumers that p may not see. The names do not tell
// their groups, so p needs the right for all groups of the incident.
func HidesNames(p access.Principal, in *api.Incident) bool {
	return (len(in.Consumers) > 0 || in.CausedBy != "") && !feature.SeesConsumers(p) && !feature.OperatesAll(p, in.Groups)
}

// incidentsFor returns a copy of list as p may see it.
func incidentsFor(p access.Principal, list ...api.Incident) []api.Incident {
	list = slices.Clone(list)
	for i := range list {
		if HidesNames(p, &list[i]) {
			list[i].Consumers, list[i].CausedBy = nil, ""
		}
	}
	return list
}

// HealthFor returns a copy of h as p may see it.
func HealthFor(p access.Principal, h *api.Health) *api.Health {
	if h == nil {
		return nil
	}
	shown := *h
	shown.Attention = slices.Clone(h.Attention)
	shown.Incidents = incidentsFor(p, h.Incidents...)
	for i := range shown.Attention {
		if t := &shown.Attention[i]; t.Incident != nil {
			t.Incident = &incidentsFor(p, *t.Incident)[0]
		}
	}
	return &shown
}
