//go:build drill

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/peak"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillMemory gives a manager the container of a small team, and the largest inputs: first each alone, and then
// all at once during an outage. A second manager gets the same stock gateway's telemetry, and nothing else.
func TestDrillMemory(t *testing.T) {
	const container, exportInterval = 256 << 20, 10 * time.Second

	// The folders of tests can be in memory, which would count against the container.
	data := must(os.MkdirTemp("/var/tmp", "binnacle"))
	t.Cleanup(func() { os.RemoveAll(data) })
	box, calm, c := startPostbox(t), startManager(t), prepareManager(t, "--data-dir", data)
	c.env = append([]string{"-u", "GOMEMLIMIT"}, peak.Container(t, container)...)
	c.runManager()
	c.env = nil
	calm.must("receivers", "add", "ops", "--format", "slack", "--url", box.URL+"/calm")
	c.must("receivers", "add", "ops", "--format", "slack", "--url", box.URL+"/stormed")
	reportPeak := func(when string) {
		t.Helper()
		bytes := peak.Of(c.manager.cmd.Process.Pid)
		if bytes == 0 {
			t.Fatalf("%s: the manager has ended", when)
		}
		t.Logf("%s: the peak is %d MiB", when, bytes>>20)
	}

	var isDown atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if isDown.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(backend.Close)
	gateways := map[string]string{
		"/orders":  startStockForAll(t, drillConfig(drillEndpoint("/orders", backend.URL)), calm, c),
		"/parcels": c.addNode("gw-1", drillConfig(drillEndpoint("/parcels", backend.URL))).addr,
	}
	sent := map[string]*atomic.Uint64{}
	var clients []func()
	for route, address := range gateways {
		testkit.WaitFor(t, "the gateway serves", func() error { return once(defaultClient, "http://"+address+"/__health") })
		count := new(atomic.Uint64)
		sent[route] = count
		clients = append(clients, repeat(t, 200*time.Millisecond, func(int) {
			if resp, err := defaultClient.Get("http://" + address + route); err == nil {
				resp.Body.Close()
				count.Add(1)
			}
		}))
	}
	c.awaitCLI(0, "/orders", "traffic", "--by", "endpoint")
	reportPeak("at rest")

	inputs := largestInputs(c)
	for _, in := range inputs {
		began := time.Now()
		status := in.send(t.Context())
		hasYielded := in.mayYield && status == http.StatusServiceUnavailable
		if status != in.want && !hasYielded {
			t.Errorf("%s: got status %d; want %d", in.name, status, in.want)
		}
		reportPeak(fmt.Sprintf("%s, in %v", in.name, time.Since(began).Round(time.Millisecond)))
	}

	endStorm := startStorm(c, inputs)
	time.Sleep(exportInterval)
	isDown.Store(true)
	began := time.Now()
	paged := map[string]time.Duration{}
	testkit.WaitFor(testkit.Within(t, 3*time.Minute), "both managers page", func() bool {
		for _, path := range []string{"/calm", "/stormed"} {
			if paged[path] == 0 && box.count(path, "/orders") > 0 {
				paged[path] = time.Since(began).Round(time.Second)
			}
		}
		return len(paged) == 2 || peak.Of(c.manager.cmd.Process.Pid) == 0
	})
	endStorm()
	reportPeak("all at once")
	t.Logf("paged after %v, and after %v in the calm", paged["/stormed"], paged["/calm"])
	if paged["/stormed"] > paged["/calm"]+exportInterval {
		t.Error("the page was more than one export interval late")
	}
	out, _, _ := c.cli("senders")
	if !strings.Contains(out, "held up by 127.0.0.1 (slow-sender)") {
		t.Errorf("binnacle senders names nobody who holds up others:\n%s", out)
	}
	t.Log(out)

	for _, stop := range clients {
		stop()
	}
	for route, count := range sent {
		testkit.WaitFor(t, "each request is counted", func() error {
			list := must(c.client.Traffic(t.Context(), api.TrafficQuery{Step: time.Hour, Route: route, Last: time.Hour}))
			if got := list.Total.Requests; got != count.Load() {
				return fmt.Errorf("%s: got %d requests; want %d", route, got, count.Load())
			}
			return nil
		})
		t.Logf("%s: all %d requests are counted", route, count.Load())
	}
	reportPeak("at the end")
}

// startStockForAll starts a stock gateway that exports to several managers, and returns its address.
func startStockForAll(t *testing.T, conf object, managers ...*cluster) string {
	var exporters []object
	for i, c := range managers {
		exporters = append(exporters, object{"name": fmt.Sprint("manager", i), "host": "127.0.0.1", "port": netip.MustParseAddrPort(c.grpc).Port()})
	}
	port := testkit.FreePort(t)
	conf["listen_ip"], conf["port"] = "127.0.0.1", port
	conf["extra_config"] = object{"telemetry/opentelemetry": object{
		"service_name": "shop", "metric_reporting_period": 10, "exporters": object{"otlp": exporters},
	}}
	file := filepath.Join(t.TempDir(), "stock.json")
	writeJSON(t, file, conf)
	startCommand(t, "stock", stock.Program(t), "run", "-c", file)
	return fmt.Sprint("127.0.0.1:", port)
}
