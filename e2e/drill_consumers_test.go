//go:build drill

package e2e

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const drillConsumers = 10_000

// callsOf returns how often consumer i calls each route in a round. /admin refuses it.
func callsOf(i int) map[string]int {
	if i%10 == 0 {
		return map[string]int{"/orders": 1 + i%3, "/admin": 1}
	}
	return map[string]int{"/orders": 1 + i%3}
}

// TestDrillConsumers is `make drill-consumers`. Three nodes serve 10,000 consumers through a
// rollout, a worker restart and an outage of the manager: first with counting off, then with it on.
func TestDrillConsumers(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-consumers")
	}
	var without, with managerCost
	t.Run("without", func(t *testing.T) { without = playConsumers(t, false) })
	t.Run("with", func(t *testing.T) { with = playConsumers(t, true) })
	t.Logf("%-22s %8s %8s %8s", "manager", "without", "with", "added")
	for i, name := range []string{"resident memory, MiB", "its peak, MiB", "disk, MiB", "series of the nodes", "all series"} {
		t.Logf("%-22s %8.1f %8.1f %+8.1f", name, without[i], with[i], with[i]-without[i])
	}
	if with[4] > 1.1*without[4] { // A few series depend on timing.
		t.Error("consumers add series")
	}
}

// managerCost has the figures in the order in which they are printed.
type managerCost [5]float64

func playConsumers(t *testing.T, counted bool) managerCost {
	names := make([]string, drillConsumers)
	for i := range names {
		names[i] = fmt.Sprint("customer-", i)
	}
	conf := consumersConfig(t, names...)
	if !counted {
		conf["extra_config"].(object)["@consumer"] = false
	}
	c, begin := startManager(t), time.Now()
	for i := range 3 {
		c.addNode(fmt.Sprint("gw-", i), conf)
	}
	c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-0": api.Alive, "gw-1": api.Alive, "gw-2": api.Alive})
	events := []func(){
		func() {
			file := filepath.Join(c.dir, "second.json")
			conf["name"] = "second"
			writeJSON(t, file, conf)
			c.must("config", "push", file, "--rollout=all")
		},
		func() {
			c.must("restart", "gw-1")
			testkit.WaitFor(t, "a new worker", func() bool { return strings.Contains(c.must("events"), "node.restarted") })
		},
		func() { c.manager.kill(t) },
		c.runManager,
	}
	total := 0
	for _, event := range events {
		total += consumersRound(t, c, event)
	}
	wait := testkit.Within(t, 2*time.Minute)
	testkit.WaitFor(wait, "the traffic tables have all requests", func() error {
		list, err := c.client.Traffic(t.Context(), api.TrafficQuery{By: api.ByEndpoint, Since: begin})
		got := 0
		for _, row := range list.Rows {
			got += int(row.Requests)
		}
		if got != total {
			return cmp.Or(err, fmt.Errorf("got %d of %d", got, total))
		}
		return nil
	})
	// Memory is read before the query for all rows, which no page makes.
	now, most := c.manager.memory(t)
	cost := managerCost{float64(now), float64(most), mebibytesIn(filepath.Join(c.dir, "manager")), c.series(`job=~"binnacle-(agent|gateway)"`), c.series(`__name__=~".+"`)}
	if counted {
		testkit.WaitFor(wait, "each consumer's counts", func() error { return compareConsumers(c, begin, names, len(events)) })
		t.Logf("%d requests of %d consumers are counted exactly, by consumer and endpoint", total, len(names))
	} else if list := must(c.client.Consumers(t.Context(), api.ConsumerQuery{})); list.Total.Requests > 0 {
		t.Errorf("counting is off, but %d requests are counted", list.Total.Requests)
	}
	return cost
}

// consumersRound sends the calls of all consumers in about 20 s, and returns their number.
// The event begins when a quarter of them are sent.
func consumersRound(t *testing.T, c *cluster, event func()) (sent int) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}, Timeout: testkit.Timeout}
	defer client.CloseIdleConnections()
	quarter, slots := make(chan struct{}), make(chan struct{}, 8)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		tick := time.Tick(2 * time.Millisecond)
		for i := range drillConsumers {
			<-tick
			if i == drillConsumers/4 {
				close(quarter)
			}
			for route, n := range callsOf(i) {
				for range n {
					sent++
					target := fmt.Sprintf("http://%s%s?k=key-%d", c.nodes[sent%len(c.nodes)].addr, route, i)
					slots <- struct{}{}
					wg.Go(func() {
						defer func() { <-slots }()
						resp, err := client.Get(target)
						if err != nil {
							t.Error(err)
							return
						}
						defer resp.Body.Close()
						if _, err := io.Copy(io.Discard, resp.Body); err != nil || (resp.StatusCode == http.StatusOK) != (route == "/orders") {
							t.Errorf("GET %s: %s, %v", target, resp.Status, err)
						}
					})
				}
			}
		}
	})
	<-quarter
	event()
	wg.Wait()
	return sent
}

func compareConsumers(c *cluster, since time.Time, names []string, rounds int) error {
	list, err := c.client.Consumers(c.t.Context(), api.ConsumerQuery{By: "consumer,endpoint", Since: since, Limit: 30_000})
	if err != nil || !list.IncompleteSince.IsZero() {
		return cmp.Or(err, fmt.Errorf("incomplete since %v", list.IncompleteSince))
	}
	got := map[string][2]int{}
	for _, r := range list.Rows {
		got[r.Consumer+r.Route] = [2]int{int(r.Requests), int(r.Failures)}
	}
	for i, name := range names {
		for route, n := range callsOf(i) {
			want := [2]int{rounds * n, 0}
			if route == "/admin" {
				want[1] = want[0]
			}
			if got[name+route] != want {
				return fmt.Errorf("%s at %s: got %v requests and failures; want %v", name, route, got[name+route], want)
			}
			delete(got, name+route)
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("%d rows have requests that nobody sent", len(got))
	}
	return nil
}

// series counts the current series that match.
func (c *cluster) series(matcher string) float64 {
	var out struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	if err := c.get("/prometheus/api/v1/query?query="+url.QueryEscape("count({"+matcher+"})"), c.token("reader.token"), &out); err != nil || len(out.Data.Result) != 1 {
		c.t.Fatalf("count {%s}: got %v, %v", matcher, out.Data.Result, err)
	}
	return must(strconv.ParseFloat(fmt.Sprint(out.Data.Result[0].Value[1]), 64))
}
