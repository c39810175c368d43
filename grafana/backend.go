package grafana

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// ofBackend adds the chosen backends to other matchers.
const ofBackend = `,server_address=~"$backend",server_port=~"$port"`

// backend looks at the services that nodes call, and from which nodes they fail.
func backend() Dashboard {
	var g grid
	const of = `{group=~"$group"` + ofBackend + `}`
	const failed = `{group=~"$group"` + ofBackend + `,outcome="error"}`
	const by, legend = "server_address, server_port", backendLegend
	g.add(topSeries("Calls", "Calls per second that the nodes make, by backend.", "reqps",
		perSecond(binnacle.RollupBackend, of, by), by, legend).opens("backend", "server_address"), 8, 9)
	g.add(topSeries("Error ratio", "Share of calls that failed, seen from all nodes.", "percentunit",
		shareOf(binnacle.RollupBackend, failed, of, by), by, legend).warn(errorLevels()...).opens("backend", "server_address"), 8, 9)
	g.add(topSeries("Latency p99", "99th percentile of call duration.", "s",
		quantileOf("0.99", binnacle.RollupBackend, of, by), by, legend).opens("backend", "server_address"), 8, 9)
	g.add(heatmap("Latency distribution", "Distribution of call durations for the selected backends.", "s",
		rates(binnacle.RollupBackend, of, ""), 0.0001, 10), 24, 8)
	g.row("Why calls fail")
	failedCalls.add(&g, ofBackend)
	g.row("Failures by node and backend")
	const pair = "instance, server_address, server_port"
	const pairLegend = "{{node}} → " + backendLegend
	errors, p99 := shareOf(binnacle.RollupNodeBackend, failed, of, pair), quantileOf("0.99", binnacle.RollupNodeBackend, of, pair)
	g.add(table("Node x backend now", "One row per node and backend. Red on every node means that the backend is failing; red on one node means that the node cannot reach it.",
		[]column{{"node", "Node", ""}, {"server_address", "Backend", ""}, {"server_port", "Port", ""}, {"Value #A", "Calls/s", "reqps"}, {"Value #B", "Errors", "percentunit"}, {"Value #C", "p99", "s"}},
		query(namedNodes(pairCalls(of, inGroup, pair)), ""),
		query(namedNodes(errors), ""),
		query(namedNodes(p99), "")).hide("instance").opens("node", "instance"), 24, 10)
	g.add(series("Error ratio by node", "If all lines of a backend are high, the backend is failing. If only one is, that node cannot reach it.", "percentunit", false,
		query(namedNodes(errors), pairLegend)).highest(pair, errors).warn(errorLevels()...).opens("node", "instance"), 12, 10)
	g.add(series("Latency p99 by node", "Shows nodes that have a slow connection to a backend.", "s", false,
		query(namedNodes(p99), pairLegend)).highest(pair, p99).opens("node", "instance"), 12, 10)
	g.fold("Latency in detail")
	latencyDetails(&g, "Calls", native{binnacle.RollupBackend, of}, backendColumns, legend, toBackend)
	backendAnswers(&g)
	backendBodies(&g)
	backendHosts(&g)
	d := dashboard("backend", "Backend", "The services that the gateways call, and from which nodes they fail.", g)
	d.Refresh = slowRefresh
	d.Templating.List = []Variable{
		everyGroupVariable,
		choice("backend", "Backend", "label_values("+binnacle.RollupBackend+`{group=~"$group"}, server_address)`),
		choice("port", "Port", "label_values("+binnacle.RollupBackend+`{group=~"$group",server_address=~"$backend"}, server_port)`),
		pageVariable,
	}
	return d
}

// calledByWorkers matches what managed nodes send about the chosen backends.
const calledByWorkers = ofWorkers + ofBackend

func backendAnswers(g *grid) {
	const of = `{` + calledByWorkers + `}`
	calls := native{clientDuration, of}
	g.fold("Status codes and connections, on managed nodes")
	g.add(series("Responses by status code", "Responses per second of the selected backends."+joinsStatuses, "reqps", true,
		query(bySteps(calls.count("http_response_status_code", window), countedStatuses(binnacle.RollupBackend, binnacle.RollupErrorStatuses, ofBackend)), "{{status}}")).byStatus(), 16, 9)
	g.add(statusShares("Status codes", calls), 8, 9)
	orZero := " or " + perSecond(binnacle.RollupBackend, `{group=~"$group",group!=""`+ofBackend+`}`, "") + " * 0"
	g.add(series("Calls without a response", "The failed calls include those that timed out or were interrupted. A canceled call is not a failure.", "reqps", false,
		query(perSecond(clientDuration, `{`+calledByWorkers+`,error_type!~"[0-9]*"}`, "")+orZero, "failed"),
		query(perSecond(clientDuration, `{`+calledByWorkers+`,error_type="timeout"}`, "")+orZero, "timed out"),
		query("sum(rate(binnacle_gateway_client_canceled_total"+of+window+"))"+orZero, "canceled")).byFailure(), 8, 9)
	const needs = "Needs detailed_connection in layers.backend.traces."
	const description = "DNS, connecting, TLS and the wait for the first byte, of the calls that are traced. " + needs
	phases := native{"binnacle_gateway_client_phase_duration_seconds", of}
	g.add(series("Connecting: mean", description, "s", false, query(phases.mean("phase", window), "{{phase}}")).optional(needs), 8, 9)
	g.add(series("Connecting: p95", description, "s", false, query(phases.quantile("0.95", "phase", window), "{{phase}}")).optional(needs), 8, 9)
}

func backendBodies(g *grid) {
	by := labelsOf(backendColumns)
	read := native{"binnacle_gateway_client_body_size_bytes", `{` + calledByWorkers + `}`}
	g.fold("Sizes, on managed nodes")
	sizeDetails(g, "Read", "The bytes that were read from the bodies of the backends' responses.", read, by, backendLegend)
	g.add(topSeries("Responses without Content-Length", "These responses are chunked or compressed.", "reqps",
		perSecond(read.metric, `{`+calledByWorkers+`,content_length="false"}`, by)+" or "+read.count(by, window)+" * 0", by, backendLegend), 12, 9)
	g.add(heatmap("Size distribution", "Distribution of response sizes.", "bytes", rates(read.metric, read.matchers, ""), 1, 64<<20), 12, 9)
}

func backendHosts(g *grid) {
	const of, by = `{` + calledByWorkers + `}`, "server_address, server_port"
	rate := func(counter string) string { return "sum by (" + by + ") (rate(" + counter + of + window + "))" }
	g.fold("Failing hosts, on managed nodes")
	g.add(series("Ejected", "Nodes that have ejected the host.", "none", false,
		query("sum by ("+by+") (max by (instance, "+by+") (max_over_time("+reason.SeriesEjected+of+window+")))", backendLegend)).
		optional("Needs a backend with several hosts."), 12, 9)
	g.add(series("Failovers, retries and ejections", "Calls that were retried after failing on the host, and how often the host was ejected.", "ops", false,
		query(rate(reason.SeriesFailovers), "failovers from "+backendLegend), query(rate(reason.SeriesRetries), "retries after "+backendLegend),
		query(rate(reason.SeriesEjections), "ejections of "+backendLegend)).optional("No host has failed."), 12, 9)
}
