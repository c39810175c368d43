package history

import (
	"cmp"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// GroupSuffix ends the key of a group's incident if another group has the same cause.
func GroupSuffix(g binnacle.Group) string { return "/group/" + cmp.Or(string(g), "unmanaged") }

// ByGroup returns a record for each group of an incident.
func (r *Record) ByGroup() []Record {
	if len(r.SilentGroups) > 1 {
		return r.SilentGroups
	}
	records := []Record{*r}
	for _, g := range r.Groups {
		if g != r.Group && !r.IsUnreported() {
			other := *r
			other.Group = g
			records = append(records, other)
		}
	}
	return records
}

// SilentParts returns a record for each group of an incident of silent gateways. Versions up to 0.7 have stored none.
func (r *Record) SilentParts() (parts []Record) {
	if r.SilentGroups != nil {
		return r.SilentGroups
	}
	for _, g := range r.Groups {
		one := *r
		one.Group = g
		one.Groups = []binnacle.Group{g}
		parts = append(parts, one)
	}
	return parts
}

// hasOtherSilentGroups reports whether a group has fallen silent or has returned since an earlier record.
func (r *Record) hasOtherSilentGroups(old *Record) bool {
	isSame := func(a, b Record) bool { return a.Until.IsZero() == b.Until.IsZero() }
	return len(r.SilentGroups) > 1 && !slices.EqualFunc(r.SilentGroups, old.SilentGroups, isSame)
}

// silentEpisodes returns an episode for each group of an incident that silent gateways share.
func (r *Record) silentEpisodes() (episodes []api.IncidentEpisode) {
	for _, one := range r.SilentGroups {
		episodes = append(episodes, api.IncidentEpisode{
			Kind:      one.Kind,
			Severity:  one.Severity,
			Summary:   one.Summary,
			Since:     one.Since,
			Until:     one.Until,
			Cause:     one.Cause,
			Ending:    one.Ending,
			Announced: one.Announced,
			Groups:    one.Groups,
		})
	}
	return episodes
}

// isFirstOfGroup reports whether an entry begins an incident of the traffic in a group that has no open one.
func (h *History) isFirstOfGroup(e *entry) bool {
	if !e.OfTraffic() || e.kind != events.IncidentStarted {
		return false
	}
	for s := range maps.Values(h.Open()) {
		if s.OfTraffic() && s.Group == e.Group {
			return false
		}
	}
	return true
}
