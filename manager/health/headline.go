package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// Services says how each service is doing, the worst first. A service is a group that has gateways.
// lastMinute is the traffic by group, or nil if it could not be read. deploys has the last deploy of each group.
//
// A manager that is cut off from its group cannot know, and returns none. Its summary then begins by saying so.
func Services(s *Seen, troubles []api.Trouble, lastMinute *api.TrafficList, deploys []api.Deploy) []api.ServiceHeadline {
	if !s.CutOff.IsZero() {
		return []api.ServiceHeadline{}
	}
	gateways := map[binnacle.Group][]api.Node{}
	for _, n := range s.Nodes {
		gateways[n.Group] = append(gateways[n.Group], n)
	}
	list := []api.ServiceHeadline{}
	for _, group := range slices.Sorted(maps.Keys(gateways)) {
		one := service{seen: s, group: group, gateways: gateways[group], isOnly: len(gateways) == 1}
		one.addTroubles(troubles)
		if one.isRetired() {
			continue
		}
		one.addLastChange(deploys)
		list = append(list, one.headline(lastMinute))
	}
	slices.SortStableFunc(list, func(a, b api.ServiceHeadline) int {
		return cmp.Or(
			cmp.Compare(weights[b.Severity], weights[a.Severity]),
			cmp.Compare(stateWeights[b.State], stateWeights[a.State]),
			cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)),
		)
	})
	return list
}

// stateWeights orders the services of one severity. The calm states are equal, so that their rows keep their places.
var stateWeights = map[api.ServiceState]int{
	api.ServiceIncident:   6,
	api.ServiceTroubled:   5,
	api.ServiceBadDeploy:  4,
	api.ServiceSilent:     3,
	api.ServiceUnknown:    2,
	api.ServiceFailures:   1,
	api.ServiceRecovering: 1,
}

// weights orders the severities that need attention.
var weights = map[api.Severity]int{api.Warning: 1, api.Critical: 2}

// A service is one group as the headline sees it.
type service struct {
	seen     *Seen
	group    binnacle.Group
	gateways []api.Node
	isOnly   bool // no other group has gateways

	worst      api.Trouble        // zero if nothing needs attention
	isLate     bool               // its counts lag behind
	lastChange *api.ServiceChange // nil if there has been none
}

func (s *service) headline(lastMinute *api.TrafficList) api.ServiceHeadline {
	count := countServing(s.gateways, s.seen.Now)
	minute := s.minuteOf(lastMinute)
	return api.ServiceHeadline{
		Group:      s.group,
		Severity:   s.worst.Severity,
		Traffic:    s.trafficSentence(lastMinute),
		Gateways:   s.gatewaysSentence(),
		Name:       s.name(),
		Link:       s.trafficLink(),
		State:      s.state(minute),
		StateLink:  s.stateLink(),
		LastMinute: minute,
		Serving:    count.serving + count.unmanaged,
		Expected:   count.expected + count.unmanaged,
		Drained:    count.drained,
		Versions:   s.versions(),
		LastChange: s.lastChange,
		Receivers:  s.receivers(),

		Unheard:       s.isUnheard(),
		SilencedUntil: s.silencedUntil(),
		SpentBudgets:  s.spentBudgets(),
		Marks:         s.seen.MarkCounts[s.group],
	}
}

// addTroubles notes the worst of the troubles that concern the service.
func (s *service) addTroubles(troubles []api.Trouble) {
	add := func(t api.Trouble) {
		if weights[t.Severity] > weights[s.worst.Severity] {
			s.worst = t
		}
	}
	// An incident comes before other troubles of its severity. One that a failed rollout stands for has no line.
	for i := range s.seen.Incidents {
		in := &s.seen.Incidents[i]
		if needsAttention(in) && (len(in.Groups) == 0 || slices.Contains(in.Groups, s.group)) {
			add(api.Trouble{Severity: in.Severity, Link: in.Link, Incident: in})
		}
	}
	for _, t := range troubles {
		switch {
		case t.Incident != nil, !t.OfService, t.Group != s.group:
		case isLateCounts(&t):
			s.isLate = true
		case !s.hasRecoveredFrom(t.Key):
			add(t)
		}
	}
}

// hasRecoveredFrom reports whether the rollout with this key has been rolled back. Its line stays for a day,
// but says nothing about the traffic any more.
func (s *service) hasRecoveredFrom(key string) bool {
	return slices.ContainsFunc(s.seen.Rollouts, func(r api.Rollout) bool {
		return rolloutKey+r.ID == key && r.State == api.RolloutFailed
	})
}

// isRetired reports whether all gateways have gone, and nobody misses them.
func (s *service) isRetired() bool {
	count := countServing(s.gateways, s.seen.Now)
	return count == servingCount{} && s.worst.Severity == "" && !s.isOnly
}

func (s *service) name() string {
	if s.seen.NameOf == nil {
		return services.Directory{}.NameOf(s.group)
	}
	return s.seen.NameOf(s.group)
}
