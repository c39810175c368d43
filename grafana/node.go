package grafana

import "github.com/binnacle-project/binnacle"

const ofNode = `{group=~"$group",instance=~"$node"}`

// node looks at single gateways: what they answer, and what they call.
func node() Dashboard {
	var g grid
	const sent = `{` + ofWorkers + `,instance=~"$node"}`
	const chosen = ofGroup + `,instance=~"$node"`
	each := nodes.among(chosen)
	g.add(series("Requests", "Requests per second of the selected nodes, by outcome.", "reqps", true,
		query("sum by (outcome) "+ofGateways(evenPerSecond(binnacle.RollupNode, ofNode, "instance, outcome")), "{{outcome}}")).byOutcome(), 8, 9)
	failedShare := each.share(nodes.among(ofGroup).failures(window), window) // The division selects the chosen nodes.
	g.add(each.shareChart("Failed by node", namedNodes(ofGateways(failedShare))), 8, 9)
	g.add(series("Latency", "Response time quantiles across the selected nodes.", "s", false,
		query("histogram_quantile(0.5, "+gatewayRates(ofNode)+")", "p50"),
		query("histogram_quantile(0.95, "+gatewayRates(ofNode)+")", "p95"),
		query("histogram_quantile(0.99, "+gatewayRates(ofNode)+")", "p99")).logScale(), 8, 9)
	g.add(heatmap("Latency distribution", "Distribution of request durations on the selected nodes.", "s",
		gatewayRates(ofNode), 0.0001, 10), 24, 9)
	g.row("Why requests fail")
	addRequestReasons(&g, binnacle.RollupFailedRequests, chosen, instanceColumn)
	addCallReasons(&g, chosen, instanceColumn)
	g.row("Backends that these nodes call")
	calls := pairs.among(chosen)
	g.add(topSeries("Calls", "Calls per second by node and backend.", "reqps", calls.evenRequests(), calls.legend).withNodeNames().opens("backend", "server_address"), 8, 9)
	for _, p := range pairCharts(calls) {
		g.add(p.opens("backend", "server_address"), 8, 9)
	}
	g.fold("Traces, endpoints and sizes, on managed nodes")
	g.add(series("Slow requests and their traces", "p99 by node. Each dot is one request; click it to open its trace.", "s", false,
		query(withExemplars(namedNodes(ofGateways(quantileOf("0.99", binnacle.RollupNode, ofNode, "instance"))), sent), "{{node}}")).logScale().exemplars(), 24, 9)
	g.add(toEndpoint(summary("Requests ranked", native{serverDuration, sent}, endpointColumns...)), 24, 9)
	bodies := native{sentBodies, sent}
	sizeDetails(&g, "Sent", "Response body sizes on the selected nodes.", bodies, "group", "{{group}}")
	g.add(heatmap("Size distribution", "Distribution of response sizes.", "bytes", rates(bodies.metric, sent, ""), 1, 64<<20), 24, 9)
	d := dashboard("node", "Node", "Individual gateways: their responses and backend calls.", g)
	d.Refresh = slowRefresh
	d.Templating.List = trafficVariables(groupVariable, nodeVariable)
	return d
}

// pairCharts returns the charts of failures and of latency by node and backend.
func pairCharts(calls subject) []Panel {
	const advice = " High lines for all nodes suggest a fault of the backend, and a high line for one node a fault of its network."
	charts := []Panel{calls.failureChart("Failed by node and backend"), calls.latencyChart("Latency p99 by node and backend")}
	for i, p := range charts {
		p.Description += advice
		charts[i] = p.withNodeNames()
	}
	return charts
}

// withNodeNames names the nodes of a chart. It follows highest, so that only the drawn lines are looked up.
func (p Panel) withNodeNames() Panel {
	p.Targets[0].Expr = namedNodes(p.Targets[0].Expr)
	return p
}
