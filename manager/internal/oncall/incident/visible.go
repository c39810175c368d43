package incident

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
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
		list[i].Card.Harm.Who = whoIsHarmed(&list[i])
	}
	return list
}

// whoIsHarmed returns api.IncidentHarm.Who.
func whoIsHarmed(in *api.Incident) string {
	const maxNamed = 2

	if in.ConsumerCount == 0 && in.ReportedUsers > 0 {
		return "at least " + words.Plural(in.ReportedUsers, "user")
	}
	var names []string
	for _, c := range in.Consumers[:min(len(in.Consumers), maxNamed)] {
		names = append(names, c.Name)
	}
	switch others := in.ConsumerCount - len(names); {
	case others <= 0:
	case len(names) == 0:
		names = append(names, words.Plural(others, "consumer"))
	default:
		names = append(names, words.Plural(others, "other"))
	}
	return words.And(names)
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
