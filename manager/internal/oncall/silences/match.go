package silences

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

// LabelIncidentID is the name under which matchers see the id of an incident.
const LabelIncidentID = "incident_id"

const maxMatchers = 10

var matchTypes = map[string]labels.MatchType{"=": labels.MatchEqual, "!=": labels.MatchNotEqual, "=~": labels.MatchRegexp, "!~": labels.MatchNotRegexp}

// A silence has its matchers compiled.
type silence struct {
	api.Silence
	// Noted has the ids of the incidents whose timelines list it, the latest first.
	Noted    []string `json:"noted,omitempty"`
	matchers labels.Selector
}

func (s *silence) UnmarshalJSON(b []byte) error {
	type fields silence
	if err := json.Unmarshal(b, (*fields)(s)); err != nil {
		return err
	}
	return s.compile()
}

func (s *silence) compile() error {
	if len(s.Matchers) == 0 || len(s.Matchers) > maxMatchers {
		return fmt.Errorf("matchers: want 1 to %d, such as group=shop", maxMatchers)
	}
	for i := range s.Matchers {
		m := &s.Matchers[i]
		m.Op = cmp.Or(m.Op, "=")
		matchType, ok := matchTypes[m.Op]
		if !ok || !model.LegacyValidation.IsValidLabelName(m.Name) || len(m.Name)+len(m.Value) > maxText {
			return fmt.Errorf("matcher %d: want the name of a label, one of =, !=, =~ and !~, and a value, in at most %d bytes", i+1, maxText)
		}
		compiled, err := labels.NewMatcher(matchType, m.Name, m.Value)
		if err != nil {
			return fmt.Errorf("matcher %d: %w", i+1, err)
		}
		s.matchers = append(s.matchers, compiled)
	}
	if s.matchers.Matches(labels.EmptyLabels()) {
		return errors.New("the matchers also match every alert that lacks their labels: if you mean that, add alertname=~.+")
	}
	return nil
}

// at returns the silence with its state at some time.
func (s silence) at(t time.Time) api.Silence {
	switch {
	case !t.Before(s.EndsAt):
		s.State = api.SilenceExpired
	case t.Before(s.StartsAt):
		s.State = api.SilencePending
	default:
		s.State = api.SilenceActive
	}
	return s.Silence
}

// Matching returns the ids of the silences that match an alert at some time. in is the
// alert's incident, or zero. A matcher must fit all groups, backends or nodes of an incident, so
// that maintenance in one place hides no harm in another.
func (s *Store) Matching(a api.Alert, in api.Incident, at time.Time) (ids []string) {
	misses := func(m *labels.Matcher) bool {
		if m.Name == LabelIncidentID && m.Type == labels.MatchEqual && m.Value != "" && m.Value == s.pairs.Load().lines[alerting.Key(a)].ID {
			return false
		}
		return slices.ContainsFunc(s.values(m.Name, a, &in), func(v string) bool { return !m.Matches(v) })
	}
	for _, one := range s.silences.All() {
		if one.at(at).State == api.SilenceActive && !slices.ContainsFunc(one.matchers, misses) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// values returns at least one value of a label. That of a missing label is empty.
func (s *Store) values(name string, a api.Alert, in *api.Incident) (list []string) {
	switch name {
	case "cluster":
		return []string{cmp.Or(a.Labels[name], s.o.Cluster)}
	case LabelIncidentID:
		return []string{in.ID}
	case binnacle.LabelGroup:
		for _, g := range in.Groups {
			list = append(list, string(g))
		}
	case "node":
		for _, id := range in.Nodes {
			list = append(list, s.o.NodeName(id))
		}
	case "backend":
		for _, b := range in.Backends {
			list = append(list, string(b))
		}
		if host := a.Labels["server_address"]; host != "" {
			list = append(list, net.JoinHostPort(host, a.Labels["server_port"]))
		}
	}
	if list == nil {
		return []string{a.Labels[name]}
	}
	return list
}
