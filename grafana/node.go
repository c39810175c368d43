package grafana

import "github.com/binnacle-project/binnacle"

const ofNode = `{group=~"$group",instance=~"$node"}`

// node looks at single gateways: what they answer, and what they call.
func node() Dashboard {
	var g grid
	failed := `{group=~"$group",instance=~"$node",outcome="error"}`
	g.add(series("Requests", "Requests per second of the chosen nodes, by outcome.", "reqps", true,
		query(perSecond(binnacle.RollupNode, ofNode, "outcome"), "{{outcome}}")).byOutcome(), 8, 9)
	g.add(series("Error ratio", "Share of requests that failed, by node.", "percentunit", false,
		query(named(shareOf(binnacle.RollupNode, failed, ofNode, "instance")), "{{node}}")).warn(errorLevels()...), 8, 9)
	g.add(series("Latency", "Quantiles of the time to answer, over the chosen nodes.", "s", false,
		query(quantileOf("0.5", binnacle.RollupNode, ofNode, ""), "p50"),
		query(quantileOf("0.95", binnacle.RollupNode, ofNode, ""), "p95"),
		query(quantileOf("0.99", binnacle.RollupNode, ofNode, ""), "p99")).logScale(), 8, 9)
	g.add(series("Slow requests and their traces", "p99 by node from what the nodes send; each dot is one request with its trace: click it.", "s", false,
		query(named(quantileOf("0.99", serverDuration, `{`+ofWorkers+`,instance=~"$node"}`, "instance")), "{{node}}")).logScale().exemplars(), 12, 9)
	g.add(heatmap("Latency as a whole", "How many requests of the chosen nodes took how long.", "s",
		rates(binnacle.RollupNode, ofNode, ""), 0.0001, 10), 12, 9)
	g.row("Why requests fail")
	failedRequests.add(&g, `,instance=~"$node"`, column{"instance", "Node", ""})
	failedCalls.add(&g, `,instance=~"$node"`, column{"instance", "Node", ""})
	g.row("Backends that these nodes call")
	const pair = "instance, server_address, server_port"
	const legend = "{{node}} → " + backendLegend
	g.add(series("Calls", "Calls per second by node and backend.", "reqps", false,
		query(named(pairCalls(ofNode, ofNode, pair)), legend)).opens("backend", "server_address"), 8, 9)
	g.add(series("Error ratio of calls", "A line that is high for one node alone is a cut network; high for all, a broken backend.", "percentunit", false,
		query(named(shareOf(binnacle.RollupNodeBackend, failed, ofNode, pair)), legend)).warn(errorLevels()...).opens("backend", "server_address"), 8, 9)
	g.add(series("Latency p99 of calls", "99 of 100 calls are answered faster.", "s", false,
		query(named(quantileOf("0.99", binnacle.RollupNodeBackend, ofNode, pair)), legend)).opens("backend", "server_address"), 8, 9)
	g.fold("Endpoints and sizes, on managed nodes")
	const sent = `{` + ofWorkers + `,instance=~"$node"}`
	g.add(toEndpoint(summary("Requests ranked", native{serverDuration, sent}, endpointColumns...)), 24, 9)
	bodies := native{"binnacle_gateway_server_body_size_bytes", sent}
	sizeDetails(&g, "Sent", "The bodies of the chosen nodes' answers.", bodies, "group", "{{group}}")
	g.add(heatmap("Sizes as a whole", "How many answers had which size.", "bytes", rates(bodies.metric, sent, ""), 1, 64<<20), 24, 9)
	d := dashboard("node", "Node", "Single gateways: their answers, and their calls.", g)
	d.Templating.List = []Variable{groupVariable, nodeVariable, pageVariable}
	return d
}
