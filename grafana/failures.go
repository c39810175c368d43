package grafana

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A failureCounter is one of the two counters of reasons.
type failureCounter struct {
	metric, title, subject string
	columns                []column // that name the subject
}

var (
	failedRequests = failureCounter{reason.SeriesRequests, "Failed requests", "endpoint", endpointColumns}
	failedCalls    = failureCounter{reason.SeriesCalls, "Failed calls", "backend", []column{{"backend", "Backend", ""}}}
)

// requestParameters are the parameters of the page's search, by the label that fills them.
var requestParameters = map[string]string{
	"group": "group", reason.Label: "reason", "http_request_method": "method", "http_route": "route", "backend": "backend", "instance": "node",
}

// add adds a chart of the reasons and a table of where they occur. more narrows both down, and
// the table gets the extra columns.
func (c failureCounter) add(g *grid, more string, extra ...column) {
	const none = "No failures"
	const description = "Requests that managed nodes did not serve in full, including intentional rejections. Click to see the requests."
	selector := c.metric + "{" + ofWorkers + more + "}"

	rates := steady(reason.Label, func(by string) string { return "sum by (" + by + ") (rate(" + selector + window + "))" })
	chart := series(c.title+" by reason", description, "reqps", true, query(rates+" > 0", "{{"+reason.Label+"}}")).optional(none)
	g.add(chart.findsRequests(column{key: reason.Label}), 8, 9)

	columns := slices.Concat([]column{{"group", "Group", ""}, {reason.Label, "Reason", ""}}, c.columns, extra)
	by, increases := labelsOf(columns), "increase("+selector+wholeRange+")"
	if c.subject == "backend" { // The inner sum is the form that the manager has a fast path for.
		increases = withBackendID("sum by (" + strings.Replace(by, "backend", labelsOf(backendColumns), 1) + ") (" + increases + ")")
	}
	list := table(c.title+" by "+c.subject+" and reason", "The 50 most frequent in the time range. "+description,
		append(columns[:len(columns):len(columns)], column{"Value", "Total", "short"}),
		query("topk(50, round(sum by ("+by+") ("+increases+")) > 0)", ""))
	g.add(list.sortedBy("Total").optional(none).findsRequests(columns...), 16, 9)
}

// withBackendID adds the label backend, as binnacle.MakeBackendID writes it.
func withBackendID(expr string) string {
	joined := `label_join(` + expr + `, "backend", " ", "server_address", "server_port")`
	for _, form := range [][2]string{{`(.*) 0?`, "$1"}, {`(.*:.*) (.+)`, "[$1]:$2"}, {`(.*) (.+)`, "$1:$2"}} {
		joined = `label_replace(` + joined + `, "backend", "` + form[1] + `", "backend", "` + form[0] + `")`
	}
	return joined
}

// findsRequests has a click search the manager's page for the requests behind a value.
func (p Panel) findsRequests(columns ...column) Panel {
	var conditions []string
	for _, c := range columns {
		conditions = append(conditions, requestParameters[c.key]+"="+p.clicked(c.key, c.title))
	}
	return p.link("Show these requests", pageURL+"/requests?"+strings.Join(conditions, "&")+"&since=${__from:date:iso}&until=${__to:date:iso}")
}
