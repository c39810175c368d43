package history

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file leads from the counts of a record to their requests.

// Select returns a count of a record with what selects its requests. An empty kind stands for all that spans show. The
// first episode is 1, and 0 stands for all. nameOf returns the consumer of a digest, or "". It may be nil.
func (r *Record) Select(kind api.HarmKind, episode int, nameOf func(digest string) string) harmfilter.Selected {
	// A request has begun at most so long before its end, apart from the time that slow ones take.
	const longestRequest = time.Minute

	counted, parts := r, r.AllParts()
	if episode > len(parts) {
		return harmfilter.Selected{}
	}
	if episode > 0 {
		parts = parts[episode-1 : episode]
		counted = &parts[0]
	}
	s := harmfilter.Selected{HarmCount: counted.countOf(kind)}
	if counted.CountsByKind()[api.HarmSlow] > 0 {
		s.Certainty = cmp.Or(s.Certainty, r.CountsByKind().CertaintyOf(kind))
	}
	var lasts bool
	for i := range parts {
		p := &parts[i]
		took := longestRequest + time.Duration(harm.DurationNoise*p.Size.Seconds)*time.Second
		for _, one := range p.selections(kind) {
			one.Filters = one.Filters.With(filter.Group, filter.GroupText(r.Group))
			if nameOf != nil {
				one.Consumers = p.consumerFilters(nameOf)
			}
			s.Since = timerange.EarlierSet(s.Since, one.Since.Add(-took))
			s.Until = timerange.Later(s.Until, one.Until)
			if p.Until.IsZero() {
				one.Until = time.Time{}
				lasts = true
			}
			s.Any = append(s.Any, one)
		}
	}
	if lasts {
		s.Until = time.Time{}
	}
	return s
}

// countOf returns the count of one kind, or of all that spans show for "".
func (r *Record) countOf(kind api.HarmKind) api.HarmCount {
	var n uint64
	for own, count := range r.CountsByKind() {
		if own == kind || (kind == "" && harmfilter.IsTraced(own)) {
			n += count
		}
	}
	return api.NewHarmCount(kind, n, api.CertaintyOf(r.Estimated, r.AtLeast))
}

// selections returns those of an episode for one kind, or for all.
func (r *Record) selections(kind api.HarmKind) (all []harmfilter.Selection) {
	counts := r.CountsByKind()
	for _, own := range counts.Kinds() {
		if !harmfilter.IsTraced(own) || (kind != "" && own != kind) {
			continue
		}
		stored := slices.DeleteFunc(slices.Clone(r.Selections), func(s harmfilter.Selection) bool { return s.Kind != own })
		if len(stored) == 0 {
			stored = append(stored, r.selectionBySentence(own))
		}
		all = append(all, stored...)
	}
	return all
}

// selectionBySentence selects by what an episode says. That serves for estimates, and for the records of versions up to 0.9.
func (r *Record) selectionBySentence(kind api.HarmKind) harmfilter.Selection {
	s := harmfilter.Selection{Kind: kind, Since: r.Since.Add(-harm.ExportInterval)}
	if !r.Until.IsZero() {
		s.Until = r.Until.Add(harm.ExportInterval)
	}
	isUnrouted := r.Reason == string(reason.NoRoute)
	for _, scope := range r.Scopes {
		isUnrouted = isUnrouted || scope.Symptom.Reason == reason.NoRoute
		if kind == api.HarmRejected && harm.KindOf(scope.Symptom.Status, scope.Symptom.Reason) == kind {
			s.Filters = s.Filters.With(filter.Reason, string(scope.Symptom.Reason))
		}
	}
	if !isUnrouted && len(r.Endpoints) >= r.EndpointCount {
		for _, at := range r.Endpoints {
			s.Filters = s.Filters.With(filter.Route, filter.Endpoint{Method: at.Method, Route: at.Route}.String())
		}
	}
	if len(r.Nodes) < harm.MaxListed {
		for _, id := range r.Nodes {
			s.Filters = s.Filters.With(filter.Node, string(id))
		}
	}
	if examples, err := url.Parse(r.Examples); err == nil && kind == api.HarmSlow {
		least, _ := time.ParseDuration(examples.Query().Get("min")) // Only the links of other gateways than nodes have it.
		s.SlowerThan = least.Seconds()
	}
	return s
}

// consumerFilters leaves out the flooder of an episode, or selects the consumers to which it is confined.
func (r *Record) consumerFilters(nameOf func(digest string) string) (f api.Filters) {
	if r.Flooder != "" {
		return f.With(filter.Not+filter.Consumer, nameOf(r.Flooder))
	}
	for _, scope := range r.Scopes {
		if scope.Place.Consumer == "" || nameOf(scope.Place.Consumer) == "" {
			return ""
		}
		f = f.With(filter.Consumer, nameOf(scope.Place.Consumer))
	}
	return f
}

// linkedCount returns the count of Select with the path that lists its requests.
func (r *Record) linkedCount(kind api.HarmKind, episode int) api.HarmCount {
	s := r.Select(kind, episode, nil)
	if r.ID == "" || len(s.Any) == 0 {
		return s.HarmCount
	}
	query := url.Values{"incident": {r.ID}, filter.Group: {filter.GroupText(r.Group)}, "since": {s.Since.UTC().Format(time.RFC3339)}}
	if !s.Until.IsZero() {
		query.Set("until", s.Until.Add(time.Second-1).UTC().Format(time.RFC3339))
	}
	if kind != "" {
		query.Set("harm", string(kind))
	}
	if episode > 0 {
		query.Set("episode", strconv.Itoa(episode))
	}
	s.Link = "/requests?" + query.Encode()
	return s.HarmCount
}

// linkedCounts returns one for each kind of some counts.
func (r *Record) linkedCounts(counts api.HarmCounts, episode int) (all []api.HarmCount) {
	for _, kind := range counts.Kinds() {
		all = append(all, r.linkedCount(kind, episode))
	}
	return all
}
