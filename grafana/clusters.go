package grafana

import (
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// The queries of this file go straight to an engine with native histograms. They can use nothing
// that the manager adds to PromQL.
const (
	// tenantLabel is what Cortex and Mimir add to each series of a query for several tenants.
	tenantLabel = "__tenant_id__"
	byTenant    = " by (" + tenantLabel + ") "

	// reportTime is written by a cluster's leader every 15 s. Its label url is the address of the page.
	reportTime = "binnacle_cluster_report_timestamp_seconds"
	// silentAfter outlasts the reports that a change of leader skips.
	silentAfter = "[1m]"
	// lastReports does not depend on the dashboard's range, which a cluster's silence may outlast.
	lastReports = "max_over_time(" + reportTime + "[30d])"
	// inTransit is how long roll-ups may take to reach the engine.
	inTransit = "15s"

	clusterRequests = binnacle.RollupGroup + "{" + dialect.NoProxies + "}"
)

// Dashboard returns the dashboard that shows all clusters. It lists each of f.Tenants, also one
// of which the engine has nothing, and any other tenant of its data source that has reported.
func (f Federation) Dashboard() Dashboard {
	const legend = "{{" + tenantLabel + "}}"
	const hasGaps = " A line has a gap while the engine lacks the cluster's traffic."
	charts := clusterRatesOver(window)

	g := grid{interval: inTransit}
	g.add(clustersNow(f.Tenants, clusterRatesOver("[1m]")), 24, 7)
	g.add(series("Requests", "Requests per second, without those of proxies in front of other gateways."+hasGaps, "reqps", false, query(charts.requests, legend)), 8, 10)
	g.add(series("Failed", "Share of requests that a gateway or a backend could not serve, or only in part."+hasGaps, "percentunit", false,
		query(charts.failed, legend)).warn(errorLevels()...), 8, 10)
	g.add(series("Latency p99", "99th percentile of request duration."+hasGaps, "s", false, query(charts.p99, legend)).logScale(), 8, 10)
	g.add(clusterTotals(), 24, 7)

	d := dashboard("clusters", "Clusters", "Traffic, nodes and incidents of all clusters that write to one remote engine.", g)
	d.Refresh = slowRefresh
	d.Templating.List = []Variable{sourceVariable("datasource", "Data source", "prometheus", federationName, FederationUID)}
	// The menu of the other dashboards passes their data source on, which has only one cluster.
	d.Tags = []string{"binnacle-clusters"}
	d.Links = []Link{}
	d.Annotations.List = []Annotation{}
	return d
}

// clusterRates are the queries of the traffic by cluster.
type clusterRates struct{ requests, failed, p99 string }

// clusterRatesOver returns rates only for windows that the engine has in full. A plain rate would
// sink to 0 as a cluster falls silent. So the window ends a little earlier, and a sample must follow it.
func clusterRatesOver(over string) clusterRates {
	const isComplete = " and on (" + tenantLabel + ") present_over_time(" + clusterRequests + "[" + inTransit + "])"
	rate := func(selector string) string {
		return "sum" + byTenant + "(rate(" + selector + over + " offset " + inTransit + "))"
	}
	irregular := func(matchers ...string) string {
		return rate(binnacle.RollupNodeIrregular + selector(append(matchers, dialect.NoProxies)...))
	}
	failures := withoutVariables(failedRequests(irregular, tenantLabel))
	requests := "histogram_count(" + rate(clusterRequests) + ")"
	return clusterRates{
		requests: requests + isComplete,
		failed:   "clamp_max((" + failures + " or 0 * " + requests + ") / (" + requests + " > 0), 1)" + isComplete,
		p99:      "histogram_quantile(0.99, " + rate(clusterRequests) + ") >= 0" + isComplete,
	}
}

// clustersNow is a table with a row for each cluster. That of a silent cluster has no figures.
func clustersNow(tenants []string, rates clusterRates) Panel {
	state := "group" + byTenant + "(last_over_time(" + reportTime + silentAfter + ")) or 0 * group" + byTenant + "(" + lastReports + ")"
	for _, tenant := range tenants {
		state += fmt.Sprintf(` or label_replace(vector(0), %q, %q, "", "")`, tenantLabel, tenant)
	}
	current := func(selector string) Target {
		return query("sum"+byTenant+"(last_over_time("+selector+silentAfter+"))", "")
	}
	p := table("Clusters", "The last minute of each cluster. One that has not reported in that minute is silent, although its gateways may still serve. Nodes include stock gateways.",
		[]column{
			{tenantLabel, "Cluster", ""}, {"Value #A", "State", ""}, {"Value #B", "Last report", "dateTimeFromNow"},
			{"Value #C", "Open incidents", ""}, {"Value #D", "Critical", ""},
			{"Value #E", "Requests", "reqps"}, {"Value #F", "Failed", "percentunit"}, {"Value #G", "Latency p99", "s"},
			{"Value #H", "Nodes", ""}, {"Value #I", "Nodes lost", ""}, {"url", "Page", ""},
		},
		query(state, ""),
		// Each leader may name another address, and the newest counts.
		query("1000 * topk"+byTenant+"(1, max by ("+tenantLabel+", url) ("+lastReports+"))", ""),
		current("binnacle_cluster_open_incidents"),
		current(`binnacle_cluster_open_incidents{severity="critical"}`),
		query(rates.requests, ""),
		query(rates.failed, ""),
		query(rates.p99, ""),
		current(`binnacle_cluster_gateways{state=~"alive|suspect"}`),
		current(`binnacle_cluster_gateways{state=~"unreachable|down"}`))

	toPage := func(title, path string) []DataLink {
		return []DataLink{{Title: title, URL: "${__data.fields.Page:raw}" + path}}
	}
	words := map[string]any{"0": map[string]any{"text": "Silent"}, "1": map[string]any{"text": "Reporting"}}
	return p.hide("Page").
		override("Cluster", "links", toPage("Open the cluster's page", "/")).
		override("Open incidents", "links", toPage("Show the incidents", "/incidents")).
		override("Nodes", "links", toPage("Show the nodes", "/nodes")).
		override("State", "mappings", []any{map[string]any{"type": "value", "options": words}}).
		tint("State", colorError, "transparent").
		tint("Open incidents", "transparent", colorWarning).
		tint("Critical", "transparent", colorError).
		tint("Nodes lost", "transparent", colorError)
}

// tint colors the cells of a column of counts.
func (p Panel) tint(column, atZero, fromOne string) Panel {
	return p.override(column, "custom.cellOptions", map[string]any{"type": "color-background", "mode": "basic"}).
		override(column, "thresholds", Thresholds{Mode: "absolute", Steps: []Threshold{{Color: atZero}, above(1, fromOne)}})
}

// clusterTotals is a table of the counts in the dashboard's range, and of how much of that range they cover.
//
// It counts errors, which the roll-up by group has. The counters of failures rise at other times, so
// they would cover another range.
func clusterTotals() Panel {
	const clusterErrors = binnacle.RollupGroup + "{" + dialect.NoProxies + `,outcome="error"}`
	const reports = "sum" + byTenant + "(count_over_time(" + reportTime + "[$__range]))"
	return table("Totals", "The requests that the engine has of the whole time range. They may be too few if a cluster reported for only a part of that time."+
		" Errors are 5xx responses, timeouts and transport failures.",
		[]column{{tenantLabel, "Cluster", ""}, {"Value #A", "Requests", "locale"}, {"Value #B", "Errors", "locale"}, {"Value #C", "Time reported", "percent"}},
		query(riseInRange(clusterRequests), ""),
		query(riseInRange(clusterErrors)+" or 0 * "+reports, ""),
		query("clamp_max(round(100 * 15 * "+reports+" / $__range_s), 100)", ""))
}

// riseInRange returns how much the counts of some histograms rose in the dashboard's range, by cluster.
//
// PromQL's increase extrapolates, and so adds requests for each series that begins or ends, as all do
// with a revision or a leader. The difference of two samples is exact, and a new series begins at 0.
// The estimate remains for a series that was reset, and for one that paused at the start of the range,
// which shows in a difference above the estimate.
func riseInRange(selector string) string {
	samples := selector + "[$__range]"
	last := "histogram_count(last_over_time(" + samples + "))"
	before := "histogram_count(" + selector + " offset $__range)"
	estimate := "histogram_count(increase(" + samples + "))"
	exact := "(" + last + " - " + before + " or " + last + ") <= ceil(" + estimate + ") unless resets(" + samples + ") > 0"
	return "round(sum" + byTenant + "((" + exact + ") or " + estimate + "))"
}
