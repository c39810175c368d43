package grafana

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Parts of queries. All of them read roll-ups: a few series for a whole fleet,
// and the only ones in which exponential and explicit buckets add up.
const (
	ofGroup = `group=~"$group"`
	inGroup = "{" + ofGroup + "}"
	window  = `[$__rate_interval]`

	statusLabel = "http_response_status_code"
	hasReason   = reason.Label + `!=""`
	// isManaged matches the roll-ups of managed nodes.
	isManaged = `revision!=""`

	// ofWorkers matches what the gateways of managed nodes send. Their job is whatever
	// service_name the configuration gives them.
	ofWorkers = `group=~"$group",group!="",job!="binnacle-agent"`

	// responseBytes counts the bodies of their answers by endpoint.
	responseBytes = "binnacle_gateway_response_size_bytes_total"
	// sentBodies has the sizes of those bodies, in one series for each worker.
	sentBodies = "binnacle_gateway_server_body_size_bytes"
	// serverDuration is what managed nodes send: many series, and exemplars.
	serverDuration = "http_server_request_duration_seconds"
	clientDuration = "http_client_request_duration_seconds"
)

// even has the roll-ups to draw in place of those that are written at once, for gates.
var even = map[string]string{
	binnacle.RollupNode:        binnacle.RollupNodeEven,
	binnacle.RollupEndpoint:    binnacle.RollupEndpointEven,
	binnacle.RollupNodeBackend: binnacle.RollupNodeBackendEven,
}

// atShortSteps follows a query of an even roll-up. From a step of two minutes on, the other roll-up draws
// the same line from fewer samples, and the manager skips the even one.
const atShortSteps = " and on () vector($__interval_ms) < 120000"

// selector joins lists of matchers, which may be empty.
func selector(matchers ...string) string {
	joined := strings.Join(slices.DeleteFunc(matchers, func(m string) bool { return m == "" }), ",")
	if joined == "" {
		return ""
	}
	return "{" + joined + "}"
}

// sumOf adds up the rates or increases of some samples. That is the form that the manager has a fast path for.
func sumOf(function, samples, by string) string {
	if by != "" {
		by = " by (" + by + ") "
	}
	return "sum" + by + "(" + function + "(" + samples + "))"
}

// rates adds up the rates of a metric at each step, and increases its increases in the whole range.
func rates(metric, matchers, by string) string { return sumOf("rate", metric+matchers+window, by) }

func increases(metric, matchers, by string) string {
	return sumOf("increase", metric+matchers+wholeRange, by)
}

// perSecond counts the observations of a histogram per second.
func perSecond(metric, matchers, by string) string { return native{metric, matchers}.count(by, window) }

// evenPerSecond is perSecond for a chart of a roll-up that has an even one. The other roll-up dips when a
// revision begins or ends, so it only draws what the even one lacks, as data of old versions does.
// Shares and quantiles do not show such a dip, and read the other roll-up alone.
func evenPerSecond(metric, matchers, by string) string {
	if even[metric] == "" { // It is even itself.
		return perSecond(metric, matchers, by)
	}
	return "(" + perSecond(even[metric], matchers, by) + atShortSteps + " or " + perSecond(metric, matchers, by) + ")"
}

// shareOf is the part that failed of all; 0 where none has.
func shareOf(metric, failed, all, by string) string {
	requests := perSecond(metric, all, by)
	return "(" + perSecond(metric, failed, by) + " or " + requests + " * 0) / " + requests
}

// ofGateways drops other services from a result by instance. They have roll-ups by node too.
func ofGateways(expr string) string {
	return "(" + expr + " unless on (instance) binnacle_service_info == 1)"
}

// gatewayRates is rates for the roll-up by node, without other services.
func gatewayRates(matchers string) string {
	return "sum" + ofGateways(rates(binnacle.RollupNode, matchers, "instance"))
}

// named adds the label node, the name of what instance is the id of; the id itself
// where no name is known.
func named(expr string) string { return namedAmong(expr, expr) }

// namedNodes is named for the roll-ups. It does not repeat expr, which may be one of many pairs.
func namedNodes(expr string) string {
	return namedAmong(expr, perSecond(binnacle.RollupNodeEven, inGroup, "instance"))
}

// namedInRange is namedNodes for a table of the whole range, which also has the nodes that are gone.
func namedInRange(expr string) string {
	return namedAmong(expr, nodes.among(ofGroup).requests(wholeRange))
}

// namedAmong is named. all has a series for each instance.
func namedAmong(expr, all string) string {
	ids := "label_replace(group by (instance) (" + all + `), "node", "$1", "instance", "(.*)")`
	return "(" + expr + ") * on (instance) group_left (node) (topk by (instance) (1, binnacle_node_info) or on (instance) " + ids + ")"
}

func quantile(q, metric, by string) string { return quantileOf(q, metric, inGroup, by) }

// quantileOf is quantile over chosen series.
func quantileOf(q, metric, matchers, by string) string {
	return native{metric, matchers}.quantile(q, by, window)
}

func above(v float64, color string) Threshold { return Threshold{Color: color, Value: &v} }

// errorLevels mark an error ratio that needs a look, and one that needs it now.
func errorLevels() []Threshold {
	return []Threshold{above(0.01, colorWarning), above(0.05, colorError)}
}

// groupVariable chooses groups; every dashboard over roll-ups has it. All leaves out the
// groups of proxies, which alone have a colon, so that no sum counts a request twice.
var groupVariable = func() Variable {
	v := everyGroupVariable
	// This is ASCII without the colon. [^:] would take Prometheus milliseconds to parse in each
	// selector, because it checks the case of every letter in Unicode.
	v.AllValue = "[ -9;-~]*"
	return v
}()

// everyGroupVariable is for calls to backends, which no two groups share.
var everyGroupVariable = choice("group", "Group", "label_values("+binnacle.RollupGroup+", group)")

// sourceVariable chooses among the data sources of a type. It opens with the provisioned one.
func sourceVariable(name, label, kind, source, uid string) Variable {
	return Variable{Name: name, Label: label, Type: "datasource", Query: kind, Refresh: 1, Current: map[string]any{"text": source, "value": uid}}
}

// choice is a variable that allows several values and all.
func choice(name, label, query string) Variable {
	return Variable{
		Name: name, Label: label, Type: "query", Datasource: metricsSource, Query: query,
		Refresh: 2, Multi: true, IncludeAll: true, AllValue: ".*", Sort: 1,
		Current: map[string]any{"text": "All", "value": "$__all"},
	}
}

// nodeVariable chooses nodes by their names.
var nodeVariable = func() Variable {
	v := choice("node", "Node", "query_result"+ofGateways(`binnacle_node_info{group=~"$group"}`))
	v.Regex = `/instance="(?<value>[^"]+)".*node="(?<text>[^"]+)"/`
	return v
}()

// changes marks events of some kinds, each at its own time and with its own text. Its range
// covers the whole step, so that none is missed.
func changes(name, kinds, color string) Annotation {
	return Annotation{
		Name: name, Datasource: metricsSource, Enable: true, IconColor: color, Step: "15s", UseValueForTime: true,
		Expr:      `last_over_time(binnacle_event_timestamp_seconds{kind=~"` + kinds + `"}` + window + `) * 1000`,
		TitleText: "{{kind}}", TextFormat: "{{text}}", TagKeys: "kind,group",
	}
}

// slowRefresh is the refresh of the dashboards that read each endpoint or pair. It is the step of their coarse charts.
const slowRefresh = "1m"

// dashboard frames panels with what all dashboards share: the crosshair, the
// refresh, and lines where something changed.
func dashboard(name, title, description string, g grid) Dashboard {
	return Dashboard{
		UID: "binnacle-" + name, Title: "Binnacle / " + title, Tags: []string{"binnacle"}, Timezone: "browser",
		Description: description, SchemaVersion: 39, Version: 1, Refresh: "10s", Editable: true, GraphTooltip: 1,
		Time:       TimeRange{From: "now-1h", To: "now"},
		Templating: Templating{List: []Variable{}},
		Links:      []Link{{Title: "Binnacle", Type: "dashboards", Tags: []string{"binnacle"}, AsDropdown: true, KeepTime: true, IncludeVars: true}},
		Annotations: Annotations{List: []Annotation{
			changes("Incidents", "incident.started", colorError),
			changes("Ends of incidents", "incident.ended", colorLimited),
			changes("Rollouts", "rollout.(started|completed|superseded)|deploy.(started|restarted)", "purple"),
			changes("Deploys of backends", "backend.deployed", "orange"),
			changes("Failures", "rollout.(failed|aborted)|deploy.failed|node.(unreachable|down|out_of_memory)|license.expired", colorError),
			changes("Membership", "node.(joined|alive|left|restarted|drained|undrained|revoked)", "blue"),
			changes("License", "license.(installed|refused|warning)", colorWarning),
			changes("Manager", "manager.*|state.*", "green"),
		}},
		Panels: g.panels,
	}
}
