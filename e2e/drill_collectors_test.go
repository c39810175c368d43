//go:build slow && e2e && drill

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillCollectors has two gateways on krakend-otel and a Traefik export through two Collectors in turn. These
// split the exports and retry. One of them is restarted, and later the manager.
func TestDrillCollectors(t *testing.T) {
	programs := os.Getenv("BINNACLE_PEERS")
	traefik, err := exec.LookPath("traefik")
	if programs == "" || err != nil {
		t.Fatal("this needs traefik, and the programs that `make drill-collectors` builds")
	}
	c := startManager(t)
	if _, stderr, code := c.cli("senders", "declare", "traefik", "--position", "beside"); code != 0 {
		t.Fatal(stderr)
	}
	collectors := []*collector{newCollector(t, c, programs, "127.0.0.2"), newCollector(t, c, programs, "127.0.0.3")}
	pool := balanceOver(t, collectors)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"id": 1}`) }))
	t.Cleanup(backend.Close)
	first, second := startKrakendOtel(t, c, programs, pool, backend.URL), startKrakendOtel(t, c, programs, pool, backend.URL)
	direct := c.otlp
	c.otlp = pool
	front, _ := startTraefik(t, c, traefik, backend.URL, "http://"+testkit.FreeAddr(t))
	c.otlp = direct
	// Traefik listens before it has read its routes, and reports only some requests of that time.
	// So the probes have a method of their own, and are not compared.
	testkit.WaitFor(t, "Traefik has its routes", func() bool {
		resp, err := defaultClient.Head(front + "/orders")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})

	// Each gateway gets another number of requests, so that a mix-up shows.
	const rounds = 900
	byStatus := map[int]uint64{}
	urls := []string{first + "/orders", second + "/orders", second + "/orders", front + "/orders", front + "/legacy", front + "/nowhere"}
	for round := range rounds {
		for _, address := range urls {
			resp := must(defaultClient.Get(address))
			resp.Body.Close()
			byStatus[resp.StatusCode]++
		}
		switch round {
		case rounds / 3:
			collectors[0].process.stop(t)
		case rounds/3 + 50:
			collectors[0].start()
		case 2 * rounds / 3:
			c.manager.stop(t)
		case 2*rounds/3 + 100:
			c.runManager()
		}
		time.Sleep(100 * time.Millisecond) // Real time: the pace of the clients.
	}

	var list api.TrafficList
	testkit.WaitFor(t, "the traffic equals the clients' log", func() error {
		list = must(c.client.Traffic(t.Context(), api.TrafficQuery{By: "node,endpoint,status", Last: time.Hour}))
		statuses, nodes := map[int]uint64{}, map[string]uint64{}
		for _, r := range list.Rows {
			if r.Method == http.MethodHead {
				continue
			}
			statuses[r.Status] += r.Requests
			nodes[string(r.Node)] += r.Requests
		}
		counts := slices.Sorted(maps.Values(nodes))
		if !maps.Equal(statuses, byStatus) || !slices.Equal(counts, []uint64{rounds, 2 * rounds, 3 * rounds}) || len(list.Gaps) > 0 {
			return fmt.Errorf("got %v, %v and the gaps %v; want %v", nodes, statuses, list.Gaps, byStatus)
		}
		t.Logf("the manager has %v, and %v as the clients have", nodes, statuses)
		return nil
	})
}

// A collector is a real Collector whose exports reach the manager from an address of its own.
type collector struct {
	t                   *testing.T
	program, file, addr string
	process             *process
}

func newCollector(t *testing.T, c *cluster, programs, source string) *collector {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	toManager := httputil.NewSingleHostReverseProxy(must(url.Parse(c.otlp)))
	toManager.Transport = &http.Transport{DialContext: dialer.DialContext}
	toManager.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	egress := httptest.NewServer(toManager)
	t.Cleanup(egress.Close)

	one := &collector{t: t, program: filepath.Join(programs, "collector"), file: filepath.Join(c.dir, source+".yaml"), addr: testkit.FreeAddr(t)}
	config := fmt.Sprintf(`receivers: {otlp: {protocols: {http: {endpoint: %q}}}}
processors: {batch: {timeout: 1s, send_batch_size: 5, send_batch_max_size: 5}}
exporters:
  otlp_http:
    endpoint: %q
    headers: {Authorization: %q}
    retry_on_failure: {initial_interval: 1s, max_interval: 5s}
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    metrics: {receivers: [otlp], processors: [batch], exporters: [otlp_http]}
    traces: {receivers: [otlp], exporters: [otlp_http]}
`, one.addr, egress.URL, "Bearer "+c.token("otlp.token"))
	if err := os.WriteFile(one.file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	one.start()
	return one
}

func (c *collector) start() {
	c.process = startCommand(c.t, "collector", c.program, "--config", c.file)
	testkit.WaitFor(c.t, "the Collector listens", listens(c.addr))
}

// balanceOver returns the URL of a load balancer that passes over a Collector which is down.
func balanceOver(t *testing.T, collectors []*collector) string {
	var turns atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		turn := int(turns.Add(1))
		for i := range collectors {
			req := must(http.NewRequest(r.Method, "http://"+collectors[(turn+i)%len(collectors)].addr+r.URL.Path, bytes.NewReader(body)))
			req.Header = r.Header
			if resp, err := defaultClient.Do(req); err == nil {
				resp.Body.Close()
				w.WriteHeader(resp.StatusCode)
				return
			}
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// startKrakendOtel starts a gateway with KrakenD's telemetry, and returns its URL.
func startKrakendOtel(t *testing.T, c *cluster, programs, sink, backend string) string {
	file := filepath.Join(c.dir, "krakend.json")
	writeJSON(t, file, json.RawMessage(fmt.Sprintf(`{"version": 3, "endpoints": [{"endpoint": "/orders", "backend": [{"host": [%q], "url_pattern": "/"}]}]}`, backend)))
	p := startCommand(t, "krakendotel", filepath.Join(programs, "krakendotel"), "-config", file, "-sink", sink, "-sample", "0", "-interval", "5s")
	var addr string
	testkit.WaitFor(t, "the gateway prints its address", func() bool {
		addr = regexp.MustCompile(`127\.0\.0\.1:\d+\n`).FindString(p.out.String())
		return addr != ""
	})
	return "http://" + strings.TrimSpace(addr)
}
