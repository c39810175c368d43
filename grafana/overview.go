package grafana

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// incidents has the newest summary of each open incident. The manager writes them every 15 s.
const incidents = "topk by (incident) (1, timestamp(binnacle_incident) > time() - 40) unless on (incident) binnacle_incident_ended == 1"

// overview is the first dashboard, and has no choices to make. Its tiles are totals, and its
// charts by group also show the proxies that totals leave out.
func overview() Dashboard {
	var g grid
	overviewTiles(&g)
	g.add(table("Incidents", "What is broken, since when, and why.", []column{{"severity", "Severity", ""}, groupColumn, {"summary", "Incident", ""}},
		query("count by (severity, group, summary) ("+incidents+")", "")).hide("Value").optional("The manager has reported none.").link("Show the incidents", pageURL+"/incidents").
		override("Severity", "custom.width", 100).override("Group", "custom.width", 150).override("Incident", "custom.wrapText", true), 24, 6)

	g.add(series("Requests by group", "Requests per second. Those of a proxy appear again in the groups behind it.", "reqps", false,
		query(groups.requests(window), groupLegend)), 8, 8)
	g.add(groups.shareChart("Failed by group", groups.failedShare(window)), 8, 8)
	g.add(series("Latency p99 by group", "99th percentile of request duration.", "s", false, query(groups.p99(window), groupLegend)).logScale(), 8, 8)

	g.row("Endpoints that fail or are slow")
	routes := endpoints.among(dialect.NoProxies)
	columns := slices.Concat(endpointColumns, []column{statusColumn, reasonColumn})
	totals := func(matchers ...string) string {
		return increases(routes.reasons, selector(append([]string{routes.matchers}, matchers...)...), labelsOf(columns))
	}
	g.add(routes.failureChart("Failed by endpoint").opens("endpoint", "http_route"), 8, 9)
	g.add(toEndpoint(mostFrequent("Failed requests by endpoint and status", "The status is the one that clients got.",
		failedRequests(totals, labelsOf(columns)), columns...)), 8, 9)
	g.add(routes.latencyChart("Latency p99 by endpoint").opens("endpoint", "http_route"), 8, 9)

	g.row("Backends that fail or are slow")
	columns = slices.Concat(backendColumns, []column{statusColumn})
	g.add(backends.failureChart("Failed by backend").opens("backend", "server_address"), 8, 9)
	g.add(toBackend(mostFrequent("Error statuses by backend", "Calls that got a status from 400 on, or no response.",
		increases(binnacle.RollupErrorStatuses, "", labelsOf(columns)), columns...)).reads("0", noAnswer), 8, 9)
	g.add(backends.latencyChart("Latency p99 by backend").opens("backend", "server_address"), 8, 9)

	g.fold("Revisions, on managed nodes")
	g.add(table("Running revisions", "The nodes that serve requests with each revision now. Revision 0 is a node's own file.",
		[]column{groupColumn, {"revision", "Revision", ""}, {"Value", "Nodes", ""}},
		query("count by (group, revision) ("+perSecond(binnacle.RollupNode, selector(isManaged), "instance, group, revision")+" > 0)", "")).
		optional("No managed node reports traffic.").opens("revision", "Revision"), 24, 7)

	d := dashboard("overview", "Overview", "Whether clients are harmed, and the traffic of all gateways. Start here.", g)
	d.Refresh = "30s" // Its charts read each endpoint and backend.
	d.Templating.List = trafficVariables()
	d.Links = append(d.Links, Link{Title: "Open Binnacle's page", Type: "link", URL: pageURL + "/", Icon: "external link", Tags: []string{}, TargetBlank: true})
	return d
}

func overviewTiles(g *grid) {
	const noProxies = " Proxies in front of other gateways are left out."
	const showRequests = "Show these requests"
	calm, none := Threshold{Color: colorOK}, Threshold{Color: colorLimited}
	total := groups.among(dialect.NoProxies).inTotal()
	irregular := func(matchers string) string { return rates(total.reasons, selector(total.matchers, matchers), "") }
	orZero := " or 0 * " + total.requests(window)
	successes := perSecond(total.durations, selector(total.matchers, `outcome="ok"`), "")
	partial := irregular(hasReason + "," + statusLabel + `=~"[123].."`)

	g.add(stat("Open incidents", "Incidents that harm clients now, in all groups.", "none",
		"count("+incidents+") or 0 * count(binnacle_page_info)", calm, above(1, colorError)).link("Show the incidents", pageURL+"/incidents"), 3, 4)
	g.add(stat("Served", "Requests per second that got a whole response."+noProxies, "reqps",
		"clamp_min(("+successes+" or vector(0)) - ("+partial+" or vector(0)), 0)", none, above(1e-9, colorOK)), 4, 4)
	g.add(stat("Client errors and rejections", meaningOfRefused+noProxies, "reqps",
		total.refusals()+orZero, none, above(1e-9, colorClientError)).link(showRequests, pageURL+"/requests?result=client_error,rejected"), 4, 4)
	g.add(stat("Failed", "Requests per second."+meaningOfFailed+noProxies, "reqps",
		total.failures(window)+orZero, none, above(1e-9, colorError)).link(showRequests, pageURL+"/requests?result=failed"), 4, 4)
	g.add(stat("Latency p99", "99th percentile of request duration."+noProxies, "s", total.p99(window)), 3, 4)
	g.add(servingNodes(selector(total.matchers)).link("Show the nodes", pageURL+"/nodes"), 3, 4)
	g.add(lostNodes(), 3, 4)
}

func lostNodes() Panel {
	return stat("Nodes lost", "Nodes and unmanaged gateways of all groups that are unreachable or down.", "none",
		"max(binnacle_gateways_lost)", Threshold{Color: colorOK}, above(1, colorError)).link("Show the nodes", pageURL+"/nodes")
}

func servingNodes(matchers string) Panel {
	return stat("Serving nodes", "Nodes and unmanaged gateways whose telemetry shows traffic now.", "none",
		"count("+ofGateways(perSecond(binnacle.RollupNode, matchers, "instance"))+" > 0) or vector(0)", Threshold{Color: colorError}, above(1, colorOK))
}
