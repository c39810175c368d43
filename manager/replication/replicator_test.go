package replication

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
)

// settle lets time pass, up to a moment at which no export is on its way.
func settle(d time.Duration) {
	time.Sleep(time.Until(time.Now().Add(d).Truncate(2 * time.Second).Add(3500 * time.Millisecond)))
}

func (m *member) promQL(expr string) *httptest.ResponseRecorder {
	req := httptest.NewRequest(http.MethodPost, "/api/v1/query", strings.NewReader("query="+url.QueryEscape(expr)))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return m.query(Metrics, req)
}

func (m *member) rawMetrics() *httptest.ResponseRecorder {
	return m.promQL("http_server_request_duration_seconds[1h]")
}

func (m *member) spans() *httptest.ResponseRecorder {
	return m.query(Traces, httptest.NewRequest(http.MethodGet, "/api/traces?limit=1000&service="+binnacle.ServiceGateway, nil))
}

func (m *member) query(s Signal, req *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	m.Queries(s, m.handlers[s]).ServeHTTP(w, req)
	return w
}

// wantAnswer compares an answer with that of o. by names who should give it; "" is m.
func (m *member) wantAnswer(ask func(*member) *httptest.ResponseRecorder, o *member, by string) {
	m.c.t.Helper()
	got, want := ask(m), ask(o)
	if got, want := got.Body.String(), want.Body.String(); got != want || !strings.Contains(got, "node-4") {
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		at = max(at-200, 0)
		m.c.t.Errorf("%s answers …%.500s\nand %s …%.500s", m.name, got[at:], o.name, want[at:])
	}
	if h := got.Header(); h.Get(headerAnsweredBy) != by || h.Get(headerIncomplete) != "" {
		m.c.t.Errorf("%s: got headers %v; want a complete answer by %q", m.name, h, by)
	}
}

// wantSameAs wants m's own stores to hold what those of o do.
func (m *member) wantSameAs(o *member) {
	t := m.c.t
	t.Helper()
	if h := m.History(); h.CatchingUp || h.Lag > 1 || len(h.Holes) > 0 {
		t.Errorf("history of %s: got %+v; want it whole", m.name, h)
	}
	m.wantAnswer((*member).rawMetrics, o, "")
	m.wantAnswer((*member).spans, o, "")
	// Gates read the first. The second is spread over time, with some rounding.
	for rollup, tolerance := range map[string]float64{binnacle.RollupNode: 0, binnacle.RollupGroup: 0.002} {
		expr := fmt.Sprintf("sum by (revision) (histogram_count(last_over_time(%s[1h])))", rollup) // a restart delays the end of a series
		got, err := m.stores.Metrics.QueryRange(t.Context(), expr, m.c.began, time.Now(), 10*time.Second)
		m.c.must(err)
		want, err := o.stores.Metrics.QueryRange(t.Context(), expr, m.c.began, time.Now(), 10*time.Second)
		m.c.must(err)
		same := len(want) > 0 && len(got) == len(want)
		for i := range want {
			same = same && labels.Equal(got[i].Metric, want[i].Metric) && len(got[i].Floats) == len(want[i].Floats)
			for j, p := range want[i].Floats {
				same = same && math.Abs(got[i].Floats[j].F-p.F) <= tolerance*p.F
			}
		}
		if !same {
			t.Errorf("%s at %s: got %q; want %q", rollup, m.name, got, want)
		}
	}
	if got, want := m.stores.Activity.Cluster(time.Hour), o.stores.Activity.Cluster(time.Hour); got.RequestsTotal != want.RequestsTotal {
		t.Errorf("activity of %s: got %+v; want %+v", m.name, got, want)
	}
}

func TestGroupGrowsFromASingleManager(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.join("a")
		settle(time.Minute)
		if exists(a.dir) {
			t.Errorf("a single manager has made %s", a.dir)
		}
		c.must(os.WriteFile(filepath.Join(a.dataDir, "metrics/note"), nil, 0o600))
		b, d := c.join("b"), c.join("d")
		if !exists(filepath.Join(d.dataDir, "metrics/note")) {
			t.Error("the copy lacks Stores.Files")
		}
		c.must(b.Scrape(t.Context(), func(w io.Writer) { fmt.Fprintln(w, "own_total 77") }, labels.FromStrings("instance", "b"), time.Now()))
		settle(2 * time.Minute)
		b.wantSameAs(a)
		d.wantSameAs(a)
		for _, m := range c.all() {
			if got := m.promQL(`own_total{instance="b"}`).Body.String(); !strings.Contains(got, `"77"`) {
				t.Errorf("b's own metric at %s: got %s", m.name, got)
			}
			if kept, logged := m.own.bytes(), m.meters.logged.Get(); kept > int64(logged)/3 {
				t.Errorf("%s keeps %d of %d bytes that its peers have read", m.name, kept, logged)
			}
		}
	})
}

// TestAbsencesLeaveNoHole takes one manager after another away, as an upgrade does.
func TestAbsencesLeaveNoHole(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b, d := c.join("a"), c.join("b"), c.join("d")
		settle(42 * time.Second)
		b.kill()
		settle(3 * time.Minute)
		b.start()
		settle(0)
		d.stop()
		settle(time.Minute)
		d.start()
		settle(0)
		d.kill()
		d.start()
		settle(40 * time.Second)
		b.wantSameAs(a)
		d.wantSameAs(a)
		a.wantSameAs(b)
	})
}

func TestExportsWaitBehindTheBacklog(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b, d := c.join("a"), c.join("b"), c.join("d")
		settle(20 * time.Second)
		d.stop() // catching up tries it for a while
		settle(10 * time.Second)
		b.kill()
		settle(time.Minute)
		a.serve(false)
		b.start()
		time.Sleep(time.Second)
		if b.Ready() || b.meters.logged.Get() == 0 {
			t.Fatalf("ready: %v, %d bytes logged; want an export during catching up", b.Ready(), b.meters.logged.Get())
		}
		b.wantAnswer((*member).rawMetrics, a, "a")
		settle(40 * time.Second)
		b.wantSameAs(a)
	})
}

func TestPulledCable(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.join("a"), c.join("b")
		settle(20 * time.Second)
		b.cut.Store(true)
		settle(time.Minute)
		b.cut.Store(false)
		settle(time.Minute)
		// Late telemetry is as good as any other, so b answers by itself.
		b.wantAnswer(func(m *member) *httptest.ResponseRecorder { return m.promQL(binnacle.RollupNode + "[1h]") }, a, "")
		b.wantAnswer((*member).spans, a, "")
	})
}

func TestFullDisk(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.join("a"), c.join("b")
		settle(20 * time.Second)
		b.full.Store(true)
		settle(20 * time.Second)
		if lag := b.History().Lag; lag < 20 {
			t.Errorf("got a lag of %v s; want 20 or more", lag)
		}
		b.wantAnswer((*member).spans, a, "a")
		b.kill()
		b.start()
		settle(readyAfter)
		if !b.Ready() || !b.History().CatchingUp {
			t.Errorf("ready: %v, %+v; want it ready while it catches up", b.Ready(), b.History())
		}
		b.full.Store(false)
		settle(senderPause)
		b.wantAnswer((*member).spans, a, "")
	})
}

func TestAbsenceBeyondTheLog(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.maxBytes = 8 << 10
		a, b := c.join("a"), c.join("b")
		settle(20 * time.Second)
		left := time.Now()
		b.stop()
		settle(2 * time.Minute)
		b.start()
		settle(0)
		if holes := b.History().Holes; len(holes) != 1 || holes[0].From.Sub(left).Abs() > time.Second || time.Since(holes[0].To) < 20*time.Second {
			t.Errorf("got holes %v; want one from %v to where the log begins", holes, left)
		}
		b.wantAnswer((*member).rawMetrics, a, "a")
		b.wantAnswer((*member).spans, a, "a")

		b.stop() // the remedy of the manual
		for _, dir := range storeDirs {
			c.must(os.RemoveAll(filepath.Join(b.dataDir, dir)))
		}
		b.start()
		settle(40 * time.Second)
		b.wantSameAs(a)
	})
}

func TestLogOfALostManager(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b, d := c.join("a"), c.join("b"), c.join("d")
		settle(10 * time.Second)
		b.stop()
		settle(30 * time.Second)
		d.kill() // only a has read what it received
		b.start()
		settle(5 * time.Second)
		b.wantAnswer((*member).spans, a, "a")
		b.cut.Store(true)
		if got := b.spans(); got.Code != http.StatusOK || got.Header().Get(headerIncomplete) == "" {
			t.Errorf("alone: got %d %v; want an answer that names the hole", got.Code, got.Header())
		}
		b.cut.Store(false)
		d.start()
		settle(5 * time.Second)
		b.wantAnswer((*member).spans, a, "")
	})
}

func TestReturnUnderANewID(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.join("a"), c.join("b")
		settle(20 * time.Second)
		b.stop()
		settle(30 * time.Second)
		b = &member{c: c, name: "new-b", dataDir: b.dataDir, stop: func() {}}
		c.mu.Lock()
		c.members[1] = b
		c.mu.Unlock()
		b.start()
		settle(30 * time.Second)
		a.wantSameAs(b)
		b.wantSameAs(a)
	})
}

func TestUnknownPast(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a := c.join("a")
		settle(20 * time.Second)
		a.stop()
		began := time.Now()
		b := c.join("b") // with nobody to copy
		if took := time.Since(began); took > 2*copyPatience {
			t.Errorf("the start took %v", took)
		}
		a.start()
		settle(10 * time.Second)
		b.wantAnswer((*member).spans, a, "a")

		b.stop()
		c.must(os.WriteFile(filepath.Join(b.dir, progressFile), []byte(`{"cursors":`), 0o600))
		b.start()
		settle(0)
		b.wantAnswer((*member).spans, a, "a")
	})
}

func TestUnreadableOwnLogLeavesAHole(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.join("a"), c.join("b")
		settle(20 * time.Second)
		a.serve(false)
		_, err := b.own.queue.Append([]byte("no frame"))
		c.must(err)
		b.kill()
		b.start()
		time.Sleep(time.Second)
		b.serve(false) // a writer that waits for the handover would stop the clock of the bubble
		settle(10 * time.Second)
		if h := b.History(); h.CatchingUp || len(h.Holes) == 0 {
			t.Errorf("got %+v; want a hole", h)
		}
	})
}
