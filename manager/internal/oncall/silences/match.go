package silences

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// LabelIncidentID is the name under which matchers see the id of an incident.
const LabelIncidentID = "incident_id"

const maxMatchers = 10

var matchTypes = map[string]labels.MatchType{"=": labels.MatchEqual, "!=": labels.MatchNotEqual, "=~": labels.MatchRegexp, "!~": labels.MatchNotRegexp}

func (s *silence) compileMatchers() error {
	if len(s.Matchers) == 0 || len(s.Matchers) > maxMatchers {
		return fmt.Errorf("matchers: want 1 to %d, such as service=shop", maxMatchers)
	}
	s.matchers = nil
	for i := range s.Matchers {
		m := &s.Matchers[i]
		m.Op = cmp.Or(m.Op, "=")
		matchType, ok := matchTypes[m.Op]
		if !ok || !model.LegacyValidation.IsValidLabelName(m.Name) || len(m.Name)+len(m.Value) > maxText {
			return fmt.Errorf("matcher %d: want the name of a label, one of =, !=, =~ and !~, and a value, in at most %d bytes", i+1, maxText)
		}
		names, err := namerOf(m.Value, strings.HasSuffix(m.Op, "~"))
		if err != nil {
			return fmt.Errorf("matcher %d: %w", i+1, err)
		}
		s.matchers = append(s.matchers, &matcher{m.Name, m.Value, matchType, names, aspects[m.Name], s.Routes[m.Value]})
	}
	return nil
}

// fitsAnyLabels reports whether the matchers, read as labels, fit an alert that has none.
func (s *silence) fitsAnyLabels() bool {
	return !slices.ContainsFunc(s.matchers, func(m *matcher) bool { return !m.Matches("") })
}

// Matching returns the ids of the silences that match a subject at some time. A matcher must fit all its groups,
// endpoints, backends, nodes or kinds, so that maintenance in one place hides no harm in another.
func (s *Set) Matching(sub *Subject, at time.Time) (ids []string) {
	for one := range s.allInForce {
		// A fixed rule fires for less than this time after a recovery.
		if at.Before(one.StartsAt) || at.Sub(one.EndsAt) > alerting.ReopenWithin {
			continue
		}
		holdsNow := one.holds(at)
		heldAtRecovery := at.Sub(sub.recovered) <= alerting.ReopenWithin && one.KnowsNames && one.holds(sub.recovered)
		if (holdsNow || heldAtRecovery) && s.fits(&one, sub) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// fits reports whether all matchers of a silence fit a subject, at whatever time.
func (s *Set) fits(one *silence, sub *Subject) bool {
	for _, m := range one.matchers {
		isOfLine := m.Name == LabelIncidentID && m.Type == labels.MatchEqual && m.Value != "" && m.Value == sub.line
		if isOfLine {
			continue
		}
		if !s.matcherFits(one, m, sub) || (!one.KnowsNames && !s.fittedBefore(m, sub)) {
			return false
		}
	}
	return true
}

func (s *Set) matcherFits(one *silence, m *matcher, sub *Subject) bool {
	label, hasLabel := sub.alert.Labels[m.Name]
	namesIncident := (m.Name == labelIncident && !m.isNegative()) || (m.Name == LabelIncidentID && m.Type == labels.MatchEqual)
	switch {
	case namesIncident && sub.joined != nil:
		return s.fitsJoined(one, m, sub)
	case m.aspect == "" && m.Name == labelBackend:
		return s.fitsBackends(m, sub)
	case m.aspect == "":
		return fitsAll(m, s.label(sub, m.Name), m.names)
	case hasLabel: // It comes from a team's own rule.
		return m.Matches(label)
	case m.isOfService() && len(sub.groups) > 0:
		d := s.names.Services
		selected := d.Select(m.choiceOf(d))
		return !slices.ContainsFunc(sub.groups, func(g binnacle.Group) bool { return !selected.Owns(g) })
	case m.isOfService():
		// The manager's own problems are of no service. A team's rule can be, so another matcher must name it.
		return sub.isOwnRule && !one.fitsAnyLabels() && m.Matches("")
	case m.aspect == labelKind && sub.isHarm:
		return fitsAll(m, sub.kinds, m.namesKind)
	case m.aspect == labelKind:
		return fitsAll(m, []api.IncidentKind{cmp.Or(sub.incident.Kind, api.IncidentAlert)}, m.namesKind)
	case sub.isHarm, sub.endpoints != nil:
		return fitsAll(m, sub.endpoints, m.namesEndpoint)
	}
	// A problem of a group's gateways concerns all their endpoints.
	return (sub.isOwnRule || len(sub.groups) == 0) && m.Matches("")
}

// fitsJoined reports whether the id or the label of an incident fits each of its causes. It names those that the
// incident had when the silence was saved. A cause also has the label that it would have had alone.
func (s *Set) fitsJoined(one *silence, m *matcher, sub *Subject) bool {
	namesWhole := fitsAll(m, s.label(sub, m.Name), m.names)
	return !slices.ContainsFunc(sub.joined, func(e api.IncidentEpisode) bool {
		own, isFurther := strings.CutPrefix(e.Key, labelIncident+"/")
		wasKnown := !isFurther || !one.asSaved().Time.Before(e.Joined)
		isNamed := isFurther && m.Name == labelIncident && m.Matches(own)
		return !isNamed && !(namesWhole && wasKnown)
	})
}

// HeldUntil returns when the silences that have matched a subject at some time have stopped to. It looks no further
// than now, and returns zero if none has matched.
func (s *Set) HeldUntil(sub *Subject, at, now time.Time) time.Time {
	held := s.windowsOf(sub, timerange.Span{Since: at, Until: now.Add(1)})
	if len(held) == 0 || held[0].Since.After(at) {
		return time.Time{}
	}
	return held[0].Until
}

// windowsOf returns the times of a range in which any silence fits a subject.
func (s *Set) windowsOf(sub *Subject, within timerange.Span) timerange.Spans {
	var held []timerange.Span
	for one := range s.allInForce {
		if windows := one.windows(within); windows != nil && s.fits(&one, sub) {
			held = append(held, windows...)
		}
	}
	return timerange.Union(held...)
}

// fittedBefore reports whether a matcher fits by the rules of the versions that knew only labels, groups, backends
// and nodes. A silence that one of those has stored must hold back no more than it did.
func (s *Set) fittedBefore(m *matcher, sub *Subject) bool {
	var values []string
	switch m.Name {
	case binnacle.LabelGroup:
		values = texts(sub.incident.Groups)
	case labelBackend:
		values = texts(sub.incident.Backends)
		if host := sub.alert.Labels["server_address"]; host != "" {
			values = append(values, net.JoinHostPort(host, sub.alert.Labels["server_port"]))
		}
	case "cluster", LabelIncidentID, labelNode:
		values = s.label(sub, m.Name)
	}
	if values == nil {
		values = []string{sub.alert.Labels[m.Name]}
	}
	return fitsAll(m, values, m.names)
}
