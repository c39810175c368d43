package grafana

import "github.com/binnacle-project/binnacle"

const ofNode = `{group=~"$group",instance=~"$node"}`

// node looks at single gateways: what they answer, and what they call.
func node() Dashboard {
	var g grid
	const sent = `{` + ofWorkers + `,instance=~"$node"}`
	failed := `{group=~"$group",instance=~"$node",outcome="error"}`
	g.add(series("Requests", "Requests per second of the selected nodes, by outcome.", "reqps", true,
		query("sum by (outcome) "+ofGateways(evenPerSecond(binnacle.RollupNode, ofNode, "instance, outcome")), "{{outcome}}")).byOutcome(), 8, 9)
	g.add(series("Error ratio", "Share of requests that failed, by node.", "percentunit", false,
		query(namedNodes(ofGateways(shareOf(binnacle.RollupNode, failed, ofNode, "instance"))), "{{node}}")).warn(errorLevels()...), 8, 9)
	g.add(series("Latency", "Response time quantiles across the selected nodes.", "s", false,
		query("histogram_quantile(0.5, "+gatewayRates(ofNode)+")", "p50"),
		query("histogram_quantile(0.95, "+gatewayRates(ofNode)+")", "p95"),
		query("histogram_quantile(0.99, "+gatewayRates(ofNode)+")", "p99")).logScale(), 8, 9)
	g.add(series("Slow requests and their traces", "p99 by node. Each dot is one request; click it to open its trace.", "s", false,
		query(withExemplars(namedNodes(ofGateways(quantileOf("0.99", binnacle.RollupNode, ofNode, "instance"))), sent), "{{node}}")).logScale().exemplars(), 12, 9)
	g.add(heatmap("Latency distribution", "Distribution of request durations on the selected nodes.", "s",
		gatewayRates(ofNode), 0.0001, 10), 12, 9)
	g.row("Why requests fail")
	failedRequests.add(&g, `,instance=~"$node"`, column{"instance", "Node", ""})
	failedCalls.add(&g, `,instance=~"$node"`, column{"instance", "Node", ""})
	g.row("Backends that these nodes call")
	const pair = "instance, server_address, server_port"
	const legend = "{{node}} → " + backendLegend
	errors, p99 := shareOf(binnacle.RollupNodeBackend, failed, ofNode, pair), quantileOf("0.99", binnacle.RollupNodeBackend, ofNode, pair)
	g.add(series("Calls", "Calls per second by node and backend.", "reqps", false,
		query(namedNodes(pairCalls(ofNode, ofNode, pair)), legend)).highest(pair, perSecond(binnacle.RollupNodeBackend, ofNode, pair)).opens("backend", "server_address"), 8, 9)
	g.add(series("Error ratio of calls", "A high line for one node suggests a network problem. High lines for all nodes suggest a failing backend.", "percentunit", false,
		query(namedNodes(errors), legend)).highest(pair, errors).warn(errorLevels()...).opens("backend", "server_address"), 8, 9)
	g.add(series("Latency p99 of calls", "99th percentile of call duration.", "s", false,
		query(namedNodes(p99), legend)).highest(pair, p99).opens("backend", "server_address"), 8, 9)
	g.fold("Endpoints and sizes, on managed nodes")
	g.add(toEndpoint(summary("Requests ranked", native{serverDuration, sent}, endpointColumns...)), 24, 9)
	bodies := native{sentBodies, sent}
	sizeDetails(&g, "Sent", "Response body sizes on the selected nodes.", bodies, "group", "{{group}}")
	g.add(heatmap("Size distribution", "Distribution of response sizes.", "bytes", rates(bodies.metric, sent, ""), 1, 64<<20), 24, 9)
	d := dashboard("node", "Node", "Individual gateways: their responses and backend calls.", g)
	d.Refresh = slowRefresh
	d.Templating.List = []Variable{groupVariable, nodeVariable, pageVariable}
	return d
}
