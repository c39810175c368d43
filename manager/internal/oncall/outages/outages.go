// Package outages says for how long a service was in outage, and which part of that was planned. It stores nothing.
// Package incident has the episodes, package silences the plans, and package objectives reports both beside its counts.
package outages

import (
	"cmp"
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
	// Slow is the part of Requests that was only served late.
	Slow uint64
	// IsSilent says that no gateway has reported, and IsLasting that it has not ended.
	IsSilent, IsLasting bool
	// Planned has the windows in which it was planned. They can reach beyond it.
	Planned timerange.Spans
}

// IsOutage reports whether requests have failed, were abandoned or refused, or did not arrive, and that was critical.
func (e *Episode) IsOutage() bool {
	return e.Severity == api.Critical && (e.Kind == api.IncidentFailing || e.Kind == api.IncidentNoTraffic)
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
