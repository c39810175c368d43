package health

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestLostShortLivedNodeIsCriticalOnlyWithItsGroup(t *testing.T) {
	for other, want := range map[api.NodeState]api.Severity{api.Alive: api.Info, api.Left: api.Critical} {
		s := &Seen{Nodes: []api.Node{
			{ID: "n-1", Group: "edge", Managed: true, ShortLived: true, State: api.Unreachable},
			{ID: "n-2", Group: "edge", Managed: true, State: other},
		}}
		if got := nodeLines(&s.Nodes[0], s, nil); len(got) != 1 || got[0].Severity != want {
			t.Errorf("the other node is %s: got %+v; want one %s line", other, got, want)
		}
	}
}
