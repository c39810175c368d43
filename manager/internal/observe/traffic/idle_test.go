package traffic

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestAnEndpointIsIdleOnlyInAGroupThatHasHadIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first := func(a, b *sender) {
			b.origin.Group = "inner"
			a.serve("/rare", 200, "", 1, 2)
			b.serve("/own", 200, "", 1, 2)
		}
		again := func(_, b *sender) { b.serve("/rare", 200, "", 1, 2) }
		r, at := playSteps(t, first, usual, usual, again)
		list, err := r.Read(t.Context(), api.TrafficQuery{By: api.ByEndpoint, Idle: true, Since: at(3), Until: at(4)})
		idle := map[string]bool{}
		for _, row := range list.Rows {
			if row.Requests == 0 {
				idle[string(row.Group)+row.Route] = row.LastRequest.Equal(at(0))
			}
		}
		if err != nil || len(idle) != 2 || !idle["edge/rare"] || !idle["inner/own"] {
			t.Errorf("got the idle endpoints %v, %v; want /rare of edge and /own of inner, each with a request in the first step", idle, err)
		}
	})
}
