//go:build drill

package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillObjectives is `make drill-objectives`. It compares a budget with the counts that clients
// keep through a rollout, restarts of a worker and of a node, and an outage of the manager.
func TestDrillObjectives(t *testing.T) {
	const latency = 1700 * time.Millisecond
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("fail") {
			w.WriteHeader(http.StatusInternalServerError)
		} else if r.URL.Query().Has("slow") {
			time.Sleep(latency)
		}
		fmt.Fprint(w, `{"a": 1}`)
	}))
	defer backend.Close()
	conf, open, orders := consumersConfig(t, "acme", "globex"), drillEndpoint("/open", backend.URL), drillEndpoint("/orders", backend.URL)
	for _, e := range []object{open, orders} {
		e["timeout"], e["input_query_strings"] = "1m", []string{"fail", "slow"}
	}
	conf["endpoints"], orders["extra_config"] = []object{open, orders}, object{"auth/api-keys": object{}}
	conf["extra_config"].(object)["@objective"] = object{"target": 99.9, "latency": latency.String()}
	c := startManager(t)
	for i := range 3 {
		n := c.addNode(fmt.Sprint("gw-", i), conf)
		testkit.WaitFor(t, "the node serves", func() error { return once(defaultClient, "http://"+n.addr+"/__health") })
	}
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-0": api.Alive, "gw-1": api.Alive, "gw-2": api.Alive})

	var mu sync.Mutex
	kept := map[string]api.ObjectiveCounts{}
	call := func(i int) {
		name, path := []string{"acme", "globex", "", ""}[i%4], []string{"/orders?k=key-0", "/orders?k=key-1", "/open?", "/orders?k=unknown"}[i%4]
		began := time.Now()
		resp, err := (&http.Client{}).Get("http://" + c.nodes[i%3].addr + path + map[int]string{0: "&fail=1", 1: "&slow=1"}[i%47])
		if err != nil || resp.Body.Close() != nil || resp.StatusCode == http.StatusUnauthorized {
			return // It reached no node, or was rejected.
		}
		mu.Lock()
		defer mu.Unlock()
		n := kept[name]
		n.Requests++
		if resp.StatusCode != http.StatusOK {
			n.Failed++
		} else if time.Since(began) > latency {
			n.Slow++
		}
		kept[name] = n
	}
	file := filepath.Join(c.dir, "revision.json")
	writeJSON(t, file, conf)
	for _, event := range []func(){
		func() { c.must("config", "push", file, "--rollout=all") },
		func() {
			c.must("restart", "gw-1")
			testkit.WaitFor(t, "a new worker", func() bool { return strings.Contains(c.must("events"), "node.restarted") })
		},
		func() { c.manager.kill(t) },
		func() {
			c.nodes[2].stop(t)
			c.runNode(c.nodes[2])
		},
		c.runManager,
	} {
		var wg sync.WaitGroup
		wg.Go(func() {
			for i, tick := 0, time.Tick(10*time.Millisecond); i < 2000; i++ {
				<-tick
				wg.Go(func() { call(i) })
			}
		})
		time.Sleep(5 * time.Second)
		event()
		wg.Wait()
	}
	testkit.WaitFor(testkit.Within(t, 2*time.Minute), "the budget has what the clients counted", func() error {
		r, err := c.client.BudgetReport(t.Context(), api.ObjectiveID{}, "")
		got := map[string]api.ObjectiveCounts{}
		for _, row := range r.Consumers {
			got[row.Consumer] = row.ObjectiveCounts
		}
		if !maps.Equal(got, kept) || r.Unreported > 0 || !r.IncompleteSince.IsZero() || len(r.Incidents) != 1 || len(r.Rollouts) != 0 {
			return cmp.Or(err, fmt.Errorf("got %+v; want %v, one incident, and nothing for the harmless rollout", r, kept))
		}
		return nil
	})
	t.Logf("requests, failed and slow ones, by the clients and by the manager: %v\n%s", kept, c.must("objectives", "service")+c.must("incidents"))
}
