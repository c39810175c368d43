package grafana

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// week is the past of a small, steady cluster, written into a real store. The
// end-to-end test checks that real processes write series of these names.
type week struct {
	t      testing.TB
	api    http.Handler
	store  *metrics.Store
	end    time.Time
	every  time.Duration // between the samples of the series that are added next
	series []weekSeries
}

type weekSeries struct {
	every time.Duration
	write func(b *metrics.Batch, at time.Time) error
}

const weekLength = 7*24*time.Hour + 2*time.Hour

func (w *week) seconds(at time.Time) float64 { return (weekLength - w.end.Sub(at)).Seconds() }

func (w *week) handle(text string) *metrics.Series {
	l, err := parser.NewParser(parser.Options{}).ParseMetric(text)
	if err != nil {
		w.t.Fatalf("%s: %v", text, err)
	}
	return w.store.Series(l)
}

func (w *week) float(text string, value func(time.Time) float64) {
	s := w.handle(text)
	w.series = append(w.series, weekSeries{w.every, func(b *metrics.Batch, at time.Time) error { return b.AppendFloat(s, at.UnixMilli(), value(at)) }})
}

func (w *week) counter(name, labels string, perSecond float64) {
	w.float(name+"{"+labels+"}", func(at time.Time) float64 { return perSecond * w.seconds(at) })
}

// numbers adds series from a list of "name,labels:value". A value with "/s" is a rate.
func (w *week) numbers(labels, list string) {
	for item := range strings.FieldsSeq(list) {
		series, number, _ := strings.Cut(item, ":")
		name, more, _ := strings.Cut(series, ",")
		var v float64
		if _, err := fmt.Sscan(strings.TrimSuffix(number, "/s"), &v); err != nil {
			w.t.Fatalf("%s: %v", item, err)
		}
		w.float(name+"{"+labels+","+more+"}", func(at time.Time) float64 {
			if strings.HasSuffix(number, "/s") {
				return v * w.seconds(at)
			}
			return v
		})
	}
}

// histogram adds observations that all have one value, a power of two.
func (w *week) histogram(name, labels string, perSecond, value float64, explicit bool) {
	w.store.Describe(name, metrics.Metadata{Type: "histogram"})
	s := w.handle(name + "{" + labels + "}")
	layout := histogram.Histogram{Schema: 5, PositiveSpans: []histogram.Span{{Offset: int32(math.Log2(value)) << 5, Length: 1}}}
	if explicit {
		layout = histogram.Histogram{Schema: histogram.CustomBucketsSchema, CustomValues: []float64{value * 0.98, value}, PositiveSpans: []histogram.Span{{Offset: 1, Length: 1}}}
	}
	w.series = append(w.series, weekSeries{w.every, func(b *metrics.Batch, at time.Time) error {
		h, n := layout, perSecond*w.seconds(at)
		h.Count, h.Sum, h.PositiveBuckets = uint64(n), n*value, []int64{int64(n)}
		return b.AppendHistogram(s, at.UnixMilli(), &h)
	}})
}

// weekEvents happened once each, so long ago.
var weekEvents = map[string]time.Duration{
	"rollout.failed": 13 * time.Minute, "node.down": 40 * time.Minute, "license.installed": 3 * time.Hour, "manager.started": 72 * time.Hour,
	"deploy.started": 9 * time.Minute, "deploy.failed": 7 * time.Minute,
}

func emptyWeek(t *testing.T) *week {
	store, err := metrics.Open(metrics.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return &week{t: t, store: store, api: store.Handler("/api"), end: time.Now().Truncate(time.Hour).Add(-time.Hour)}
}

// write stores one sample of each series.
func (w *week) write(at time.Time, series ...weekSeries) {
	var err error
	b := w.store.Batch()
	for _, s := range series {
		err = errors.Join(err, s.write(b, at))
	}
	if err = errors.Join(err, b.Commit()); err != nil {
		w.t.Fatal(err)
	}
}

func newWeek(t *testing.T) *week {
	w := emptyWeek(t)
	w.addNode(1)
	w.addNode(2)
	w.addManager("m1")
	w.addManager("m2")
	w.addStock("old", `http_response_status_code="200"`, func(name string) string { return name })
	w.addStock("new", `http_response_status_code="500",error="true"`, func(name string) string { return cmp.Or(newerNames[name], name) })
	w.numbers(`job="krakend-runtime",instance="old"`, `process_cpu_seconds_total:0.7/s go_goroutines:33 go_threads:8 go_memstats_alloc_bytes_total:17/s
		go_gc_duration_seconds_count:2/s go_gc_duration_seconds_sum:0.004/s go_gc_duration_seconds,quantile="0.5":0.001 go_gc_duration_seconds,quantile="1":0.009
		go_memstats_heap_alloc_bytes:41 go_memstats_heap_idle_bytes:17 go_memstats_heap_released_bytes:5 go_memstats_sys_bytes:65
		go_memstats_stack_inuse_bytes:6 go_memstats_heap_objects:700 go_memstats_frees_total:90/s`)
	w.every = 15 * time.Second
	for kind, ago := range weekEvents {
		w.float(`binnacle_events_total{group="edge",kind="`+kind+`"}`, func(at time.Time) float64 {
			if w.end.Sub(at) < ago {
				return 1
			}
			return 0
		})
		mark, happened := w.handle(`binnacle_event_timestamp_seconds{kind="`+kind+`"}`), w.end.Add(-ago)
		w.series = append(w.series, weekSeries{w.every, func(b *metrics.Batch, at time.Time) error {
			if !at.After(happened) || at.Sub(happened) > time.Minute {
				return nil
			}
			return b.AppendFloat(mark, at.UnixMilli(), float64(happened.Unix()))
		}})
	}
	// Only the steps of the 7-day range reach beyond the last hours. To keep the test
	// short, a sample every five minutes serves them; events keep their real pace.
	for ago := weekLength; ago >= 0; ago -= 5 * time.Second {
		var due []weekSeries
		for i, s := range w.series {
			if ago > 6*time.Hour+15*time.Minute && i < len(w.series)-2*len(weekEvents) {
				s.every = 5 * time.Minute
			}
			if ago%s.every == 0 {
				due = append(due, s)
			}
		}
		w.write(w.end.Add(-ago), due...)
	}
	return w
}

// addNode adds gw-N, which runs revision N and calls itself "shop". It answers 18
// requests a second on /a and 2 on /b, of which one fails. A request takes 125 ms, and
// its backend half of that.
func (w *week) addNode(n int) {
	w.every = 10 * time.Second
	node, revision := fmt.Sprintf(`instance="n-%d",`, n), fmt.Sprintf(`revision="%d",`, n)
	worker := node + `job="shop",group="edge"`
	for _, c := range []struct {
		route, backend, outcome, status string
		rate                            float64
	}{{"/a", "users", "ok", "200", 18}, {"/b", "billing", "ok", "200", 1}, {"/b", "billing", "error", "500", 1}} {
		of := `group="edge",outcome="` + c.outcome + `",`
		route, backend := `http_request_method="GET",http_route="`+c.route+`"`, `server_address="`+c.backend+`",server_port="80"`
		w.histogram(binnacle.RollupEndpoint, of+revision+route, c.rate, 0.125, false)
		w.histogram(binnacle.RollupEndpointEven, of+revision+route, c.rate, 0.125, false)
		w.histogram(binnacle.RollupBackend, of+revision+backend, c.rate, 0.0625, false)
		w.histogram(binnacle.RollupNodeBackend, of+revision+node+backend, c.rate, 0.0625, false)
		if n == 1 { // the other node is beyond the bound
			w.histogram(binnacle.RollupNodeBackendEven, of+node+backend, c.rate, 0.0625, false)
		}
		w.histogram(serverDuration, worker+`,http_response_status_code="`+c.status+`",`+route, c.rate, 0.125, false)
		if c.outcome == "ok" {
			w.numbers(worker+","+route, responseBytes+":2560/s")
			w.histogram(clientDuration, worker+`,http_response_status_code="200",`+route+","+backend, c.rate, 0.0625, false)
		} else {
			w.histogram(clientDuration, worker+`,error_type="`+[]string{"timeout", "tls_error"}[n-1]+`",`+route+","+backend, c.rate, 0.0625, false)
		}
	}
	w.histogram("binnacle_gateway_stage_duration_seconds", worker+`,http_route="/a",krakend_stage="proxy",span_name="proxy /a"`, 2, 0.125, false)
	w.histogram("binnacle_gateway_stage_duration_seconds", worker+`,http_route="/a",krakend_stage="backend",span_name="backend /u"`, 2, 0.0625, false)
	billing := worker + `,server_address="billing",server_port="80"`
	w.histogram("binnacle_gateway_server_body_size_bytes", worker, 20, 256, false)
	w.histogram("binnacle_gateway_client_body_size_bytes", billing+`,content_length="true"`, 2, 1024, false)
	w.histogram("binnacle_gateway_client_body_size_bytes", billing+`,content_length="false"`, 1, 1024, false)
	w.histogram("binnacle_gateway_client_phase_duration_seconds", billing+`,phase="DNS lookup"`, 1, 0.03125, false)
	w.numbers(billing, "binnacle_gateway_client_canceled_total:0.25/s")
	w.numbers(billing, `binnacle_gateway_backend_ejected:1 binnacle_gateway_backend_ejections_total:0.25/s
		binnacle_gateway_backend_failovers_total:0.25/s binnacle_gateway_backend_retries_total:0.25/s`)
	for failure, rate := range map[string]float64{
		`http_route="/b",binnacle_reason="backend_timeout",http_response_status_code="500"`: 1,
		`http_route="/a",binnacle_reason="incomplete",http_response_status_code="200"`:      4.5,
		`binnacle_reason="no_route",http_response_status_code="404"`:                        0.5,
	} {
		w.counter(binnacle.RollupEndpointIrregular, revision+`group="edge",http_request_method="GET",`+failure, rate)
		w.counter(binnacle.RollupFailedRequests, node+`group="edge",http_request_method="GET",`+failure, rate)
	}
	w.counter(binnacle.RollupFailedCalls, node+`group="edge",server_address="billing",server_port="80",binnacle_reason="backend_timeout"`, 1)
	w.counter(binnacle.RollupFailedCalls, node+`group="edge",server_address="::1",server_port="80",binnacle_reason="tls"`, 0.5)
	w.counter(binnacle.RollupFailedCalls, node+`group="edge",server_address="lambda",binnacle_reason="dns"`, 0.5)
	counted := `group="edge",binnacle_reason="incomplete",http_response_status_code="200",` + revision
	w.counter(binnacle.RollupNodeIrregular, counted+node, 4.5)
	w.counter(binnacle.RollupNodeIrregular, `group="edge",binnacle_reason="backend_timeout",http_response_status_code="500",`+revision+node, 1)
	w.counter(binnacle.RollupErrorStatuses, node+`group="edge",server_address="billing",server_port="80",http_response_status_code="0"`, 1)
	for outcome, rate := range map[string]float64{"ok": 19, "error": 1} {
		of := `group="edge",outcome="` + outcome + `",`
		w.histogram(binnacle.RollupGroup, of+revision, rate, 0.125, false)
		w.histogram(binnacle.RollupNode, of+revision+node, rate, 0.125, false)
		w.histogram(binnacle.RollupNodeEven, of+node, rate, 0.125, false)
	}
	backend := fmt.Sprintf(`instance="orders-%d"`, n) // no panel may count it
	w.histogram(binnacle.RollupNode, backend+`,outcome="ok"`, 100, 4, false)
	w.numbers(backend, `binnacle_service_info:1 binnacle_node_info,node="orders":1`)
	w.numbers(node+`group="edge"`, fmt.Sprintf(`binnacle_node_info,node="gw-%d":1`, n))
	w.numbers(worker, `process_cpu_time_seconds_total:0.5/s process_memory_usage_bytes:100 go_goroutine_count:30
		go_memory_used_bytes,go_memory_type="stack":6 go_memory_used_bytes,go_memory_type="other":54 go_thread_count:8
		go_memory_gc_cycles_total:2/s go_memory_gc_pause_time_seconds_total:0.004/s go_memory_gc_pause_max_seconds:0.009
		go_memory_heap_occupied_bytes:41 go_memory_heap_idle_bytes:12 go_memory_heap_released_bytes:5 go_memory_objects:700 go_memory_frees_total:90/s
		go_memory_gc_goal_bytes:80 go_memory_allocated_bytes_total:7/s`)
	w.numbers(node+`job="binnacle-agent",group="edge"`, `process_cpu_seconds_total:0.01/s process_resident_memory_bytes:20
		binnacle_agent_worker_starts_total:1 binnacle_agent_worker_crashes_total:0 binnacle_agent_relay_queue_bytes:3 binnacle_agent_spool_bytes:4
		binnacle_agent_relay_dropped_total:0 binnacle_agent_spool_dropped_total:0 binnacle_agent_relay_refused_total:0
		binnacle_agent_lease_left_seconds:500 binnacle_agent_polls_total,result="ok":0.05/s binnacle_gossip_members,state="alive":9`)
}

func (w *week) addManager(name string) {
	w.every = 15 * time.Second
	of := `job="binnacle-manager",instance="` + name + `"`
	w.histogram(serverDuration, of+`,http_route="/v1/nodes"`, 5, 4, false) // belongs in no panel
	w.float("binnacle_metrics_log_last_sync_timestamp_seconds{"+of+"}", func(at time.Time) float64 { return float64(at.Unix() - 1) })
	w.numbers(`job="binnacle-manager",instance="starting-`+name+`"`, "binnacle_metrics_log_last_sync_timestamp_seconds:0")
	w.numbers(of+`,url="http://page"`, "binnacle_page_info:1")
	w.numbers(of+`,signal="metrics"`, `binnacle_otlp_received_items_total:50/s binnacle_otlp_requests_total,result="ok":2/s
		binnacle_otlp_request_duration_seconds_sum:0.02/s binnacle_otlp_request_duration_seconds_count:2/s`)
	w.numbers(of, `binnacle_metrics_points_rejected_total,reason="old":0 binnacle_otlp_requests_in_flight:1
		binnacle_metrics_query_requests_total:3/s binnacle_metrics_query_requests_refused_total:0 binnacle_metrics_series:900
		binnacle_metrics_cache_hits_total:49/s binnacle_metrics_cache_misses_total:1/s binnacle_traces_disk_bytes:70
		binnacle_state_db_bytes:11 binnacle_state_disk_free_bytes:800 binnacle_metrics_read_only:0 binnacle_traces_read_only:0 binnacle_state_read_only:0
		binnacle_metrics_blocks_quarantined_total:0 binnacle_traces_files_quarantined_total:0 binnacle_plan_waiters:1 binnacle_plan_builds_total:0.1/s
		binnacle_gossip_members,state="alive":4 binnacle_gossip_health_score:0 binnacle_gossip_refused_packets_total,reason="key":0
		binnacle_state_writes_total:4/s binnacle_state_failed_writes_total:0 binnacle_alerts_firing:1 binnacle_incident,incident="a",summary="b":1
		binnacle_incident,incident="over",summary="c":1 binnacle_incident_ended,incident="over":1
		binnacle_objective_budget_left_ratio,group="default",objective="service":0.6 binnacle_objective_burn_rate,group="default",objective="service":2
		binnacle_objective_unreported_seconds,group="default",objective="service":90
		process_cpu_seconds_total:0.2/s process_resident_memory_bytes:300 go_goroutines:90
		binnacle_gateways_lost:0 binnacle_rollouts_running:1 binnacle_nodes_ready:2 binnacle_nodes,state="alive":2 binnacle_nodes,state="down":0
		binnacle_license_seats_used:2 binnacle_license_seats:5 binnacle_seats_held:3 binnacle_license_state,state="valid":1
		binnacle_leases_issued_total:0.01/s binnacle_license_expires_seconds:1000`)
}

// addStock adds a KrakenD that reports once a minute, with 5 requests a second on /c.
// outcome has the labels of all of them.
func (w *week) addStock(instance, outcome string, named func(string) string) {
	w.every = time.Minute
	of := `job="krakend",instance="` + instance + `",http_request_method="GET",` + outcome
	for name, value := range map[string]float64{"http_server_duration": 2, "krakend_proxy_duration": 1, "http_server_response_size": 256} {
		w.histogram(named(name), of+`,http_route="/c"`, 5, value, true)
		w.histogram(named(name), of+`,http_route="/other"`, 1, value, true)
	}
	step := of + `,krakend_endpoint_route="/c",http_route="/items"`
	w.histogram("krakend_backend_duration", step, 5, 0.5, true)
	w.histogram("http_client_response_read_size_hist_b", step, 5, 2048, true)
	call := step + `,server_address="cart"`
	for name, value := range map[string]float64{
		"http_client_duration": 0.25, "http_client_response_size": 512,
		"http_client_request_get_conn_duration": 0.125, "http_client_request_dns_duration": 0.03125, "http_client_request_tls_duration": 0.0625,
	} {
		w.histogram(named(name), call, 5, value, true)
	}
	w.numbers(call, "http_client_request_started_count_total:5/s http_client_request_canceled_count_total:1/s "+named("http_client_response_no_content_length")+"_total:3/s")
}
