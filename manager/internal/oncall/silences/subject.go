package silences

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file finds out what an alert is about. Its labels say only a part of that.

// A Subject is an alert with all that it concerns. It is never changed.
type Subject struct {
	alert    api.Alert
	incident *api.Incident
	// line is the id of the line that people see in place of the alert, or "".
	line string
	// isOwnRule says that a rule of the team has raised it, and isHarm that it tells of harm to requests.
	isOwnRule, isHarm bool
	// Each list is nil if it is not known, or does not apply.
	groups    []binnacle.Group
	endpoints []api.IncidentEndpoint
	backends  []binnacle.BackendID
	kinds     []api.IncidentKind
	// blaming has the incidents that say which ports of those backends fail.
	blaming []api.Incident
	// joined has the episodes that it is about, if their incident has several causes that began together.
	joined []api.IncidentEpisode
	// recovered is set for the alert of a fixed rule, which fires for minutes after its harm has ended.
	recovered time.Time
}

// A Harm is an incident that explains an alert.
type Harm struct {
	api.Incident
	// These have all its places, of which it lists only the worst. Both are nil if no more are known.
	AllEndpoints []api.IncidentEndpoint
	AllBackends  []binnacle.BackendID
}

// SubjectOf returns the subject of an alert and its incident, of which one may be zero. line is the id of the line that
// people see in place of the alert, or "". harms explain an alert about the traffic.
func SubjectOf(a api.Alert, in *api.Incident, line string, harms ...Harm) *Subject {
	if len(a.Labels) == 0 {
		a = alertOf(in)
	}
	sub := &Subject{alert: a, incident: in, line: line, groups: in.Groups}
	sub.joined = joinedOf(in)
	sub.isOwnRule = !alerting.IsBuiltIn(a.Name())
	sub.isHarm = alerting.IsOfTraffic(a.Name())
	if g, isOfGroup := alerting.GroupOf(a); isOfGroup && len(sub.groups) == 0 {
		sub.groups = []binnacle.Group{g}
	}
	switch {
	case alerting.IsIncidentRule(a.Name()) && harms == nil:
		sub.addHarms([]Harm{{Incident: *in}})
	case alerting.IsIncidentRule(a.Name()):
		sub.addHarms(harms)
	case sub.isHarm:
		sub.addHarmsOfFixedRule(harms)
	case alerting.IsOfThreshold(a) && a.Labels[tally.LabelRoute] != "":
		sub.endpoints = []api.IncidentEndpoint{{Group: sub.groups[0], Method: a.Labels[tally.LabelMethod], Route: a.Labels[tally.LabelRoute]}}
	default:
		sub.backends = in.Backends
	}
	if host := a.Labels["server_address"]; host != "" {
		port, _ := strconv.Atoi(a.Labels["server_port"]) // It is 0 if there is none.
		sub.backends = []binnacle.BackendID{binnacle.MakeBackendID(host, port)}
	}
	return sub
}

// Groups returns those that it is about. It returns nil for the manager's own problems, and if they are not known.
func (sub *Subject) Groups() []binnacle.Group { return sub.groups }

func (sub *Subject) addHarmsOfFixedRule(harms []Harm) {
	sub.addHarms(harms)
	sub.kinds = []api.IncidentKind{api.IncidentFailing}

	var recovered time.Time
	hasRecovered := true
	for _, in := range harms {
		if sub.alert.Name() == alerting.BackendErrorsRule {
			sub.groups = slices.Concat(sub.groups, in.Groups)
		}
		hasRecovered = hasRecovered && !in.Until.IsZero() && in.Ending == ""
		recovered = timerange.Later(recovered, in.Until)
	}
	if hasRecovered {
		sub.recovered = recovered
	}
}

// addHarms adds the places and the kinds of some incidents.
func (sub *Subject) addHarms(harms []Harm) {
	hasAllEndpoints := true
	for _, h := range harms {
		if h.AllBackends == nil {
			h.AllEndpoints, h.AllBackends = h.Endpoints, h.Backends
		}
		if len(h.AllBackends) == 0 {
			h.AllBackends = []binnacle.BackendID{""}
		}
		hasAllEndpoints = hasAllEndpoints && len(h.AllEndpoints) >= max(h.EndpointCount, 1)
		sub.endpoints = append(sub.endpoints, h.AllEndpoints...)
		sub.backends = append(sub.backends, h.AllBackends...)
		sub.kinds = append(sub.kinds, kindsOf(&h.Incident)...)
		sub.blaming = append(sub.blaming, h.Incident)
	}
	if !hasAllEndpoints {
		sub.endpoints = nil
	}
}

// joinedOf returns Subject.joined: the episodes that last, or else all.
func joinedOf(in *api.Incident) (joined []api.IncidentEpisode) {
	for _, e := range in.Episodes {
		if !e.Joined.IsZero() && (e.Until.IsZero() || !in.Until.IsZero()) {
			joined = append(joined, e)
		}
	}
	return joined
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

// label returns the values of a label that is no name of a service, an environment, an endpoint or a kind. That of a
// missing label is empty. It returns nil if harm could be anywhere, so that no matcher fits.
func (s *Set) label(sub *Subject, name string) (values []string) {
	switch name {
	case "cluster":
		return []string{cmp.Or(sub.alert.Labels[name], s.cluster)}
	case LabelIncidentID:
		return []string{sub.incident.ID}
	case binnacle.LabelGroup:
		values = texts(sub.groups)
	case labelBackend:
		values = texts(sub.backends)
	case labelNode:
		for _, id := range sub.incident.Nodes {
			values = append(values, s.names.Node(id))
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
