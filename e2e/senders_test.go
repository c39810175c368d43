//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdkresource "go.opentelemetry.io/otel/sdk/resource"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestExportersAlone follows a new user from an empty page to Traefik in front of our gateway,
// in front of an instrumented backend. None of them joins, and at last Traefik dies.
func TestExportersAlone(t *testing.T) {
	traefik, err := exec.LookPath("traefik")
	if err != nil {
		t.Skip("traefik is not installed")
	}
	testkit.Parallel(t)
	var messages testkit.Buffer
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&messages, r.Body) }))
	t.Cleanup(chat.Close)
	c := startManager(t, "--alert-webhook", "slack="+chat.URL)
	p := newTab(t, browser(t, 1280, 900), c)
	p.open(c.base + "/login")
	p.logIn(c.token("admin.token"))
	p.wait("the page names the token", shows("setup", filepath.Join(c.dir, "tokens", "otlp.token")))
	p.wait("and the way to Grafana", shows("setup", "binnacle grafana provision"))
	p.wait("and warns of nothing on this machine", `!document.querySelector('[data-testid="loopback"]')`)
	p.click("place-kubernetes")
	p.wait("no container reaches it", shows("loopback", "--otlp-grpc-addr :"))
	p.wait("a pod has its own host and variable", shows("exporter-block", "binnacle-manager.binnacle")+" && "+shows("token-line", "secretKeyRef"))
	p.click("place-machine")
	p.wait("this machine has loopback", shows("exporter-block", "127.0.0.1"))

	port, file := testkit.FreePort(t), filepath.Join(c.dir, "krakend.json")
	writeJSON(t, file, json.RawMessage(fmt.Sprintf(`{"version": 3, "listen_ip": "127.0.0.1", "port": %d,
		"endpoints": [{"endpoint": "/orders", "backend": [{"host": [%q], "url_pattern": "/orders"}]}], "extra_config": {%s}}`,
		port, instrumentedBackend(t, c), eval[string](p, `document.querySelector('[data-testid="exporter-block"]').textContent`))))
	runGateway := func(token string) *process {
		c.env = []string{"OTEL_EXPORTER_OTLP_HEADERS=Authorization=Bearer%20" + token}
		return c.start(nil, "gateway", "binnacle-gateway", "run", "-c", file)
	}
	gateway := runGateway("wrong")
	p.wait("the wrong token is refused", shows("refusals", "otlp.token"))
	p.accessible("the empty page")
	if out, _, _ := c.cli("status"); !strings.Contains(out, "was refused") || strings.Contains(out, "Nothing needs attention") {
		t.Errorf("status without a gateway:\n%s", out)
	}
	gateway.stop(t)
	gateway = runGateway(c.token("otlp.token"))
	legacy := testkit.StoppableServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	front, proxy := startTraefik(t, c, traefik, fmt.Sprintf("http://127.0.0.1:%d", port), legacy.URL)
	p.wait("the gateway appears before its first request", shows("service", "1 gateway"))
	p.wait("Traefik is named", shows("remarks", "traefik"))
	p.open(c.base + "/senders")
	p.click("declare-traefik")
	p.confirm("a service of its own")
	p.wait("it is a proxy", shows("declarations", "proxy:traefik"))
	p.accessible("the senders")
	p.calm("the three steps")

	send := func(path string, n, want int) {
		t.Helper()
		for range n {
			resp := must(defaultClient.Get(front + path))
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Fatalf("GET %s: got %s; want %d", path, resp.Status, want)
			}
		}
	}
	send("/orders", 60, http.StatusOK)
	gateway.stop(t)
	runGateway(c.token("otlp.token"))
	testkit.WaitFor(t, "the gateway listens again", listens(fmt.Sprint("127.0.0.1:", port)))
	send("/orders", 40, http.StatusOK)
	send("/legacy", 50, http.StatusOK)
	send("/nowhere", 7, http.StatusNotFound)

	name := fmt.Sprintf("my-gateway@%s:%d", must(os.Hostname()), port)
	for query, want := range map[api.TrafficQuery]string{
		{By: api.ByCluster}:                         "100",
		{By: api.ByGroup}:                           "100, proxy:traefik 157",
		{By: api.ByNode}:                            name + " 100, traefik@127.0.0.1 157",
		{By: api.ByEndpoint}:                        "/orders 100, proxy:traefik 7, proxy:traefik old@file 50, proxy:traefik shop@file 100",
		{By: api.ByBackend, Group: "proxy:traefik"}: "gateway@file 100, legacy@file 50",
	} {
		expectTraffic(t, c, query, want)
	}
	if out, _, _ := c.cli("traffic"); !strings.Contains(out, "shop@file") || !strings.Contains(out, "/orders") {
		t.Errorf("traffic lacks an endpoint:\n%s", out)
	}
	// All viewers share one snapshot of live activity, which can be two seconds older than the traffic.
	testkit.WaitFor(t, "the page has 2 gateways and 100 requests", func() error {
		cl := must(c.client.Cluster(t.Context()))
		if cl.Unmanaged != 2 || cl.Activity == nil || cl.Activity.RequestsTotal != 100 {
			return fmt.Errorf("have %d gateways with %+v", cl.Unmanaged, cl.Activity)
		}
		return nil
	})
	// A rate is extrapolated, but 200 or 257 requests would be far off.
	expectPanel(t, c, "Served", "%s", 100.0/120, 0.15)
	expectPanel(t, c, "Serving nodes", "%s", 1, 0)

	callOtherProtocols(t, front)
	legacy.Close()
	testkit.WaitFor(t, "an incident names Traefik's service", func() error {
		send("/legacy", 5, http.StatusBadGateway)
		incidents := must(c.client.Cluster(t.Context())).Health.Incidents
		// The other requests of this test have just stopped, which can be another cause of that incident.
		blames := func(e api.IncidentEpisode) bool { return slices.Contains(e.Backends, "legacy@file") }
		if !slices.ContainsFunc(incidents, func(in api.Incident) bool { return slices.ContainsFunc(in.Episodes, blames) }) {
			return fmt.Errorf("have %+v", incidents)
		}
		return nil
	})
	expectPanel(t, c, "Incidents", `count((%s) and on (summary) binnacle_incident{summary=~".*legacy@file.*"})`, 1, 0)
	for _, q := range []api.RequestQuery{{Group: "proxy:traefik", Failed: true}, {Route: "old@file"}, {Backend: "legacy@file", Reason: "backend_status"}} {
		testkit.WaitFor(t, fmt.Sprintf("%+v finds the failed requests", q), func() bool {
			list := must(c.client.Requests(t.Context(), q)).Items
			return len(list) > 0 && list[0].Backend == "legacy@file"
		})
	}

	expectOtherProtocols(t, c)

	// The remaining steps pass while the manager waits for Traefik's next exports.
	proxy.kill(t)
	front = fmt.Sprintf("http://127.0.0.1:%d", port)

	// A declared service that speaks only the conventions, and sends deltas.
	if _, stderr, code := c.cli("senders", "declare", "orders"); code != 0 {
		t.Fatal(stderr)
	}
	send("/orders", 9, http.StatusOK)
	expectTraffic(t, c, api.TrafficQuery{By: api.ByEndpoint, Group: "proxy:orders"}, "proxy:orders /orders 9")

	testkit.WaitFor(t, "the chat hears that Traefik is gone", func() bool {
		return strings.Contains(messages.String(), "CRITICAL* traefik: no gateway reports")
	})
	c.must("nodes", "forget", "traefik@127.0.0.1")
	testkit.WaitFor(t, "its incident ends without a recovery", func() bool {
		return slices.ContainsFunc(must(c.client.Incidents(t.Context(), time.Time{}, time.Time{})), func(in api.Incident) bool {
			return in.Kind == api.IncidentNoTraffic && strings.Contains(in.Ending, "retired")
		})
	})
}

// socketsAndCalls is the number of WebSockets, and of gRPC calls with each outcome.
const socketsAndCalls = 20

// callOtherProtocols opens WebSockets and makes gRPC calls through Traefik.
func callOtherProtocols(t *testing.T, front string) {
	conn := must(grpc.NewClient(strings.TrimPrefix(front, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	for range socketsAndCalls {
		socket, _, err := websocket.Dial(t.Context(), front+"/chat", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := socket.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
			t.Fatalf("the WebSocket has ended with %v", err)
		}
		for service, want := range map[string]codes.Code{"": codes.OK, "unknown": codes.NotFound} {
			_, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{Service: service})
			if status.Code(err) != want {
				t.Fatalf("the gRPC call for %q: got %v; want %v", service, err, want)
			}
		}
	}
}

// expectOtherProtocols waits for the counts of callOtherProtocols.
func expectOtherProtocols(t *testing.T, c *cluster) {
	t.Helper()
	testkit.WaitFor(t, "WebSockets and gRPC calls have their outcomes", func() error {
		got := map[string]string{}
		for _, r := range must(c.client.Traffic(t.Context(), api.TrafficQuery{By: api.ByEndpoint, Group: "proxy:traefik"})).Rows {
			got[r.Route] = fmt.Sprint(r.Requests, " requests, ", r.Failures, " failed with ", r.Statuses)
		}
		sockets := fmt.Sprintf("%d requests, 0 failed with map[]", socketsAndCalls)
		calls := fmt.Sprintf("%d requests, %[2]d failed with map[404:%[2]d]", 2*socketsAndCalls, socketsAndCalls)
		if got["chat@file"] != sockets || got["rpc@file"] != calls {
			return fmt.Errorf("have %q", got)
		}
		return nil
	})
	if out := c.must("senders"); !strings.Contains(out, "gRPC calls with the code 2 is unknown") {
		t.Errorf("the list of senders does not say what Traefik leaves open:\n%s", out)
	}
}

// otherProtocols starts a server of WebSockets, which it closes at once, and a gRPC service. It returns their URLs.
func otherProtocols(t *testing.T) (sockets, rpc string) {
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			_ = socket.Close(websocket.StatusNormalClosure, "") // the client checks it
		}
	}))
	t.Cleanup(chat.Close)
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(ln) }() // it ends with Stop
	t.Cleanup(server.Stop)
	return chat.URL, "h2c://" + ln.Addr().String()
}

func TestMisdirectedExportersAreListed(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	for url, want := range map[string]string{
		c.otlp + "/metrics": "/v1/metrics", c.otlp + "/v1/logs": "--logs-write", "http://" + c.grpc: "4318", strings.Replace(c.otlp, "http", "https", 1): "TLS",
	} {
		testkit.WaitFor(t, url+" is listed with its remedy", func() bool {
			if resp, err := defaultClient.Post(url, "application/json", strings.NewReader("{}")); err == nil {
				resp.Body.Close()
			}
			out, _, _ := c.cli("senders")
			_, refusals, _ := strings.Cut(out, "Refused")
			return strings.Contains(refusals, want)
		})
	}
}

func listens(addr string) func() error {
	return func() error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}

// instrumentedBackend starts the service orders with OpenTelemetry's SDK, and returns its URL.
func instrumentedBackend(t *testing.T, c *cluster) string {
	exporter := must(otlpmetrichttp.New(t.Context(), otlpmetrichttp.WithEndpointURL(c.otlp+"/v1/metrics"), otlpmetrichttp.WithTemporalitySelector(sdkmetric.DeltaTemporalitySelector)))
	provider := sdkmetric.NewMeterProvider(sdkmetric.WithResource(sdkresource.NewSchemaless(attribute.String("service.name", "orders"))),
		sdkmetric.WithReader(sdkmetric.NewPeriodicReader(exporter, sdkmetric.WithInterval(2*time.Second))))
	mux := http.NewServeMux()
	mux.Handle("/orders", otelhttp.NewHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"id": 1}`) }), "orders", otelhttp.WithMeterProvider(provider)))
	s := httptest.NewServer(mux)
	t.Cleanup(func() {
		s.Close()
		_ = provider.Shutdown(context.Background())
	})
	return s.URL
}

// startTraefik runs Traefik with the configuration of the manual, and returns its URL and its process.
func startTraefik(t *testing.T, c *cluster, program, gateway, legacy string) (string, *process) {
	sockets, rpc := otherProtocols(t)
	addr, static, routes := testkit.FreeAddr(t), filepath.Join(c.dir, "traefik.yaml"), filepath.Join(c.dir, "routes.yaml")
	_, manual, _ := strings.Cut(string(must(os.ReadFile("../docs/tasks/monitor-gateway.md"))), "```yaml")
	manual, _, _ = strings.Cut(manual, "```")
	manual = strings.NewReplacer("\n   ", "\n", "http://10.0.0.5:4318", c.otlp, "TOKEN", c.token("otlp.token"), ":80", addr).Replace(manual)
	for file, text := range map[string]string{
		static: manual + fmt.Sprintf("global: {checkNewVersion: false, sendAnonymousUsage: false}\nproviders: {file: {filename: %q}}\n", routes),
		routes: fmt.Sprintf(`http:
  routers:
    shop: {rule: 'Path("/orders")', service: gateway}
    old: {rule: 'Path("/legacy")', service: legacy}
    chat: {rule: 'Path("/chat")', service: chat}
    rpc: {rule: 'PathPrefix("/grpc.health")', service: rpc}
  services:
    chat: {loadBalancer: {servers: [{url: %q}]}}
    rpc: {loadBalancer: {servers: [{url: %q}]}}
    gateway: {loadBalancer: {servers: [{url: %q}]}}
    legacy: {loadBalancer: {servers: [{url: %q}]}}
`, sockets, rpc, gateway, legacy),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return "http://" + addr, startCommand(t, "traefik", program, "--configfile", static)
}

// expectTraffic waits for rows such as "GROUP ROUTE REQUESTS", in alphabetical order.
func expectTraffic(t *testing.T, c *cluster, q api.TrafficQuery, want string) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprintf("the traffic by %s is %s", q.By, want), func() error {
		var rows []string
		for _, r := range must(c.client.Traffic(t.Context(), q)).Rows {
			rows = append(rows, strings.Join(strings.Fields(fmt.Sprintln(r.Group, r.Node, r.Backend, r.Route, r.Requests)), " "))
		}
		slices.Sort(rows)
		if strings.Join(rows, ", ") != want {
			return fmt.Errorf("have %q", rows)
		}
		return nil
	})
}

// expectPanel waits for a value on the first dashboard. format makes one number of the panel's query.
func expectPanel(t *testing.T, c *cluster, title, format string, want, tolerance float64) {
	t.Helper()
	panels := grafana.Dashboards()["overview.json"].Panels
	expr := panels[slices.IndexFunc(panels, func(p grafana.Panel) bool { return p.Title == title })].Targets[0].Expr
	testkit.WaitFor(t, fmt.Sprintf("the panel %s shows %v", title, want), func() error {
		got, err := promScalar(c, fmt.Sprintf(format, grafana.Substitute(expr)))
		if err == nil && !(math.Abs(got-want) <= tolerance*want) {
			return fmt.Errorf("have %v", got)
		}
		return err
	})
}
