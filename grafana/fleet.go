package grafana

import "github.com/binnacle-project/binnacle"

// fleet is the dashboard of the whole cluster: the golden signals, then nodes,
// then backends.
func fleet() Dashboard {
	var g grid
	base := Threshold{Color: colorOK}

	g.add(requestRate(perSecond(binnacle.RollupGroup, inGroup, "")), 4, 4)
	g.add(stat("Errors", "Share of requests that ended in a 5xx response, a timeout or a transport failure. 4xx are not errors.", "percentunit",
		share(binnacle.RollupGroup, ""), base, above(0.01, colorWarning), above(0.05, colorError)), 4, 4)
	g.add(stat("Latency p99", "99th percentile of request duration.", "s", quantile("0.99", binnacle.RollupGroup, "")), 4, 4)
	g.add(servingNodes(inGroup), 4, 4)
	g.add(stat("Nodes lost", "Managed nodes of all groups that are unreachable or down.", "none",
		`max(sum by (instance) (binnacle_nodes{state=~"unreachable|down"}))`, base, above(1, colorError)), 4, 4)
	g.add(stat("Alerts", "Firing alerts in all groups. The manager's page lists them.", "none", "max(binnacle_alerts_firing)", base, above(1, colorError)).
		link("Show the alerts", pageURL+"/alerts"), 4, 4)

	g.row("Traffic")
	g.add(series("Requests by outcome", "ok, client errors (4xx), errors (5xx, timeouts, transport failures) and requests over the fallback rate.", "reqps", true,
		query(perSecond(binnacle.RollupGroup, inGroup, "outcome"), "{{outcome}}")).byOutcome(), 8, 9)
	g.add(series("Error ratio", "Share of requests that failed.", "percentunit", false,
		query(share(binnacle.RollupGroup, "group"), "{{group_name}}")).warn(errorLevels()...), 8, 9)
	g.add(series("Latency", "Response time quantiles across all nodes.", "s", false,
		query(quantile("0.5", binnacle.RollupGroup, ""), "p50"),
		query(quantile("0.95", binnacle.RollupGroup, ""), "p95"),
		query(quantile("0.99", binnacle.RollupGroup, ""), "p99")).logScale(), 8, 9)
	g.add(heatmap("Latency distribution", "Distribution of request durations. Two bands suggest two kinds of requests, or one slow backend.", "s",
		rates(binnacle.RollupGroup, inGroup, ""), 0.0001, 10), 24, 9)

	g.add(series("Responses by status code", "Responses per second on managed nodes. 499 means that the client disconnected before the response."+joinsStatuses, "reqps", true,
		query(bySteps(steadyAnswers("{"+ofWorkers+"}", "http_response_status_code"), countedStatuses(binnacle.RollupNode, binnacle.RollupNodeIrregular, "")), "{{status}}")).byStatus(), 8, 9)
	g.add(series("Requests by revision", "How much of the traffic each revision serves.", "reqps", true,
		query(perSecond(binnacle.RollupGroup, inGroup, "group, revision"), "{{group_name}} {{revision_name}}")).
		opens("revision", "revision").overrideBy("byRegexp", "/^unmanaged /", "links", []DataLink{}), 8, 9)
	g.add(series("Data sent", "Bytes per second in response bodies.", "Bps", false,
		query(bySteps(steadyBytes(inGroup, "group"), native{sentBodies, inGroup}.sum("group", window)), "{{group_name}}")), 8, 9)

	g.row("Objectives")
	objective := func(title, description, unit, worst, metric string) Panel {
		p := series(title, description, unit, false, query(worst+" by (group, objective) ("+metric+inGroup+")", "{{group}} {{objective}}")).
			optional("Needs an @objective in the configuration.").link("Show the objectives", pageURL+"/objectives")
		p.FieldConfig.Defaults.Min, p.FieldConfig.Defaults.Custom["axisSoftMin"] = nil, 0 // A budget can be negative.
		return p
	}
	g.add(objective("Error budget left", "Share of each budget that is left in its whole window. Below zero, the objective is missed.", "percentunit",
		"min", "binnacle_objective_budget_left_ratio").lowestFirst(), 8, 9)
	g.add(objective("Burn rate", "How fast the last hour has spent each budget. At 1 it lasts exactly for its window, and 14.4 is a fast burn.", "none",
		"max", "binnacle_objective_burn_rate"), 8, 9)
	g.add(objective("Time without reports", "Time in each window for which no node has reported. It does not count as served.", "s",
		"min", "binnacle_objective_unreported_seconds"), 8, 9)

	g.row("Why requests fail")
	failedRequests.add(&g, "")
	failedCalls.add(&g, "")

	g.row("Endpoints")
	const route = "http_request_method, http_route"
	top := func(title, description, name, unit, expr string) Panel {
		return table(title, description, []column{{"http_request_method", "Method", ""}, {"http_route", "Endpoint", ""}, {"Value", name, unit}}, query("topk(10, "+expr+" >= 0)", "")).
			sortedBy(name).opens("endpoint", "Endpoint")
	}
	g.add(top("Busiest", "The ten endpoints with the most requests.", "Requests/s", "reqps", perSecond(binnacle.RollupEndpoint, inGroup, route)), 8, 9)
	g.add(top("Failing", "The ten endpoints with the highest share of failed requests.", "Errors", "percentunit", share(binnacle.RollupEndpoint, route)), 8, 9)
	g.add(top("Slowest", "The ten endpoints with the highest p99.", "p99", "s", quantile("0.99", binnacle.RollupEndpoint, route)), 8, 9)
	g.add(table("Responses by endpoint and status code", "The fifty most frequent responses of the managed nodes.",
		[]column{{"http_request_method", "Method", ""}, {"http_route", "Endpoint", ""}, {"http_response_status_code", "Status", ""}, {"Value", "Responses/s", "reqps"}},
		query("topk(50, "+answers("{"+ofWorkers+"}", route+", http_response_status_code")+" > 0)", "")).sortedBy("Responses/s").opens("endpoint", "Endpoint"), 16, 9)
	g.add(top("Largest", "The ten endpoints with the largest responses.", "Mean size", "bytes", meanSize("{"+ofWorkers+"}", route)), 8, 9)

	g.row("Nodes")
	g.add(series("Requests by node", "The lines overlap when the load is balanced.", "reqps", false,
		query(namedNodes(ofGateways(evenPerSecond(binnacle.RollupNode, inGroup, "instance"))), "{{node}}")).opens("node", "instance"), 8, 12)
	g.add(series("Error ratio by node", "If only one node has errors, check its network connections.", "percentunit", false,
		query(namedNodes(ofGateways(share(binnacle.RollupNode, "instance"))), "{{node}}")).warn(errorLevels()...).opens("node", "instance"), 8, 12)
	g.add(series("Latency p99 by node", "99th percentile of request duration on each node.", "s", false,
		query(namedNodes(ofGateways(quantile("0.99", binnacle.RollupNode, "instance"))), "{{node}}")).opens("node", "instance"), 8, 12)

	g.row("Backends")
	const backend = "server_address, server_port"
	g.add(topSeries("Calls by backend", "Calls per second that the nodes make.", "reqps",
		perSecond(binnacle.RollupBackend, inGroup, backend), backend, backendLegend).opens("backend", "server_address"), 8, 12)
	g.add(topSeries("Error ratio by backend", "Share of calls that failed, seen from all nodes.", "percentunit",
		share(binnacle.RollupBackend, backend), backend, backendLegend).warn(errorLevels()...).opens("backend", "server_address"), 8, 12)
	g.add(topSeries("Latency p99 by backend", "99th percentile of call duration.", "s",
		quantile("0.99", binnacle.RollupBackend, backend), backend, backendLegend).opens("backend", "server_address"), 8, 12)

	d := dashboard("fleet", "Fleet", "All gateways of the cluster, from the roll-ups that the manager writes.", g)
	d.Refresh = slowRefresh
	d.Templating.List = []Variable{groupVariable, pageVariable}
	return d
}
