package notifications

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const people, programs = alerting.People, alerting.Programs

func TestFactsAndListsArePlainData(t *testing.T) {
	// Both only remember the results of pure functions.
	const compiledPattern, builtDirectories = "silences.matcher.names", "backendnames.scopes.directories"

	testkit.PlainData[Facts](t, compiledPattern, builtDirectories)
	testkit.PlainData[List](t, compiledPattern, builtDirectories)
}

func TestAnIncidentNeedsNoEvaluationOfARule(t *testing.T) {
	w := newWorld(t)
	w.find(w.failing(1, "shop", "orders", true), w.failing(2, "staging", "stock", false))
	n := w.want(people, "Incident critical", "IncidentWarning warning")[0]
	in := n.Incident
	if in.ID == "" || len(in.Endpoints) != 1 || in.Endpoints[0].Route != "/orders" || !strings.Contains(in.Cause, "orders") {
		t.Errorf("got %+v; want the id, the endpoint and the cause", in)
	}
	if n.Labels["incident"] != "failing/backend/orders" || !slices.Equal(n.Groups, []binnacle.Group{"shop"}) {
		t.Errorf("got %v in %q; want the alert of orders in shop", n.Labels, n.Groups)
	}

	// The rule catches up, with an older sentence.
	w.Now = noon.Add(time.Minute)
	stale := n.Alert
	stale.Annotations, stale.Since = map[string]string{"summary": "Stale."}, w.Now
	w.Rules.Firing = []api.Alert{stale}
	if n := w.want(programs, "Incident critical", "IncidentWarning warning")[0]; !n.Since.Equal(noon) || n.Summary() != in.Sentence(wording.UTCClock) {
		t.Errorf("got %q since %v; want the incident's sentence, and the first start", n.Summary(), n.Since)
	}
}

func TestChangedAndRemovedRulesDecideWhatFires(t *testing.T) {
	w := newWorld(t)
	w.find(w.failing(1, "shop", "orders", true), w.failing(2, "staging", "stock", false))
	w.Rules.Unchanged = []string{alerting.IncidentRule}
	w.want(people, "Incident critical")

	w.Rules.Unchanged, w.Rules.Reworded = nil, []string{alerting.IncidentRule}
	w.want(people)
	if len(w.list.Current) != 2 {
		t.Errorf("the status has %d incidents; want both", len(w.list.Current))
	}
	w.Rules.Firing = []api.Alert{alertOf(alerting.IncidentRule, "incident", "failing/backend/orders", "group", "shop", "team", "a")}
	w.silence(time.Hour, "team", "a")
	n := w.want(people, "Incident critical silenced")[0]
	if !n.HasOwnSummary || len(n.Incident.Endpoints) != 1 || w.list.Marked(n.Incident)[0].SilencedBy == nil {
		t.Errorf("got %+v; want the rule's words, the incident's facts, and the same silence in the status", n)
	}
}

func TestAMarkLowersAnIncidentOnlyForPeople(t *testing.T) {
	w := newWorld(t)
	w.find(w.failing(1, "shop", "offers", true))
	w.Now = noon.Add(time.Minute)
	w.markOptional("/offers")
	w.find(w.failing(1, "shop", "offers", true))
	w.want(people, "Incident warning")
	w.want(programs, "Incident critical")
	if got := w.list.Current[0].Severity; got != api.Warning {
		t.Errorf("the status says %s; want what people hear", got)
	}
}

func TestHarmThatEndedDuringASilenceStaysUntold(t *testing.T) {
	w := newWorld(t)
	w.silence(5*time.Minute, "environment", "staging")
	ofStaging, ofShop := w.failing(1, "staging", "orders", true), w.failing(2, "shop", "stock", false)
	w.find(ofStaging, ofShop)
	w.want(people, "Incident critical silenced", "IncidentWarning warning")
	if end := noon.Add(5 * time.Minute); !w.list.Next.Equal(end) {
		t.Errorf("the list holds until %v; want the end of the silence", w.list.Next)
	}

	w.Now = noon.Add(4 * time.Minute)
	ofStaging.Until, ofStaging.Over = w.Now, true
	w.find(ofStaging, ofShop)
	w.Now = noon.Add(6 * time.Minute)
	n := w.want(people, "Incident critical silenced", "IncidentWarning warning")[0]
	if want := ofStaging.Until.Add(alerting.AllClearAfter(0)); n.SilencedBy != nil || !n.AllClear.Equal(want) {
		t.Errorf("got the silences %q and the all-clear %v; want none, and %v", n.SilencedBy, n.AllClear, want)
	}
}

func TestWhatIsDoneToALineAppliesToItsAlert(t *testing.T) {
	w := newWorld(t)
	for i, g := range []binnacle.Group{"shop", "staging"} {
		line := api.Incident{ID: "12"[i : i+1], Key: "node/" + string(g) + "/lease_ended", Kind: api.IncidentOther, Severity: api.Critical}
		line.Groups, line.Summary = []binnacle.Group{g}, []api.Phrase{{Text: "Node a"}}
		w.record(line)
		w.Rules.Firing = append(w.Rules.Firing, alertOf(alerting.TroubleRule, "trouble", "node/lease_ended", "group", string(g)))
	}
	w.store("acknowledgements/1", api.Acknowledgement{At: noon, Severity: api.Critical})
	w.silence(time.Hour, "incident_id", "2")
	w.want(people, "Trouble critical acknowledged", "Trouble critical silenced")
}

func TestAConversationGetsItsFormerIncident(t *testing.T) {
	w := newWorld(t)
	w.find(w.failing(1, "shop", "orders", true))
	w.decide()
	w.hear()
	w.Recipients.Conversations[1].IncidentID = "7"
	w.record(api.Incident{ID: "7", Key: w.list.Current[0].Key, Kind: api.IncidentFailing, Until: noon.Add(-time.Hour), Requests: 12})
	if former := w.want(people, "Incident critical", "Incident critical ended former")[1]; former.Incident.Requests != 12 {
		t.Errorf("got %+v; want the record of incident 7", former.Incident)
	}
}

func TestAWarningLingersUntilTheWorseRuleFires(t *testing.T) {
	w := newWorld(t)
	w.Rules.Firing = []api.Alert{alertOf("BinnacleDiskLow", "severity", "warning")}
	w.decide()
	w.hear()
	w.Rules.Firing, w.Rules.Pending = nil, []api.Alert{alertOf("BinnacleReadOnly")}
	w.want(people, "DiskLow warning lingering")
	w.want(programs, "DiskLow warning ended")
	w.Rules.Pending = nil
	w.want(people, "DiskLow warning ended")
}

func TestAnIncidentStandsForItsRollout(t *testing.T) {
	w := newWorld(t)
	w.Rules.Firing = []api.Alert{alertOf(alerting.RolloutFailedRule, "group", "shop")}
	r := FailedRollout{Rollout: api.Rollout{ID: "r2", Reason: api.GateFailed + "more errors", Confirmed: []binnacle.NodeID{"n1"}}}
	w.Rollouts = map[binnacle.Group]FailedRollout{"shop": r, "staging": {IsBlamed: true}}
	lines := []api.Trouble{{Key: "rollout/r2", Subject: "Rollout r2", Text: "failed"}, {Key: "license/warning"}}
	w.want(people, "RolloutFailed critical covered")

	w.Now = w.list.Next
	if n := w.want(people, "RolloutFailed critical")[0]; n.Incident.Cause != "its gate found more errors" {
		t.Errorf("got the cause %q; want that of the gate", n.Incident.Cause)
	}
	if lines, alerts := w.list.ForHistory(lines); len(lines) != 1 || len(alerts) != 1 || alerts[0].Summary() != "Rollout r2 failed" {
		t.Errorf("the history gets %+v and %+v; want the alert with the words of its line", lines, alerts)
	}

	r.IsBlamed = true
	w.Rollouts["shop"] = r
	w.want(people, "RolloutFailed critical covered")
	w.want(programs, "RolloutFailed critical")
	if lines, alerts := w.list.ForHistory(lines); len(lines) != 1 || alerts != nil {
		t.Errorf("the history gets %+v and %+v; want nothing of the rollout", lines, alerts)
	}
}

func TestSilentGatewaysStandForTheirNodes(t *testing.T) {
	w := newWorld(t)
	w.Rules.Firing = []api.Alert{
		alertOf(alerting.NoReadyNodeRule), alertOf(alerting.NodeDownRule, "group", "shop"), alertOf(alerting.NodeDownRule, "group", "staging"),
	}
	w.SilentGroups = []incident.Silence{{Group: "shop", Until: noon.Add(time.Minute)}, {Group: "", IsUnmanaged: true}}
	w.want(people, "NoReadyNode critical covered", "NodeDown critical covered", "NodeDown critical")
	w.Now = w.list.Next
	w.want(people, "NoReadyNode critical", "NodeDown critical", "NodeDown critical")
}

func TestEachSelectionGetsItsPartOfASharedIncident(t *testing.T) {
	w := newWorld(t)
	facts := episodes.Facts{HearsAll: true}
	for _, g := range []binnacle.Group{"shop", "staging"} {
		silent := senders.Reporting{Group: g, Heard: noon.Add(-time.Minute)}
		facts.Gateways = append(facts.Gateways, episodes.Gateways{Reporting: silent, IsSilent: true, HadTraffic: true})
	}
	w.tick(facts)
	w.silence(time.Hour, "environment", "staging")
	w.Recipients.Selections = []filter.Groups{filter.OfGroup("staging"), {Not: []binnacle.Group{"other"}}}
	n := w.want(people, "Incident critical", "Incident critical")[0]
	if len(n.Parts) != 1 || !n.Parts[0].IsSilenced || !slices.Equal(n.Parts[0].Incident.Groups, []binnacle.Group{"staging"}) {
		t.Errorf("got the parts %+v; want only that of staging, silenced", n.Parts)
	}
	w.want(programs, "Incident critical", "Incident critical silenced")
}
