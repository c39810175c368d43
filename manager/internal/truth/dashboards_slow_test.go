//go:build slow && !race

package truth

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/marks"
	"github.com/binnacle-project/binnacle/membership"
)

// This file plays the day on which a person opens the dashboards.

var dashboardsDir = flag.String("truth.dashboards", "../../../grafana/dashboards", "the folder with the dashboards to read")

// The times of that day, from its first request.
const (
	endedFrom, endedUntil = 8 * time.Minute, 12 * time.Minute
	spikeFrom, spikeUntil = 14 * time.Minute, 17 * time.Minute
	lastingFrom           = 24 * time.Minute
	lostAt                = 30 * time.Minute
	slowFrom              = 35 * time.Minute
	openedAt              = 38*time.Minute + 7*time.Second

	// firstRequestAt is a time of day. It puts the lasting outage behind the last full hour.
	firstRequestAt = time.Hour + 40*time.Minute
	gatewayCount   = 3
)

// latencies are those of all requests. Each lies just below a bound of the stock gateway's buckets.
var latencies = [...]time.Duration{0, 48 * ms, 96 * ms, 240 * ms, 4800 * ms}

// TestDashboards compares each open panel of traffic with the list of requests, at Grafana's steps.
func TestDashboards(t *testing.T) {
	for name, managed := range map[string]int{"stock": 0, "mixed": 1, "managed": gatewayCount} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(30*24*time.Hour + firstRequestAt - time.Minute)
				w := &world{scenario: newScenario(1), t: t, manager: newManager(t, false)}
				lines := map[string]map[string]*trueLine{}
				w.playDashboardDay(managed, func() {
					viewing{w, "stock", grafana.Dashboard{}, time.Hour, lines}.compareOwnRate()
					for _, file := range []string{"overview", "fleet", "node", "endpoint", "backend", "rollout", "stock"} {
						for _, span := range []time.Duration{time.Hour, 7 * 24 * time.Hour} {
							viewing{w, file, readDashboard(t, file), span, lines}.compare()
						}
					}
				})
			})
		})
	}
}

func readDashboard(t *testing.T, name string) (d grafana.Dashboard) {
	text, err := os.ReadFile(filepath.Join(*dashboardsDir, name+".json"))
	check(t, err)
	check(t, json.Unmarshal(text, &d))
	return d
}

// dashboardRequests repeats the same requests in each step, so that all rates are exact between two changes.
// The last gateway is the one that is lost.
func dashboardRequests(f *fleet.Fleet) (list []*fleet.Request) {
	for at := time.Second; at < openedAt; at += step {
		for node := range gatewayCount {
			if node == gatewayCount-1 && at > lostAt {
				continue
			}
			for i, e := range f.Endpoints {
				r := &fleet.Request{At: at, Node: node, Endpoint: e, Caller: f.Callers[0], Calls: []fleet.Call{dashboardCall(i, at)}}
				if i == len(f.Endpoints)-1 {
					r.Refusal = fleet.Outcome{Status: http.StatusUnauthorized, Reason: reason.TokenInvalid}
				}
				list = append(list, r)
			}
		}
	}
	return list
}

// dashboardCall returns what the backend of an endpoint does. Those that get slow are usually the fastest.
func dashboardCall(endpoint int, at time.Duration) fleet.Call {
	call := fleet.Call{Status: http.StatusOK, Bytes: 100, Latency: latencies[2+endpoint%2]}
	switch {
	case endpoint == 0 && at > endedFrom && at < endedUntil:
		call.Status = http.StatusServiceUnavailable
	case endpoint == 1 && at > lastingFrom:
		call.Status = http.StatusInternalServerError
	case endpoint == 2:
		call.Status = http.StatusNotFound
	case endpoint == 3 && at > spikeFrom && at < spikeUntil, endpoint == 4 && at > slowFrom:
		call.Latency = latencies[4]
	case endpoint == 3, endpoint == 4:
		call.Latency = latencies[1]
	}
	return call
}

// playDashboardDay calls open while the gateways still run. Some of them are managed, and the others stock.
func (w *world) playDashboardDay(managed int, open func()) {
	m := w.manager
	var err error
	m.view.Registry, err = membership.OpenRegistry(w.t.Context(), membership.RegistryOptions{
		Store: m.state, Authority: m.authority, Tokens: m.tokens, Events: m.events, GossipOff: true, Log: m.log,
	})
	w.check(err)
	m.start()
	defer m.stop()
	w.begin = time.Now().Add(time.Minute)

	f := fleet.New(w.seed, fleet.Size{Nodes: gatewayCount, Endpoints: 24, Backends: 5, Callers: 1, Rate: 1})
	for _, e := range f.Endpoints {
		e.Backends = e.Backends[:1]
		e.Proxies = true
	}
	requests := dashboardRequests(f)
	f.Nodes = f.Nodes[:managed]
	f.Script = slices.Values(slices.DeleteFunc(slices.Clone(requests), func(r *fleet.Request) bool { return r.Node >= managed }))
	w.startMixedGateways(f)
	for _, r := range requests {
		w.gateways[r.Node].logRequest(w.begin, r)
	}
	time.Sleep(time.Until(w.begin))

	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.check(m.view.Registry.Run(ctx)) })
	running.Go(func() { w.pollAndCopy(ctx) })
	running.Go(func() {
		_, err := w.nodes.Run(ctx, openedAt)
		w.check(err)
	})
	for _, g := range w.stocks {
		running.Go(g.serve)
	}
	time.Sleep(lostAt + 5*time.Second) // The lost gateway has then ended all its requests.
	if len(w.stocks) > 0 {
		w.stocks[len(w.stocks)-1].stop()
		w.stocks = w.stocks[:len(w.stocks)-1]
	}
	w.gateways[gatewayCount-1].link.cuts.Add(1)
	time.Sleep(time.Until(w.begin.Add(openedAt)))
	synctest.Wait()
	open()

	cancel()
	running.Wait()
	w.gateways[gatewayCount-1].link.cuts.Add(-1)
	w.check(w.nodes.Close())
	for _, g := range w.stocks {
		g.stop()
	}
	for _, g := range w.gateways[:managed] {
		g.link.agent.stop()
	}
}

// startMixedGateways starts the nodes of f, and stock gateways with KrakenD's default period for the rest.
func (w *world) startMixedGateways(f *fleet.Fleet) {
	for _, name := range f.Nodes {
		id, certificate := w.manager.enroll(string(name))
		g := w.addGateway(id, binnacle.Origin{Managed: true, Node: id, Group: fleet.Group})
		g.link.agent = startAgent(g.link, certificate, time.Second)
	}
	var err error
	w.nodes, err = f.Simulate(fleet.Options{
		Endpoint:  func(int) string { return "http://agent.test" },
		Transport: func(node int) http.RoundTripper { return w.gateways[node].link },
	})
	w.check(err)
	for len(w.gateways) < gatewayCount {
		// Each exports at the end of another step. Any other phase would round its few requests into neighboring steps.
		time.Sleep(time.Until(time.Now().Add(time.Second).Truncate(step).Add(step - 2*precision)))
		peer := netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + len(w.gateways))})
		g := w.addGateway(binnacle.NodeID(stockService+"@"+peer.String()), binnacle.Origin{Peer: peer})
		g.link.route.rng = w.rng
		stock := &stockGateway{gateway: g, t: w.t, interval: 30 * time.Second, turn: make(chan struct{}, 1)}
		stock.start()
		w.stocks = append(w.stocks, stock)
	}
}

// pollAndCopy polls for the nodes that are connected, and copies the manager's own series into its store.
func (w *world) pollAndCopy(ctx context.Context) {
	m := w.manager
	write := func(out io.Writer) {
		m.ownMetrics.WritePrometheus(out)
		marks.Write(out, m.view, m.events)
	}
	for seconds := 0; ctx.Err() == nil; seconds++ {
		for _, g := range w.gateways {
			if g.link.origin.Managed && g.link.cuts.Load() == 0 {
				m.view.Registry.Polled(g.id, netip.MustParseAddr("192.0.2.2"))
			}
		}
		if seconds%15 == 0 {
			w.check(m.view.Metrics.Scrape(ctx, write, labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager), time.Now()))
		}
		time.Sleep(time.Second)
	}
}
