package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

var now = time.Date(2026, 11, 23, 2, 50, 0, 0, time.UTC)

func act(requests, errors uint64) *api.Activity {
	ratio := float64(errors) / float64(max(requests, 1))
	return &api.Activity{Window: 60, Requests: requests, Errors: errors, ErrorRatio: &ratio}
}

func node(id string, change ...func(*api.Node)) api.Node {
	n := api.Node{ID: binnacle.NodeID("n-" + id), Name: id, Managed: true, State: api.Alive, Activity: act(6000, 0)}
	for _, f := range change {
		f(&n)
	}
	return n
}

func in(state api.NodeState, cause string, ago time.Duration) func(*api.Node) {
	return func(n *api.Node) { n.State, n.StateCause, n.StateSince = state, cause, now.Add(-ago) }
}

func with(kind string) func(*api.Node) {
	return func(n *api.Node) { n.Conditions = append(n.Conditions, api.Condition{Kind: kind, Since: now}) }
}

func unmanaged(n *api.Node) { n.Managed = false }

// say writes what a person reads: the summary, and the subjects and texts of the list.
func say(s Seen) (summary string, list []string) {
	s.Now = now
	s.License.State = "valid"
	h := Of(&s)
	for _, t := range h.Attention {
		list = append(list, fmt.Sprintf("%s: %s %s", t.Severity, t.Subject, t.Text))
	}
	return h.Sentence(func(t time.Time) string { return t.Format("15:04") }), list
}

func TestSummary(t *testing.T) {
	nodes := func(n ...api.Node) Seen { return Seen{Nodes: n} }
	for _, tt := range []struct {
		name string
		seen Seen
		want string
	}{
		{"calm", nodes(node("a"), node("b")), "All 2 nodes are serving. Nothing needs attention."},
		{"one", nodes(node("a")), "1 node is serving. Nothing needs attention."},
		{"a drained node is counted apart", nodes(node("a"), node("b"), node("c", with(api.CondDraining))), "2 nodes are serving, 1 is drained. Nothing needs attention."},
		{"beside one that is down", nodes(node("a"), node("b", in(api.Down, "it has not polled for 1m0s", 9*time.Minute)), node("c", with(api.CondDraining))),
			"1 of 2 nodes serving, 1 is drained. Node b is down since 02:41."},
		{"all are drained", nodes(node("a", with(api.CondDraining)), node("b", with(api.CondDraining))), "No nodes are serving, 2 are drained. Nothing needs attention."},
		{"a cause that ends with since", nodes(node("a"), node("b", in(api.Unreachable, "gossip: no member reaches it, and it has not polled since", time.Minute))),
			"1 of 2 nodes serving. Node b is not responding since 02:49."},
		{"a node that left is not missed", nodes(node("a"), node("b", in(api.Left, "it said that it stops", time.Minute))), "1 node is serving. Nothing needs attention."},
		{"many are one piece of news", nodes(node("a"), node("b", in(api.Down, "", time.Minute)), node("c", in(api.Down, "", time.Hour))),
			"1 of 3 nodes serving. 2 are not responding, the first since 01:50."},
		{"no lease, and heard of", nodes(node("a", in(api.Left, "", 0), with(api.CondLeaseEnded), func(n *api.Node) { n.LastPoll = now.Add(-20 * time.Second) })),
			"1 node is serving. Node a has no valid lease and is limited to the fallback rate since 02:50."},
		{"unmanaged only", nodes(node("a", unmanaged)), "1 unmanaged gateway is reporting; there are no managed nodes. Nothing needs attention."},
		{"the only unmanaged one is silent", nodes(node("a", unmanaged, in(api.Down, "", time.Minute))), "No nodes are serving."},
		{"nothing", Seen{}, "No gateway is reporting to this manager."},
		{"only strangers", Seen{Senders: []api.Sender{{Service: "orders", LastSeen: now}}, Refused: []api.RefusedSender{{Address: "10.0.0.9", LastSeen: now}}},
			"No gateway is reporting to this manager. The requests of orders are not counted. Telemetry from 10.0.0.9 was refused."},
		{"a gateway is not declared", Seen{Nodes: []api.Node{node("a")}, Senders: []api.Sender{{Service: "orders", LastSeen: now}, {Service: "traefik", Advice: "Declare it.", LastSeen: now}}},
			"1 node is serving. The requests of traefik are not counted."},
		{"errors are no incident", nodes(node("a", func(n *api.Node) { n.Activity = act(6000, 1200) }), node("b")), "All 2 nodes are serving. Nothing needs attention."},
		{"the rest is in the list", nodes(node("a", with(api.CondFlapping)), node("b", with(api.CondFlapping)), node("c", with(api.CondFlapping))),
			"All 3 nodes are serving. Node a is flapping since 02:50. Node b is flapping since 02:50. 1 more thing needs attention."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got, _ := say(tt.seen); got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestFailedRolloutComesFirst(t *testing.T) {
	failed := api.Rollout{
		ID: "r2", Group: "eu", From: 1, To: 2, Strategy: "steps", State: api.RolloutFailed, Ended: now.Add(-time.Minute), Reason: "the gate failed: too many errors",
	}
	seen := Seen{
		Nodes:    []api.Node{node("a"), node("b", in(api.Down, "", time.Hour))},
		Rollouts: []api.Rollout{failed},
	}
	first := "critical: Rollout of revision 2 to eu failed: the gate failed: too many errors"
	summary, list := say(seen)
	if len(list) != 2 || list[0] != first {
		t.Errorf("got %q", list)
	}
	if want := "1 of 2 nodes serving. Rollout of revision 2 to eu failed: the gate failed: too many errors. Node b is down since 01:50."; summary != want {
		t.Errorf("got  %s\nwant %s", summary, want)
	}
	// The next rollout of the group makes it history, and so does a day.
	seen.Rollouts = []api.Rollout{failed, {ID: "r3", Group: "eu", State: api.RolloutCompleted}}
	if _, list := say(seen); strings.Contains(strings.Join(list, " "), "Rollout") {
		t.Errorf("after another rollout: got %q", list)
	}
	failed.Ended = now.Add(-25 * time.Hour)
	seen.Rollouts = []api.Rollout{failed}
	if _, list := say(seen); strings.Contains(strings.Join(list, " "), "Rollout") {
		t.Errorf("after a day: got %q", list)
	}
}

func TestTroubles(t *testing.T) {
	entry := func(n binnacle.Revision, sha string, ago time.Duration, err string) *api.LedgerEntry {
		return &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: n, SHA256: sha}, Time: now.Add(-ago), Error: err}
	}
	ledger := func(l api.Ledger) func(*api.Node) { return func(n *api.Node) { n.Ledger = &l } }
	for _, tt := range []struct {
		name string
		seen Seen
		want string
	}{
		{"a refused revision", Seen{Nodes: []api.Node{node("a", ledger(api.Ledger{Desired: entry(8, "b", 0, ""), Attempted: entry(8, "b", 0, "port in use"), Applied: entry(7, "a", 0, "")}))}}, "critical: a refused revision 8: port in use"},
		{"a slow one", Seen{Nodes: []api.Node{node("a", ledger(api.Ledger{Desired: entry(8, "b", time.Minute, "")}))}}, "warning: a still runs its own file instead of revision 8"},
		{"one that was just asked", Seen{Nodes: []api.Node{node("a", ledger(api.Ledger{Desired: entry(8, "b", time.Second, "")}))}}, ""},
		{"a condition of a newer node", Seen{Nodes: []api.Node{node("a", with("on_fire"))}}, "warning: a on fire"},
		{"an unmanaged one falls silent", Seen{Nodes: []api.Node{node("a", unmanaged, in(api.Down, "no telemetry since then", time.Minute))}}, "info: a is unmanaged and has stopped sending telemetry"},
		{"its silence is older than the manager", Seen{Started: now, Nodes: []api.Node{node("a", unmanaged, in(api.Down, "no telemetry since then", time.Minute))}},
			"info: a is unmanaged and has not reported since the manager started"},
		{"a rollout under way", Seen{Rollouts: []api.Rollout{{ID: "r1", Group: "eu", To: 2, State: api.RolloutRunning, Confirmed: []binnacle.NodeID{"a"}, Pending: []binnacle.NodeID{"b", "c"}}}}, "info: Rollout of revision 2 to eu is running: 1 of 3 nodes confirmed"},
		{"one that asks", Seen{Rollouts: []api.Rollout{{ID: "r1", Group: "eu", To: 2, State: api.RolloutRunning, Phase: api.RolloutPhaseAsking, Steps: []api.RolloutStep{{State: api.StepAsking, Verdict: &api.Verdict{Reason: "too few requests"}}, {}}}}}, "warning: Rollout of revision 2 to eu is on hold at step 1 of 2 and needs your decision: too few requests"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, list := say(tt.seen); strings.Join(list, "; ") != tt.want {
				t.Errorf("got  %q\nwant %q", list, tt.want)
			}
		})
	}
}
