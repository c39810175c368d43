//go:build drill

package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A region is a cluster of three managers, three nodes and a Traefik, with its backend and its clients.
// All regions have the same names for these.
type region struct {
	*managerGroup
	tenant   string
	ring     cortexRing
	jaeger   remoteEngine
	gateways map[string]string // the service of each, by its URL
	outage   atomic.Bool       // the backend fails

	mu        sync.Mutex // guards the clients' log
	log       responseCounts
	durations []time.Duration
}

// The services of the gateways.
const nodeService, stockService = "binnacle-gateway", "traefik"

type responseKind struct {
	service string
	status  int
}

type responseCounts map[responseKind]int

func (c responseCounts) totals() (requests, failed float64) {
	for kind, n := range c {
		requests += float64(n)
		if kind.status >= http.StatusInternalServerError {
			failed += float64(n)
		}
	}
	return requests, failed
}

// startRegion starts a region whose backend takes so long for each request. flags are for its managers.
func startRegion(t *testing.T, ring cortexRing, tenant string, delay time.Duration, flags ...string) *region {
	r := &region{tenant: tenant, ring: ring, jaeger: startJaeger(t), gateways: map[string]string{}, log: responseCounts{}}
	config := strings.NewReplacer(
		"http://127.0.0.1:9010", ring.url, "http://jaeger:4318", r.jaeger.write, "http://jaeger:16686", r.jaeger.read,
		"/etc/binnacle/cortex.headers", textFile(t, tenantHeader+": "+tenant),
	).Replace(string(must(os.ReadFile(engineFiles + "manager.yaml"))))
	flags = append(flags, "--config", textFile(t, config))
	first := startManager(t, slices.Concat(flags, []string{"--name", "a"})...)
	r.managerGroup = newManagerGroup(first)
	r.invite("b", first, flags...)
	r.invite("c", first, flags...)
	r.await("any one may fail", r.except()...)

	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(delay) // Real time: the backend's latency.
		if r.outage.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, `{"id": 1}`)
	}))
	t.Cleanup(backend.Close)
	r.startNodes(backend.URL)
	r.startStockGateway(backend.URL)
	return r
}

// startNodes enrolls a node at each manager.
func (r *region) startNodes(backend string) {
	config := object{
		"version": 3, "timeout": "30s", "endpoints": []any{passThrough("GET", "/orders", backend)},
		"extra_config": object{"telemetry/opentelemetry": object{"trace_sample_rate": 1}},
	}
	for name, c := range r.by {
		n := c.addNode("edge-"+name, config)
		c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})
		r.gateways["http://"+n.addr] = nodeService
	}
}

// startStockGateway starts a Traefik that exports to all managers in turn.
func (r *region) startStockGateway(backend string) {
	program, err := exec.LookPath("traefik")
	if err != nil {
		r.t.Fatalf("this drill needs Traefik 3: %v", err)
	}
	var receivers []string
	for _, c := range r.by {
		receivers = append(receivers, strings.TrimPrefix(c.otlp, "http://"))
	}
	balanced := *r.by["a"]
	balanced.otlp = startEngineBalancer(r.t, "haproxy-otlp.cfg", receivers)
	balanced.must("senders", "declare", stockService, "--position", "beside")

	// Traefik listens before it has read its routes, and reports only some requests of that time.
	// So the clients stay away until its first export, ten seconds later.
	address, _ := startTraefik(r.t, &balanced, program, backend, backend)
	balanced.expectText("/v1/nodes", stockService)
	r.gateways[address] = stockService
}

// drive sends so many requests a second to each gateway, until stop is called.
func (r *region) drive(perSecond int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	clients.Go(func() {
		for next := time.Now(); ctx.Err() == nil; next = next.Add(time.Second / time.Duration(perSecond)) {
			time.Sleep(time.Until(next)) // Real time: the pace of the clients.
			for address, service := range r.gateways {
				clients.Go(func() { r.request(address, service) })
			}
		}
	})
	stop = func() {
		cancel()
		clients.Wait()
	}
	r.t.Cleanup(stop)
	return stop
}

func (r *region) request(address, service string) {
	began := time.Now()
	resp, err := defaultClient.Get(address + "/orders")
	if err != nil {
		r.t.Errorf("a client of %s got no response: %v", r.tenant, err)
		return
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	resp.Body.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log[responseKind{service, resp.StatusCode}]++
	r.durations = append(r.durations, time.Since(began))
}

// logged returns the responses that the clients have got.
func (r *region) logged() responseCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.log)
}

// recentP99 returns the 99th percentile of the durations of the clients' last n requests, in seconds.
func (r *region) recentP99(n int) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	sorted := slices.Sorted(slices.Values(r.durations[max(len(r.durations)-n, 0):]))
	return sorted[len(sorted)*99/100].Seconds()
}

// bounds are the least and the most that a figure may be.
type bounds struct{ least, most float64 }

func exactly(v float64) bounds          { return bounds{v, v} }
func plusMinus(v, slack float64) bounds { return bounds{v - slack, v + slack} }

func (b bounds) contain(v float64) bool { return b.least <= v && v <= b.most }

// expectRow waits for some cells of the region's row in a table of the dashboard, over the last hour.
func (r *region) expectRow(table string, want map[string]bounds) (row dashboardRow) {
	r.t.Helper()
	testkit.WaitFor(testkit.Within(r.t, 3*time.Minute), fmt.Sprintf("%s of %s has %v", table, r.tenant, want), func() (err error) {
		time.Sleep(time.Second) // Real time: the refresh of the dashboard.
		row, err = r.ring.row(table, r.tenant, time.Hour)
		if err != nil {
			return err
		}
		for column, b := range want {
			if got, ok := row.cells[column]; !ok || !b.contain(got) {
				return fmt.Errorf("%s differs in %v", column, row.cells)
			}
		}
		return nil
	})
	r.t.Logf("%s of %s: %v %s", table, r.tenant, row.cells, row.page)
	return row
}

// expectTotals waits for the roll-ups of clients that have stopped, and compares them with their log.
func (r *region) expectTotals(slack float64) {
	r.t.Helper()
	testkit.WaitFor(r.t, "the roll-ups have stopped rising", func() bool {
		idle, err := r.ring.query(r.tenant, "histogram_count(sum(rate(group:http_server_request_duration_seconds[20s]))) == 0")
		return err == nil && len(idle) == 1
	})
	requests, failed := r.logged().totals()
	r.t.Logf("the clients of %s sent %v requests, of which %v failed", r.tenant, requests, failed)
	r.expectRow("Totals", map[string]bounds{"Requests": plusMinus(requests, slack), "Errors": plusMinus(failed, slack)})
}
