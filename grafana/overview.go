package grafana

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// overview is the first dashboard. It has no choices to make, and fits one screen. Its tiles are
// totals, and its charts by group also show the proxies that totals leave out.
func overview() Dashboard {
	const total, totalErrors = "{" + dialect.NoProxies + "}", "{" + dialect.NoProxies + `,outcome="error"}`
	const noProxies = " Proxies in front of other gateways are left out."
	// The manager writes these every 15 s, and the summary of an incident changes.
	const incidents = "topk by (incident) (1, timestamp(binnacle_incident) > time() - 40)"
	var g grid
	calm := Threshold{Color: colorOK}

	g.add(stat("Open incidents", "Incidents that harm clients now, in all groups.", "none",
		"count("+incidents+") or 0 * count(binnacle_page_info)", calm, above(1, colorError)).link("Show the incidents", pageURL+"/incidents"), 4, 4)
	g.add(stat("Not served in full", "Requests per second that failed, were rejected, or lacked a part."+noProxies, "reqps",
		"sum(rate("+binnacle.RollupNodeIrregular+"{"+dialect.NoProxies+`,binnacle_reason!=""}`+window+")) or 0 * "+perSecond(binnacle.RollupGroup, total, "")).
		link("Show these requests", pageURL+"/requests?failed=true"), 4, 4)
	g.add(requestRate(perSecond(binnacle.RollupGroup, total, "")), 4, 4)
	g.add(stat("Errors", "Share of requests that ended in a 5xx response, a timeout or a transport failure."+noProxies, "percentunit",
		shareOf(binnacle.RollupGroup, totalErrors, total, ""), append([]Threshold{calm}, errorLevels()...)...), 4, 4)
	g.add(stat("Latency p99", "99th percentile of request duration."+noProxies, "s", quantileOf("0.99", binnacle.RollupGroup, total, "")), 4, 4)
	g.add(servingNodes(total).link("Show the nodes", pageURL+"/nodes"), 4, 4)

	g.add(table("Incidents", "What is broken now, and why.", []column{{"severity", "Severity", ""}, {"group", "Group", ""}, {"summary", "Incident", ""}},
		query("count by (severity, group, summary) ("+incidents+")", "")).hide("Value").optional("No open incident").link("Show the incidents", pageURL+"/incidents").
		override("Severity", "custom.width", 100).override("Group", "custom.width", 150), 16, 7)
	g.add(table("Running revisions", "The nodes that serve requests with each revision. Revision 0 is a node's own file.",
		[]column{{"group", "Group", ""}, {"revision", "Revision", ""}, {"Value", "Nodes", ""}},
		query("count by (group, revision) (histogram_count(sum by (instance, group, revision) (rate("+binnacle.RollupNode+`{revision!=""}`+window+"))) > 0)", "")).
		optional("No managed node serves").opens("revision", "Revision"), 8, 7)

	g.add(series("Requests by group", "Requests per second. Those of a proxy appear again in the groups behind it.", "reqps", false,
		query(perSecond(binnacle.RollupGroup, "", "group"), "{{group_name}}")), 8, 10)
	g.add(series("Error ratio by group", "Share of requests that failed.", "percentunit", false,
		query(shareOf(binnacle.RollupGroup, `{outcome="error"}`, "", "group"), "{{group_name}}")).warn(errorLevels()...), 8, 10)
	g.add(series("Latency p99 by group", "99th percentile of request duration.", "s", false,
		query(quantileOf("0.99", binnacle.RollupGroup, "", "group"), "{{group_name}}")).logScale(), 8, 10)

	d := dashboard("overview", "Overview", "Whether clients are harmed, and the traffic of all gateways. Start here.", g)
	d.Templating.List = []Variable{pageVariable}
	d.Links = append(d.Links, Link{Title: "Open Binnacle's page", Type: "link", URL: pageURL + "/", Icon: "external link", Tags: []string{}, TargetBlank: true})
	return d
}

func servingNodes(matchers string) Panel {
	return stat("Serving nodes", "Nodes and unmanaged gateways whose telemetry shows traffic now.", "none",
		"count("+ofGateways(perSecond(binnacle.RollupNode, matchers, "instance"))+" > 0) or vector(0)", Threshold{Color: colorError}, above(1, colorOK))
}
