package agent

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// getShares says that the group has four nodes, and that their demand is not known yet.
func (m *fakeManager) getShares(w http.ResponseWriter, _ *http.Request) {
	json.NewEncoder(w).Encode(api.Shares{Nodes: 4})
}

func TestRestartedNodeKeepsAnEqualShareWithoutAManager(t *testing.T) {
	m := newManager(t)
	n := newNode(t, m)
	limit := `"extra_config": {"qos/ratelimit/router": {"max_rate": 12, "capacity": 12, "every": "24h", "@scope": "group"}}, "output_encoding"`
	n.write(n.file, bytes.Replace(n.config("own"), []byte(`"output_encoding"`), []byte(limit), 1))
	n.run()
	testkit.WaitFor(t, "the size of the group is saved", func() bool {
		var saved savedShares
		return n.agent.state.loadJSON(fileShares, &saved) == nil && saved.Nodes == 4
	})
	m.stop()
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	n.run()
	allowed := 0
	for range 12 {
		if status, _ := n.status("/which"); status == http.StatusOK {
			allowed++
		}
	}
	if allowed != 3 {
		t.Errorf("one of four nodes allowed %d of the group's 12 requests; want 3", allowed)
	}
}

func TestDailyLimitOutlastsWorkersAndRestarts(t *testing.T) {
	m := newManager(t)
	n := newNode(t, m)
	limit := `"extra_config": {"qos/ratelimit/router": {"max_rate": 24, "capacity": 24, "every": "24000h", "@scope": "group"}}, "output_encoding"`
	n.write(n.file, bytes.Replace(n.config("own"), []byte(`"output_encoding"`), []byte(limit), 1))
	n.run()
	testkit.WaitFor(t, "the node has its share of 6", func() bool {
		var saved savedShares
		return n.agent.state.loadJSON(fileShares, &saved) == nil && saved.Nodes == 4
	})
	want := func(when string, statuses ...int) {
		t.Helper()
		for i, want := range statuses {
			if got, _ := n.status("/which"); got != want {
				t.Fatalf("%s, request %d: got %d; want %d", when, i+1, got, want)
			}
		}
	}
	want("at first", 200, 200)
	old := n.agent.Status().Worker.PID
	m.change(func(p *api.Plan) { p.Serial++; p.Restart = &api.RestartOrder{ID: "r1"} })
	// Until it has ended, the old worker can serve from its own bucket.
	testkit.WaitFor(t, "the worker is replaced", func() bool { return m.last().RestartDone == "r1" && syscall.Kill(old, 0) != nil })
	want("with a new worker", 200, 200)
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	n.run()
	want("after a restart", 200, 200, 503)
}

func TestSharesWithoutNews(t *testing.T) {
	a, b, gone := api.LimitID{Path: "/a"}, api.LimitID{Path: "/b"}, api.LimitID{Path: "/gone"}
	share := func(id api.LimitID, fraction float64) api.Share { return api.Share{LimitID: id, Fraction: fraction} }
	got := mergeShares([]api.GroupLimit{{LimitID: a}, {LimitID: b}},
		api.Shares{Nodes: 2, Items: []api.Share{share(a, 0.9), share(b, 0.9), share(gone, 0.9)}},
		api.Shares{Nodes: 3, Items: []api.Share{share(b, 0.1)}})
	if want := (api.Shares{Nodes: 3, Items: []api.Share{share(a, 0.9), share(b, 0.1)}}); !reflect.DeepEqual(got, want) {
		t.Errorf("merged: got %+v; want %+v", got, want)
	}
	if got, want := atLeastEqual(got), (api.Shares{Nodes: 3, Items: []api.Share{share(a, 0.9)}}); !reflect.DeepEqual(got, want) {
		t.Errorf("without a manager: got %+v; want %+v", got, want)
	}
	if perSecond := 1000 * time.Second / sharesPause(1000, 1); perSecond > 250 {
		t.Errorf("1,000 nodes ask %d times a second", perSecond)
	}
}
