package health

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestWhatIsNotServedComesFirst(t *testing.T) {
	const cause = "it lacks ${env:KEY}, which revision 2 needs"
	of := func(g binnacle.Group) func(*api.Node) { return func(n *api.Node) { n.Group = g } }
	unavailable := func(n *api.Node) {
		n.Conditions = []api.Condition{{Kind: api.CondUnavailable, Cause: cause, Since: now}, {Kind: api.CondNotReady}, {Kind: api.CondDraining}}
		ref := api.RevisionRef{Number: 2, SHA256: "two"}
		n.Ledger = &api.Ledger{Desired: &api.LedgerEntry{RevisionRef: ref}, Attempted: &api.LedgerEntry{RevisionRef: ref, Error: "not set"}}
	}
	refused := api.Rollout{ID: "r1", Group: "shop", To: 1, State: api.RolloutFailed, Ended: now, Reason: "2 of 2 nodes refused"}
	seen := Seen{Now: now, Rollouts: []api.Rollout{refused}, Nodes: []api.Node{
		node("a", of("shop"), unavailable), node("b", of("shop"), unavailable), node("c", of("blog")),
	}}
	const down = "Node a serves nothing, and no other node of group shop serves: " + cause
	summary, list := say(seen)
	if want := "1 of 3 nodes serving. " + down + ". Rollout of revision 1"; !strings.HasPrefix(summary, want) || len(list) != 3 {
		t.Errorf("got %q with the list %q; want %q, and one line for each node", summary, list, want)
	}

	headline := (&service{seen: &seen, group: "shop", gateways: seen.Nodes[:2]}).trafficSentence(nil)
	sentence := api.Health{Summary: headline}
	if got, want := sentence.Sentence(nil), "shop serves nothing: node a lacks ${env:KEY}, which revision 2 needs."; got != want {
		t.Errorf("got the headline %q; want %q", got, want)
	}

	seen.Nodes = append(seen.Nodes, node("d", of("blog"), unavailable))
	var gauges strings.Builder
	WriteMetrics(&gauges, &seen)
	for _, want := range []string{
		`trouble="node/unavailable",group="shop",severity="critical",summary="` + down + ` (and 1 more of this kind)"`,
		`trouble="node/unavailable",group="blog",severity="critical",summary="Node d serves nothing: ` + cause + `"`,
	} {
		if !strings.Contains(gauges.String(), want) {
			t.Errorf("the gauges lack %s:\n%s", want, &gauges)
		}
	}
}

func TestAStandInLeadsWithWhatTheNodeLacks(t *testing.T) {
	standsIn := func(n *api.Node) {
		ref := api.RevisionRef{Number: 3, SHA256: "three"}
		n.Ledger = &api.Ledger{
			Desired:   &api.LedgerEntry{RevisionRef: ref},
			Attempted: &api.LedgerEntry{RevisionRef: ref, Error: "resolve references: line 34", Missing: "${env:KEY}"},
			Applied:   &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 2, SHA256: "two"}},
		}
	}
	const want = "Node a lacks ${env:KEY}, which revision 3 needs, and serves revision 2 in its place"
	if got, _ := say(Seen{Now: now, Nodes: []api.Node{node("a", standsIn)}}); !strings.Contains(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}
