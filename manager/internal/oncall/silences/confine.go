package silences

import (
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// labelIncident is the label that names the cause of an incident. Another group can have it later.
const labelIncident = "incident"

// confined adds to the matchers of one incident those of its present groups, if they could match other groups later.
// It also spells the environment of gateways without one as it is stored.
func (s *Store) confined(matchers []api.Matcher) []api.Matcher {
	for i, m := range matchers {
		if aspects[m.Name] == labelEnvironment {
			matchers[i].Value = services.ParseEnvironment(m.Value)
		}
	}
	namesGroup := slices.ContainsFunc(matchers, func(m api.Matcher) bool { return m.Name == binnacle.LabelGroup })
	if namesGroup || len(matchers) >= maxMatchers {
		return matchers
	}
	for _, m := range matchers {
		if groups := s.presentGroups(m); groups != nil {
			return append(slices.Clip(matchers), matcherOf(groups))
		}
	}
	return matchers
}

// presentGroups returns the groups of the incident that a matcher names, or nil if it can never match others.
func (s *Store) presentGroups(m api.Matcher) []binnacle.Group {
	if m.Op != "" && m.Op != "=" {
		return nil
	}
	switch m.Name {
	case labelIncident:
		in, _ := s.o.History.Latest(labelIncident + "/" + m.Value)
		return in.Groups
	case LabelIncidentID:
		// Other groups can join only an incident of silent gateways.
		if in, _ := s.o.History.Get(m.Value); strings.HasPrefix(in.Key, history.UnreportedPrefix) {
			return in.Groups
		}
	}
	return nil
}

// matcherOf returns the matcher for some groups.
func matcherOf(groups []binnacle.Group) api.Matcher {
	var names []string
	for _, g := range groups {
		names = append(names, regexp.QuoteMeta(string(g)))
	}
	return api.Matcher{Name: binnacle.LabelGroup, Op: "=~", Value: strings.Join(names, "|")}
}

// withGroupOfService adds a matcher for the group of a service, if the matchers name one that has a single group.
// The rights of an operator name groups.
func (s *Store) withGroupOfService(matchers []api.Matcher) []api.Matcher {
	named := map[string]string{}
	for _, m := range matchers {
		if m.Op == "" || m.Op == "=" {
			named[aspects[m.Name]] = m.Value
		}
	}
	choice := services.Named(named[labelService], named[labelEnvironment])
	groups := s.o.Services().Select(choice).Groups
	if !choice.HasNames() || len(groups) != 1 || groups[0] == "" {
		return matchers
	}
	return append(slices.Clip(matchers), api.Matcher{Name: binnacle.LabelGroup, Op: "=", Value: string(groups[0])})
}
