package traffic

import (
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// metricWait counts the time in which requests to a merging endpoint waited for any backend.
const metricWait = gatewayPrefix + "backend_wait_seconds_total"

// readLatency adds quantiles to the rows, from a roll-up or else from the gateways' own series.
// As in the live activity, rate-limited requests are left out.
func (r *reading) readLatency(ctx context.Context, rollup string) error {
	s := r.side()
	selectors := []string{r.selector(s, rollup, binnacle.LabelOutcome+`!="`+binnacle.Limited.String()+`"`)}
	if rollup == "" {
		const served = labelErrorType + `!="` + binnacle.ErrorTypeLimit + `"`
		selectors = []string{r.selector(s, durations[s], ofGateways, served), r.selector(s, stockDurations[s], ofGateways)}
	}
	sums := map[key]*histogram.FloatHistogram{}
	for _, selector := range selectors {
		// The extra step brings in the sample before the range. Extrapolation does not move quantiles.
		v, err := r.query(ctx, fmt.Sprintf("sum by (%s) (increase(%s[%s]))", r.latencyLabels(), selector, promDuration(r.length()+step)))
		if err != nil {
			return err
		}
		for _, sample := range v {
			if p := placeOf(sample.Metric); sample.H != nil && r.selects(s, p) {
				sums[r.keyOf(p)] = merge(sums[r.keyOf(p)], sample.H)
			}
		}
	}
	for k, h := range sums {
		quantile := func(q float64) float64 {
			v, _ := promql.HistogramQuantile(q, h, "", posrange.PositionRange{})
			return v
		}
		l := api.Latency{P50: quantile(0.5), P95: quantile(0.95), P99: quantile(0.99)}
		if w := r.rows[k]; w != nil && finite(l.P50+l.P95+l.P99) {
			w.latency = &l
		}
	}
	return nil
}

// latencyLabels returns the labels that keyOf and selects need.
func (r *reading) latencyLabels() string {
	names := []string{binnacle.LabelGroup}
	if r.By == api.ByNode || r.By == api.ByNodeBackend {
		names = append(names, binnacle.LabelInstance)
	}
	if r.side() == client {
		names = append(names, labelAddress, labelPort, labelRoute, labelStockRoute)
	} else if r.By == api.ByEndpoint || r.Method != "" {
		names = append(names, labelMethod, labelOldMethod, labelRoute)
	}
	return strings.Join(names, ",")
}

// merge adds two histograms, of which a may be nil. If their kinds of buckets differ, it returns
// the one with more requests.
func merge(a, b *histogram.FloatHistogram) *histogram.FloatHistogram {
	if a == nil {
		return b
	}
	if sum, _, _, err := a.Copy().Add(b); err == nil {
		return sum
	}
	if a.Count > b.Count {
		return a
	}
	return b
}

func finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// readSplit divides the mean duration of one route's requests between gateway and backends.
//
// With one backend, the time spent on it is the duration of its calls. Calls of a merging
// endpoint overlap, so the gateway counts the time itself. Processes that merge without that
// counter are left out, and so is a stock KrakenD, which does not say whether it merges.
func (r *reading) readSplit(ctx context.Context) error {
	const stayed = labelStatus + `!="499"`
	anyMethod := *r
	anyMethod.Method = ""
	var err error
	read := func(s side, metric string, matchers ...string) (counts []count) {
		if err == nil {
			counts, err = anyMethod.counts(ctx, s, metric, matchers...)
		}
		return counts
	}
	requests, took := read(server, durations[server]+"_count", ofGateways, stayed), read(server, durations[server]+"_sum", ofGateways, stayed)
	waited, merging := read(server, metricWait), read(server, metricIncomplete)
	called := read(client, durations[client]+"_sum", ofGateways, equal(labelRoute, r.Route))
	if err != nil {
		return err
	}
	exporting, err := r.query(ctx, fmt.Sprintf("last_over_time(%s[%s])", r.selector(client, everyExport), promDuration(r.length())))
	if err != nil {
		return err
	}
	ours := map[process]bool{}
	for _, s := range exporting {
		ours[processOf(s.Metric)] = true
	}

	type source struct {
		process
		method string
	}
	backends, merges, methods := map[source]float64{}, map[source]bool{}, tally[string]{}
	for _, c := range requests {
		methods[c.method] += c.n
	}
	for _, c := range called {
		if len(methods) == 1 { // calls carry their own method, which can differ from the endpoint's
			c.method = methods.top(1)[0]
		}
		backends[source{c.process, c.method}] += c.n
	}
	for _, c := range merging {
		merges[source{c.process, c.method}] = true
	}
	for _, c := range waited {
		s := source{c.process, c.method}
		backends[s], merges[s] = c.n, false
	}

	type sum struct{ requests, took, backends float64 }
	sums := map[key]sum{}
	for _, c := range requests {
		if s, k := (source{c.process, c.method}), r.keyOf(c.place); ours[c.process] && !merges[s] {
			sums[k] = sum{requests: sums[k].requests + c.n, backends: sums[k].backends + backends[s]}
			delete(backends, s) // each source has a series per status
		}
	}
	for _, c := range took {
		if k := r.keyOf(c.place); ours[c.process] && !merges[source{c.process, c.method}] {
			s := sums[k]
			s.took += c.n
			sums[k] = s
		}
	}
	for k, s := range sums {
		if w := r.rows[k]; w != nil && s.requests > 0 && finite(s.took+s.backends) {
			waiting := min(s.backends, s.took)
			w.split = &api.LatencySplit{Backends: waiting / s.requests, Gateway: (s.took - waiting) / s.requests}
		}
	}
	return nil
}
