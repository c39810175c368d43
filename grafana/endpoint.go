package grafana

import "github.com/binnacle-project/binnacle"

// endpoint looks at the routes of the gateways.
func endpoint() Dashboard {
	var g grid
	of := `{group=~"$group",http_route=~"$endpoint"}`
	failed := `{group=~"$group",http_route=~"$endpoint",outcome="error"}`
	refused := `{group=~"$group",http_route=~"$endpoint",outcome="client_error"}`
	sent := `{` + ofWorkers + `,http_route=~"$endpoint"}`
	const by, legend = "http_request_method, http_route", endpointLegend
	const managed = `{group=~"$group",group!="",http_route=~"$endpoint"`
	requests, p99 := perSecond(binnacle.RollupEndpoint, of, by), quantileOf("0.99", binnacle.RollupEndpoint, of, by)
	orZero := " or " + requests + " * 0"
	counted := perSecond(binnacle.RollupEndpoint, managed+"}", by)
	g.add(series("Requests", "Requests per second by endpoint.", "reqps", false,
		query(evenPerSecond(binnacle.RollupEndpoint, of, by), legend)).highest(by, requests).opens("endpoint", "http_route"), 12, 10)
	g.add(topSeries("Error ratio", "Share of requests that failed, by endpoint.", "percentunit",
		shareOf(binnacle.RollupEndpoint, failed, of, by), by, legend).warn(errorLevels()...).opens("endpoint", "http_route"), 12, 10)
	g.add(series("Client errors", "4xx responses per second by endpoint. A rise often means a faulty client or broken authentication.", "reqps", false,
		query(evenPerSecond(binnacle.RollupEndpoint, refused, by)+orZero, legend)).
		highest(by, perSecond(binnacle.RollupEndpoint, refused, by)+orZero).opens("endpoint", "http_route"), 12, 10)
	g.add(topSeries("Latency p99", "99th percentile of request duration.", "s", p99, by, legend).opens("endpoint", "http_route"), 12, 10)
	// Its lines are those of the panel before, so the manager computes them once.
	g.add(series("Slow requests and their traces", "p99 by endpoint. Each dot is one request; click it to open its trace.", "s", false,
		query(p99, legend)).logScale().highest(by, withExemplars(p99, sent)).exemplars(), 12, 10)
	g.add(heatmap("Latency distribution", "Distribution of request durations for the selected endpoints.", "s",
		rates(binnacle.RollupEndpoint, of, ""), 0.0001, 10).coarse(), 12, 10)
	g.add(series("Responses by status code", "Responses per second of the selected endpoints, on managed nodes."+joinsStatuses, "reqps", true,
		query(bySteps(steadyAnswers(sent, "http_response_status_code"),
			countedStatuses(binnacle.RollupEndpoint, binnacle.RollupEndpointIrregular, `,http_route=~"$endpoint"`)), "{{status}}")).byStatus().coarse(), 12, 10)
	countedSize := bytesSent(sent, by) + " / (" + counted + " > 0)"
	g.add(series("Mean response size", "Size of the response body in bytes.", "bytes", false,
		query(bySteps(meanSize(sent, by), countedSize), legend)).highest(by, countedSize).opens("endpoint", "http_route"), 12, 10)
	g.row("Why requests fail")
	failedRequests.add(&g, `,http_route=~"$endpoint"`)
	g.fold("Latency in detail")
	latencyDetails(&g, "Requests", native{binnacle.RollupEndpoint, of}, endpointColumns, legend, toEndpoint)
	g.fold("Responses and backends, on managed nodes")
	g.add(statusShares("Status codes", native{serverDuration, sent}), 8, 9)
	incomplete := func(counter, all string) string {
		return "(sum by (" + by + ") (rate(" + counter + window + ")) or " + all + " * 0) / " + all
	}
	countedIncomplete := incomplete(binnacle.RollupEndpointIrregular+managed+`,binnacle_reason!="",http_response_status_code=~"[23].."}`, counted)
	g.add(series("Incomplete responses", "Share of successful responses that lack data from a backend.", "percentunit", false,
		query(bySteps(incomplete("binnacle_gateway_response_incomplete_total"+sent, answers(sent, by)), countedIncomplete), legend)).
		highest(by, countedIncomplete).warn(errorLevels()...), 8, 9)
	g.add(series("Data sent", "Bytes per second in response bodies.", "Bps", false,
		query(bytesSent(sent, by)+steadyOverall(), legend)).highest(by, bytesSent(sent, by)), 8, 9)
	g.add(toBackend(summary("Calls ranked", native{clientDuration, sent}, endpointColumns[1], backendColumns[0], backendColumns[1])), 24, 9)
	endpointStages(&g)
	d := dashboard("endpoint", "Endpoint", "The routes of the gateways.", g)
	d.Refresh = slowRefresh
	d.Templating.List = []Variable{groupVariable, choice("endpoint", "Endpoint", "label_values("+binnacle.RollupEndpoint+`{group=~"$group"}, http_route)`), pageVariable}
	return d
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
