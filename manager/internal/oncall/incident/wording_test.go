package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestChangeBefore(t *testing.T) {
	seen := time.Date(2030, 1, 1, 10, 20, 0, 0, time.UTC)
	ago := func(minutes int) time.Time { return seen.Add(-time.Duration(minutes) * time.Minute) }
	one := []binnacle.NodeID{"n-1"}
	joined := []api.Event{{Kind: events.NodeJoined, Group: "eu", Node: "n-1", NodeName: "gw-1", Time: ago(2)}}
	const none = " No rollout in the last hour."
	for _, tt := range []struct {
		name    string
		rollout api.Rollout
		nodes   []binnacle.NodeID
		want    string
	}{
		{"recent", api.Rollout{Group: "eu", To: 7, Started: ago(9), Confirmed: one}, nil, " Revision 7 was rolled out at 10:11."},
		{"too old", api.Rollout{Group: "eu", Started: ago(61), Confirmed: one}, nil, none},
		{"after the incident began", api.Rollout{Group: "eu", Started: ago(-1), Confirmed: one}, nil, none},
		{"another group", api.Rollout{Group: "us", Started: ago(1), Confirmed: one}, nil, none},
		{"reached no node", api.Rollout{Group: "eu", Started: ago(1)}, nil, none},
		{"a late step", api.Rollout{Group: "eu", To: 7, Started: ago(90), Confirmed: one, Steps: []api.RolloutStep{{Started: ago(1), Added: one}}}, nil, " Revision 7 was rolled out at 10:19."},
		{"taken back", api.Rollout{Group: "eu", To: 7, Started: ago(9), Ended: ago(5), Returned: one}, nil, " Revision 7 was rolled back at 10:15."},
		{"taken back from all", api.Rollout{Group: "eu", To: 7, Strategy: "all", State: api.RolloutFailed, Started: ago(9), Ended: ago(5), Confirmed: one}, nil, " Revision 7 was rolled back at 10:15."},
		{"a restart", api.Rollout{Group: "eu", Strategy: "restart", Started: ago(3), Confirmed: one}, nil, " Group eu was restarted at 10:17."},
		{"the failing node is new", api.Rollout{Group: "eu", Started: ago(9), Confirmed: one}, one, " Node gw-1 joined at 10:18."},
	} {
		in := api.Incident{Kind: api.IncidentFailing, Groups: []binnacle.Group{"eu"}, Nodes: tt.nodes}
		in.Change = changeBefore(&in, harm.Beginning{Seen: seen}, []api.Rollout{tt.rollout}, joined, func(*api.Rollout) bool { return false }).Phrases
		if got := in.Sentence(clock); got != tt.want {
			t.Errorf("%s: got %q; want %q", tt.name, got, tt.want)
		}
	}
}

func TestLossThatDeepens(t *testing.T) {
	scene(t, "the sentence does not deny the requests that arrived", func(f *fleet) {
		r := f.route("/orders", 50)
		f.run(30 * time.Minute)
		r.rate = 20
		f.run(2 * time.Minute)
		r.rate = 0
		f.run(2 * time.Minute)
		in := f.only(1)
		f.want(in.Sentence(clock), "first some and then almost all")
	})
}
