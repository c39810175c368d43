//go:build e2e

package agent

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestTelemetryOfAWorkerLeftBehind lets a worker outlive its agent, serve
// meanwhile, and be found by the next agent: what it counted arrives there, under
// the revision that it runs.
func TestTelemetryOfAWorkerLeftBehind(t *testing.T) {
	testkit.Parallel(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "{}") }))
	defer backend.Close()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	log := testkit.Log(t)
	s, err := openState(t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	var sent takenExports
	before := relayTo(t, &sent)
	l := &launcher{state: s, relay: before, log: log, command: []string{exe}, logFormat: "text", logLevel: "INFO"}
	p, err := l.launch(t.Context(), []net.Listener{ln}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	config := fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "endpoints": [{"endpoint": "/a", "backend": [{"host": [%q], "url_pattern": "/"}]}]}`, backend.URL)
	if err := p.Apply(t.Context(), api.RevisionRef{Number: 7, SHA256: hashOf(config)}, config); err != nil {
		t.Fatal(err)
	}
	p.Relay.Close() // what a dead agent leaves: nobody listens there
	p.Release()
	resp, err := http.Get("http://" + ln.Addr().String() + "/a")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	http.DefaultClient.CloseIdleConnections()

	after := relayTo(t, &sent)
	found := leftBehind(t.Context(), s, after, nil, log)
	if len(found) != 1 || found[0].PID != p.PID || found[0].Relay == nil || found[0].Relay.URL != p.Relay.URL {
		t.Fatalf("found %+v; want worker %d and its way in for telemetry, %s", found, p.PID, p.Relay.URL)
	}
	if err := found[0].Stop(10 * time.Second); err != nil {
		t.Error(err)
	}
	found[0].Release()
	if err := after.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := sent.all(); !slices.Contains(got, "/v1/metrics 7") {
		t.Errorf("the next agent got %q; want the metrics of revision 7", got)
	}
	testkit.Receive(t, p.Exited())
}

// TestEmptiedStateFolder: the socket of a worker that an agent left behind is
// taken over although all files of the node were removed.
func TestEmptiedStateFolder(t *testing.T) {
	testkit.Parallel(t)
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	log := testkit.Log(t)
	s, err := openState(t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var sent takenExports
	l := &launcher{state: s, relay: relayTo(t, &sent), log: log, command: []string{exe}, logFormat: "text", logLevel: "INFO"}
	p, err := l.launch(t.Context(), []net.Listener{ln}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	ln.Close() // the agent is dead, its worker is not
	p.Relay.Close()
	p.Release()
	files, err := filepath.Glob(filepath.Join(s.dir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("state folder: %q, %v", files, err)
	}
	for _, f := range files {
		if err := os.RemoveAll(f); err != nil {
			t.Fatal(err)
		}
	}

	own := fmt.Appendf(nil, `{"version": 3, "listen_ip": "127.0.0.1", "port": %d}`, ln.Addr().(*net.TCPAddr).Port)
	next := &workerRunner{launcher: l, file: "krakend.json", log: log}
	defer next.close()
	_, replace, err := next.takeOver(t.Context(), own)
	if err != nil || len(replace) != 1 || replace[0].PID != p.PID {
		t.Fatalf("take over: found %+v, %v; want worker %d", replace, err, p.PID)
	}
	if err := replace[0].Stop(10 * time.Second); err != nil {
		t.Error(err)
	}
	replace[0].Release()
	testkit.Receive(t, p.Exited())
}

// takenExports is a manager that takes every export and notes its path and revision.
type takenExports struct {
	mu  sync.Mutex
	got []string
}

func (s *takenExports) RoundTrip(r *http.Request) (*http.Response, error) {
	b, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(b) > 0 {
		s.got = append(s.got, r.URL.Path+" "+r.Header.Get(binnacle.HeaderRevision))
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

func (s *takenExports) all() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.got)
}

func relayTo(t *testing.T, m *takenExports) *relay.Relay {
	t.Helper()
	return relay.New(relay.Options{
		Dir: t.TempDir(), QueueBytes: relay.MaxQueueBytes, SpoolBytes: relay.MaxSpoolBytes,
		Manager: func() (http.RoundTripper, string) { return m, "https://m" },
		Failed:  func() {}, Node: func() binnacle.NodeID { return "n-1" },
		Pause:   func(int) time.Duration { return time.Second },
		Metrics: metrics.NewSet(), Log: testkit.Log(t),
	})
}
