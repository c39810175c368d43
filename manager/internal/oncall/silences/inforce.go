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
	for one := range s.all {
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
	d := s.o.Services()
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
