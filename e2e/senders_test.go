//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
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

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdkresource "go.opentelemetry.io/otel/sdk/resource"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestExportersAlone follows a new user from an empty page to Traefik in front of our gateway,
// in front of an instrumented backend. None of them joins.
func TestExportersAlone(t *testing.T) {
	traefik, err := exec.LookPath("traefik")
	if err != nil {
		t.Skip("traefik is not installed")
	}
	testkit.Parallel(t)
	c := startManager(t)
	p := newTab(t, browser(t, 1280, 900), c)
	p.open(c.base + "/login")
	p.logIn(c.token("admin.token"))
	p.wait("the page names the token", shows("setup", filepath.Join(c.dir, "tokens", "otlp.token")))
	p.wait("and the way to Grafana", shows("setup", "binnacle grafana provision"))

	port, file := testkit.FreePort(t), filepath.Join(c.dir, "krakend.json")
	writeJSON(t, file, json.RawMessage(fmt.Sprintf(`{"version": 3, "listen_ip": "127.0.0.1", "port": %d,
		"endpoints": [{"endpoint": "/orders", "backend": [{"host": [%q], "url_pattern": "/orders"}]}], %s}`,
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
	front := startTraefik(t, c, traefik, fmt.Sprintf("http://127.0.0.1:%d", port), legacy.URL)
	p.wait("the gateway appears before its first request", shows("sentence", "1 unmanaged gateway"))
	p.wait("Traefik is named", shows("sentence", "traefik"))
	p.open(c.base + "/senders")
	p.click("declare-traefik")
	p.confirm("a group of its own")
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
	if cl := must(c.client.Cluster(t.Context())); cl.Unmanaged != 2 || cl.Activity.RequestsTotal != 100 {
		t.Errorf("the page has %d gateways with %+v; want 2, and 100 requests", cl.Unmanaged, cl.Activity)
	}
	// A rate is extrapolated, but 200 or 257 requests would be far off.
	expectPanel(t, c, "Served", "%s", 100.0/120, 0.15)
	expectPanel(t, c, "Serving nodes", "%s", 1, 0)

	legacy.Close()
	testkit.WaitFor(t, "an incident names Traefik's service", func() error {
		send("/legacy", 5, http.StatusBadGateway)
		health := must(c.client.Cluster(t.Context())).Health
		if !slices.ContainsFunc(health.Incidents, func(in api.Incident) bool { return slices.Contains(in.Backends, "legacy@file") }) {
			return fmt.Errorf("have %+v", health.Incidents)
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

	// A declared service that speaks only the conventions, and sends deltas.
	if _, stderr, code := c.cli("senders", "declare", "orders"); code != 0 {
		t.Fatal(stderr)
	}
	send("/orders", 9, http.StatusOK)
	expectTraffic(t, c, api.TrafficQuery{By: api.ByEndpoint, Group: "proxy:orders"}, "proxy:orders /orders 9")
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

// startTraefik runs Traefik with the configuration of the manual, and returns its URL.
func startTraefik(t *testing.T, c *cluster, program, gateway, legacy string) string {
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
  services:
    gateway: {loadBalancer: {servers: [{url: %q}]}}
    legacy: {loadBalancer: {servers: [{url: %q}]}}
`, gateway, legacy),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	startCommand(t, "traefik", program, "--configfile", static)
	return "http://" + addr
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
