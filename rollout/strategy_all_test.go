package rollout

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestNextOfAll(t *testing.T) {
	type ids = []binnacle.NodeID
	type away = map[binnacle.NodeID]bool
	refused := map[binnacle.NodeID]string{"b": "no such plugin", "c": "x"}
	for _, tc := range []struct {
		name   string
		view   allView
		want   api.RolloutState
		reason string
	}{
		{"no node", allView{}, api.RolloutCompleted, ""},
		{"nobody yet", allView{Pending: ids{"a", "b"}}, api.RolloutRunning, ""},
		{"some", allView{Confirmed: 1, Pending: ids{"b"}}, api.RolloutRunning, ""},
		{"all", allView{Confirmed: 2}, api.RolloutCompleted, ""},
		{"a refusal waits for the others", allView{Confirmed: 1, Refused: refused, Pending: ids{"d"}}, api.RolloutRunning, ""},
		{"refusals", allView{Confirmed: 1, Refused: refused}, api.RolloutFailed, "2 of 3 nodes refused; the first was b: no such plugin"},
		{"one away", allView{Confirmed: 1, Pending: ids{"d"}, Away: away{"d": true}}, api.RolloutCompleted, "1 of the nodes"},
		{"not away for long", allView{Confirmed: 1, Pending: ids{"d"}, Away: away{"d": false}}, api.RolloutRunning, ""},
		{"refused and away", allView{Refused: refused, Pending: ids{"d"}, Away: away{"d": true}}, api.RolloutFailed, "2 of 3 nodes refused"},
		{"all have it, none has served", allView{Confirmed: 2, Unproven: 2}, api.RolloutRunning, "once they have run it"},
		{"one gave it up", allView{Confirmed: 1, Unproven: 1, Lost: map[binnacle.NodeID]string{"a": "it died"}, Pending: ids{"d"}}, api.RolloutFailed, "node a: it died"},
		{"most requests fail", allView{Confirmed: 2, trafficCheck: trafficCheck{Failing: "9 of 9 requests failed"}}, api.RolloutFailed, "9 of 9"},
		{"all away", allView{Pending: ids{"d"}, Away: away{"d": true}}, api.RolloutRunning, "1 of the nodes"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := tc.view.next()
			if got.State != tc.want || !strings.Contains(got.Reason, tc.reason) || tc.reason == "" && got.Reason != "" {
				t.Errorf("next: got %+v; want %s, %q", got, tc.want, tc.reason)
			}
		})
	}
}
