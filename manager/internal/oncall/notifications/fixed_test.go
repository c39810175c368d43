package notifications

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

var (
	ofFleet   = alertOf(alerting.FleetErrorsRule, "group", "shop")
	ofBackend = alertOf(alerting.BackendErrorsRule, "server_address", "offers")
)

// steadyAt returns the finding of an alert whose backend has failed 30 of 100 requests in the last ten minutes.
func steadyAt(a api.Alert) fixedrules.Finding {
	f := fixedrules.Finding{Alert: a, HasExposures: true}
	f.Group, f.Found, f.Measured, f.Fired = "shop", noon, noon, noon
	f.Endpoints = []api.IncidentEndpoint{{Group: "shop", Method: "GET", Route: "/offers"}}
	f.Period = failures.Period{Since: noon.Add(-10 * time.Minute), Until: noon}
	f.Ratio = harm.Ratio{Requests: 100, Harmed: 30}
	f.Part, f.Share = f.Ratio, 0.3
	f.Reasons = []failures.Reason{{Symptom: harm.Symptom{Class: harm.Failed}, Backend: "offers", N: 30}}
	f.Exposures = map[binnacle.Group][]importance.Exposure{"shop": {{Method: "GET", Route: "/offers"}}}
	return f
}

// findSteady makes the incidents of some findings.
func (w *world) findSteady(findings ...fixedrules.Finding) {
	facts := episodes.Facts{Now: w.Now, Names: w.Names, SteadyFindings: map[episodes.Rule]episodes.SteadyFinding{}}
	steady := &w.Incidents.Steady
	steady.ByRule = map[episodes.Rule]fixedrules.Finding{}
	for _, f := range findings {
		rule, _ := fixedrules.RuleOf(f.Alert)
		steady.ByRule[rule], facts.SteadyFindings[rule] = f, f.SteadyFinding
	}
	steady.Incidents = episodes.Make(episodes.State{Steady: steady.Incidents}, facts).Steady
}

func TestPeopleHearOfAFixedRuleWhileItsFailuresLast(t *testing.T) {
	w := newWorld(t)
	w.Rules.Firing = []api.Alert{ofBackend, ofFleet}
	w.want(programs, "BackendErrors critical", "FleetErrors critical")
	w.want(people, "BackendErrors critical lingering", "FleetErrors critical lingering")
	if len(w.list.Inquiries) != 2 || w.list.Lines != nil {
		t.Errorf("got %+v and the lines %+v; want two inquiries, and no line yet", w.list.Inquiries, w.list.Lines)
	}

	backend, fleet := steadyAt(ofBackend), steadyAt(ofFleet)
	w.findSteady(backend, fleet)
	n := w.want(people, "BackendErrors critical", "FleetErrors critical covered")[0]
	if in := n.Incident; !n.IsRetold || in.Requests != 30 || !in.Since.Equal(backend.Since) || len(in.Endpoints) != 1 || !strings.Contains(in.Cause, "offers") {
		t.Errorf("got %+v; want the start, the count, the endpoint and the cause", in)
	}
	if len(w.list.Lines) != 1 || w.list.Lines[0].Link != "/backends/offers" {
		t.Errorf("the status has %+v; want only the line of the backend", w.list.Lines)
	}

	w.hear()
	w.Rules.Firing = nil
	w.want(people, "BackendErrors critical lingering", "FleetErrors critical covered lingering")
	w.Now = noon.Add(16 * time.Minute)
	backend.Measured = w.Now
	w.findSteady(backend, fleet)
	n = w.want(people, "BackendErrors critical ended", "FleetErrors critical lingering")[0]
	if n.Incident.Ending != harm.EndingTooFew || !n.Incident.Until.Equal(noon) {
		t.Errorf("got %+v; want an end at the last failure, which is no recovery", n.Incident)
	}
}

func TestAnIncidentCoversAFixedRuleOfItsGroup(t *testing.T) {
	w := newWorld(t)
	w.find(w.failing(1, "staging", "orders", true))
	w.Rules.Firing = []api.Alert{ofFleet, alertOf(alerting.FleetErrorsRule, "group", "staging")}
	w.findSteady(steadyAt(ofFleet))
	w.want(people, "FleetErrors critical", "FleetErrors critical covered lingering", "Incident critical")
}

func TestMarksLowerAFixedRuleUnlessItHasPaged(t *testing.T) {
	w := newWorld(t)
	w.markOptional("/offers")
	w.Rules.Firing = []api.Alert{ofBackend}
	w.want(programs)
	f := steadyAt(ofBackend)
	w.findSteady(f)
	w.want(programs, "BackendErrors warning")
	w.want(people, "BackendErrors warning")

	w.markOptional("/other")
	w.want(programs, "BackendErrors critical")
	w.markOptional("/offers")
	w.want(people, "BackendErrors critical")

	f.HasCeased = true
	w.findSteady(f)
	w.want(programs)
}

func TestAFixedRuleKeepsItsWordsIfTheTrafficIsUnread(t *testing.T) {
	w := newWorld(t)
	w.Rules.Firing = []api.Alert{ofFleet}
	w.findSteady(fixedrules.Finding{Alert: ofFleet, IsUnread: true})
	if n := w.want(people, "FleetErrors critical")[0]; n.IsRetold || len(w.list.Lines) != 1 {
		t.Errorf("got %+v and the lines %+v; want the alert itself in both", n, w.list.Lines)
	}
}
