package health

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// Of says how the cluster is.
func Of(s *Seen) *api.Health {
	troubles := Troubles(s)
	incidents := slices.DeleteFunc(slices.Clone(s.Incidents), func(in api.Incident) bool { return !needsAttention(&in) })
	// One without a line of its own is that of a failed rollout, and comes first.
	place := func(in api.Incident) int {
		return slices.IndexFunc(troubles, func(t api.Trouble) bool { return t.Key == in.Key })
	}
	slices.SortStableFunc(incidents, func(a, b api.Incident) int { return place(a) - place(b) })
	return &api.Health{Summary: Summary(s, troubles), Attention: troubles, Incidents: incidents}
}
