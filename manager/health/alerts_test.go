package health

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

func TestRedundantAlertsAreNoLines(t *testing.T) {
	alert := func(name string, redundant bool) api.Alert {
		return api.Alert{Labels: map[string]string{"alertname": name, "severity": "critical"}, Redundant: redundant}
	}
	_, got := say(Seen{Alerts: api.Alerts{Firing: []api.Alert{
		alert("BinnacleBackendHostEjected", true), alert("BinnacleFleetErrors", false), alert("BinnacleBackendErrors", true),
	}}})
	if want := "critical: Alert: BinnacleFleetErrors; info: Alert: BinnacleBackendHostEjected"; strings.Join(got, "; ") != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestWriteMetrics(t *testing.T) {
	now := time.Now()
	var got strings.Builder
	WriteMetrics(&got, &Seen{
		Now: now,
		Nodes: []api.Node{
			{Name: `gw "1"`, Group: "a", Managed: true, State: api.Down},
			{Name: "gw-2", Group: "a", Managed: true, State: api.Left, Certificates: []api.Certificate{{File: "gone.pem"}}},
			{Name: "gw-3", Group: "a", Managed: true, State: api.Alive, Certificates: []api.Certificate{
				{File: `"a".pem`, Expires: time.Unix(100, 0), Problem: "no key"}, {File: `"a".pem`, Expires: time.Unix(200, 0)},
			}},
		},
		Rollouts: []api.Rollout{
			{ID: "1", Group: "a", State: api.RolloutFailed, Ended: now},
			{ID: "2", Group: "b", State: api.RolloutFailed, Ended: now},
			{ID: "3", Group: "b", State: api.RolloutRunning, Phase: api.RolloutPhaseAsking, Steps: []api.RolloutStep{{State: api.StepAsking}}},
			{ID: "4", Group: "a", State: api.RolloutAborted, Ended: now}, // it waited for 1
		},
	})
	want := `binnacle_node_down{group="a",node="gw \"1\""} 1
binnacle_rollout_asking{group="a"} 0
binnacle_rollout_asking{group="b"} 1
binnacle_rollout_failed{group="a"} 1
binnacle_rollout_failed{group="b"} 0
binnacle_node_certificate_expiry_timestamp_seconds{group="a",node="gw-3",file="\"a\".pem"} 100
binnacle_node_certificate_ignored{group="a",node="gw-3",file="\"a\".pem"} 1
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

func TestLinesWithoutARuleOfTheirOwnShareOne(t *testing.T) {
	inShop := func(n *api.Node) { n.Group = "shop" }
	refuses := func(n *api.Node) {
		n.Ledger = &api.Ledger{Desired: &api.LedgerEntry{}, Attempted: &api.LedgerEntry{Error: "port in use"}}
	}
	s := &Seen{
		Now: now,
		Nodes: []api.Node{
			node("a", inShop, with(api.CondLeaseEnded)), node("b", inShop, with(api.CondLeaseEnded)), node("c", inShop, with(api.CondDraining)), node("d", inShop, refuses),
		},
		Rollouts: []api.Rollout{{ID: "1", Group: "shop", State: api.RolloutFailed, Ended: now, Refused: map[binnacle.NodeID]string{"n-d": "port in use"}}},
		Managers: []api.Trouble{{Key: "clocks", Severity: api.Warning, Subject: `"x"`, Text: "is\nlate"}, {Key: "managers/quorum", Severity: api.Critical}},
	}
	var got strings.Builder
	WriteMetrics(&got, s)
	want := `binnacle_rollout_asking{group="shop"} 0
binnacle_rollout_failed{group="shop"} 1
binnacle_trouble{trouble="clocks",group="",severity="warning",summary="\"x\" is\\nlate"} 1
binnacle_trouble{trouble="node/lease_ended",group="shop",severity="critical",summary="Node a has no valid lease and is limited to the fallback rate (and 1 more of this kind)"} 2
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}

	before := len(Troubles(s))
	alert := api.Alert{Labels: map[string]string{"alertname": alerting.TroubleRule, "trouble": "node/lease_ended", "group": "shop", "severity": "critical"}}
	s.Alerts.Firing = []api.Alert{alert}
	if after := len(Troubles(s)); after != before {
		t.Errorf("the alert of a line has made %d lines of %d", after, before)
	}
}
