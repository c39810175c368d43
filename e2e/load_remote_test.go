//go:build drill

package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/dialect"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRemoteOutage kills the engines under load and restarts the manager while
// they are away. Every acknowledged point and span must arrive.
func TestRemoteOutage(t *testing.T) {
	outage := 20 * time.Second
	if testkit.FullLoad() {
		outage = 10 * time.Minute
	}
	for name, start := range realEngines {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, jaeger := start(t), startJaeger(t)
			c := startManager(t, slices.Concat(store.flags, jaeger.flags)...)
			var rounds atomic.Int64
			during := func(f func()) {
				quit, done := make(chan struct{}), make(chan struct{})
				defer func() { close(quit); testkit.Receive(t, done) }()
				go func() {
					defer close(done)
					for tick := time.Tick(time.Second); ; {
						select {
						case <-quit:
							return
						case <-tick:
							sendRound(t, c.otlp, rounds.Add(1))
						}
					}
				}()
				f()
			}
			during(func() {
				time.Sleep(5 * time.Second)
				store.down()
				jaeger.down()
				time.Sleep(outage / 2)
			})
			c.manager.stop(t)
			c.runManager()
			during(func() {
				time.Sleep(outage / 2)
				store.up()
				logCatchUp(c, "metrics")
				jaeger.up()
				logCatchUp(c, "traces")
			})
			n := rounds.Load()
			c.expectNumber(`sum(count_over_time(outage_round[1h]))`, float64(n*roundPoints), float64(n*roundPoints))
			for i := range n {
				testkit.WaitFor(t, fmt.Sprint("trace ", i+1), func() error {
					var out struct{ Data []jaegerapi.Trace }
					err := c.get(fmt.Sprintf("/jaeger/api/traces/%032x", i+1), c.token("reader.token"), &out)
					if err == nil && len(out.Data[0].Spans) != roundSpans {
						err = fmt.Errorf("got %d spans", len(out.Data[0].Spans))
					}
					return err
				})
			}
			t.Logf("%s: all %d points and %d spans arrived after an outage of %v", name, n*roundPoints, n*roundSpans, outage)
		})
	}
}

const roundPoints, roundSpans = 1000, 50

// sendRound sends a point for each series, and the trace with the round's number.
func sendRound(t *testing.T, base string, round int64) {
	now := pcommon.NewTimestampFromTime(time.Now())
	md, td := pmetric.NewMetrics(), ptrace.NewTraces()
	m := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("outage.round")
	points := m.SetEmptyGauge().DataPoints()
	for i := range int64(roundPoints) {
		p := points.AppendEmpty()
		p.Attributes().PutInt("series", i)
		p.SetTimestamp(now)
		p.SetIntValue(round)
	}
	var id pcommon.TraceID
	binary.BigEndian.PutUint64(id[8:], uint64(round))
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range byte(roundSpans) {
		s := spans.AppendEmpty()
		s.SetTraceID(id)
		s.SetSpanID(pcommon.SpanID{1, i})
		s.SetName("round")
		s.SetStartTimestamp(now)
		s.SetEndTimestamp(now + 1000)
	}
	postProto(t, base+"/v1/metrics", must(new(pmetric.ProtoMarshaler).MarshalMetrics(md)))
	postProto(t, base+"/v1/traces", must(new(ptrace.ProtoMarshaler).MarshalTraces(td)))
}

func postProto(t *testing.T, address string, body []byte) {
	req := must(http.NewRequest(http.MethodPost, address, bytes.NewReader(body)))
	req.Header.Set("Content-Type", "application/x-protobuf")
	askAsTenant(t, req)
}

func askAsTenant(t *testing.T, req *http.Request) {
	req.Header.Set(tenantHeader, tenant)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Error(err)
		return
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%s: %s: %s, %v", req.URL.Path, resp.Status, body, err)
	}
}

// logCatchUp waits until a queue is empty and logs how fast it drained.
func logCatchUp(c *cluster, signal string) {
	var most float64
	var since time.Time
	testkit.WaitFor(testkit.Within(c.t, 5*time.Minute), "the queue drains", func() error {
		n, err := c.metric(c.token("admin.token"), fmt.Sprintf("binnacle_forward_queue_items{signal=%q}", signal))
		if n >= most {
			most, since = n, time.Now()
		}
		if err == nil && n > 0 {
			err = fmt.Errorf("%v items wait", n)
		}
		return err
	})
	c.t.Logf("%s: %.0f items of %s caught up in %v", c.t.Name(), most, signal, time.Since(since).Round(100*time.Millisecond))
}

// TestRemotePanels prints the time of the fleet page's panels through the manager,
// against the same queries sent to the engine directly, in turns.
func TestRemotePanels(t *testing.T) {
	rates := "sum by (outcome) (rate(" + binnacle.RollupGroup + "[30s]))"
	var quantiles []string
	for _, q := range []string{"0.5", "0.95", "0.99"} {
		quantiles = append(quantiles, fmt.Sprintf(`label_replace(histogram_quantile(%[1]s, sum(rate(%s[30s]))), "quantile", "%[1]s", "", "")`, q, binnacle.RollupGroup))
	}
	for name, start := range realEngines {
		t.Run(name, func(t *testing.T) {
			e, end := start(t), time.Now()
			fillAnHour(t, e, end)
			c := startManager(t, e.flags...)
			c.expectNumber("count(histogram_count("+rates+"))", 3, 3)
			d := dialect.Dialect{Classic: e.classic, Bounds: metrics.ClassicBounds, IsHistogram: func(name string) bool { return name == binnacle.RollupGroup }}
			timed := func(base, query string) time.Duration {
				began := time.Now()
				askAsTenant(t, must(http.NewRequest(http.MethodGet, fmt.Sprintf("%s/api/v1/query_range?nocache=1&step=15&start=%d&end=%d&query=%s",
					base, end.Unix()-3600, end.Unix(), url.QueryEscape(query)), nil)))
				return time.Since(began)
			}
			for panel, query := range map[string]string{"requests": "histogram_count(" + rates + ")", "latency": strings.Join(quantiles, " or ")} {
				rewritten, _, err := d.Rewrite(must(parser.NewParser(parser.Options{}).ParseExpr(query)))
				if err != nil {
					t.Fatal(err)
				}
				var direct, through []time.Duration
				for range 21 {
					direct, through = append(direct, timed(e.read, rewritten)), append(through, timed(c.base+"/prometheus", query))
				}
				slices.Sort(direct)
				slices.Sort(through)
				t.Logf("%s, %s: median %v directly, %v through the manager: %.2f times", name, panel, direct[10], through[10], through[10].Seconds()/direct[10].Seconds())
			}
		})
	}
}

// fillAnHour writes the roll-ups of five groups with three outcomes each.
func fillAnHour(t *testing.T, e remoteEngine, end time.Time) {
	tap := remote.Writer{Classic: e.classic, Queue: func(_ int, body []byte) { postProto(t, e.write+"/v1/metrics", body) }}.Tap()
	random := rand.New(rand.NewPCG(1, 1))
	var counts [15][48]int64
	for at := end.Add(-time.Hour); at.Before(end); at = at.Add(2 * time.Second) {
		for i := range counts {
			h := &histogram.Histogram{Schema: 3, PositiveSpans: []histogram.Span{{Offset: -64, Length: 48}}}
			var before int64
			for b := range counts[i] {
				n := counts[i][b] + random.Int64N(5)
				h.PositiveBuckets, h.Count = append(h.PositiveBuckets, n-before), h.Count+uint64(n)
				counts[i][b], before = n, n
			}
			ls := labels.FromStrings("__name__", binnacle.RollupGroup, "group", fmt.Sprint(i/3), "outcome", fmt.Sprint(i%3))
			tap.Add(metrics.Sample{Labels: ls, T: at.UnixMilli(), Histogram: h})
		}
	}
	tap.Commit()
}
