package episodes

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
)

// burnPatience is how long a fast burn waits for the detector, which can name its cause. An incident of burns also
// outlasts them by as much.
const burnPatience = 30 * time.Second

// A Burn is the finding that an error budget burns fast, or did when its group fell silent.
type Burn struct {
	api.Objective
	// Seen is when the manager has first found that.
	Seen time.Time
}

// isBurn reports whether an incident lasts only because budgets burn.
func (in *Incident) isBurn() bool {
	return len(in.episodes) == 1 && in.episodes[0].Kind == api.IncidentBurn && in.episodes[0].lasts()
}

// followBurns gives each fast burn a critical incident, and ends the incidents whose burns are over. It reports
// whether it has changed any.
func (m *maker) followBurns() (hasChanged bool) {
	for i := range m.Burns {
		b := &m.Burns[i]
		in := m.incidentOfBurn(&b.Objective)
		isDue := b.State == api.ObjectiveBurning && m.Now.Sub(b.Seen) >= burnPatience && !m.isAfterglow(&b.Objective)
		switch {
		case in != nil && in.Severity == api.Critical && !(isDue && in.hasMark()):
		case !isDue:
			continue
		case in == nil:
			in = m.beginBurn(&b.Objective)
		default:
			in.escalate(describeBurn(&b.Objective))
		}
		if b.State == api.ObjectiveBurning {
			in.Objectives = harm.Union(in.Objectives, []api.ObjectiveID{b.ObjectiveID})
		}
		if in.isBurn() && slices.Contains(in.Objectives, b.ObjectiveID) {
			in.episodes[0].coverBurn(&b.Objective)
			in.episodes[0].reached = m.Now
		}
		hasChanged = true
	}
	for _, in := range m.Incidents {
		if !in.isBurn() {
			continue
		}
		e := in.episodes[0]
		if e.reached.IsZero() { // It is from before a restart.
			e.reached = m.Now
		}
		if m.Now.Sub(e.reached) > burnPatience {
			e.close(e.reached)
			hasChanged = true
		}
	}
	return hasChanged
}

// escalate makes the episodes that last critical.
func (in *Incident) escalate(because string) {
	in.CriticalBecause = because
	in.Severity = api.Critical
	for _, e := range in.episodes {
		if e.lasts() {
			e.Severity, e.worst.Severity = api.Critical, api.Critical
			e.setMarked(api.MarkEffect{})
			e.Summarize()
		}
	}
}

// describeBurn names an objective, and says what is left of its budget.
func describeBurn(o *api.Objective) string {
	text := "the objective of " + words.Number(o.Target, 6) + " %"
	if o.Latency > 0 {
		text += " within " + latencyOf(o).String()
	}
	if !o.CoversService() {
		text += " for " + o.Name
	}
	text += " is burning its error budget fast"
	switch {
	case o.Left == nil:
		return text
	case *o.Left <= 0:
		return text + ", and has none left"
	}
	return fmt.Sprintf("%s, and has %.0f %% of it left", text, math.Floor(100**o.Left))
}

func latencyOf(o *api.Objective) time.Duration { return time.Duration(math.Round(o.Latency * 1e9)) }

// incidentOfBurn returns the lasting incident that a burn belongs to: one that has it already, or
// else the worst that concerns it. The burns of a group share one incident.
func (m *maker) incidentOfBurn(o *api.Objective) (worst *Incident) {
	for _, in := range m.Incidents {
		switch {
		case !in.closed.IsZero(), in.IsUnreported():
		case slices.Contains(in.Objectives, o.ObjectiveID):
			return in
		case !objectives.Concerns(&in.Incident, o) && in.Key != burnKey(o.Group):
		case worst == nil, in.Severity == api.Critical && worst.Severity != api.Critical, in.Severity == worst.Severity && in.Requests > worst.Requests:
			worst = in
		}
	}
	return worst
}

func burnKey(g binnacle.Group) string { return history.KeyPrefix + "burn/" + string(g) }

// isAfterglow reports whether a burn is that of an incident which has just ended.
func (m *maker) isAfterglow(o *api.Objective) bool {
	const glowsFor = objectives.ShortWindow + time.Minute + 2*burnPatience

	return slices.ContainsFunc(m.Incidents, func(in *Incident) bool {
		explains := in.Severity == api.Critical || 2*in.Requests >= o.LastMinutes.Bad()
		hasJustEnded := !in.Until.IsZero() && m.Now.Sub(in.Until) <= glowsFor
		return hasJustEnded && in.Kind != api.IncidentBurn && explains && objectives.Concerns(&in.Incident, o)
	})
}

// beginBurn opens the incident of a group's burns, or reopens it.
func (m *maker) beginBurn(o *api.Objective) *Incident {
	i := slices.IndexFunc(m.Incidents, func(in *Incident) bool {
		return in.Key == burnKey(o.Group) && in.Kind == api.IncidentBurn && !in.isExpired
	})
	if i < 0 {
		in := m.open(burnKey(o.Group), o.Group)
		e := &episode{id: m.nextID(), floor: o.BurningSince, lookUp: harm.Beginning{Since: o.BurningSince, Seen: o.BurningSince.Add(time.Minute)}}
		e.Since, e.Groups = o.BurningSince, []binnacle.Group{o.Group}
		in.episodes = []*episode{e}
		i = len(m.Incidents) - 1
	}
	in := m.Incidents[i]
	e := in.episodes[0]
	if !e.lasts() {
		in.Returns++
		e.Returns++
		e.Returned, e.Until = o.BurningSince, time.Time{}
	}
	in.IsPast, e.isSettled = false, false
	in.closed, e.detected = time.Time{}, m.Now

	budget, service := "the error budget", m.Names.ServiceOf(e.Groups)
	if method, route, ok := strings.Cut(o.Name, " "); ok {
		e.Endpoints = []api.IncidentEndpoint{{Group: o.Group, Method: method, Route: route}}
		e.EndpointCount = 1
		budget += " of " + o.Name
		if !m.Names.SeveralGroups {
			service = ""
		}
	}
	bad := "failed"
	if o.LastMinutes.Slow > 0 {
		bad = fmt.Sprintf("failed or took longer than %v", latencyOf(o))
	}
	e.Kind, e.Severity, in.Severity = api.IncidentBurn, api.Critical, api.Critical
	e.Link = objectives.Link(o.ObjectiveID)
	burns := wording.Clause{Subject: budget, Present: "burns fast", Past: "burned fast"}
	e.Wording = wording.Parts{Clause: burns, Service: service, Recovery: budget + " no longer burns fast"}
	e.Cause = fmt.Sprintf("%s %% of requests %s, and the objective allows %s %%",
		words.Number(100*float64(o.LastMinutes.Bad())/float64(o.LastMinutes.Requests), 2), bad, words.Number(100-o.Target, 3))
	e.Summarize()
	e.worst = history.Record{}
	return in
}

// coverBurn has an episode count the bad requests of an objective that no other episode counts.
func (e *episode) coverBurn(o *api.Objective) {
	scope := history.Scope{Place: harm.Subject{Group: o.Group}, Symptom: harm.Symptom{Class: harm.Failed}, Usual: 1}
	if o.Latency > 0 {
		scope.Symptom.Class = harm.Slow
	}
	if method, route, isEndpoint := strings.Cut(o.Name, " "); isEndpoint {
		scope.Place.Method, scope.Place.Route = method, route
		e.endpoints = e.endpoints.with(limits{scope.Place.Endpoint(): o.Latency})
	} else {
		e.suspects = e.suspects.with(limits{anyEndpoint: o.Latency})
	}
	e.Scopes = harm.Union(e.Scopes, []history.Scope{scope})
}

// isExplainedBy reports whether a finding names the cause of a burn, and so takes its incident over. One that began
// after the burn was found is another cause, and must not hide in an incident that may be acknowledged.
func (m *maker) isExplainedBy(e *episode, f *harm.Finding) bool {
	if !e.lasts() || f.Onset.Add(-harm.ReportDelay).After(e.detected) {
		return false
	}
	found, _, _ := wording.Describe(harm.Cluster{*f}, m.Names, "")
	return slices.ContainsFunc(m.Burns, func(b Burn) bool { return objectives.Concerns(&found, &b.Objective) })
}
