package thresholds

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// A Subject says which requests a threshold is about. It is plain data.
type Subject struct {
	group  binnacle.Group
	filter filter.Filter
	// routes has the endpoints that its filters name, and of is that of its condition.
	routes []filter.Endpoint
	of     string
}

// Subjects returns those of some alerts, by the ids of their thresholds.
func (s *Service) Subjects(alerts []api.Alert) map[string]Subject {
	judged := *s.judged.Load()
	all := map[string]Subject{}
	for _, a := range alerts {
		if w, exists := judged[a.Labels[alerting.LabelThreshold]]; exists {
			all[w.ID] = Subject{w.Group, w.filter, w.routes(), w.Condition.Of}
		}
	}
	return all
}

// IsAmong reports whether the requests that make it fire are among those that an incident harms at some endpoints.
// The zero value is not.
func (s Subject) IsAmong(harmed []api.IncidentEndpoint) bool {
	if s.filter.Status.Narrows() || s.filter.Reason.Narrows() {
		return false
	}
	harmed = slices.DeleteFunc(slices.Clone(harmed), func(e api.IncidentEndpoint) bool {
		return e.Group != s.group || !s.filter.HasEndpoint(e.Method, e.Route)
	})
	isUnharmed := func(named filter.Endpoint) bool {
		return named.IsPrefix || !slices.ContainsFunc(harmed, func(e api.IncidentEndpoint) bool { return named.Matches(e.Method, e.Route) })
	}
	switch {
	case s.of == "failed", strings.HasPrefix(s.of, "5"):
		return len(harmed) > 0
	case s.of == "", s.of == "served": // Other endpoints could be the cause.
		return len(s.routes) > 0 && !slices.ContainsFunc(s.routes, isUnharmed)
	}
	return false
}
