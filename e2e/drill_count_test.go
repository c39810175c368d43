//go:build drill

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillCount is `make drill-count`. The reference fleet runs through a rollout, and then
// through five minutes without a manager, in which all nodes restart.
func TestDrillCount(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-count")
	}
	const outage = 5 * time.Minute
	f := fleet.New(1, fleet.Small)
	defer f.Serve()()
	edition := func(n int) (conf object) {
		if err := json.Unmarshal(f.Config(n), &conf); err != nil {
			t.Fatal(err)
		}
		return conf
	}
	c := startManager(t)
	var urls []string
	alive := map[string]api.NodeState{}
	for _, id := range f.Nodes {
		urls, alive[string(id)] = append(urls, "http://"+c.addNode(string(id), edition(1)).addr), api.Alive
	}
	c.waitStates(testkit.Timeout, alive)
	c.waitApplied()

	type key struct {
		endpoint string
		reason   reason.Reason
	}
	begin, sent := time.Now(), map[key]int{}
	// drive sends traffic until length has passed and meanwhile has returned.
	drive := func(length time.Duration, meanwhile func()) {
		ctx, stop := context.WithCancel(t.Context())
		counts, end := make(chan fleet.Counts), time.Now().Add(length)
		go func() { counts <- f.Drive(ctx, time.Hour, urls) }()
		meanwhile()
		time.AfterFunc(time.Until(end), stop)
		for k, n := range <-counts {
			sent[key{k.Method + " " + k.Route, k.Reason}] += n
		}
	}
	drive(40*time.Second, func() {
		file := filepath.Join(c.dir, "second.json")
		writeJSON(t, file, edition(2))
		c.must("config", "push", file, "--rollout=all")
	})
	drive(outage/2, func() { c.manager.kill(t) })
	for _, n := range c.nodes {
		n.stop(t)
		c.runNode(n)
		testkit.WaitFor(t, n.name+" serves", func() error { return once(c.caller(), "http://"+n.addr+"/__health") })
	}
	drive(outage/2, func() {})
	all := api.TrafficQuery{By: api.ByEndpoint, Since: begin}
	drive(30*time.Second, func() {
		c.runManager()
		if list := must(c.client.Traffic(t.Context(), all)); list.IncompleteSince.IsZero() {
			t.Error("the traffic is not marked as incomplete right after the outage")
		}
		testkit.WaitFor(testkit.Within(t, 2*time.Minute), "the nodes have delivered their backlog", func() error {
			list, err := c.client.Traffic(t.Context(), all)
			if err == nil && !list.IncompleteSince.IsZero() {
				err = fmt.Errorf("incomplete since %v", list.IncompleteSince)
			}
			return err
		})
	})
	// The manager gets time to judge the backlog. The incidents are read before the end of the
	// traffic becomes one.
	drive(30*time.Second, func() {})
	for _, in := range must(c.client.Incidents(t.Context(), begin, time.Time{})) {
		if in.Kind == api.IncidentNoTraffic {
			t.Errorf("the outage of the manager is reported as one of the traffic: %+v", in)
		}
	}

	total := 0
	for _, n := range sent {
		total += n
	}
	testkit.WaitFor(testkit.Within(t, 2*time.Minute), "the counts equal the clients'", func() error {
		list, err := c.client.Traffic(t.Context(), all)
		wrong := maps.Clone(sent)
		for _, row := range list.Rows {
			wrong[key{row.Method + " " + row.Route, ""}] -= int(row.Requests - row.Failures)
			for _, r := range row.Reasons {
				wrong[key{row.Method + " " + row.Route, reason.Reason(r.Reason.Reason)}] -= int(r.Count)
			}
		}
		maps.DeleteFunc(wrong, func(_ key, n int) bool { return n == 0 })
		if len(wrong) > 0 || !list.IncompleteSince.IsZero() {
			err = cmp.Or(err, fmt.Errorf("incomplete since %v; these are missing: %v", list.IncompleteSince, wrong))
		}
		return err
	})
	t.Logf("%d requests with %d pairs of endpoint and reason are counted exactly", total, len(sent))
	// Dashboards extrapolate.
	c.expectNumber(fmt.Sprintf("sum(increase(%s_count[15m]))", binnacle.RollupGroup), 0.98*float64(total), 1.02*float64(total))
}
