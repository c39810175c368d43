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
	hosts := backends.among(ofGroup + ofBackend)
	addBackendCharts(&g, hosts)
	g.add(hosts.statusChart(binnacle.RollupErrorStatuses), 12, 8)
	g.add(heatmap("Latency distribution", "Distribution of call durations for the selected backends.", "s",
		rates(hosts.durations, selector(hosts.matchers), ""), 0.0001, 10), 12, 8)
	g.row("Why calls fail")
	addCallReasons(&g, hosts.matchers)
	g.row("Failures by node and backend")
	calls := pairs.among(hosts.matchers)
	g.add(table("Node x backend", "Over the whole time range. Errors are calls with a 5xx or without a response. Red on every node means that the backend has failed; red on one node means that the node could not reach it.",
		[]column{nodeColumn, backendColumns[0], backendColumns[1], {"Value #A", "Total", "locale"}, {"Value #B", "Errors", "percentunit"}, {"Value #C", "p99", "s"}},
		query(namedInRange("round("+total(calls.all(), calls.by)+" > 0)"), ""),
		query(namedInRange(calls.share(calls.rates(calls.statuses, wholeRange)(isErrorStatus), wholeRange)), ""),
		query(namedInRange(calls.p99(wholeRange)+" >= 0"), "")).sortedBy("Errors").hide("instance").opens("node", "instance"), 24, 10)
	for _, p := range pairCharts(calls) {
		g.add(p.opens("node", "instance"), 12, 10)
	}
	g.fold("Share of failed calls")
	g.add(hosts.shareChart("Failed share", hosts.failedShare(window)).highest().coarse(), 24, 9)
	g.fold("Latency in detail")
	latencyDetails(&g, "Calls", hosts.all(), backendColumns, hosts.legend, toBackend)
	backendAnswers(&g)
	backendBodies(&g)
	backendHosts(&g)
	d := dashboard("backend", "Backend", "The services that the gateways call, and from which nodes they fail.", g)
	d.Refresh = slowRefresh
	d.Templating.List = trafficVariables(
		everyGroupVariable,
		choice("backend", "Backend", "label_values("+binnacle.RollupBackend+`{group=~"$group"}, server_address)`),
		choice("port", "Port", "label_values("+binnacle.RollupBackend+`{group=~"$group",server_address=~"$backend"}, server_port)`),
	)
	return d
}

func addBackendCharts(g *grid, hosts subject) {
	for _, p := range []Panel{
		topSeries("Calls by backend", "Calls per second that the gateways make.", "reqps", hosts.requests(window), hosts.legend),
		hosts.failureChart("Failed by backend"),
		hosts.latencyChart("Latency p99 by backend"),
	} {
		g.add(p.opens("backend", "server_address"), 8, 10)
	}
}

// calledByWorkers matches what managed nodes send about the chosen backends.
const calledByWorkers = ofWorkers + ofBackend

func backendAnswers(g *grid) {
	const of = `{` + calledByWorkers + `}`
	calls := native{clientDuration, of}
	g.fold("Status codes and connections, on managed nodes")
	g.add(statusShares("Status codes", calls), 24, 7)
	orZero := " or " + perSecond(binnacle.RollupBackend, selector(ofGroup+ofBackend, isManaged), "") + " * 0"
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
		perSecond(read.metric, `{`+calledByWorkers+`,content_length="false"}`, by)+" or "+read.count(by, window)+" * 0", backendLegend), 12, 9)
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
		query(rate(reason.SeriesEjections), "ejections of "+backendLegend)).optional("No managed node has reported any."), 12, 9)
}
