package engine

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// countingHost responds with status, and counts the requests and health checks that it gets.
type countingHost struct {
	*httptest.Server
	status, calls, checks atomic.Int64
}

func newCountingHost(t *testing.T, status int) *countingHost {
	h := new(countingHost)
	h.status.Store(int64(status))
	h.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/health" {
			h.checks.Add(1)
		} else {
			h.calls.Add(1)
		}
		if r.Host != h.Listener.Addr().String() || r.Method != http.MethodGet && string(body) != "payload" {
			t.Errorf("%s got Host %s and the body %q", h.URL, r.Host, body)
		}
		w.WriteHeader(int(h.status.Load()))
		fmt.Fprint(w, `{"ok":true}`)
	}))
	t.Cleanup(h.Close)
	return h
}

// refusingHost has a port that stays taken, and refuses connections.
func refusingHost(t *testing.T) string {
	conn, err := net.Dial("tcp", newCountingHost(t, http.StatusOK).Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return "http://" + conn.LocalAddr().String()
}

// silentHost accepts connections, and never completes a TLS handshake.
func silentHost(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return "https://" + ln.Addr().String()
}

// droppingHost has a full queue of connections, so that the kernel ignores further attempts.
func droppingHost(t *testing.T) string {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	raw, _ := ln.SyscallConn()
	if failed := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	for { // until an attempt hangs
		conn, err := net.DialTimeout("tcp", ln.Addr().String(), 200*time.Millisecond)
		if err != nil {
			return "http://" + ln.Addr().String()
		}
		t.Cleanup(func() { conn.Close() })
	}
}

func hostsEndpoint(method, extra string, hosts ...string) string {
	return fmt.Sprintf(`{"endpoint":"/","method":%q,"backend":[{"url_pattern":"/","host":["%s"],"extra_config":{%s}}]}`, method, strings.Join(hosts, `","`), extra)
}

// failuresOf sends n requests, and returns how many fail.
func failuresOf(t *testing.T, e *Engine, method string, n int) (failed int) {
	for range n {
		var body io.Reader = http.NoBody
		if method != http.MethodGet {
			body = strings.NewReader("payload")
		}
		w := httptest.NewRecorder()
		e.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "/", body))
		if w.Code != http.StatusOK {
			failed++
		}
	}
	return failed
}

func ejectedHosts(e *Engine) (urls []string) {
	for _, h := range e.current.Load().hostStates() {
		if h.Ejected {
			urls = append(urls, h.URL.String())
		}
	}
	return urls
}

func TestADeadHostCostsNoRequest(t *testing.T) {
	var cases sync.WaitGroup // most wait for a timeout
	defer cases.Wait()
	for kind, dead := range map[string]string{"refusing": refusingHost(t), "silent": silentHost(t), "dropping": droppingHost(t)} {
		for _, fast := range []bool{true, false} {
			for _, method := range []string{http.MethodGet, http.MethodPost} {
				live := newCountingHost(t, http.StatusOK)
				raw := fmt.Appendf(nil, `{"version":3,"timeout":"1m","extra_config":{"router":{"@fast_path":%v}},"endpoints":[%s]}`,
					fast, hostsEndpoint(method, `"qos/circuit-breaker":{"max_errors":0,"timeout":3600}`, dead, live.URL))
				e := newEngine(t, raw)
				cases.Go(func() {
					failed := failuresOf(t, e, method, 40)
					err := e.Apply(t.Context(), raw, ref(2))
					if ejected := ejectedHosts(e); failed != 0 || live.calls.Load() != 40 || err != nil || !slices.Equal(ejected, []string{dead}) {
						t.Errorf("%s host, %s, fast path %v: of 40 requests, %d failed and %d arrived; after a swap (%v), %v are ejected",
							kind, method, fast, failed, live.calls.Load(), err, ejected)
					}
				})
			}
		}
	}
}

func TestFailoverAmongSRVHosts(t *testing.T) {
	live := newCountingHost(t, http.StatusOK)
	var records []*net.SRV
	for _, host := range []string{refusingHost(t), live.URL} {
		addr, _ := net.ResolveTCPAddr("tcp", strings.TrimPrefix(host, "http://"))
		records = append(records, &net.SRV{Target: "127.0.0.1.", Port: uint16(addr.Port)})
	}
	e := newEngine(t, conf())
	_, release := module.Acquire(&e.shared.states, func() (*discovery.Subscriber, func()) {
		return &discovery.Subscriber{Scheme: "http", Log: discard, Lookup: func(context.Context, string, string, string) (string, []*net.SRV, error) {
			return "", records, nil
		}}, nil
	}, "http://orders.invalid")
	defer release()
	if err := e.Apply(t.Context(), conf(`{"endpoint":"/","method":"POST","backend":[{"url_pattern":"/","sd":"dns","host":["orders.invalid"]}]}`), ref(2)); err != nil {
		t.Fatal(err)
	}
	if failed := failuresOf(t, e, http.MethodPost, 40); failed != 0 || len(ejectedHosts(e)) != 1 {
		t.Errorf("%d requests failed, and %v are ejected", failed, ejectedHosts(e))
	}
}

func TestBreakerOpensOnlyForTheWholeBackend(t *testing.T) {
	a, b, c := newCountingHost(t, http.StatusOK), newCountingHost(t, http.StatusOK), newCountingHost(t, http.StatusInternalServerError)
	e := newEngine(t, conf(hostsEndpoint("GET", `"qos/circuit-breaker":{"max_errors":0,"timeout":3600}`, a.URL, b.URL, c.URL)))
	if failed := failuresOf(t, e, http.MethodGet, 150); int64(failed) != c.calls.Load() || len(ejectedHosts(e)) != 1 {
		t.Errorf("%d requests failed, %d of them at the failing host, and %v are ejected", failed, c.calls.Load(), ejectedHosts(e))
	}
	a.status.Store(http.StatusNotFound)
	b.status.Store(http.StatusNotFound)
	failuresOf(t, e, http.MethodGet, 60)
	before := a.calls.Load() + b.calls.Load()
	failuresOf(t, e, http.MethodGet, 10)
	if a.calls.Load()+b.calls.Load() != before {
		t.Error("the breaker stays closed while all hosts fail")
	}
}

func TestRetriesAreForIdempotentCalls(t *testing.T) {
	for method, retried := range map[string]bool{http.MethodGet: true, http.MethodPut: true, http.MethodPost: false} {
		good, bad := newCountingHost(t, http.StatusOK), newCountingHost(t, http.StatusServiceUnavailable)
		e := newEngine(t, conf(hostsEndpoint(method, `"@retry":{"budget":1}`, good.URL, bad.URL)))
		failed, want := failuresOf(t, e, method, 40), int(bad.calls.Load())
		if retried {
			want = 0
		}
		if failed != want || bad.calls.Load() == 0 || int(good.calls.Load()) != 40-want {
			t.Errorf("%s: %d requests failed; the good host got %d and the bad one %d", method, failed, good.calls.Load(), bad.calls.Load())
		}
	}
}

func TestHealthChecksFollowTheConfiguration(t *testing.T) {
	good, bad := newCountingHost(t, http.StatusOK), newCountingHost(t, http.StatusServiceUnavailable)
	checked := hostsEndpoint("GET", `"@health_check":{"path":"/health","interval":"100ms","timeout":"1m","unhealthy_after":1,"healthy_after":1}`, good.URL, bad.URL)
	e := newEngine(t, conf())
	if e.Apply(t.Context(), conf(checked, checked), ref(2)) == nil || len(Check(t.Context(), conf(checked))) != 0 {
		t.Fatal("want a failed build and a good check")
	}
	if n := good.checks.Load(); n != 0 {
		t.Errorf("a failed build and a check sent %d health checks", n)
	}
	if err := e.Apply(t.Context(), conf(checked), ref(2)); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the ejection", func() bool { return len(ejectedHosts(e)) == 1 })
	if err := e.Apply(t.Context(), conf(checked), ref(3)); err != nil {
		t.Fatal(err)
	}
	if failed := failuresOf(t, e, http.MethodGet, 40); failed != 0 {
		t.Errorf("%d requests failed after a swap", failed)
	}
	bad.status.Store(http.StatusOK)
	testkit.WaitFor(t, "the return", func() bool { return len(ejectedHosts(e)) == 0 })
	if err := e.Apply(t.Context(), conf(), ref(4)); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the end of the checks", func() bool {
		return e.shared.states.Len() == 0
	})
}

func TestHealthChecksFollowTheCA(t *testing.T) {
	host := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(host.Close)
	caFile, _, _ := selfSigned(t)
	raw := fmt.Appendf(nil, `{"version": 3, "client_tls": {"ca_certs": [%q]}, "endpoints": [%s]}`, caFile,
		hostsEndpoint("GET", `"@health_check":{"path":"/","statuses":[404],"interval":"100ms","timeout":"1m","unhealthy_after":1,"healthy_after":1}`, host.URL))
	e := newEngine(t, raw)
	testkit.WaitFor(t, "the ejection", func() bool { return len(ejectedHosts(e)) == 1 })
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: host.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the return", func() bool { return len(ejectedHosts(e)) == 0 })
}

func TestHostBlocksAreChecked(t *testing.T) {
	for extra, want := range map[string]string{
		`"@retry":true,"@failover":false`:              "",
		`"@retry":{"max_retries":11}`:                  "max_retries of @retry must be a number from 0 to 10",
		`"@retry":{"statuses":[200]}`:                  "statuses of @retry must be a status from 400 to 599",
		`"@retry":{"budget":20}`:                       "budget of @retry must be a fraction",
		`"@retry":3`:                                   "an object",
		`"@failover":{"connect_timeout":"1"}`:          "connect_timeout of @failover must be a duration",
		`"@health_check":{}`:                           "path of @health_check must be a path",
		`"@health_check":{"path":"/","interval":"0s"}`: "interval of @health_check must be a duration of at least 100ms",
	} {
		faults := Check(t.Context(), conf(hostsEndpoint("GET", extra, "http://a", "http://b")))
		if want == "" && len(faults) != 0 || want != "" && (len(faults) != 1 || !strings.Contains(faults[0].Message, want)) {
			t.Errorf("%s: got %v; want %q", extra, faults, want)
		}
	}
}

// TestFailuresCountForTheHostThatWasCalled has a host that never connects, and one whose
// responses cannot be decoded.
func TestFailuresCountForTheHostThatWasCalled(t *testing.T) {
	garbling := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "no JSON") }))
	defer garbling.Close()
	dropping := droppingHost(t)
	s := newSink(t)
	tel := newTelemetry(t, s, 0)
	e := newEngineWith(t, conf(hostsEndpoint("GET", `"@failover":{"connect_timeout":"1s"}`, dropping, garbling.URL)), tel)
	calls := 0
	for !slices.Contains(ejectedHosts(e), dropping) {
		calls += failuresOf(t, e, http.MethodGet, 1)
	}
	flush(t, tel)
	byPort := func(a map[string]string) string {
		return "http://127.0.0.1:" + a["server.port"] + " " + a[reason.Attribute]
	}
	timeout := dropping + " backend_timeout 1"
	for name, want := range map[string][]string{
		reason.MetricCalls:     {timeout, fmt.Sprint(garbling.URL, " undecodable ", calls)},
		reason.MetricFailovers: {timeout},
		reason.MetricEjections: {timeout},
	} {
		got := s.counted(name, byPort)
		if slices.ContainsFunc(want, func(series string) bool { return !slices.Contains(got, series) }) {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}
}
