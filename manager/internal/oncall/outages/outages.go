// Package outages says for how long a service was in outage, and which part of that was planned. It stores nothing.
// Package incident has the episodes, package silences the plans, and package objectives reports both beside its counts.
package outages

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// An Episode is harm with one cause in one group.
type Episode struct {
	// Incident has the id, key, title and times of the whole incident. Its other fields are those of the episode.
	api.Incident
	// OwnTitle is the title of the episode without its service, and Harm the kind that this names.
	OwnTitle string
	Harm     api.HarmKind
	Group    binnacle.Group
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

// IsOptional reports whether a mark has kept it from being critical, or has lowered it.
func (e *Episode) IsOptional() bool { return e.Marked.Level == api.MarkOptional }

// IsCritical reports whether it was, by what the team has marked.
func (e *Episode) IsCritical() bool {
	return e.Severity == api.Critical && !e.IsOptional() && !e.IsUsual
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
	var all, unplanned, seen, needed []timerange.Span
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
		if !e.IsOptional() {
			needed = append(needed, own...)
		}
	}
	// Any outage must show, however short it was.
	seconds := func(spans []timerange.Span) float64 {
		return (timerange.Union(spans...).Length() + time.Second - 1).Truncate(time.Second).Seconds()
	}
	total := seconds(all)
	return api.Outage{Seconds: total, Planned: total - seconds(unplanned), Silent: total - seconds(seen), Optional: total - seconds(needed)}
}

// Compare orders the worse of two incidents first. It is the one ranking of all reports. Unplanned critical incidents
// come first, by their harm at the endpoints that are not optional. The others follow by their unplanned time in outage
// and harm to requests, and planned ones come last.
func Compare(a, b api.HarmfulIncident) int {
	// needed returns the figures of a critical incident without its planned and optional parts, which can overlap.
	needed := func(in api.HarmfulIncident) []float64 {
		if !in.Critical || in.IsPlanned() {
			return nil
		}
		return []float64{
			in.Outage.Seconds - max(in.Outage.Planned, in.Outage.Optional),
			float64(in.Failed - max(in.PlannedFailed, in.OptionalFailed)),
			float64(in.Slow),
		}
	}
	return cmp.Or(
		slices.Compare(needed(b), needed(a)),
		cmp.Compare(b.Outage.Unplanned(), a.Outage.Unplanned()),
		cmp.Compare(b.Failed-b.PlannedFailed, a.Failed-a.PlannedFailed),
		cmp.Compare(b.Outage.Seconds, a.Outage.Seconds),
		cmp.Compare(b.Failed+b.Uncounted, a.Failed+a.Uncounted),
		a.Since.Compare(b.Since),
	)
}

// TitleOf returns a title for the sum of some episodes of one incident. The incident's own title names only its worst
// harm, so it does not do if they have several kinds, or if only some are optional or planned.
func TitleOf(episodes []Episode) string {
	const mostNamed = 3

	type sort struct {
		harm                  api.HarmKind
		isOptional, isPlanned bool
	}
	isUnplanned := map[string]bool{}
	for _, e := range episodes {
		isUnplanned[e.OwnTitle] = isUnplanned[e.OwnTitle] || len(e.Spans.Without(e.Planned...)) > 0
	}
	leads := func(e Episode) bool { return e.IsCritical() && isUnplanned[e.OwnTitle] }
	worstFirst := slices.SortedStableFunc(slices.Values(episodes), func(a, b Episode) int {
		switch {
		case leads(a) == leads(b):
			return cmp.Compare(b.Requests, a.Requests)
		case leads(a):
			return -1
		}
		return 1
	})
	var titles []string
	isNamed, others := map[sort]bool{}, map[string]bool{}
	for _, e := range worstFirst {
		s, title := sort{e.Harm, e.IsOptional(), !isUnplanned[e.OwnTitle]}, e.OwnTitle
		if s.isOptional {
			title += " (optional)"
		}
		if s.isPlanned {
			title += " (planned)"
		}
		switch {
		case slices.Contains(titles, title):
		case isNamed[s] || len(titles) == mostNamed:
			others[title] = true
		default:
			isNamed[s], titles = true, append(titles, title)
		}
	}
	// The title of an incident that lasts leaves out what has ended.
	if len(titles) == 1 && (len(others) == 0 || !episodes[0].Until.IsZero()) {
		return episodes[0].Title
	}
	if len(others) > 0 {
		titles = append(titles, "and "+words.Plural(len(others), "more problem"))
	}
	return strings.Join(titles, "; ")
}
