//go:build e2e

package e2e

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestTelemetryOfAGroup sends spans and metrics to three managers in turn, while they
// join, die and return. With BINNACLE_LOAD=full, one stays away for a minute and one is
// paused.
func TestTelemetryOfAGroup(t *testing.T) {
	testkit.Parallel(t)
	full := testkit.FullLoad()
	missed := 10 // rounds of the probe, while b is away
	if full {
		missed = 600
	}
	p := &probe{began: time.Now(), acked: map[string]ack{}}
	flags := func(name string) []string {
		engine := httptest.NewServer(p.engine(t, name))
		t.Cleanup(engine.Close)
		return []string{"--name", name, "--forward-otlp", engine.URL}
	}
	a := startManager(t, flags("a")...)
	g := newManagerGroup(a)
	stop := p.send(t, g, "a")
	b, c := g.invite("b", a, flags("b")...), g.invite("c", a, flags("c")...)
	stop()

	stop = p.send(t, g, "a", "b", "c")
	testkit.WaitFor(t, "each manager forwards", p.allForward)
	stop()
	safe := time.Now() // what b took before this must survive it
	replicated := func() error { return errors.Join(p.hasSpans(a, safe), p.hasSpans(c, safe)) }
	testkit.WaitFor(t, "its peers have the spans of b", replicated)

	stop = p.send(t, g, "a", "b", "c")
	p.await(t, 20)
	b.manager.kill(t)
	killed := time.Now()
	stop()
	if full { // a busy machine may lose more than the promised second
		safe = killed.Add(-time.Second)
	}
	testkit.WaitFor(t, "the survivors have the spans", replicated)
	t.Logf("after kill -9: %v", p.hasSpans(a, killed))

	stop = p.send(t, g, "a", "c")
	p.await(t, missed)
	b.runManager()
	stop()
	same := func(x, y *cluster, passedOn bool) {
		t.Helper()
		testkit.WaitFor(t, "equal answers", func() error { return p.compare(x, y, passedOn, safe.Add(-time.Second), killed) })
	}
	same(b, a, false)
	same(c, a, false)

	// A manager that cannot tell what it has asks the others.
	c.manager.stop(t)
	if err := os.WriteFile(filepath.Join(c.dataDir(), "replication", "progress.json"), []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.runManager()
	same(c, a, true)
	t.Log(a.must("managers"))
	if !full {
		return
	}

	for name, m := range g.by {
		testkit.WaitFor(t, name+" has the own metrics of all three", func() error {
			answer, _, err := m.ask("/prometheus/api/v1/query?query=count(binnacle_replication_lag_seconds)")
			if err == nil && !strings.Contains(answer, `"3"`) {
				err = errors.New(answer)
			}
			return err
		})
	}
	stop = p.send(t, g, "a", "c")
	_ = b.manager.cmd.Process.Signal(syscall.SIGSTOP)
	time.Sleep(30 * time.Second) // Real time: the length of the pause.
	_ = b.manager.cmd.Process.Signal(syscall.SIGCONT)
	time.Sleep(10 * time.Second) // Real time: half of the range that is queried below.
	stop()
	if _, by, err := b.ask("/prometheus/api/v1/query?query=probe[20s]"); err != nil || by == "" {
		t.Errorf("a query about the pause was not passed on: %v", err)
	}
	t.Log(a.must("managers"))
}

// probe sends numbered spans and points, and remembers what was acknowledged.
type probe struct {
	began     time.Time
	sent      atomic.Int64
	acked     map[string]ack // by trace id; read while nothing is sent
	forwarded sync.Map       // names of managers
}

type ack struct {
	by string
	at time.Time
}

func (p *probe) send(t *testing.T, g *managerGroup, names ...string) (stop func()) {
	var to []string
	for _, name := range names {
		to = append(to, g.by[name].otlp)
	}
	post := func(url, format string, args ...any) bool {
		resp, err := http.Post(url, "application/json", strings.NewReader(fmt.Sprintf(format, args...)))
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		const resource = `"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"probe"}}]}`
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			n := int(p.sent.Add(1))
			i, now, id := n%len(to), time.Now().UnixNano(), fmt.Sprintf("f%031x", n)
			if post(to[i]+"/v1/traces", `{"resourceSpans":[{%s,"scopeSpans":[{"spans":[{"traceId":%q,"spanId":%q,"name":"sent to %s","startTimeUnixNano":"%d","endTimeUnixNano":"%[5]d"}]}]}]}`,
				resource, id, id[16:], names[i], now) {
				p.acked[id] = ack{names[i], time.Now()}
			}
			post(to[i]+"/v1/metrics", `{"resourceMetrics":[{%s,"scopeMetrics":[{"metrics":[{"name":"probe","gauge":{"dataPoints":[{"timeUnixNano":"%d","asInt":"%d"}]}}]}]}]}`, resource, now, n)
		}
	})
	return func() { cancel(); wg.Wait() }
}

// await waits for n more rounds, of which there are at most ten a second.
func (p *probe) await(t *testing.T, n int) {
	t.Helper()
	want := p.sent.Load() + int64(n)
	testkit.WaitFor(t, "the probe has sent more", func() bool { return p.sent.Load() >= want })
}

// engine takes what one manager forwards, and wants no span that another received.
func (p *probe) engine(t *testing.T, manager string) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		zr, err := gzip.NewReader(r.Body)
		if err != nil || r.URL.Path != "/v1/traces" {
			return
		}
		req := ptraceotlp.NewExportRequest()
		if body, err := io.ReadAll(zr); err != nil || req.UnmarshalProto(body) != nil {
			return // its sender was killed
		}
		for _, rs := range req.Traces().ResourceSpans().All() {
			if to, ok := strings.CutPrefix(rs.ScopeSpans().At(0).Spans().At(0).Name(), "sent to "); ok {
				p.forwarded.Store(manager, true)
				if to != manager {
					t.Errorf("%s forwards a span that %s has received", manager, to)
				}
			}
		}
	}
}

func (p *probe) allForward() error {
	for _, name := range []string{"a", "b", "c"} {
		if _, ok := p.forwarded.Load(name); !ok {
			return fmt.Errorf("nothing came from %s", name)
		}
	}
	return nil
}

// ask returns the answer to a query, and the peer that gave it, if any.
func (c *cluster) ask(path string) (answer, by string, err error) {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.base+path, nil)
	if err != nil {
		return "", "", err
	}
	req.Header.Set("Authorization", "Bearer "+c.token("admin.token"))
	resp, err := c.caller().Do(req)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || !json.Valid(body)) {
		err = fmt.Errorf("GET %s: %s: %.200s", path, resp.Status, body)
	}
	return string(body), resp.Header.Get("Binnacle-Answered-By"), err
}

const probeSpans = "/jaeger/api/traces?service=probe&limit=1000"

// hasSpans wants all acknowledged spans, except those that b took after a time.
func (p *probe) hasSpans(c *cluster, until time.Time) error {
	answer, _, err := c.ask(probeSpans)
	for id, ack := range p.acked {
		if !strings.Contains(answer, id) && (ack.by != "b" || ack.at.Before(until)) {
			err = errors.Join(err, fmt.Errorf("a span is missing that %s took %v before", ack.by, until.Sub(ack.at)))
		}
	}
	return err
}

// compare wants the same answers of x and y, except between safe and the death
// of b. passedOn says whether a peer should answer for x.
func (p *probe) compare(x, y *cluster, passedOn bool, safe, killed time.Time) error {
	for _, span := range [][2]time.Time{{p.began, safe}, {killed.Add(200 * time.Millisecond), time.Now()}} {
		from, to := span[0], span[1]
		for _, path := range []string{
			fmt.Sprintf("%s&start=%d&end=%d", probeSpans, from.UnixMicro(), to.UnixMicro()),
			fmt.Sprintf("/prometheus/api/v1/query?query=probe[%dms]&time=%s", to.Sub(from).Milliseconds(), url.QueryEscape(to.Format(time.RFC3339Nano))),
		} {
			got, peer, err1 := x.ask(path)
			want, _, err2 := y.ask(path)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			if got != want || !strings.Contains(got, "probe") || (peer != "") != passedOn {
				return fmt.Errorf("%s: got %d bytes by %q; want %d, passed on: %v", path, len(got), peer, len(want), passedOn)
			}
		}
	}
	return nil
}
