package worker

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
)

// envRole makes the test binary one of the processes that TestNodeCPU measures
// or needs.
const envRole = "BINNACLE_TEST_ROLE"

func TestMain(m *testing.M) {
	if role := os.Getenv(envRole); role != "" {
		var o roleOptions
		err := json.Unmarshal([]byte(role), &o)
		if err == nil {
			err = o.run()
		}
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// roleOptions say what a process is to be.
type roleOptions struct {
	// Mode is backend, sink, proxy (the standard library's), off (telemetry),
	// metrics, ten, all.
	Mode string
	// Program is started in the place of this one, with Mode's configuration:
	// the engine with another library's telemetry, see bench/krakendotel.
	Program  string
	GOGC     int // 0 is the default of the runtime
	Backend  string
	Sink     string
	Interval time.Duration
}

// document is what the backend answers, of the size of a usual JSON answer.
var document = fmt.Appendf(nil, `{"id": 7, "text": %q}`, strings.Repeat("binnacle ", 46))

// run serves until the process is killed, having printed its address.
func (o roleOptions) run() error {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if o.GOGC > 0 {
		debug.SetGCPercent(o.GOGC)
	}
	ready := func() { fmt.Println(ln.Addr()) }
	switch o.Mode {
	case "backend":
		ready()
		return http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Write(document)
		}))
	case "sink":
		ready()
		return http.Serve(ln, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) }))
	}
	if o.Mode == "proxy" {
		u, err := url.Parse(o.Backend)
		if err != nil {
			return err
		}
		p := httputil.NewSingleHostReverseProxy(u)
		p.Transport = &http.Transport{MaxIdleConnsPerHost: 250}
		ready()
		return http.Serve(ln, p)
	}
	to := TrafficOptions{Log: slog.New(slog.DiscardHandler)}
	if r, ok := sampled[o.Mode]; ok {
		to.Telemetry = &telemetry.Options{Endpoint: o.Sink, Managed: true, Interval: o.Interval, SampleRatio: r}
	}
	t := NewTraffic(to, []net.Listener{ln})
	if err := t.Apply(context.Background(), o.configuration(), api.RevisionRef{Number: 1}); err != nil {
		return err
	}
	ready()
	select {}
}

// sampled is the share of traces by mode.
var sampled = map[string]float64{"metrics": 0, "ten": 0.1, "all": 1}

// configuration is the gateway's: one endpoint that changes nothing.
func (o roleOptions) configuration() []byte {
	return fmt.Appendf(nil, `{ "version": 3, "port": 8080, "timeout": "10s",
  "extra_config": {"router": {"disable_access_log": true}, "telemetry/opentelemetry": {"trace_sample_rate": %v}},
  "endpoints": [ { "endpoint": "/doc/{id}", "output_encoding": "no-op", "backend": [ { "host": [%q], "url_pattern": "/{id}", "encoding": "no-op" } ] } ] }`,
		sampled[o.Mode], o.Backend)
}

// command starts this test's binary in the role, or the other program.
func (o roleOptions) command(t *testing.T) *exec.Cmd {
	t.Helper()
	if o.Program == "" {
		b, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), envRole+"="+string(b))
		return cmd
	}
	file := filepath.Join(t.TempDir(), "krakend.json")
	if err := os.WriteFile(file, o.configuration(), 0o600); err != nil {
		t.Fatal(err)
	}
	return exec.Command(o.Program, "-config", file, "-sink", o.Sink, "-interval", o.Interval.String(), "-sample", fmt.Sprint(sampled[o.Mode]))
}

// median returns the median and an interval for it with at least 95 %
// confidence, by order statistics: below six values all of them.
func median(values []float64) (mid, low, high float64) {
	v := slices.Sorted(slices.Values(values))
	n := len(v)
	mid = (v[(n-1)/2] + v[n/2]) / 2
	// The interval from the k-th lowest to the k-th highest misses the median
	// with 2 P(B(n, 1/2) < k).
	k, tail, p := 0, 0.0, 1.0
	for range n {
		p /= 2
	}
	for i, choose := 0, 1.0; i < n/2; i++ {
		tail += choose * p
		if 2*tail > 0.05 {
			break
		}
		k = i + 1
		choose = choose * float64(n-i) / float64(i+1)
	}
	k = max(k, 1)
	return mid, v[k-1], v[n-k]
}

func TestMedian(t *testing.T) {
	f := func(n int, wantLow, wantHigh float64) {
		t.Helper()
		var v []float64
		for i := range n {
			v = append(v, float64(i+1))
		}
		mid, low, high := median(v)
		if mid != float64(n+1)/2 || low != wantLow || high != wantHigh {
			t.Errorf("median of 1…%d: got %v (%v to %v); want %v to %v", n, mid, low, high, wantLow, wantHigh)
		}
	}
	// Source: tables of the binomial distribution.
	f(1, 1, 1)
	f(10, 2, 9)
	f(12, 3, 10)
	f(20, 6, 15)
}
