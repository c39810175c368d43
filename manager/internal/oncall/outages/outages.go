// Package outages says for how long a service was in outage, and which part of that was planned. It stores nothing.
// Package incident has the episodes, package silences the plans, and package objectives reports both beside its counts.
package outages

import (
	"cmp"
	"maps"
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// An Episode is harm with one cause in one group.
type Episode struct {
	// Incident has the id, key and times of the whole incident. Its other fields are those of the episode.
	api.Incident
	Group binnacle.Group
	// Spans has its time without its pauses. It is not empty.
	Spans timerange.Spans
	// AtEndpoints counts its requests at each of Endpoints. It is nil unless the store has counted them.
	AtEndpoints []uint64
	// IsSilent says that no gateway has reported, and IsLasting that it has not ended.
	IsSilent, IsLasting bool
	// IsUsual says that it is missing traffic which somebody has declared usual.
	IsUsual bool
	// Planned has the windows in which it was planned. They can reach beyond it.
	Planned timerange.Spans
}

// IsOutage reports whether requests have failed, were abandoned or refused, or did not arrive, and that was critical
// without marks.
func (e *Episode) IsOutage() bool {
	return cmp.Or(e.Marked.Without, e.Severity) == api.Critical && (e.Kind == api.IncidentFailing || e.Kind == api.IncidentNoTraffic) && !e.IsUsual
}

// ByEndpoint returns a part of an episode for each endpoint, and one for all that it does not list. Without counts by
// endpoint, the episode is the only part.
func (e Episode) ByEndpoint() (parts []Episode) {
	if len(e.AtEndpoints) != len(e.Endpoints) || e.EndpointCount <= 1 {
		return []Episode{e}
	}
	rest := e
	rest.Endpoints, rest.AtEndpoints, rest.EndpointCount = nil, []uint64{}, e.EndpointCount-len(e.Endpoints)
	rest.Counts = maps.Clone(e.Counts)
	for i, n := range e.AtEndpoints {
		part := e
		part.Endpoints, part.AtEndpoints, part.EndpointCount = e.Endpoints[i:i+1], e.AtEndpoints[i:i+1], 1
		part.Counts = api.HarmCounts{}
		share := min(float64(n)/float64(max(rest.Counts.Total(), 1)), 1)
		if i == len(e.Endpoints)-1 && rest.EndpointCount <= 0 {
			share = 1
		}
		for kind, left := range rest.Counts {
			part.Counts[kind] = uint64(math.Round(share * float64(left)))
			rest.Counts[kind] -= part.Counts[kind]
		}
		part.Requests = part.Counts.Total()
		parts = append(parts, part)
	}
	rest.Requests = rest.Counts.Total()
	if rest.EndpointCount > 0 {
		parts = append(parts, rest)
	}
	return parts
}

// Sum returns the time in outage of some episodes within a range. Overlaps count once, and as unplanned if any of
// them is.
func Sum(episodes []Episode, within timerange.Span) api.Outage {
	var all, unplanned, seen []timerange.Span
	for i := range episodes {
		e := &episodes[i]
		if !e.IsOutage() {
			continue
		}
		own := e.Spans.Within(within)
		all = append(all, own...)
		unplanned = append(unplanned, own.Without(e.Planned...)...)
		if !e.IsSilent {
			seen = append(seen, own...)
		}
	}
	// Any outage must show, however short it was.
	seconds := func(spans []timerange.Span) float64 {
		return (timerange.Union(spans...).Length() + time.Second - 1).Truncate(time.Second).Seconds()
	}
	total := seconds(all)
	return api.Outage{Seconds: total, Planned: total - seconds(unplanned), Silent: total - seconds(seen)}
}

// Compare orders the worse of two incidents first. It is the one ranking of all reports: by unplanned time in outage,
// then by unplanned harm to requests. Planned incidents follow.
func Compare(a, b api.HarmfulIncident) int {
	return cmp.Or(
		cmp.Compare(b.Outage.Unplanned(), a.Outage.Unplanned()),
		cmp.Compare(b.Failed-b.PlannedFailed, a.Failed-a.PlannedFailed),
		cmp.Compare(b.Outage.Seconds, a.Outage.Seconds),
		cmp.Compare(b.Failed+b.Uncounted, a.Failed+a.Uncounted),
		a.Since.Compare(b.Since),
	)
}
