package truth

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// rollupQuestions says what the manual promises of each roll-up. It shares nothing with their definitions.
var rollupQuestions = map[string]question{
	binnacle.RollupGroup:             {by: "revision,outcome"},
	binnacle.RollupNode:              {by: "node,revision,outcome"},
	binnacle.RollupNodeEven:          {by: "group,node,outcome"},
	binnacle.RollupEndpoint:          {by: "endpoint,revision,outcome"},
	binnacle.RollupEndpointEven:      {by: "endpoint,revision,outcome"},
	binnacle.RollupBackend:           {by: "backend,revision,outcome", calls: true},
	binnacle.RollupNodeBackend:       {by: "node,backend,revision,outcome", calls: true},
	binnacle.RollupNodeBackendEven:   {by: "group,node,backend,outcome", calls: true},
	binnacle.RollupErrorStatuses:     {by: "group,node,backend,status", calls: true, only: hasFailed},
	binnacle.RollupEndpointIrregular: {by: "endpoint,revision,status", only: hasFailed},
	binnacle.RollupNodeIrregular:     {by: "node,revision,status", only: hasFailed},
	binnacle.RollupFailedRequests:    {by: "node,endpoint,status", only: hasFailed},
	binnacle.RollupFailedCalls:       {by: "group,node,backend", calls: true, only: hasFailed},
}

func hasFailed(k tally.Key) bool { return k.Reason != "" }

// counterSpellings and histogramSpellings all ask for the requests of the last hour. X stands for a counter,
// which may be the _count of the histogram H.
var (
	counterSpellings = []string{
		"sum by (LABELS) (increase(X[1h]))",
		"increase(X[1h])",
		"sum without (late) (increase(X[1h] @ end()))",
		"last_over_time(sum by (LABELS) (increase(X[1h] offset -1s))[1s:1s] offset 1s)",
	}
	histogramSpellings = []string{
		"histogram_count(sum by (LABELS) (increase(H[1h])))",
		"sum by (LABELS) (histogram_count(increase(H[1h])))",
		`sum by (LABELS) (increase(H_bucket{le="+Inf"}[1h]))`,
	}
)

func (c *comparison) rollups() {
	if c.discardsSamples {
		return
	}
	const allLabels = "group, instance, revision, outcome, http_request_method, http_route, server_address, server_port, http_response_status_code"
	for name, q := range rollupQuestions {
		counter, spellings := name, counterSpellings
		if !strings.HasSuffix(name, "_total") {
			counter += "_count"
			spellings = slices.Concat(spellings, histogramSpellings)
		}
		c.compareSteps(counter, q, c.increasesOf(q, counter))

		for _, spelling := range spellings {
			expr := strings.NewReplacer("LABELS", allLabels, "X", counter, "H", name).Replace(spelling)
			got := counts{}
			for _, sample := range query[model.Vector](c.manager, expr) {
				got[q.seriesOf(keyOfMetric(sample.Metric))] += float64(sample.Value)
			}
			c.compare(expr, q, c.whole, got)
		}
	}
}

func (c *comparison) rawSeries() {
	if c.discardsSamples {
		return
	}
	requests := question{by: "node,endpoint,status", atExport: true}
	calls := question{by: "node,backend,status", calls: true, atExport: true}
	if c.hasBothConventions || c.changesRawSeries {
		requests.only = ofNodes
		calls.only = ofNodes
		c.compareSteps("requests", requests, c.increasesOf(requests, `http_server_request_duration_seconds_count{group!=""}`))
		c.compareSteps("calls", calls, c.increasesOf(calls, "http_client_request_duration_seconds_count"))
		return
	}
	c.compareSteps("requests", requests, c.increasesOf(requests, "http_server_request_duration_seconds_count", "http_server_duration_count"))
	c.compareSteps("calls", calls, c.increasesOf(calls, "http_client_request_duration_seconds_count", "http_client_duration_count"))

	// The tables of the dashboards ask in this way.
	totals := counts{}
	for _, name := range []string{"http_server_request_duration_seconds_count", "http_server_duration_count"} {
		expr := "sum by (group, instance, http_request_method, http_route, http_response_status_code) (increase(" + name + "[1h] @ end()))"
		for _, sample := range query[model.Vector](c.manager, expr) {
			totals[requests.seriesOf(keyOfMetric(sample.Metric))] += float64(sample.Value)
		}
	}
	c.compare("a pinned window", requests, c.whole, totals)
}

// increasesOf reads all samples of some counters, and returns what each step adds to them.
func (c *comparison) increasesOf(q question, selectors ...string) countsByStep {
	steps := countsByStep{}
	for _, selector := range selectors {
		for _, stream := range query[model.Matrix](c.manager, selector+"[1h]") {
			series := q.seriesOf(keyOfMetric(stream.Metric))
			var last model.SampleValue
			for _, sample := range stream.Values {
				if sample.Value < last { // The gateway has restarted.
					last = 0
				}
				at := sample.Timestamp.Time()
				if !q.atExport { // Some roll-ups stamp their samples a millisecond late.
					at = at.Truncate(time.Second)
				}
				steps.add(at.Add(step-1).Truncate(step), series, float64(sample.Value-last))
				last = sample.Value
			}
		}
	}
	return steps
}

func query[T any](m *manager, expr string) T {
	m.t.Helper()
	return get[struct{ Data struct{ Result T } }](m, "/prometheus/api/v1/query?query=%s", url.QueryEscape(expr)).Data.Result
}

func keyOfMetric(metric model.Metric) tally.Key {
	b := labels.NewBuilder(labels.EmptyLabels())
	for name, text := range metric {
		b.Set(string(name), string(text))
	}
	return tally.KeyOf(b.Labels())
}
