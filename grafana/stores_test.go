//go:build slow && !race

package grafana

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	reference "github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A receiver is the telemetry of a manager.
type receiver struct {
	// Store answers queries.
	*metrics.Store
	// counts is the store that the live activity follows.
	counts *metrics.Store
	live   *activity.Aggregator
	dir    string
	stop   func()
}

const history = 400 * 24 * time.Hour

func (r *receiver) open(t *testing.T, folder string, o metrics.Options) *metrics.Store {
	r.dir = cmp.Or(r.dir, t.TempDir())
	o.Dir = filepath.Join(r.dir, folder)
	o.Log = testkit.LogAt(t, slog.LevelWarn)
	s, err := metrics.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// start starts a manager with its embedded stores.
func (r *receiver) start(t *testing.T) {
	r.Store = r.open(t, "metrics", metrics.Options{History: history})
	r.counts = r.Store
	r.run(t, nil)
}

// startWithEngine starts a manager that keeps only counts, and leaves all series to a plain TSDB.
func (r *receiver) startWithEngine(t *testing.T) {
	r.Store = r.open(t, "metrics", metrics.Options{})
	r.counts = r.open(t, "counts", metrics.Options{History: history, Discard: true})
	r.run(t, activity.Engine(r.Store))
}

func (r *receiver) run(t *testing.T, to activity.Rollups) {
	var err error
	if r.live, err = activity.Open(r.counts, activity.Options{Rollups: to}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.live.Run(ctx) })
	running.Go(func() { r.counts.Traffic().(interface{ Run(context.Context) }).Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
		if err := errors.Join(r.counts.Close(), r.Close()); err != nil {
			t.Error(err)
		}
	}
}

// TestBothStores gives the exports of the reference fleet to a manager with a plain TSDB as its engine, to one
// with the store of traffic, and to one that takes over such a TSDB while the nodes spool. All must answer
// the dashboards, the alert rules and the manual's recipes alike. Package manager/internal/truth
// compares the counts of the second one with the clients' log.
func TestBothStores(t *testing.T) {
	vm.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	synctest.Test(t, func(t *testing.T) {
		var old, current, upgraded receiver
		const length = 24 * time.Minute
		old.startWithEngine(t)
		current.start(t)
		upgraded.startWithEngine(t)
		defer func() { old.stop(); current.stop(); upgraded.stop() }()

		f := reference.New(3, reference.Size{Nodes: 3, Endpoints: 40, Backends: 6, Callers: 8, Rate: 8})
		var mu sync.Mutex
		nodes, err := f.Simulate(reference.Options{
			Traces: true,
			Sink: otlp.SinkFuncs{Metrics: func(ctx context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
				body, err := m.AppendRequest(nil)
				mu.Lock()
				defer mu.Unlock()
				for _, r := range []*receiver{&old, &current, &upgraded} {
					var m wire.Metrics
					err = cmp.Or(err, m.Read(body, wire.Limits{Elements: 1 << 30, Attributes: 1 << 30, Depth: 100}))
					for _, s := range slices.Compact([]*metrics.Store{r.Store, r.counts}) {
						if rejected, why, err := s.WriteMetrics(context.WithoutCancel(ctx), from, &m); rejected > 0 || err != nil {
							t.Errorf("%d points of %s were rejected: %s, %v", rejected, from.Node, why, err)
						}
					}
				}
				return otlp.Result{}, err
			}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()
		begin := time.Now().Truncate(time.Minute).Add(time.Minute)
		time.Sleep(time.Until(begin))
		f.Disturb = func(r *reference.Request) bool {
			// Their ends are then known.
			for i := range r.Calls {
				r.Calls[i].Latency = min(r.Calls[i].Latency, 900*time.Millisecond)
			}
			return r.At%tally.Step < 9*time.Second && r.At < length && !slices.ContainsFunc(r.Calls, func(c reference.Call) bool { return c.Fault == reason.BackendTimeout })
		}
		go func() {
			time.Sleep(7 * time.Minute)
			for node := range f.Nodes { // The first spool begins long before the upgrade.
				nodes.SetOutage(node, true)
				time.Sleep(47 * time.Second)
			}
			for _, r := range []*receiver{&current, &upgraded} {
				r.stop()
				r.start(t)
			}
			time.Sleep(time.Minute)
			for node := range f.Nodes {
				nodes.SetOutage(node, false)
			}
		}()
		sent, err := nodes.Run(t.Context(), length, reference.Changes(length, 2, 3)...)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(25 * time.Second)

		compareWithClients(t, "upgraded", &upgraded, begin, sent)
		for name, r := range map[string]*receiver{"new": &current, "upgraded": &upgraded} {
			compareRollups(t, name, begin, &old, r)
			compareLookups(t, name, &old, r)
		}
		compareWithEngine(t, begin, &current)
		compareWithEngine(t, begin, &upgraded)
		compareQueries(t, begin, &old, map[string]*receiver{"new": &current, "upgraded": &upgraded})
	})
}

func compareWithClients(t *testing.T, name string, r *receiver, begin time.Time, sent reference.Counts) {
	all, err := tally.Reader{Metrics: r}.Read(t.Context(), tally.Query{By: tally.ByEndpoint, Reasons: true, Since: begin, Until: time.Now()})
	differences := map[tally.Key]float64{}
	for k, n := range sent {
		differences[tally.Key{Method: k.Method, Route: k.Route, Reason: k.Reason}] -= float64(n)
	}
	byReason := maps.Clone(differences)
	for k, row := range all.Rows {
		differences[k] += row.Requests()
		for _, f := range row.Failures {
			differences[k] -= f.N
			differences[tally.Key{Method: k.Method, Route: k.Route, Reason: f.Reason}] += f.N
		}
	}
	split, splitErr := tally.Reader{Metrics: r}.Read(t.Context(), tally.Query{By: tally.ByEndpoint | tally.ByReason, Since: begin, Until: time.Now()})
	for k, row := range split.Rows {
		byReason[k] += row.Requests()
	}
	for by, d := range map[string]map[tally.Key]float64{"endpoint": differences, "reason": byReason} {
		maps.DeleteFunc(d, func(_ tally.Key, n float64) bool { return n == 0 })
		if len(d) > 0 || cmp.Or(err, splitErr) != nil {
			t.Errorf("%s, by %s: got differences from the clients: %v, %v", name, by, d, cmp.Or(err, splitErr))
		}
	}
}

func compareLookups(t *testing.T, name string, old, r *receiver) {
	const durations = "http_server_request_duration_seconds"
	for _, path := range []string{
		"labels", "label/__name__/values", "label/le/values", "label/http_route/values", "label/process/values?match[]=" + durations + "_count",
		"labels?match[]=" + durations + "_bucket", "series?match[]=" + durations, `label/http_route/values?match[]={http_response_status_code="401"}`,
		"query_exemplars?query=" + durations, "query_exemplars?query=" + durations + "_bucket",
	} {
		var answers [2]string
		for i, from := range []*receiver{old, r} {
			w := httptest.NewRecorder()
			from.Handler("/api/v1").ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/"+path, nil))
			var answer struct{ Data []json.RawMessage }
			if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || len(answer.Data) == 0 {
				t.Fatalf("%s, %s: got %.200s, %v", name, path, w.Body, err)
			}
			answer.Data = slices.DeleteFunc(answer.Data, func(name json.RawMessage) bool { return string(name) == `"late"` })
			slices.SortFunc(answer.Data, func(a, b json.RawMessage) int { return bytes.Compare(a, b) })
			answers[i] = fmt.Sprintf("%s", answer.Data)
		}
		if got, want := answers[1], answers[0]; got != want {
			for len(got) > 100 && len(want) > 100 && got[:100] == want[:100] {
				got, want = got[10:], want[10:]
			}
			t.Errorf("%s, %s: got …%.300s; want …%.300s", name, path, got, want)
		}
	}
}

// allQueries returns those of the dashboards at two steps, the alert rules, the manual's recipes, and some that show samples.
func allQueries(t *testing.T) []string {
	all := []string{
		"http_server_request_duration_seconds", "http_client_request_duration_seconds_sum", "binnacle_gateway_response_size_bytes_total",
		"binnacle_gateway_backend_wait_seconds_total", "count_over_time(http_server_request_duration_seconds_count[1m])",
		"sum by (le) (http_server_request_duration_seconds_bucket)", "sum(rate(http_server_request_duration_seconds[2m]))",
		"histogram_quantile(0.8731, sum by (http_route) (rate(http_server_request_duration_seconds[5m])))",
		"histogram_avg(sum by (instance) (increase(http_client_request_duration_seconds[1m] offset 1m)))",
	}
	for _, d := range Dashboards() {
		for _, p := range d.AllPanels() {
			for _, q := range p.Targets {
				for _, v := range []view{views[1].of(p), {2 * time.Hour, Panel{MaxDataPoints: 24}}} {
					expr, _ := v.request(q)
					if q.Expr != "" {
						all = append(all, expr)
					}
				}
			}
		}
	}
	var rules struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	text, err := os.ReadFile("../packaging/alerts/prometheus.yaml")
	if err := cmp.Or(err, yaml.Unmarshal(text, &rules)); err != nil {
		t.Fatal(err)
	}
	for _, rule := range rules.Groups[0].Rules {
		all = append(all, rule.Expr)
	}
	pages, _ := filepath.Glob("../docs/*/*.md") // The pattern is valid.
	for _, page := range pages {
		if text, err = os.ReadFile(page); err != nil {
			t.Fatal(err)
		}
		for _, recipe := range regexp.MustCompile("(?s)```promql(.*?)```").FindAllSubmatch(text, -1) {
			all = append(all, string(recipe[1]))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

var rollupNames = []string{
	binnacle.RollupGroup, binnacle.RollupNode, binnacle.RollupNodeEven, binnacle.RollupEndpoint, binnacle.RollupEndpointEven,
	binnacle.RollupBackend, binnacle.RollupNodeBackend, binnacle.RollupNodeBackendEven, binnacle.RollupErrorStatuses,
	binnacle.RollupEndpointIrregular, binnacle.RollupNodeIrregular, binnacle.RollupFailedCalls, binnacle.RollupFailedRequests,
}

var rollup = regexp.MustCompile(strings.Join(rollupNames, "|"))

// queryStep falls on varying times within the steps of the store.
const queryStep = 37 * time.Second

func compareQueries(t *testing.T, begin time.Time, old *receiver, others map[string]*receiver) {
	values := 0
	long := regexp.MustCompile(`(rate|increase)\(.*\[(\d+[hd]|(1[5-9]|[2-9]\d)m)`)
	for _, expr := range allQueries(t) {
		ask := func(r *receiver) map[string]float64 {
			if long.MatchString(expr) { // As a range query, or with its modifier, it would be counted.
				vector, err := r.Query(t.Context(), strings.ReplaceAll(expr, " @ end()", ""), time.Now())
				all := map[string]float64{fmt.Sprint(err): 0}
				for _, s := range vector {
					all[s.Metric.String()] = s.F
				}
				return all
			}
			matrix, err := r.QueryRange(t.Context(), expr, begin, time.Now(), queryStep)
			if err != nil {
				t.Fatal(err)
			}
			return numbersOf(matrix)
		}
		// Ties would make the choice arbitrary.
		expr = regexp.MustCompile(`topk\(\d\d+,|topk\([2-9],`).ReplaceAllString(expr, "topk(9999,")
		if rollup.MatchString(expr) {
			// Views have each request a step or two earlier than written series do, so their own samples
			// are the reference. Long windows are counted instead, which compareRollups checks.
			if !long.MatchString(expr) {
				// The median of an even number of requests is a tie between two buckets too.
				expr = strings.ReplaceAll(expr, "quantile(0.5,", "quantile(0.5031,")
				for _, r := range others {
					values += compareWithSamples(t, begin, r, expr)
				}
			}
			continue
		}
		want := ask(old)
		values += len(want)
		for name, r := range others {
			tolerance := 1e-9
			if name == "upgraded" && long.MatchString(expr) { // Each half of a series is extrapolated.
				tolerance = 0.2
			}
			if err := sameNumbers(ask(r), want, tolerance); err != nil {
				t.Errorf("%s: %v: %.300s", name, err, expr)
			}
		}
	}
	t.Logf("compared %d values of %d queries", values, len(allQueries(t)))
	if values < 100_000 {
		t.Error("the queries have found too little")
	}
	for _, name := range []string{"http_server_request_duration_seconds", binnacle.RollupEndpoint, binnacle.RollupGroup} {
		expr := "histogram_count(sum(increase(" + name + "[15m])))"
		end := begin.Add(19 * time.Minute)
		matrix, err := others["new"].QueryRange(t.Context(), expr, end, end, 5*time.Minute)
		want, _ := tally.Reader{Metrics: others["new"]}.Read(t.Context(), tally.Query{Since: end.Add(-15 * time.Minute), Until: end})
		if err != nil || len(matrix) != 1 || matrix[0].Floats[0].F != want.Rows[tally.Key{}].Requests() {
			t.Errorf("%s: got %v, %v; want the count of %v", expr, matrix, err, want.Rows[tally.Key{}].Requests())
		}
	}
}

// compareRollups compares the increase of each series of the views with that of the written roll-up.
// Without an upgrade, it does the same for a counted window.
func compareRollups(t *testing.T, name string, begin time.Time, old, r *receiver) {
	for _, metric := range rollupNames {
		by := []string{"group", "instance", "revision", "outcome", "http_request_method", "http_route", "http_response_status_code", "binnacle_reason", "derived", "empty"}
		if metric != binnacle.RollupFailedRequests { // Single failures are blamed on their suspects in turn.
			by = append(by, "server_address", "server_port")
		}
		window := fmt.Sprintf("sum by (%s) (increase(%s[1h]))", strings.Join(by, ", "), metric)
		if !strings.HasSuffix(metric, "_total") {
			metric += "_count"
			window = "histogram_count(" + window + ")"
		}
		increases := func(r *receiver) map[string]float64 {
			all, err := r.Increases(t.Context(), metric, begin.Add(-time.Hour), time.Now())
			if err != nil || len(all) == 0 {
				t.Fatalf("%s: got %d series, %v", metric, len(all), err)
			}
			sums := map[string]float64{}
			for _, inc := range all {
				if inc.By > 0 {
					sums[inc.Labels.MatchLabels(true, by...).String()] += inc.By
				}
			}
			return sums
		}
		want := increases(old)
		if err := sameNumbers(increases(r), want, 0); err != nil {
			t.Errorf("%s, %s: %v", name, metric, err)
		}
		if name == "upgraded" { // The written half of a window is extrapolated.
			continue
		}
		vector, err := r.Query(t.Context(), window, time.Now())
		counted := map[string]float64{}
		for _, s := range vector {
			counted[s.Metric.String()] = s.F
		}
		if err := cmp.Or(err, sameNumbers(counted, want, 0)); err != nil {
			t.Errorf("%s: %v", window, err)
		}
	}
}

// compareWithSamples compares each series and step of an answer with what Prometheus's engine computes
// from the samples. It returns the number of values.
func compareWithSamples(t *testing.T, begin time.Time, r *receiver, expr string) int {
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples: 1e8, Timeout: time.Hour, EnableAtModifier: true, EnableNegativeOffset: true, Parser: parser.NewParser(parser.Options{}),
	})
	q, err := engine.NewRangeQuery(t.Context(), r.Queryable(), nil, expr, begin, time.Now(), queryStep)
	if err != nil {
		t.Fatal(err)
	}
	matrix, engineErr := q.Exec(t.Context()).Matrix()
	want := numbersOf(matrix)
	got, err := r.QueryRange(t.Context(), expr, begin, time.Now(), queryStep)
	if err := cmp.Or(err, engineErr, sameNumbers(numbersOf(got), want, 1e-9)); err != nil {
		t.Errorf("%v: %.300s", err, expr)
	}
	return len(want)
}

// compareWithEngine compares the store's own rates of the roll-ups with those that PromQL computes from their samples.
func compareWithEngine(t *testing.T, begin time.Time, r *receiver) {
	for _, name := range rollupNames {
		exprs := []string{"sum by (instance, http_route) (increase(%s[1m]))"}
		if !strings.HasSuffix(name, "_total") {
			exprs = []string{"sum(rate(%s[45s]))", "histogram_count(sum by (revision, outcome) (rate(%s[5m])))", "count by (revision) (%s offset 40s)"}
		}
		for _, expr := range exprs {
			expr = fmt.Sprintf(expr, name)
			if compareWithSamples(t, begin, r, expr) == 0 {
				t.Errorf("%s: got no values", expr)
			}
		}
	}
}

func numbersOf(matrix promql.Matrix) map[string]float64 {
	all := map[string]float64{}
	for _, s := range matrix {
		id := s.Metric.String()
		for _, p := range s.Floats {
			all[fmt.Sprint(id, p.T)] = p.F
		}
		for _, p := range s.Histograms {
			all[fmt.Sprint(id, p.T, " count")], all[fmt.Sprint(id, p.T, " sum")] = p.H.Count, p.H.Sum
			for it := p.H.PositiveBucketIterator(); it.Next(); {
				if b := it.At(); b.Count > 1e-12 {
					all[fmt.Sprint(id, p.T, p.H.Schema, b.Index)] = b.Count
				}
			}
		}
	}
	return all
}

// sameNumbers allows a relative tolerance, and the rounding of sums to microseconds.
func sameNumbers(got, want map[string]float64, tolerance float64) error {
	var wrong []string
	for id, w := range want {
		if g, ok := got[id]; !ok || math.Abs(g-w) > 2e-6+tolerance*math.Abs(w) || math.IsNaN(g) != math.IsNaN(w) {
			wrong = append(wrong, fmt.Sprintf("%s: got %v (%t); want %v", id, g, ok, w))
		}
	}
	for id, g := range got {
		if _, ok := want[id]; !ok {
			wrong = append(wrong, fmt.Sprintf("%s: got %v; want none", id, g))
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%d of %d values differ, such as %s", len(wrong), len(want), slices.Min(wrong))
	}
	return nil
}
