package manager

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/remotetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/forward"
)

func TestRefusingRemoteIsAnAlert(t *testing.T) {
	parallel(t)
	engine := remotetest.Start(t)
	engine.Fault.Store(http.StatusUnauthorized)
	m := startTest(t, func(o *Options) {
		o.RemoteMetrics, o.MetricsRetention, o.Alerts.Interval = Remote{Write: engine.URL, Read: engine.URL}, 0, 200*time.Millisecond
	})
	sendMetrics(t, m, ways()[0], everyKind("sender", time.Now().Add(-time.Minute), time.Now(), 1))
	fires := func() bool {
		return slices.ContainsFunc(m.alerts.Results().Firing, func(a api.Alert) bool { return a.Name() == "BinnacleRemoteRefuses" })
	}
	testkit.WaitFor(t, "the alert fires", fires)
	var c api.Cluster
	getJSON(t, m, "/v1/cluster", &c)
	if first := c.Health.Attention[0]; first.Key != "remote/metrics/refusing" || !strings.Contains(first.Text, "401") {
		t.Errorf("first trouble: got %+v; want the refusal", first)
	}
	engine.Fault.Store(0)
	for _, query := range []string{`count({instance="sender"})`, `count(count_over_time({alertname="BinnacleRemoteRefuses",alertstate="firing"}[5m]))`} {
		testkit.WaitFor(t, "the alert ends and the engine answers "+query, func() bool {
			v, _ := m.metrics.Query(t.Context(), query, time.Now())
			return len(v) == 1 && !fires()
		})
	}
}

func TestSparseExportsAreOfferedUnlessMetricsAreForwarded(t *testing.T) {
	parallel(t)
	engine := remotetest.Start(t)
	for _, c := range []struct {
		metrics, logs string
		offered       bool
	}{{logs: engine.URL, offered: true}, {metrics: engine.URL}} {
		n := newTestNode(t, startTest(t, func(o *Options) { o.RemoteMetrics.Write, o.LogsWrite = c.metrics, c.logs }), "gw")
		if _, err := fmt.Fprintf(n.conn, "POST /v1/metrics HTTP/1.1\r\nHost: m\r\nContent-Type: %s\r\n\r\n", sparse.MediaType); err != nil {
			t.Fatal(err)
		}
		if offer := n.answer(http.StatusOK).Header.Get(sparse.HeaderOffer); (offer != "") != c.offered {
			t.Errorf("%+v: the offer is %q", c, offer)
		}
	}
}

func TestRemoteOptions(t *testing.T) {
	for want, r := range map[string]Remote{
		"set --metrics-write":  {Read: "http://e"},
		"--metrics-read: want": {Write: "http://e", Read: "user:s3cret@e:9090"},
		"remove /v1/metrics":   {Write: "http://e/v1/metrics"},
		"want prometheus or":   {Engine: "influx"},
	} {
		o := DefaultOptions()
		o.RemoteMetrics = r
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v; want %q", r, err, want)
		}
	}
	for read, want := range map[string]string{"https://e/prometheus": "token", "http://e": "", "https://other": ""} {
		if got := (Remote{Read: read}).readTarget(forward.Target{URL: "https://e/otlp", TokenFile: "token"}); got.TokenFile != want {
			t.Errorf("token file for %s: got %q; want %q", read, got.TokenFile, want)
		}
	}
}
