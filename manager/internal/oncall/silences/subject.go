package silences

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file finds out what an alert is about. Its labels say only a part of that.

// A subject is an alert with all that it concerns.
type subject struct {
	alert    api.Alert
	incident *api.Incident
	// isOwnRule says that a rule of the team has raised it, and isHarm that it tells of harm to requests.
	isOwnRule, isHarm bool
	// Each list is nil if it is not known, or does not apply.
	groups    []binnacle.Group
	endpoints []api.IncidentEndpoint
	backends  []binnacle.BackendID
	kinds     []api.IncidentKind
	// blaming has the incidents that say which ports of those backends fail.
	blaming []api.Incident
	// recovered is set for the alert of a fixed rule, which fires for minutes after its harm has ended.
	recovered time.Time
}

// subjectOf returns the subject of an alert. in is the alert's incident, or zero.
func (s *Store) subjectOf(a api.Alert, in *api.Incident) *subject {
	if len(a.Labels) == 0 {
		a = alertOf(in)
	}
	sub := &subject{alert: a, incident: in, groups: in.Groups}
	sub.isOwnRule = !alerting.IsBuiltIn(a.Name())
	sub.isHarm = alerting.IsOfTraffic(a.Name())
	if g, isOfGroup := alerting.GroupOf(a); isOfGroup && len(sub.groups) == 0 {
		sub.groups = []binnacle.Group{g}
	}
	switch {
	case alerting.IsIncidentRule(a.Name()):
		sub.blaming = []api.Incident{s.whole(in)}
		s.addHarm(sub, sub.blaming)
	case sub.isHarm:
		s.addHarmOfFixedRule(sub)
	default:
		sub.backends = in.Backends
	}
	if host := a.Labels["server_address"]; host != "" {
		port, _ := strconv.Atoi(a.Labels["server_port"]) // It is 0 if there is none.
		sub.backends = []binnacle.BackendID{binnacle.MakeBackendID(host, port)}
	}
	return sub
}

// whole returns an incident with its key and its places. A receiver remembers it without those, and its alert fires
// for some seconds after it has left the present ones.
func (s *Store) whole(in *api.Incident) api.Incident {
	if in.Key != "" {
		return *in
	}
	if stored, isStored := s.o.History.Get(in.ID); isStored && stored.Kind == in.Kind {
		return stored
	}
	return *in
}

// addHarmOfFixedRule gives the alert of a fixed rule the places of the incidents and of the account that explain it.
func (s *Store) addHarmOfFixedRule(sub *subject) {
	explanations := slices.DeleteFunc(s.o.History.Current(), func(in api.Incident) bool {
		return !alerting.IsCovered(sub.alert, []api.Incident{in})
	})
	sub.blaming = explanations
	if account, isKnown := s.o.Account(sub.alert); isKnown {
		explanations = append(explanations, account)
	}
	s.addHarm(sub, explanations)
	sub.kinds = []api.IncidentKind{api.IncidentFailing}

	var recovered time.Time
	hasRecovered := true
	for _, in := range explanations {
		if sub.alert.Name() == alerting.BackendErrorsRule {
			sub.groups = slices.Concat(sub.groups, in.Groups)
		}
		hasRecovered = hasRecovered && !in.Until.IsZero() && in.Ending == ""
		if in.Until.After(recovered) {
			recovered = in.Until
		}
	}
	if hasRecovered {
		sub.recovered = recovered
	}
}

// addHarm adds the places and the kinds of some incidents.
func (s *Store) addHarm(sub *subject, incidents []api.Incident) {
	hasAllEndpoints := true
	for i := range incidents {
		in := &incidents[i]
		endpoints, backends := s.placesOf(in)
		hasAllEndpoints = hasAllEndpoints && len(endpoints) > 0 && len(endpoints) >= in.EndpointCount
		sub.endpoints = append(sub.endpoints, endpoints...)
		sub.backends = append(sub.backends, backends...)
		sub.kinds = append(sub.kinds, kindsOf(in)...)
	}
	if !hasAllEndpoints {
		sub.endpoints = nil
	}
}

// placesOf returns the endpoints and the backends of an incident. The history has all of them only while the
// incident can still return.
func (s *Store) placesOf(in *api.Incident) ([]api.IncidentEndpoint, []binnacle.BackendID) {
	latest, isStored := s.o.History.Latest(in.Key)
	isLatest := in.ID == "" || (isStored && latest.ID == in.ID)
	if endpoints, backends := s.o.History.Harmed(in.Key); isLatest && backends != nil {
		return endpoints, backends
	}
	if len(in.Backends) == 0 {
		return in.Endpoints, []binnacle.BackendID{""}
	}
	return in.Endpoints, in.Backends
}

// kindsOf returns the kinds of the episodes that last, or else of all.
func kindsOf(in *api.Incident) (kinds []api.IncidentKind) {
	if in.Kind != "" {
		kinds = append(kinds, in.Kind)
	}
	for _, e := range in.Episodes {
		if e.Until.IsZero() || !in.Until.IsZero() {
			kinds = append(kinds, e.Kind)
		}
	}
	return kinds
}

// alertOf returns the alert that tells of an incident, with the labels that the incident keeps.
func alertOf(in *api.Incident) api.Alert {
	labels := map[string]string{"severity": string(in.Severity), binnacle.LabelJob: binnacle.ServiceManager}
	if len(in.Groups) == 1 {
		labels[binnacle.LabelGroup] = string(in.Groups[0])
	}
	critical, warning := alerting.IncidentRule, alerting.IncidentWarningRule
	switch in.Kind {
	case api.IncidentAlert:
		critical, warning = in.Alert, in.Alert
	case api.IncidentOther:
		critical, warning = alerting.TroubleRule, alerting.TroubleWarningRule
		labels["trouble"] = alerting.TroubleKind(in.Key)
	default:
		labels[labelIncident] = in.Key[min(len(in.Key), len(labelIncident+"/")):]
	}
	labels["alertname"] = warning
	if in.Severity == api.Critical {
		labels["alertname"] = critical
	}
	return api.Alert{Labels: labels}
}

// Concerned returns the groups that an alert is about. It returns nil for the manager's own problems, and if the
// groups are not known.
func (s *Store) Concerned(a api.Alert, in api.Incident) []binnacle.Group {
	return s.subjectOf(a, &in).groups
}

// label returns the values of a label that is no name of a service, an environment, an endpoint or a kind. That of a
// missing label is empty. It returns nil if harm could be anywhere, so that no matcher fits.
func (s *Store) label(sub *subject, name string) (values []string) {
	switch name {
	case "cluster":
		return []string{cmp.Or(sub.alert.Labels[name], s.o.Cluster)}
	case LabelIncidentID:
		return []string{sub.incident.ID}
	case binnacle.LabelGroup:
		values = texts(sub.groups)
	case labelBackend:
		values = texts(sub.backends)
	case labelNode:
		for _, id := range sub.incident.Nodes {
			values = append(values, s.o.NodeName(id))
		}
	default:
		return []string{sub.alert.Labels[name]}
	}
	if values == nil && !sub.isHarm {
		return []string{sub.alert.Labels[name]}
	}
	return values
}

func texts[T ~string](values []T) (list []string) {
	for _, v := range values {
		list = append(list, string(v))
	}
	return list
}
