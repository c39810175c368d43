//go:build slow && !race

package grafana

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// known is what each query of each panel has to show of the week, added up over its
// series. Panels of one title follow each other. Totals over the range are given per second.
var known = map[string]map[string][]float64{
	"overview.json": {
		"Open incidents": {1}, "Served": {29}, "Client errors and rejections": {0}, "Failed": {11}, "Latency p99": {0.125}, "Serving nodes": {2},
		"Incidents": {1}, "Running revisions": {2}, "Requests by group": {40}, "Failed by group": {0.275}, "Latency p99 by group": {0.125},
		"Nodes lost": {0}, "Failed by endpoint": {11}, "Failed requests by endpoint and status": {11}, "Latency p99 by endpoint": {2 * 0.125},
		"Failed by backend": {4}, "Error statuses by backend": {2}, "Latency p99 by backend": {2 * 0.0625},
	},
	"fleet.json": {
		"Requests": {40}, "Failed": {0.275}, "Latency p99": {0.125}, "Serving nodes": {2}, "Nodes lost": {0}, "Alerts": {1},
		"Error budget left": {0.6}, "Burn rate": {2}, "Time without reports": {90},
		"Unserved requests by reason": {12}, "Unserved requests by endpoint and reason": {12},
		"Unserved calls by reason": {4}, "Unserved calls by backend and reason": {4},
		"Requests by outcome": {40}, "Failed by group": {0.275}, "Latency": {0.125, 0.125, 0.125}, "Latency distribution": {40},
		"Responses by status code": {38, 2}, "Requests by revision": {40}, "Data sent": {40 * 256},
		"Busiest": {40}, "Failing": {0.25 + 0.5}, "Slowest": {2 * 0.125}, "Responses by endpoint and status code": {40}, "Largest": {2560./18 + 2560./2},
		"Requests by node": {40}, "Failed by node": {2 * 0.275}, "Latency p99 by node": {2 * 0.125},
		"Calls by backend": {40}, "Failed by backend": {4}, "Latency p99 by backend": {2 * 0.0625},
	},
	"node.json": { // of gw-1
		"Unserved requests by reason": {6}, "Unserved requests by endpoint and reason": {6},
		"Unserved calls by reason": {2}, "Unserved calls by backend and reason": {2},
		"Requests": {20}, "Failed by node": {0.275}, "Latency": {0.125, 0.125, 0.125}, "Slow requests and their traces": {0.125},
		"Latency distribution": {20}, "Calls": {20}, "Failed by node and backend": {2}, "Latency p99 by node and backend": {2 * 0.0625},
		"Requests ranked": {20, 20, 2 * 0.125, 2 * 0.125}, "Size distribution": {20},
		"Sent: throughput": {20 * 256}, "Sent: mean size": {256}, "Sent: p95 of size": {256},
	},
	"backend.json": { // of billing
		"Unserved calls by reason": {2}, "Unserved calls by backend and reason": {2},
		"Calls by backend": {4}, "Failed by backend": {2}, "Failed share": {0.5}, "Latency p99 by backend": {0.0625}, "Latency distribution": {4},
		"Node x backend": {4, 2 * 0.5, 2 * 0.0625}, "Failed by node and backend": {2}, "Latency p99 by node and backend": {2 * 0.0625},
		"Calls in total": {4, 4, 0.0625, 0.0625}, "Calls ranked": {4, 4, 0.0625, 0.0625},
		"Calls: percentiles": seven(0.0625), "Calls: mean": {0.0625}, "Calls: p95": {0.0625},
		"Read: throughput": {6 * 1024}, "Read: mean size": {1024}, "Read: p95 of size": {1024},
		"Responses by status code": {2, 2}, "Status codes": {4, 100}, "Calls without a response": {2, 1, 0.5},
		"Connecting: mean": {0.03125}, "Connecting: p95": {0.03125}, "Responses without Content-Length": {2}, "Size distribution": {6},
		"Ejected": {2}, "Failovers, retries and ejections": {0.5, 0.5, 0.5},
	},
	"endpoint.json": { // of /a, which has no errors
		"Unserved requests by reason": {9}, "Unserved requests by endpoint and reason": {9},
		"Requests": {36}, "Failed by endpoint": {9}, "Failed share": {0.25}, "Client errors and rejections by endpoint": {noLine}, "Latency p99": {0.125}, "Slow requests and their traces": {0.125},
		"Latency distribution": {36}, "Responses by status code": {36, noLine}, "Mean response size": {2560. / 18},
		"Requests in total": {36, 36, 0.125, 0.125}, "Requests ranked": {36, 36, 0.125, 0.125},
		"Requests: percentiles": seven(0.125), "Requests: mean": {0.125}, "Requests: p95": {0.125},
		"Status codes": {36, 100}, "Incomplete responses": {0.25}, "Data sent": {2 * 2560}, "Calls ranked": {36, 36, 0.0625, 0.0625},
		"Proxy runs: percentiles": seven(0.125), "Proxy runs ranked": {0.125, 0.125}, "Proxy runs distribution": {4},
		"Backend steps: percentiles": seven(0.0625), "Backend steps ranked": {0.0625, 0.0625}, "Backend steps distribution": {4},
	},
	"rollout.json": { // the endpoint is /a
		"Requests by revision": {40}, "Error ratio by revision": {2 * 0.05}, "Latency p99 by revision": {2 * 0.125},
		"Side by side now": {36, 0, 2 * 0.125, 2 * 0.125}, "Error ratio by endpoint and revision": {0},
		"Latency p99 by endpoint and revision": {2 * 0.125}, "Nodes by revision": {2}, "Rollouts in progress": {1},
	},
	"manager.json": {
		"OTLP items": {100}, "OTLP requests by result": {4}, "Points refused": {0}, "OTLP request duration": {0.01},
		"Requests in flight": {2}, "Queries": {6, 0}, "Series": {900}, "Series cache": {98, 2}, "Traces on disk": {70},
		"Control state": {11, 800}, "Writing stopped": {0, 0, 0}, "Age of the last sync": {2 * 1}, "Damage found": {0, 0},
		"Polls held": {2}, "Plans built": {0.2}, "Gossip members": {4}, "Gossip health": {0}, "Gossip refused": {0}, "State writes": {8, 0},
		"Firing alerts": {1}, "Alerts not yet delivered": {0}, "CPU": {0.4}, "Memory": {600}, "Goroutines": {180},
	},
	"membership.json": { // the events depend on the range
		"Ready nodes": {2}, "Down": {0}, "Seats used": {2}, "Seats": {5}, "Nodes by state": {2},
		"License state": {1}, "Leases issued": {0.02}, "License expires in": {1000}, "Seats held": {3, 2},
	},
	"runtime.json": { // of gw-1
		"CPU": {0.5, 0.01}, "CPU per request": {0.025}, "Memory": {100, 20}, "Goroutines": {30}, "Heap and GC target": {60, 80}, "Allocated": {7},
		"Workers started": {1}, "Worker crashes": {0}, "Queued in memory": {3}, "Queued on disk": {4}, "Lost": {0}, "Lease left": {500}, "Polls": {0.05},
		"Collections": {2}, "Time paused": {0.004}, "Pauses": {0.002, 0.009}, "Heap": {41, 12, 5}, "Reserved": {65}, "Stacks": {6},
		"Objects": {700}, "Objects freed": {90}, "Threads": {8},
	},
	"stock.json": { // of /c; the runtime of one gateway is scraped
		"Requests": {10}, "Errors": {0.5}, "Mean latency": {2}, "Latency p99": {2}, "Data sent": {2560}, "Requests by route": {10}, "Responses by status": {10},
		"Requests by gateway": {10}, "Routes": {10, 0.5, 2}, "Backends": {10, 0.5, 0.25},
		"Requests in total": {10, 10, 2, 2}, "Requests ranked": {10, 10, 2, 2},
		"Requests: percentiles": seven(2), "Requests: mean": {2}, "Requests: p95": {2},
		"Latency distribution": {10}, "Status codes": {10, 100}, "Largest": {256, 256}, "Size distribution": {10},
		"Sent: throughput": {10 * 256}, "Sent: mean size": {256}, "Sent: p95 of size": {256},
		"Proxy runs in total": {10, 10, 1, 1}, "Proxy runs ranked": {10, 10, 1, 1},
		"Proxy runs: percentiles": seven(1), "Proxy runs: mean": {1}, "Proxy runs: p95": {1},
		"Backend steps in total": {10, 10, 0.5, 0.5}, "Backend steps ranked": {10, 10, 0.5, 0.5},
		"Backend steps: percentiles": seven(0.5), "Backend steps: mean": {0.5}, "Backend steps: p95": {0.5},
		"Proxy runs": {10}, "Proxy duration distribution": {10}, "Failed and incomplete responses": {0.5, 0}, "Failed backend steps": {0.5},
		"Calls in total": {10, 10, 0.25, 0.25}, "Calls ranked": {10, 10, 0.25, 0.25},
		"Calls: percentiles": seven(0.25), "Calls: mean": {0.25}, "Calls: p95": {0.25},
		"Calls by backend": {10}, "Backend responses by status": {10}, "Backend status codes": {10, 100}, "Call duration distribution": {10},
		"Calls without a response": {0, 0, 2}, "Connecting: mean": {0.125, 0.03125, 0.0625}, "Connecting: p95": {0.125, 0.03125, 0.0625},
		"Declared: throughput": {10 * 512}, "Declared: mean size": {512}, "Declared: p95 of size": {512},
		"Read: throughput": {10 * 2048}, "Read: mean size": {2048}, "Read: p95 of size": {2048},
		"Responses without Content-Length": {6}, "Content-Length distribution": {10}, "CPU": {0.7}, "Goroutines": {33}, "Allocated": {17},
		"Collections": {2}, "Time paused": {0.004}, "Pauses": {0.002, 0.009}, "Heap": {41, 12, 5}, "Reserved": {65}, "Stacks": {6},
		"Objects": {700}, "Objects freed": {90}, "Threads": {8},
	},
}

// noLine stands for an empty result.
const noLine = -1

// seven is what a panel of percentiles shows if all requests take the same time.
func seven(seconds float64) []float64 { return slices.Repeat([]float64{seconds}, 7) }

// TestEveryPanelAtEveryRange wants each step of each query to show what happened.
func TestEveryPanelAtEveryRange(t *testing.T) {
	w := newWeek(t)
	shortestAndLongest := []view{views[0], views[len(views)-1]}
	for _, v := range testkit.Bulk(views, shortestAndLongest) {
		t.Run(model.Duration(v.span).String(), func(t *testing.T) {
			known["membership.json"]["Events"] = []float64{float64(w.checkAnnotations(t, v))}
			for file, d := range Dashboards() {
				asked := map[string]int{}
				for _, p := range d.AllPanels() {
					for _, q := range p.Targets {
						if q.Datasource.UID != metricsSource.UID {
							continue
						}
						want := known[file][p.Title][asked[p.Title]:]
						if len(want) == 0 {
							t.Fatalf("%s, %q: say in known what it shows", file, p.Title)
						}
						asked[p.Title]++
						m, steps := w.ask(t, v.of(p), q)
						value := want[0]
						if value == noLine {
							steps = 0
						}
						if isTotal := strings.Contains(q.Expr, "increase(") && strings.Contains(q.Expr, wholeRange); isTotal {
							value *= v.span.Seconds()
						}
						if err := cmp.Or(checkValues(m, steps, value), checkLegends(m, q.LegendFormat)); err != nil {
							t.Errorf("%s, %q, query %s: %v\n%s", file, p.Title, q.RefID, err, q.Expr)
						}
					}
				}
				for _, variable := range d.Templating.List {
					w.checkChoices(t, v, variable)
					if expr, ok := strings.CutPrefix(variable.Query, "query_result"); ok {
						m, _ := w.ask(t, v, Target{Expr: expr, Instant: true})
						if len(m) != 2 || !regexp.MustCompile(strings.Trim(variable.Regex, "/")).MatchString(m[0].Metric.String()) {
							t.Errorf("%s, $%s: got %v; want two gateways or managers, matching its expression", file, variable.Name, m)
						}
					}
				}
			}
		})
	}
	t.Run("links to requests", w.checkLinksToRequests)
	t.Run("dead fleet", w.checkDeadFleet)
}

var (
	labelValues  = regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)
	knownChoices = map[string]string{
		"group": "edge", "port": "80", "backend": "billing users", "endpoint": "/a /b", "revision": "1 2", "service": "krakend", "route": "/c /other", "gateway": "krakend shop",
	}
)

// checkChoices checks a variable that lists the values of a label.
func (w *week) checkChoices(t *testing.T, v view, variable Variable) {
	q := labelValues.FindStringSubmatch(Substitute(variable.Query))
	if q == nil {
		return
	}
	form := url.Values{"match[]": {q[1]}, "start": {fmt.Sprint(w.end.Add(-v.span).Unix())}, "end": {fmt.Sprint(w.end.Unix())}}
	rec := httptest.NewRecorder()
	w.api.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/api/label/"+q[2]+"/values?"+form.Encode(), nil))
	var got struct{ Data []string }
	if err := json.Unmarshal(rec.Body.Bytes(), &got); err != nil || strings.Join(got.Data, " ") != knownChoices[variable.Name] {
		t.Errorf("$%s: got %s, %v; want %s", variable.Name, rec.Body, err, knownChoices[variable.Name])
	}
}

var legendLabel = regexp.MustCompile(`\{\{\w+\}\}`)

// checkLegends wants each line to have a whole name of its own, without a node's id.
func checkLegends(m promql.Matrix, format string) error {
	seen := map[string]bool{}
	for _, s := range m {
		format := format
		if !s.Metric.Has("server_port") { // See renames.
			format = strings.TrimSuffix(format, ":{{server_port}}")
		}
		name := legendLabel.ReplaceAllStringFunc(format, func(l string) string { return cmp.Or(s.Metric.Get(strings.Trim(l, "{}")), l) })
		if format != "" && (seen[name] || strings.Contains(name, "{{") || strings.Contains(name, "n-")) {
			return fmt.Errorf("%v has the legend %q", s.Metric, name)
		}
		seen[name] = true
	}
	return nil
}

// checkAnnotations wants a mark for each event of the range, at its time, and no other.
// It returns the number of those events.
func (w *week) checkAnnotations(t *testing.T, v view) (events int) {
	marked := map[string]bool{}
	for _, a := range fleet().Annotations.List {
		m, _ := w.ask(t, v, Target{Expr: a.Expr, Interval: a.Step})
		for _, s := range m {
			kind := s.Metric.Get("kind")
			marked[kind] = true
			for _, p := range s.Floats {
				if late := time.UnixMilli(int64(p.F)).Sub(w.end.Add(-weekEvents[kind])); late != 0 || !a.UseValueForTime {
					t.Errorf("%s is marked %v after it happened", kind, late)
				}
				if failure := strings.HasSuffix(kind, ".failed") || kind == "node.down"; failure != (a.IconColor == colorError) {
					t.Errorf("%s is marked in %s", kind, a.IconColor)
				}
			}
		}
	}
	for kind, ago := range weekEvents {
		if marked[kind] != (ago < v.span) {
			t.Errorf("%s, %v ago: marked is %v", kind, ago, marked[kind])
		}
		if ago < v.span {
			events++
		}
	}
	return events
}
