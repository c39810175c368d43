package silences

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// InForce returns the silences that have begun and not ended, also between their windows. Unless hasGroup is nil,
// it leaves out those that are confined to other groups. The one that ends last comes first.
func (s *Store) InForce(hasGroup func(binnacle.Group) bool) (list []api.Silence) {
	now := time.Now()
	for one := range s.Set().all {
		hasBegun := !now.Before(one.StartsAt) && now.Before(one.EndsAt)
		if hasBegun && (hasGroup == nil || slices.ContainsFunc(s.reach(&one), hasGroup)) {
			list = append(list, one.at(now))
		}
	}
	slices.SortFunc(list, func(a, b api.Silence) int { return cmp.Or(b.EndsAt.Compare(a.EndsAt), cmp.Compare(a.ID, b.ID)) })
	return list
}

// reach returns the known groups that the matchers of a silence leave.
func (s *Store) reach(one *silence) (groups []binnacle.Group) {
	d := s.o.Names().Services
	for _, member := range d {
		excludes := func(m *matcher) bool {
			switch {
			case m.isOfService():
				return !slices.Contains(d.Select(m.choiceOf(d)).Groups, member.Group)
			case m.Name == binnacle.LabelGroup:
				return !m.Matches(string(member.Group))
			case m.Name == LabelIncidentID && m.isLiteral() && !m.isNegative():
				return !slices.Contains(s.Groups(m.Value), member.Group)
			}
			return false
		}
		if !slices.ContainsFunc(one.matchers, excludes) {
			groups = append(groups, member.Group)
		}
	}
	return groups
}

// SilencedUntil returns the end of the time in which silences hold back any outage of a group, or zero if none
// does now.
func (s *Set) SilencedUntil(g binnacle.Group, now time.Time) (until time.Time) {
	// A chain of silences and windows can go on for a year. Its first ones are enough for a reader.
	const mostLinks = 100

	// An outage can be anywhere in the service, and can be a failure or a silence of its gateways.
	in := &api.Incident{Kind: api.IncidentFailing, Severity: api.Critical, Groups: []binnacle.Group{g}}
	outage := &Subject{alert: alertOf(in), incident: in, isHarm: true, groups: in.Groups}
	outage.kinds = []api.IncidentKind{api.IncidentFailing, api.IncidentNoTraffic}
	var fitting []silence
	for one := range s.all {
		if now.Before(one.EndsAt) && s.fits(&one, outage) {
			fitting = append(fitting, one)
		}
	}
	for range mostLinks {
		at := cmp.Or(until, now)
		i := slices.IndexFunc(fitting, func(one silence) bool { return one.holds(at) })
		if i < 0 {
			break
		}
		window, _ := fitting[i].window(at)
		until = window.Until.UTC()
	}
	return until
}
