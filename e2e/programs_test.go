//go:build slow && e2e

package e2e

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestAndroidIsWellAgain fails one platform of an app, at a stock gateway that traces all requests and at a node
// that traces a sample of the served ones.
func TestAndroidIsWellAgain(t *testing.T) {
	const android, iPhone = "Parcel/5.1 (Android 14)", "Parcel/5.1 (iPhone; iOS 17.1)"

	testkit.Parallel(t)
	c := startManager(t)
	var failsAndroid atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failsAndroid.Load() && r.UserAgent() == android {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(backend.Close)
	config := func(route string) map[string]any {
		return map[string]any{"version": 3, "timeout": "20s", "endpoints": []any{map[string]any{
			"endpoint": route, "input_headers": []string{"User-Agent"}, "output_encoding": "no-op",
			"backend": []any{map[string]any{"host": []string{backend.URL}, "url_pattern": "/", "encoding": "no-op"}},
		}}}
	}
	gateways := map[string]string{
		"/orders":  c.startTracingStock(config("/orders")),
		"/parcels": c.addNode("gw-1", config("/parcels")).addr,
	}
	for route, address := range gateways {
		testkit.WaitFor(t, "the gateway serves", func() error { return once(defaultClient, "http://"+address+route) })
		t.Cleanup(repeat(t, 20*time.Millisecond, func(i int) {
			req := must(http.NewRequest(http.MethodGet, "http://"+address+route, nil))
			req.Header.Set("User-Agent", []string{android, iPhone, iPhone, iPhone}[i%4])
			if resp, err := defaultClient.Do(req); err == nil {
				resp.Body.Close()
			}
		}))
	}
	patient := testkit.Within(t, 3*testkit.Timeout)
	programsAt := func(route string, since time.Time) (api.ProgramList, api.ProgramRow) {
		list := must(c.client.RequestPrograms(t.Context(), api.RequestQuery{Route: route, Program: "Android", Since: since}, ""))
		if len(list.Items) != 1 {
			return list, api.ProgramRow{}
		}
		return list, list.Items[0]
	}
	for route := range gateways {
		testkit.WaitFor(patient, "the usual traffic is counted", func() bool {
			list, _ := programsAt(route, time.Time{})
			return list.Counted != nil && *list.Counted >= 1000
		})
	}

	failsAndroid.Store(true)
	broken := time.Now()
	for route := range gateways {
		// A node keeps all failed requests, so that they are three quarters of its traces.
		testkit.WaitFor(patient, "the shares are those of the clients", func() error {
			list, row := programsAt(route, broken)
			if row.Share == nil || row.NotServedShare == nil || math.Abs(*row.Share-0.25) > 0.05 || *row.NotServedShare != 1 {
				return fmt.Errorf("%s: got %+v; want a quarter of the requests, all failed", route, list)
			}
			return nil
		})
	}
	var commands []string
	testkit.WaitFor(patient, "each incident names the platform", func() error {
		out := c.must("incidents")
		commands = regexp.MustCompile(`(?m)Is Parcel \(Android\) well again\? Run: (binnacle .*)$`).FindAllString(out, -1)
		if len(commands) != len(gateways) {
			return fmt.Errorf("got %q; want a command for each gateway", out)
		}
		return nil
	})

	failsAndroid.Store(false)
	wellAgain := regexp.MustCompile(`(?m)^Parcel/5\.1 \(Android\) .* [1-9]\d+$`)
	for _, line := range commands {
		_, command, _ := strings.Cut(line, "Run: binnacle ")
		var args []string
		for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(command, -1) {
			args = append(args, strings.Trim(word, "'"))
		}
		testkit.WaitFor(patient, "the command shows served requests since the last harmed one", func() error {
			if out := c.must(args...); !wellAgain.MatchString(out) || strings.Contains(out, "iOS") {
				return fmt.Errorf("%s: got %q", command, out)
			}
			return nil
		})
	}
	found := must(c.client.Requests(t.Context(), api.RequestQuery{Program: "Parcel/5.1 (iOS)", Group: binnacle.DefaultGroup})).Items
	if len(found) == 0 || slices.ContainsFunc(found, func(r api.KeptRequest) bool { return r.UserAgent != iPhone }) {
		t.Errorf("got %+v; want only requests of the iPhone", found)
	}
}

// startTracingStock starts a stock gateway that exports to the manager, and returns its address.
func (c *cluster) startTracingStock(conf map[string]any) string {
	port := testkit.FreePorts(c.t, 1)[0]
	exporter := map[string]any{"name": "binnacle", "host": "127.0.0.1", "port": netip.MustParseAddrPort(c.grpc).Port()}
	conf["listen_ip"], conf["port"] = "127.0.0.1", port
	conf["extra_config"] = map[string]any{"telemetry/opentelemetry": map[string]any{
		"service_name": "shop", "metric_reporting_period": 10, "exporters": map[string]any{"otlp": []any{exporter}},
	}}
	file := filepath.Join(c.dir, "stock.json")
	writeJSON(c.t, file, conf)
	startCommand(c.t, "stock", stock.Program(c.t), "run", "-c", file)
	return fmt.Sprint("127.0.0.1:", port)
}
