package health

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

func failingIncident(subject, cause string) api.Incident {
	since := now.Add(-time.Minute)
	in := api.Incident{
		Key: "incident/" + cause, Kind: api.IncidentFailing, Severity: api.Critical, Since: since, Cause: cause, Groups: []binnacle.Group{"eu"},
		Change: []api.Phrase{{Text: " No rollout in the last hour."}},
	}
	in.Brief = brief.With(api.Brief{Headline: subject + " fail"}, api.BriefCause, brief.Words(cause))
	in.Brief = brief.During(in.Brief, since, time.Time{})
	in.Summary = brief.Summary(&in, in.Brief)
	return in
}

func TestOneCauseIsOneLine(t *testing.T) {
	f := func(name string, in api.Incident, want ...string) {
		t.Helper()
		firing := []api.Alert{{Labels: map[string]string{"alertname": alerting.IncidentRule}}, {Labels: map[string]string{"alertname": alerting.IncidentWarningRule}}}
		if _, got := say(Seen{Incidents: []api.Incident{in}, Alerts: api.Alerts{Firing: firing}}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}
	in := failingIncident("All requests to 4 endpoints", "connection refused")
	f("while it lasts", in, "critical: All requests to 4 endpoints fail: connection refused")
	usual, ended := in, in
	usual.Severity, ended.Until = api.Info, now
	f("if it is usual", usual)
	f("while its alert outlasts it", ended)
	if got := Of(&Seen{Incidents: []api.Incident{usual, ended}}).Incidents; len(got) > 0 {
		t.Errorf("got the incidents %+v; want none", got)
	}
}

func TestSummaryNamesAChangeOnce(t *testing.T) {
	got, _ := say(Seen{Nodes: []api.Node{node("a")}, Incidents: []api.Incident{
		failingIncident("All requests to GET /price", "script error"), failingIncident("All requests to GET /cart", "connection lost"),
	}})
	want := "All requests to GET /cart fail (since 02:49): connection lost. " +
		"All requests to GET /price fail (since 02:49): script error. No rollout in the last hour. 1 node is serving."
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestNewestOutageComesFirst(t *testing.T) {
	older, newer := failingIncident("Older requests", "a"), failingIncident("Newer requests", "b")
	older.Since = older.Since.Add(-time.Hour)
	down := node("b", func(n *api.Node) { n.State, n.StateSince = api.Down, now.Add(-2*time.Hour) })
	want := []string{"critical: Newer requests fail: b", "critical: Older requests fail: a", "critical: b is down"}
	if _, got := say(Seen{Nodes: []api.Node{node("a"), down}, Incidents: []api.Incident{older, newer}}); !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestFailedRolloutTakesItsIncident(t *testing.T) {
	in := failingIncident("All requests to GET /price", "script error")
	in.Rollout = "r2"
	rollout := api.Rollout{ID: "r2", Group: "eu", To: 2, State: api.RolloutFailed, Ended: now, Reason: "too many errors"}
	line := "critical: Rollout of revision 2 to eu failed: too many errors (cause: script error)"
	if _, got := say(Seen{Rollouts: []api.Rollout{rollout}, Incidents: []api.Incident{in}}); !slices.Equal(got, []string{line}) {
		t.Errorf("got %q; want %q", got, line)
	}
	if got := Of(&Seen{Now: now, Rollouts: []api.Rollout{rollout}, Incidents: []api.Incident{in}}).Incidents; len(got) != 1 {
		t.Errorf("got the incidents %+v; want the one without a line", got)
	}
	next := api.Rollout{ID: "r3", Group: "eu", To: 3, State: api.RolloutCompleted, Ended: now}
	if _, got := say(Seen{Rollouts: []api.Rollout{rollout, next}, Incidents: []api.Incident{in}}); !slices.Equal(got, []string{line}) {
		t.Errorf("after another rollout: got %q; want %q", got, line)
	}
	rollout.Ended = now.Add(-3 * time.Minute)
	if _, got := say(Seen{Rollouts: []api.Rollout{rollout}, Incidents: []api.Incident{in}}); len(got) != 2 {
		t.Errorf("when going back did not help: got %q; want the rollout and the incident", got)
	}
}

func TestRunningRolloutNeedsNoAttention(t *testing.T) {
	h := Of(&Seen{
		Now: now, Nodes: []api.Node{node("a"), node("b", with(api.CondDraining))},
		Rollouts: []api.Rollout{{ID: "r2", Group: "eu", To: 2, State: api.RolloutRunning, Steps: make([]api.RolloutStep, 3)}},
	})
	want := "1 node is serving, 1 is drained. Rollout of revision 2 to eu is running, step 1 of 3. Nothing needs attention."
	if got := h.Sentence(nil); got != want || len(h.Attention) != 2 {
		t.Errorf("got %q and %+v; want %q and two lines for information", got, h, want)
	}
}
