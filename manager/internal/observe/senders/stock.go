package senders

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file notes what a version of KrakenD, or its SDK, keeps from the counts.

const (
	adviceNoBackends = "Its metrics do not name backends, which needs KrakenD 2.9 or later. The manager takes them from its spans, which works for backends with one host."
	adviceOverflow   = "Its SDK has reached the limit of series. Requests with a new route or status count with an unknown outcome, so failures may go unseen. " +
		"Raise OTEL_GO_X_CARDINALITY_LIMIT in its environment, and restart it."
)

// hasOverflow reports whether a histogram of requests has the point of an SDK's limit.
func hasOverflow(requests *wire.Metric) bool {
	for i := range requests.Points {
		if meaning.IsOverflow(requests.Points[i].Key) {
			return true
		}
	}
	return false
}

// lacksBackends reports whether a histogram of calls has an empty address, as before KrakenD 2.9.
func lacksBackends(calls *wire.Metric) bool {
	if len(calls.Points) == 0 {
		return false
	}
	address, isSet := calls.Points[0].Key.Get(conventions.ServerAddress.Current())
	return isSet && address.View() == ""
}

// tracedTimes are when the spans of a sender first and last named an environment.
type tracedTimes struct{ first, last time.Time }

// firstMetricsWithin is how long after its first spans a process can send its first metrics. SDKs export every minute
// by default.
const firstMetricsWithin = 75 * time.Second

// forgetTracedLocked takes an environment from the spans of other senders, now that a new process has named it in its
// metrics. Its first spans were taken for theirs, because it had no name yet.
func (s *Service) forgetTracedLocked(d deployment) {
	for id, one := range s.others {
		if id.service == d.Service {
			delete(one.traced, d.Environment)
		}
	}
}

// dropStraySpansLocked takes from a sender's spans the environments that the metrics of its service name too. After
// each restart of such a gateway, its first spans have only the name of its address.
func (s *Service) dropStraySpansLocked(id senderID, one *sender) {
	for environment := range one.traced {
		known := s.groups.seen[deployment{id.service, environment}]
		if environment != one.environment && known != nil && time.Since(known.last) < makesRoomAfter {
			delete(one.traced, environment)
		}
	}
}

// noteEnvironment takes the environment from the metrics, by which requests are counted. Spans stand in until those
// arrive. It must precede the update of the sender's signals.
func (one *sender) noteEnvironment(attrs wire.Attrs, signal string) {
	const maxTraced = 8

	environment := meaning.Text(attrs, dialect.EnvironmentAttributes...)
	if signal == metrics && environment != one.environment && !one.signals[metrics].IsZero() { // It has another setup now.
		clear(one.traced)
	}
	if signal == traces && environment != "" {
		if one.traced == nil {
			one.traced = map[string]tracedTimes{}
		}
		now := time.Now()
		one.traced[environment] = tracedTimes{cmp.Or(one.traced[environment].first, now), now}
		if len(one.traced) > maxTraced {
			dropOldest(one.traced, func(t tracedTimes) time.Time { return t.last })
		}
		one.version = meaning.Text(attrs, "service.version")
	}
	if signal == metrics || one.signals[metrics].IsZero() {
		one.environment = environment
	}
}

// otherEnvironments returns those that only the latest spans of a KrakenD name, in order. Before version 2.12, only
// the spans get OTEL_RESOURCE_ATTRIBUTES.
func (one *sender) otherEnvironments() (names []string) {
	// An environment is gone if spans without it have come for so long.
	const goneAfter = 10 * time.Minute

	if one.dialect != dialect.KrakenD || one.origin.Managed || one.isResumed || one.signals[metrics].IsZero() {
		return nil
	}
	for name, seen := range one.traced {
		if name != one.environment && one.signals[traces].Sub(seen.last) < goneAfter {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// settledEnvironments is otherEnvironments without those that can be of a new process, whose first metrics are due.
func (one *sender) settledEnvironments() []string {
	return slices.DeleteFunc(one.otherEnvironments(), func(name string) bool {
		return time.Since(one.traced[name].first) < firstMetricsWithin
	})
}

// environmentSetting says how a version of KrakenD gets its environment into its metrics. A file can replace the
// version by that of its service, which is then not among these.
func environmentSetting(version string) string {
	const (
		ownName   = "give each environment its own service_name in telemetry/opentelemetry"
		deployEnv = "set deploy_env in telemetry/opentelemetry"
	)

	minor, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(version, "v"), "2."), ".")
	switch isKrakenD2 := strings.HasPrefix(strings.TrimPrefix(version, "v"), "2."); {
	case isKrakenD2 && slices.Contains([]string{"6", "7", "8", "9"}, minor):
		return ownName
	case isKrakenD2 && slices.Contains([]string{"10", "11"}, minor):
		return deployEnv
	}
	return deployEnv + ", or before KrakenD 2.10 give each environment its own service_name"
}

// stockAdvice says what keeps the counts of a gateway from being whole, or returns "".
func (one *sender) stockAdvice() string {
	switch others := one.otherEnvironments(); {
	case one.hasOverflow:
		return adviceOverflow
	case len(others) > 0:
		return "Only its spans name its environment (" + binnacle.Line(words.And(others)) + "), so its requests are not counted apart from those of others. " +
			"To part them, " + environmentSetting(one.version) + "."
	case one.lacksBackends:
		return adviceNoBackends
	}
	return ""
}

// stockTroubles returns the lines about gateways whose failures can go unseen.
func (s *Service) stockTroubles() (lines []api.Trouble) {
	const mostNames = 5

	environments := map[string][]string{} // by service, as are the next two
	versions := map[string]string{}
	overflows := map[string]bool{}
	s.mu.Lock()
	for id, one := range s.others {
		isSilent := time.Since(one.last) > silentAfter(s.o.Interval(id.instance), false)
		isParted := s.groupLocked(id.service) != "" || !s.o.Grouping.Single
		others := one.settledEnvironments()
		if len(others) > 0 && isParted && !isSilent {
			environments[id.service] = append(environments[id.service], others...)
			versions[id.service] = max(versions[id.service], one.version)
		}
		if one.hasOverflow && !isSilent {
			overflows[id.service] = true
		}
	}
	s.mu.Unlock()

	for _, service := range slices.Sorted(maps.Keys(environments)) {
		names := slices.Compact(slices.Sorted(slices.Values(environments[service])))
		lines = append(lines, api.Trouble{
			Key: "senders/environment/" + service, Severity: api.Warning, Link: "/senders", Subject: "The service " + binnacle.Line(service),
			Text: "names its environment (" + binnacle.Line(words.And(names[:min(len(names), mostNames)])) + ") only in its spans, so all its environments are counted together, " +
				"and an outage of one can go unseen: " + environmentSetting(versions[service]),
		})
	}
	for _, service := range slices.Sorted(maps.Keys(overflows)) {
		lines = append(lines, api.Trouble{
			Key: "senders/overflow/" + service, Severity: api.Warning, Link: "/senders", Subject: "The service " + binnacle.Line(service),
			Text: "has reached the limit of series in its SDK, so some requests have an unknown outcome, and failures may go unseen: " +
				"raise OTEL_GO_X_CARDINALITY_LIMIT in its environment, and restart it",
		})
	}
	return lines
}

// tracedGroupsLocked returns the derived groups under the environments that only the spans of their gateways name.
func (s *Service) tracedGroupsLocked() (list []api.Declaration) {
	for id, one := range s.others {
		for _, environment := range one.otherEnvironments() {
			group := s.derivedGroupLocked(deployment{id.service, one.environment})
			d := api.Declaration{Service: id.service, Environment: environment, Group: group, Position: api.PositionDerived}
			if group != "" && s.groupLocked(id.service) == "" && !slices.Contains(list, d) {
				list = append(list, d)
			}
		}
	}
	return list
}

// DropAlias takes an instance ID off the list that only the spans of a gateway have.
func (s *Service) DropAlias(instance binnacle.NodeID, service string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := senderID{instance, service}
	if one := s.others[id]; one != nil && one.signals[metrics].IsZero() {
		delete(s.others, id)
	}
}

// A Fleet has the gateways that have exported lately.
type Fleet []tally.Product

// Fleet returns the gateways on the list. s may be nil.
func (s *Service) Fleet() (all Fleet) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, senders := range []map[senderID]*sender{s.nodes, s.others} {
		for id, one := range senders {
			// A gateway that has not exported since the start has not shown its product.
			if role, group := s.roleLocked(id, one); role != dialect.Service && one.dialect != idleGateway {
				all = append(all, tally.Product{Group: group, Node: id.instance, IsKrakenD: one.dialect == dialect.KrakenD})
			}
		}
	}
	return all
}

// Stock reports whether some of the selected gateways are stock KrakenDs, and whether only such are selected.
func (f Fleet) Stock(selects func(binnacle.Group, binnacle.NodeID) bool) (some, only bool) {
	others := false
	for _, g := range f {
		if selects(g.Group, g.Node) {
			some = some || g.IsKrakenD
			others = others || !g.IsKrakenD
		}
	}
	return some, some && !others
}
