//go:build slow && !race

package metrics

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdkresource "go.opentelemetry.io/otel/sdk/resource"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// thinWorker is a process whose routes seldom get a request.
type thinWorker struct {
	id     string
	start  time.Time
	routes []thinRoute
	filter sparse.Filter
}

type thinRoute struct {
	first   time.Time // of its requests
	count   uint64
	sum     float64
	buckets [4]uint64
	gone    bool // from the counter
}

func (w *thinWorker) serve(r *rand.Rand, at time.Time, newRoutes bool) {
	for i := range w.routes {
		route := &w.routes[i]
		if r.IntN(1+3*i) == 0 && (newRoutes || route.count > 0) {
			if route.count == 0 {
				route.first = at.Add(-time.Second)
			}
			route.count, route.sum = route.count+1, route.sum+r.Float64()
			route.buckets[r.IntN(4)]++
		}
		route.gone = route.gone || r.IntN(500) == 0
	}
}

func (w *thinWorker) collect(at time.Time) *metricdata.ResourceMetrics {
	calls := metricdata.Sum[int64]{Temporality: metricdata.CumulativeTemporality, IsMonotonic: true}
	took := metricdata.ExponentialHistogram[float64]{Temporality: metricdata.CumulativeTemporality}
	size := metricdata.Histogram[float64]{Temporality: metricdata.CumulativeTemporality}
	for i, r := range w.routes {
		if r.count == 0 {
			continue
		}
		attrs := attribute.NewSet(attribute.Int("route", i))
		if !r.gone {
			calls.DataPoints = append(calls.DataPoints, metricdata.DataPoint[int64]{Attributes: attrs, StartTime: w.start, Time: at, Value: int64(r.count)})
		}
		took.DataPoints = append(took.DataPoints, metricdata.ExponentialHistogramDataPoint[float64]{Attributes: attrs, StartTime: r.first, Time: at.Add(3 * time.Millisecond),
			Count: r.count, Sum: r.sum, Scale: 2, PositiveBucket: metricdata.ExponentialBucket{Offset: -6, Counts: r.buckets[:]}})
		size.DataPoints = append(size.DataPoints, metricdata.HistogramDataPoint[float64]{Attributes: attrs, StartTime: r.first, Time: at,
			Count: r.count, Sum: r.sum, Bounds: []float64{1, 2, 4}, BucketCounts: r.buckets[:]})
	}
	return &metricdata.ResourceMetrics{
		Resource: sdkresource.NewSchemaless(attribute.String("service.name", "gw"), attribute.String("service.instance.id", "n-1"), attribute.String("binnacle.process", w.id)),
		ScopeMetrics: []metricdata.ScopeMetrics{{Metrics: []metricdata.Metrics{
			{Name: "calls", Data: calls}, {Name: "took", Data: took}, {Name: "size", Data: size}}}},
	}
}

// lastBody is a transport that keeps the body of its last request.
type lastBody struct{ body []byte }

func (l *lastBody) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	l.body, err = io.ReadAll(r.Body)
	return httptest.NewRecorder().Result(), err
}

// exports returns a worker's export at a time with all points, and as a sparse one.
func (w *thinWorker) exports(t *testing.T, at time.Time) (bodies [2][]byte) {
	var last lastBody
	e, err := otlpmetrichttp.New(t.Context(), otlpmetrichttp.WithHTTPClient(&http.Client{Transport: &last}))
	for i := 0; i < 2 && err == nil; i++ {
		rm := w.collect(at)
		if i == 1 {
			w.filter.Apply(rm)
		}
		err = e.Export(t.Context(), rm)
		bodies[i] = last.body
	}
	if err != nil {
		t.Fatal(err)
	}
	return bodies
}

var seeds = flag.Int("seeds", 1, "seeds of TestRepeatedSamplesAnswerAsStoredOnes")

// Two stores get the same traffic. The first gets every point, and the second sparse exports.
func TestRepeatedSamplesAnswerAsStoredOnes(t *testing.T) {
	for seed := range uint64(*seeds) {
		t.Log("seed", seed)
		r := rand.New(rand.NewPCG(seed, 1))
		stores := []*Store{openStore(t), openStore(t)}
		deliver := func(bodies [2][]byte) {
			for i, s := range stores {
				if n, why, err := sendBytes(t.Context(), s, node1, bytes.Clone(bodies[i])); n > 0 || err != nil {
					t.Fatalf("seed %d, store %d: %d points rejected (%s), error %v", seed, i, n, why, err)
				}
			}
		}
		begin := now.Add(-25 * time.Minute)
		var w *thinWorker
		var spool [][2][]byte
		for step := range 140 {
			at := begin.Add(time.Duration(step)*10*time.Second + time.Duration(r.IntN(50))*time.Millisecond)
			if step%70 == 0 {
				w = &thinWorker{id: fmt.Sprint("p-", step), start: at.Add(-5 * time.Second), routes: make([]thinRoute, 40)}
			}
			w.serve(r, at, step != 101 && step != 102) // they would get their zero at their start
			bodies := w.exports(t, at)
			switch {
			case step >= 30 && step < 36: // an outage, whose exports come after the next ones
				spool = append(spool, bodies)
				continue
			case step == 100: // the managers restart
				for i := range stores {
					stores[i] = reopen(t, stores[i])
				}
			case step == 37 || step == 101: // the worker learns of either event with one export of delay
				w.filter.Reset()
			}
			deliver(bodies)
			switch step {
			case 40:
				for _, late := range spool {
					deliver(late)
				}
			case 75:
				for _, s := range stores[1:] {
					age(s, "p-0", time.Minute)
					s.forgetEnded(time.Now())
				}
			}
		}
		stores[1] = reopen(t, stores[1])
		compareAnswers(t, stores, comparedRequests(r, begin))
	}
}

// Windows of hours have whole chunks between their edges, which the fast path does not decode.
func TestLongWindowsOverRepeatedSamples(t *testing.T) {
	// Chunks end every two hours. Five minutes in, the worker still sends only full exports.
	for _, firstChunk := range []time.Duration{5 * time.Minute, time.Hour} {
		t.Run(firstChunk.String(), func(t *testing.T) { compareLongWindows(t, now.Truncate(2*time.Hour).Add(-firstChunk)) })
	}
}

func compareLongWindows(t *testing.T, now time.Time) {
	r, s := rand.New(rand.NewPCG(1, 2)), openStore(t)
	const length = 12 * time.Hour
	begin := now.Add(-length)
	w := &thinWorker{id: "p", start: begin, routes: make([]thinRoute, 24)}
	for at := begin.Add(time.Minute); at.Before(now.Add(-time.Hour)); at = at.Add(time.Minute) {
		w.serve(r, at, true)
		if n, why, err := sendBytes(t.Context(), s, node1, w.exports(t, at)[1]); n > 0 || err != nil {
			t.Fatalf("%d points rejected (%s), error %v", n, why, err)
		}
	}
	for _, function := range []string{"histogram_count(", "histogram_avg(", "histogram_quantile(0.5, "} {
		for _, at := range []time.Time{now, now.Add(-time.Hour - 30*time.Second)} {
			const sum = "sum by (route) (increase(took[12h]%s)))"
			fast, slow := function+fmt.Sprintf(sum, ""), function+fmt.Sprintf(sum, fmt.Sprint(" @ ", float64(at.UnixMilli())/1000))
			if v, err := s.Query(t.Context(), "abs("+fast+" / "+slow+" - 1) < 1e-6", at); err != nil || len(v) != len(w.routes) {
				t.Errorf("%s at %v: %d of %d routes equal the engine's, error %v", fast, at, len(v), len(w.routes), err)
			}
		}
	}
}

// compareAnswers checks that the other stores answer as the first, from fewer samples.
func compareAnswers(t *testing.T, stores []*Store, requests []string) {
	wanted := respond(t, stores[0], requests)
	for i, s := range stores[1:] {
		if got, all := storedSamples(t, s), storedSamples(t, stores[0]); got > all*2/3 {
			t.Errorf("store %d has %d of %d samples; want at most two thirds", i+1, got, all)
		}
		for j, got := range respond(t, s, requests) {
			if want := wanted[j]; got != want {
				at := max(0, firstDifference(got, want)-200)
				t.Fatalf("store %d, %s:\n got …%.400s\nwant …%.400s", i+1, requests[j], got[at:], want[at:])
			}
		}
	}
}

func comparedRequests(r *rand.Rand, begin time.Time) (requests []string) {
	add := func(path string, kv ...any) {
		v := url.Values{}
		for pair := range slices.Chunk(kv, 2) {
			v.Set(pair[0].(string), fmt.Sprint(pair[1]))
		}
		requests = append(requests, "/api/v1/"+path+"?"+v.Encode())
	}
	// While exports are missing, a new series gets its zero earlier from a sparse export. So
	// only resets are compared from the outage to one window after the next full export.
	moment := func() int64 {
		if s := r.Int64N(1600); s < 280 || s > 480 {
			return begin.Unix() + s
		}
		return begin.Unix() + 720
	}
	for _, expr := range []string{
		`calls_total`, `took`, `{instance="n-1",route="7"}`, `timestamp(took)`, `size_count offset 7s`, `took_sum{route=~"2."}`, `took_bucket{route="30"}`,
		`rate(calls_total[1m])`, `increase(took[30s])`, `irate(took_count[1m])`, `count_over_time({__name__=~"calls_total",process!=""}[1m])`,
		`resets(took[1m])`, `absent(calls_total{route="35"})`, `absent_over_time(size{route="25"}[20s])`,
		`histogram_quantile(0.9, sum by (route) (rate(took[1m])))`, `histogram_quantile(0.9, sum by (route) (rate(size[1m])))`,
		`sum by (route) (rate(calls_total[1m]))`, `histogram_count(sum by (route) (increase(took[25s])))`, `histogram_sum(sum by (route) (rate(size[1m])))`,
		`histogram_quantile(0.5, sum by (le, route) (rate(size_bucket[1m])))`, `sum(rate(calls_total[30s] offset 11s))`,
	} {
		add("query_range", "query", expr, "start", begin.Unix(), "end", begin.Unix()+280, "step", 7)
		add("query_range", "query", expr, "start", begin.Unix()+480, "end", begin.Unix()+1800, "step", 31)
		for range 3 {
			add("query", "query", expr, "time", moment())
		}
	}
	for range 3 {
		add("query", "query", `{route=~"1.",__name__=~"calls_total|took"}[1m]`, "time", moment())
	}
	add("query", "query", `sum by (route) (resets(calls_total[1h]))`, "time", begin.Unix()+1500)
	for _, match := range []string{`took`, `size_count`, `size_bucket{route="20"}`} {
		add("series", "match[]", match, "start", begin.Unix()+1311, "end", begin.Unix()+1329)
		add("label/route/values", "match[]", match)
	}
	add("series", "match[]", `{job="gw"}`)
	add("series", "match[]", `{__repeat_name__="took"}`)
	add("labels")
	add("label/__name__/values")
	add("label/__repeat_name__/values")
	return requests
}

var betweenSeries = regexp.MustCompile(`[\]}]*[,\[]\{"(metric|__name__)":`)

// respond returns the response to each request, with its series sorted.
func respond(t *testing.T, s *Store, requests []string) (responses []string) {
	h := s.Handler("/api/v1")
	for _, request := range requests {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, request, nil))
		if w.Code != http.StatusOK {
			t.Fatalf("%s: status %d: %s", request, w.Code, w.Body)
		}
		series := betweenSeries.Split(strings.TrimRight(w.Body.String(), "]}"), -1)
		slices.Sort(series)
		responses = append(responses, strings.Join(series, "\n"))
	}
	return responses
}

func firstDifference(a, b string) (i int) {
	for i < min(len(a), len(b)) && a[i] == b[i] {
		i++
	}
	return i
}

func storedSamples(t *testing.T, s *Store) (n int) {
	for _, list := range samples(t, s, labels.MustNewMatcher(labels.MatchNotEqual, "route", "")) {
		n += len(list)
	}
	return n
}
