package grafana

import "strings"

// newerNames are what krakend-otel calls its histograms under "semantic_convention":
// "1.27". Any program may use these names; stockOnly leaves the others out.
var newerNames = map[string]string{
	"http_server_duration":                  serverDuration,
	"http_server_response_size":             "http_server_response_body_size_bytes",
	"http_client_duration":                  "http_client_request_duration_seconds",
	"http_client_response_size":             "http_client_response_body_size_bytes",
	"http_client_request_get_conn_duration": "http_client_request_get_conn_duration_seconds",
	"http_client_request_dns_duration":      "http_client_request_dns_duration_seconds",
	"http_client_request_tls_duration":      "http_client_request_tls_duration_seconds",
}

const (
	ofStock   = `instance=~"$instance"`
	stockOnly = `group="",job!~"binnacle-.*",otel_scope_name=""`
	// stockInterval is KrakenD's default reporting period. Grafana then takes rates over
	// two minutes, which is also enough for a period of one.
	stockInterval = "30s"
)

// stockRate adds up the rates of one part of a metric (_count, _sum, _bucket, _total),
// under both of its names. Classic names are served over native storage too.
func stockRate(metric, part, by string) string {
	rate := "rate(" + metric + part + "{" + ofStock + "}" + window + ")"
	if newer := newerNames[metric]; newer != "" {
		rate += " or rate(" + newer + part + "{" + ofStock + "," + stockOnly + "}" + window + ")"
	}
	return "sum by (" + by + ") (" + rate + ")"
}

func stockQuantile(q, metric, by string) string {
	return "histogram_quantile(" + q + ", " + stockRate(metric, "_bucket", strings.TrimSuffix("le, "+by, ", ")) + ")"
}

// stockShare is the share of a stage's runs that match; 0 where none does.
func stockShare(metric, matcher, by string) string {
	all := stockRate(metric, "_count", by)
	return "(sum by (" + by + ") (rate(" + metric + "_count{" + ofStock + "," + matcher + "}" + window + ")) or " + all + " * 0) / " + all
}

// stock reads the names that krakend-otel gives, for gateways that only send OTLP.
func stock() Dashboard {
	var g grid
	stockAnswers(&g)
	stockStages(&g)
	stockBackends(&g)
	for _, p := range g.panels {
		for i := range p.Targets {
			p.Targets[i].Interval = stockInterval
		}
	}
	d := dashboard("stock", "Stock KrakenD", "Gateways that only send OTLP, by krakend-otel's names.", g)
	gateways := choice("instance", "Gateway", "query_result("+named("count by (instance) (last_over_time(http_server_duration_count[$__range]) or last_over_time("+serverDuration+"_count{"+stockOnly+"}[$__range]))")+")")
	gateways.Regex = nodeVariable.Regex
	d.Templating.List = []Variable{gateways}
	return d
}

func stockAnswers(g *grid) {
	const duration, size = "http_server_duration", "http_server_response_size"
	g.add(stat("Requests", "Requests per second that the gateways answer.", "reqps", stockRate(duration, "_count", "")), 6, 4)
	g.add(stat("Mean latency", "The mean time from request to answer.", "s", stockRate(duration, "_sum", "")+" / "+stockRate(duration, "_count", "")), 6, 4)
	g.add(stat("Latency p99", "99 of 100 requests are answered faster.", "s", stockQuantile("0.99", duration, "")), 6, 4)
	g.add(stat("Data sent", "Bytes per second in the bodies of answers.", "Bps", stockRate(size, "_sum", "")), 6, 4)
	g.add(series("Requests by route", "Requests per second that the gateway answered.", "reqps", false,
		query(stockRate(duration, "_count", "http_route"), "{{route}}")), 8, 9)
	g.add(series("Answers by status", "Answers per second by status code.", "reqps", true,
		query(stockRate(duration, "_count", "http_response_status_code"), "{{status}}")).byStatus(), 8, 9)
	g.add(series("Requests by gateway", "Even load shows as lines that lie on each other.", "reqps", false,
		query(named(stockRate(duration, "_count", "instance")), "{{node}}")).opens("node", "instance"), 8, 9)
	g.add(series("Latency", "Quantiles of the time to answer. Nothing below 10 ms is told apart.", "s", false,
		query(stockQuantile("0.5", duration, ""), "p50"),
		query(stockQuantile("0.95", duration, ""), "p95"),
		query(stockQuantile("0.99", duration, ""), "p99")).logScale(), 8, 9)
	g.add(series("Latency p99 by route", "99 of 100 requests are answered faster.", "s", false,
		query(stockQuantile("0.99", duration, "http_route"), "{{route}}")), 8, 9)
	g.add(series("Size of answers p95", "95 of 100 answers are smaller.", "bytes", false,
		query(stockQuantile("0.95", size, "http_route"), "{{route}}")), 8, 9)
	g.add(stockTable("Routes now", column{"http_route", "Route", ""}, duration, size), 24, 9)
	g.add(heatmap("Latency as a whole", "How many requests took how long.", "s", stockRate(duration, "", ""), 0.005, 10), 12, 8)
	g.add(heatmap("Sizes as a whole", "How many answers had which size.", "bytes", stockRate(size, "", ""), 64, 64<<20), 12, 8)
}

func stockTable(title string, by column, duration, size string) Panel {
	return table(title, "The slowest come first. Click a heading to find the fastest, the busiest or the largest.",
		[]column{by, {"Value #A", "Requests/s", "reqps"}, {"Value #B", "Mean", "s"}, {"Value #C", "p95", "s"}, {"Value #D", "Mean size", "bytes"}},
		query(stockRate(duration, "_count", by.key), ""),
		query(stockRate(duration, "_sum", by.key)+" / "+stockRate(duration, "_count", by.key)+" >= 0", ""),
		query(stockQuantile("0.95", duration, by.key)+" >= 0", ""),
		query(stockRate(size, "_sum", by.key)+" / "+stockRate(size, "_count", by.key)+" >= 0", "")).sortedBy("p95")
}

func stockStages(g *grid) {
	const proxy, backend = "krakend_proxy_duration", "krakend_backend_duration"
	g.row("Inside KrakenD")
	g.add(series("Stages p95", "The proxy stage covers all backends of an endpoint and the merge; a backend step covers one call and its decoding.", "s", false,
		query(stockQuantile("0.95", proxy, "http_route"), "proxy {{route}}"),
		query(stockQuantile("0.95", backend, "krakend_endpoint_route"), "backend {{krakend_endpoint_route}}")), 8, 9)
	g.add(series("Failed and incomplete answers", "Share of an endpoint's answers that failed, or that lack the part of a backend.", "percentunit", false,
		query(stockShare(proxy, `error="true"`, "http_route"), "{{route}} failed"),
		query(stockShare(proxy, `complete="false"`, "http_route"), "{{route}} incomplete")).warn(errorLevels()...), 8, 9)
	g.add(series("Failed backend steps", "Share of the steps of an endpoint that KrakenD counts as failed, the conversion of answers included.", "percentunit", false,
		query(stockShare(backend, `error="true"`, "krakend_endpoint_route"), "{{krakend_endpoint_route}}")).warn(errorLevels()...), 8, 9)
}

func stockBackends(g *grid) {
	const duration, size = "http_client_duration", "http_client_response_size"
	g.row("Backends")
	g.add(series("Calls by backend", "Calls per second that the gateways make.", "reqps", false,
		query(stockRate(duration, "_count", "server_address"), "{{server_address}}")).opens("backend", "server_address"), 8, 9)
	g.add(series("Answers of backends by status", "A call has no answer when it is refused, times out or is canceled.", "reqps", true,
		query(stockRate(duration, "_count", "http_response_status_code"), "{{status}}")).byStatus(), 8, 9)
	g.add(series("Latency p99 by backend", "99 of 100 calls are answered faster.", "s", false,
		query(stockQuantile("0.99", duration, "server_address"), "{{server_address}}")).opens("backend", "server_address"), 8, 9)
	g.add(stockTable("Backends now", column{"server_address", "Backend", ""}, duration, size).opens("backend", "Backend"), 24, 9)
	ended := func(how, legend string) Target {
		return query(stockRate("http_client_request_"+how+"_count", "_total", "")+" or "+stockRate("http_client_request_started_count", "_total", "")+" * 0", legend)
	}
	g.add(series("Calls without an answer", "The failed calls include those that timed out.", "reqps", false,
		ended("failed", "failed"), ended("timedout", "timed out"), ended("canceled", "canceled")).warn(above(0.001, colorError)), 8, 9)
	g.add(series("Connecting p95", "KrakenD sends these with detailed_connection.", "s", false,
		query(stockQuantile("0.95", "http_client_request_get_conn_duration", ""), "getting a connection"),
		query(stockQuantile("0.95", "http_client_request_dns_duration", ""), "DNS"),
		query(stockQuantile("0.95", "http_client_request_tls_duration", ""), "TLS")), 8, 9)
	g.add(series("Data received", "Bytes per second by the Content-Length of the backends' answers.", "Bps", false,
		query(stockRate(size, "_sum", "server_address"), "{{server_address}}")).opens("backend", "server_address"), 8, 9)
}
