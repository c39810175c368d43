package grafana

import "github.com/binnacle-project/binnacle"

const ofEndpoint = `http_route=~"$endpoint"`

// endpoint looks at the routes of the gateways.
func endpoint() Dashboard {
	var g grid
	routes := endpoints.among(ofGroup + "," + ofEndpoint)
	for _, p := range []Panel{
		topSeries("Requests", "Requests per second by endpoint.", "reqps", routes.evenRequests(), routes.legend),
		routes.failureChart("Failed by endpoint"),
		series("Client errors and rejections by endpoint", meaningOfRefused+" A rise often means a faulty client or broken authentication.", "reqps", false,
			query(routes.refusals()+" > 0", routes.legend)).highest().optional(noneCharted),
		routes.latencyChart("Latency p99"),
	} {
		g.add(p.opens("endpoint", "http_route"), 12, 10)
	}
	g.add(routes.statusChart(routes.reasons).coarse(), 12, 10)
	g.add(heatmap("Latency distribution", "Distribution of request durations for the selected endpoints.", "s",
		rates(routes.durations, selector(routes.matchers), ""), 0.0001, 10).coarse(), 12, 10)
	g.row("Why requests fail")
	addRequestReasons(&g, routes.reasons, routes.matchers)
	g.fold("Shares of failed and incomplete responses")
	g.add(routes.shareChart("Failed share", routes.failedShare(window)).highest().coarse(), 12, 9)
	partial := routes.rates(routes.reasons, window)(hasReason, statusLabel+`=~"[23].."`)
	g.add(topSeries("Incomplete responses", "Share of responses that have a successful status, but lack data from a backend.", "percentunit",
		routes.share(partial, window), routes.legend).warn(errorLevels()...), 12, 9)
	g.fold("Latency in detail")
	latencyDetails(&g, "Requests", routes.all(), endpointColumns, routes.legend, toEndpoint)
	endpointOfNodes(&g, routes)
	endpointStages(&g)
	d := dashboard("endpoint", "Endpoint", "The routes of the gateways.", g)
	d.Refresh = slowRefresh
	d.Templating.List = trafficVariables(groupVariable, choice("endpoint", "Endpoint", "label_values("+binnacle.RollupEndpoint+`{group=~"$group"}, http_route)`))
	return d
}

func endpointOfNodes(g *grid, routes subject) {
	sent := selector(ofWorkers, ofEndpoint)
	g.fold("Traces, responses and backends, on managed nodes")
	g.add(series("Slow requests and their traces", "p99 of the selected endpoints. Each dot is one request; click it to open its trace.", "s", false,
		query(withExemplars(routes.inTotal().p99(window), sent), "p99")).logScale().coarse().exemplars(), 24, 10)
	g.add(statusShares("Status codes", native{serverDuration, sent}), 8, 9)
	g.add(topSeries("Mean response size", "Size of the response body in bytes.", "bytes", meanSize(ofEndpoint, window), routes.legend).opens("endpoint", "http_route"), 8, 9)
	g.add(topSeries("Data sent", "Bytes per second in response bodies.", "Bps", rates(responseBytes, sent, routes.by), routes.legend), 8, 9)
	g.add(toBackend(summary("Calls ranked", native{clientDuration, sent}, endpointColumns[1], backendColumns[0], backendColumns[1])), 24, 9)
}

// meanSize is the mean size of the response bodies of managed nodes, by endpoint. Both of its parts
// are the nodes' own series, whose samples have the same times.
func meanSize(matchers, over string) string {
	sent := selector(ofWorkers, matchers)
	return sumOf("rate", responseBytes+sent+over, endpoints.by) + " / (" + native{serverDuration, sent}.count(endpoints.by, over) + " > 0)"
}

func endpointStages(g *grid) {
	g.fold("Stages of traced requests, on managed nodes")
	for _, s := range []struct{ title, kind, needs string }{
		{"Proxy runs", "proxy", `Needs "disable_traces": false in layers.proxy.`},
		{"Backend steps", "backend", `Needs "disable_stage": false in layers.backend.traces.`},
	} {
		m := native{"binnacle_gateway_stage_duration_seconds", `{` + ofWorkers + `,http_route=~"$endpoint",krakend_stage="` + s.kind + `"}`}
		g.add(percentiles(s.title+": percentiles", m).optional(s.needs), 8, 11)
		g.add(table(s.title+" ranked", "Over the whole time range. "+s.needs,
			[]column{{"span_name", "Stage", ""}, {"Value #A", "Mean", "s"}, {"Value #B", "p95", "s"}},
			query(m.mean("span_name", wholeRange)+" >= 0", ""), query(m.quantile("0.95", "span_name", wholeRange)+" >= 0", "")).sortedBy("p95"), 8, 11)
		g.add(heatmap(s.title+" distribution", "Distribution of durations. "+s.needs, "s", rates(m.metric, m.matchers, ""), 0.0001, 10), 8, 11)
	}
}
