package grafana

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// overview is the first dashboard. It has no choices to make, and fits one screen. Its tiles are
// totals, and its charts by group also show the proxies that totals leave out.
func overview() Dashboard {
	const total = "{" + dialect.NoProxies + "}"
	const noProxies = " Proxies in front of other gateways are left out."
	// The manager writes these every 15 s, and the summary of an incident changes.
	const incidents = "topk by (incident) (1, timestamp(binnacle_incident) > time() - 40)"
	const showRequests = "Show these requests"
	var g grid
	calm, none := Threshold{Color: colorOK}, Threshold{Color: colorLimited}
	rejected := `binnacle_reason=~"` + reasonsOf(reason.Rejected) + `"`
	failed := failedReasons()
	orZero, byGroup := " or 0 * "+perSecond(binnacle.RollupGroup, total, ""), perSecond(binnacle.RollupGroup, "", "group")

	g.add(stat("Open incidents", "Incidents that harm clients now, in all groups.", "none",
		"count("+incidents+") or 0 * count(binnacle_page_info)", calm, above(1, colorError)).link("Show the incidents", pageURL+"/incidents"), 4, 4)
	g.add(stat("Served", "Requests per second that got a whole response."+noProxies, "reqps",
		"clamp_min(("+perSecond(binnacle.RollupGroup, "{"+dialect.NoProxies+`,outcome="ok"}`, "")+" or vector(0)) - ("+
			irregular(dialect.NoProxies+`,binnacle_reason!="",http_response_status_code=~"[123].."`, "")+" or vector(0)), 0)", none, above(1e-9, colorOK)), 4, 4)
	g.add(stat("Rejected", "Requests per second that a gateway refused on purpose."+noProxies, "reqps",
		irregular(dialect.NoProxies+","+rejected, "")+orZero, none, above(1e-9, colorClientError)).link(showRequests, pageURL+"/requests?kind=rejected"), 4, 4)
	g.add(stat("Failed", "Requests per second that a gateway or a backend could not serve, or only in part."+noProxies, "reqps",
		irregular(dialect.NoProxies+","+failed, "")+orZero, none, above(1e-9, colorError)).link(showRequests, pageURL+"/requests?kind=failed"), 4, 4)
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
		query(byGroup, "{{group_name}}")), 8, 10)
	g.add(series("Failed by group", "Share of requests that failed.", "percentunit", false,
		query("clamp_max(("+irregular(failed, "group")+" or 0 * "+byGroup+") / "+byGroup+", 1)", "{{group_name}}")).warn(errorLevels()...), 8, 10)
	g.add(series("Latency p99 by group", "99th percentile of request duration.", "s", false,
		query(quantileOf("0.99", binnacle.RollupGroup, "", "group"), "{{group_name}}")).logScale(), 8, 10)

	d := dashboard("overview", "Overview", "Whether clients are harmed, and the traffic of all gateways. Start here.", g)
	d.Templating.List = []Variable{pageVariable}
	d.Links = append(d.Links, Link{Title: "Open Binnacle's page", Type: "link", URL: pageURL + "/", Icon: "external link", Tags: []string{}, TargetBlank: true})
	return d
}

// irregular counts irregular responses per second.
func irregular(matchers, by string) string {
	return rates(binnacle.RollupNodeIrregular, "{"+matchers+"}", by)
}

// failedReasons matches the irregular responses that count as failed, also those with the reasons of newer nodes.
func failedReasons() string {
	return `binnacle_reason!="",binnacle_reason!~"` + reasonsOf(reason.Rejected, reason.Abandoned) + `"`
}

// reasonsOf returns a regular expression for the reasons of some kinds.
func reasonsOf(kinds ...reason.Kind) string {
	var names []string
	for _, d := range reason.All {
		if slices.Contains(kinds, d.Kind) {
			names = append(names, string(d.Reason))
		}
	}
	return strings.Join(names, "|")
}

func servingNodes(matchers string) Panel {
	return stat("Serving nodes", "Nodes and unmanaged gateways whose telemetry shows traffic now.", "none",
		"count("+ofGateways(perSecond(binnacle.RollupNode, matchers, "instance"))+" > 0) or vector(0)", Threshold{Color: colorError}, above(1, colorOK))
}
