//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A pageScene has a stock gateway in production and in staging, a group of two nodes, and the log of their clients.
type pageScene struct {
	*cluster
	gateways []*sceneGateway
	// stops has a function for the clients of each gateway. It waits for their responses.
	stops []func()
	// The backend of the orders fails or is slow, except in staging.
	fails, isSlow atomic.Bool

	mu  sync.Mutex // guards log
	log []sceneRequest
}

type sceneGateway struct {
	// name is that of a node, or the environment of a stock gateway.
	name, address string
	isStock       bool
	group         binnacle.Group
	// pause is held while no client may call it.
	pause sync.RWMutex
}

// A sceneRequest is what a client saw.
type sceneRequest struct {
	gateway         *sceneGateway
	route, consumer string
	status          int
	// failed says that it got a server error, or an incomplete response.
	failed bool
	ended  time.Time
}

// harm returns the kind by which an incident counts a request that has failed, or "".
func (r sceneRequest) harm() string {
	switch {
	case !r.failed:
		return ""
	case r.status == http.StatusOK:
		return "incomplete"
	}
	return "failed"
}

// longRoute does not fit into a line of a phone.
const longRoute = "/catalog/departments/{id}/shelves/products/availability/by-region/forecast"

var sceneRoutes = []string{"/orders/{id}", "/orders/{id}", "/orders/{id}", "/search", "/home", longRoute}

// sceneConsumers have the keys of consumersConfig. A spreadsheet must show the accent.
var sceneConsumers = []string{"acme", "café"}

const sceneDelay = 600 * time.Millisecond

// playPageScene plays a deploy, a rollout, an outage and then slowness. It returns when all requests are counted.
func playPageScene(t *testing.T) *pageScene {
	s := &pageScene{cluster: startManager(t)}
	s.startStock("production", "127.0.0.31", "127.0.0.32")
	deploy := s.startStock("staging", "127.0.0.33", "127.0.0.34")
	rollOut := s.startNodes("127.0.0.35", "127.0.0.36")
	s.await("usual traffic", 150, func(sceneRequest) bool { return true })
	deploy()
	rollOut()

	s.fails.Store(true)
	testkit.WaitFor(t, "the outage is an incident of production and of the nodes", func() bool {
		all := must(s.client.Incidents(t.Context(), time.Time{}, time.Time{}))
		hasIncident := func(g binnacle.Group) bool {
			return slices.ContainsFunc(all, func(i api.Incident) bool { return i.ID != "" && slices.Contains(i.Groups, g) })
		}
		return hasIncident(s.gateways[0].group) && hasIncident(binnacle.DefaultGroup)
	})
	for _, isSlow := range []bool{true, false} {
		s.isSlow.Store(isSlow)
		s.fails.Store(false)
		since := time.Now()
		s.await("further requests", 100, func(r sceneRequest) bool { return r.ended.After(since) })
	}
	testkit.WaitFor(testkit.Within(t, 3*testkit.Timeout), "the deploy has its verdict", func() bool {
		all := must(s.client.Deploys(t.Context(), time.Time{}, time.Time{}))
		return slices.ContainsFunc(all, func(d api.Deploy) bool { return d.Result != "" })
	})

	for _, stop := range s.stops {
		stop()
	}
	s.awaitCounts()
	return s
}

// await waits until production has had so many requests of a kind.
func (s *pageScene) await(what string, least int, selects func(sceneRequest) bool) {
	testkit.WaitFor(s.t, what, func() bool {
		return s.count(func(r sceneRequest) bool { return r.gateway == s.gateways[0] && selects(r) }) >= least
	})
}

// awaitCounts waits until the exports of all gateways reach beyond the last request.
func (s *pageScene) awaitCounts() {
	const lastExportWithin = 15 * time.Second

	end := time.Now().Add(lastExportWithin)
	testkit.WaitFor(s.t, "all requests are counted", func() bool {
		list := must(s.client.Traffic(s.t.Context(), api.TrafficQuery{Last: time.Hour}))
		isReported := list.ReportedUntil.IsZero() || list.ReportedUntil.After(end)
		return list.Until.After(end) && isReported && list.IncompleteSince.IsZero()
	})
}

func (s *pageScene) count(selects func(sceneRequest) bool) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.log {
		if selects(r) {
			n++
		}
	}
	return n
}

// endpoints starts the two backends of a service. The endpoint /home merges them.
func (s *pageScene) endpoints(ordersHost, searchHost string, isHarmed bool) []object {
	serve := func(host string, h http.HandlerFunc) string {
		backend := httptest.NewUnstartedServer(h)
		backend.Listener.Close()
		backend.Listener = must(net.Listen("tcp", host+":0"))
		backend.Start()
		s.t.Cleanup(backend.Close)
		return backend.URL
	}
	orders := serve(ordersHost, func(w http.ResponseWriter, r *http.Request) {
		if isHarmed && s.isSlow.Load() {
			time.Sleep(sceneDelay) // Real time: the backend is slow.
		}
		if isHarmed && s.fails.Load() && r.URL.Path != sparedPath {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"order":1}`)
	})
	search := serve(searchHost, respondWith(`{"hits":1}`))
	all := []object{
		drillEndpoint("/orders/{id}", orders), drillEndpoint("/search", search),
		drillEndpoint("/home", orders, search), drillEndpoint(longRoute, search),
	}
	for _, e := range all {
		e["timeout"] = "1m"
	}
	return all
}

// startStock starts a stock gateway of the service shop. It returns a function that deploys another version.
func (s *pageScene) startStock(environment, ordersHost, searchHost string) (deploy func()) {
	port := testkit.FreePort(s.t)
	g := &sceneGateway{name: environment, address: fmt.Sprint("127.0.0.1:", port), isStock: true}
	conf := drillConfig(s.endpoints(ordersHost, searchHost, environment == "production")...)
	conf["listen_ip"], conf["port"] = "127.0.0.1", port
	run := func(version string) *process {
		exporter := object{"name": "binnacle", "host": "127.0.0.1", "port": netip.MustParseAddrPort(s.grpc).Port()}
		conf["extra_config"] = object{"telemetry/opentelemetry": object{
			"service_name": "shop", "deploy_env": environment, "service_version": version,
			"metric_reporting_period": 5, "trace_sample_rate": 1, "exporters": object{"otlp": []object{exporter}},
		}}
		name := environment + "-" + version
		file := filepath.Join(s.dir, name+".json")
		writeJSON(s.t, file, conf)
		p := startCommand(s.t, name, stock.Program(s.t), "run", "-c", file)
		testkit.WaitFor(s.t, "the stock gateway listens", listens(g.address))
		return p
	}
	old := run("1.0")
	s.startClients(g)
	testkit.WaitFor(s.t, environment+" has a group", func() bool {
		members := s.members()
		i := slices.IndexFunc(members, func(m api.ServiceMember) bool { return m.Environment == environment })
		if i >= 0 {
			g.group = members[i].Group
		}
		return i >= 0
	})
	return func() {
		g.pause.Lock()
		defer g.pause.Unlock()
		old.stop(s.t)
		run("1.1")
	}
}

func (s *pageScene) members() []api.ServiceMember {
	return must(s.client.Services(s.t.Context(), "")).Items
}

// sparedPath never fails. Only the second revision of the nodes calls another, so its rollback ends their outage.
const sparedPath = "/spared"

// startNodes starts two nodes with API keys. It returns a function that rolls out another revision.
func (s *pageScene) startNodes(ordersHost, searchHost string) (rollOut func()) {
	conf := consumersConfig(s.t, sceneConsumers...)
	endpoints := s.endpoints(ordersHost, searchHost, true)
	for _, e := range endpoints {
		e["extra_config"] = object{"auth/api-keys": object{"roles": []string{"orders"}}}
	}
	conf["endpoints"] = endpoints
	callOrdersAt := func(path string) {
		for _, e := range []object{endpoints[0], endpoints[2]} {
			e["backend"].([]object)[0]["url_pattern"] = path
		}
	}
	callOrdersAt(sparedPath)
	push := func() api.CreatedRevision {
		return must(s.client.CreateRevision(s.t.Context(), binnacle.DefaultGroup, api.NewRevision{Config: must(json.Marshal(conf))}))
	}
	push()
	for _, name := range []string{"gw-1", "gw-2"} {
		n := s.addNode(name, conf)
		testkit.WaitFor(s.t, "the node serves", func() error { return once(defaultClient, "http://"+n.addr+"/__health") })
		s.startClients(&sceneGateway{name: name, address: n.addr, group: binnacle.DefaultGroup})
	}
	return func() {
		endpoints[1]["timeout"] = "50s"
		callOrdersAt("/")
		must(s.client.StartRollout(s.t.Context(), binnacle.DefaultGroup, api.NewRollout{Revision: push().Number, Strategy: "all"}))
		s.waitApplied()
	}
}

// startClients sends five requests a second to a gateway.
func (s *pageScene) startClients(g *sceneGateway) {
	s.gateways = append(s.gateways, g)
	var calls sync.WaitGroup
	stopTicks := repeat(s.t, 200*time.Millisecond, func(i int) {
		g.pause.RLock()
		calls.Go(func() {
			defer g.pause.RUnlock()
			s.call(g, i)
		})
	})
	stop := func() {
		stopTicks()
		calls.Wait()
	}
	s.t.Cleanup(stop)
	s.stops = append(s.stops, stop)
}

func (s *pageScene) call(g *sceneGateway, i int) {
	r := sceneRequest{gateway: g, route: sceneRoutes[i%len(sceneRoutes)]}
	key := i / len(sceneRoutes) % len(sceneConsumers)
	if !g.isStock {
		r.consumer = sceneConsumers[key]
	}
	resp, err := http.Get(fmt.Sprintf("http://%s%s?k=key-%d", g.address, strings.Replace(r.route, "{id}", fmt.Sprint(i), 1), key))
	if err != nil {
		s.t.Errorf("a client of %s got no response: %v", g.name, err)
		return
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	r.status, r.ended = resp.StatusCode, time.Now()
	r.failed = r.status >= http.StatusInternalServerError || resp.Header.Get("X-Krakend-Completed") == "false"
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, r)
}
