package grafana

// traceLink opens an exemplar's trace on the dashboard below.
const traceLink = "/d/binnacle-trace?var-trace=${__value.raw}"

// traces lists traces. Dashboards link to it, and not to trace, which fails without a trace ID.
func traces() Dashboard {
	var g grid
	g.add(traceList(), 24, 22)
	return traceDashboard("traces", "Traces", "Requests that were traced.", g)
}

// trace shows one trace below that list. Exemplars link here because viewers have no Explore, and
// because Grafana's own exemplar link sends a query type that its Jaeger source ignores.
func trace() Dashboard {
	var g grid
	g.add(traceList(), 24, 8)
	g.add(Panel{
		Type: "traces", Title: "Trace", Description: "The trace with the ID entered above. Requires Grafana 12.4 or later.",
		Datasource: &tracesSource, Targets: []Target{{RefID: "A", Datasource: tracesSource, Query: "$trace"}},
	}, 24, 22)
	d := traceDashboard("trace", "Trace", "One request, span by span.", g)
	d.Tags, d.Templating.List = []string{}, append(d.Templating.List, textbox("trace", "Trace ID"))
	return d
}

var tracesSource = Source{Type: "jaeger", UID: "${traces}"}

func traceDashboard(name, title, description string, g grid) Dashboard {
	d := dashboard(name, title, description, g)
	d.Refresh, d.Annotations.List = "", []Annotation{}
	// Grafana's Jaeger source cannot fill a variable, so the services come from metrics.
	service := choice("gateway", "Service", `label_values({__name__=~"(http_server_duration|`+serverDuration+`)(_count)?",job!="binnacle-manager"}, job)`)
	service.Multi, service.IncludeAll, service.Current = false, false, textbox("", "").Current
	d.Templating.List = []Variable{sourceVariable("traces", "Traces from", "jaeger", "Binnacle traces", TracesUID), service, textbox("slower", "Slower than"), textbox("tags", "Tags"), pageVariable}
	return d
}

func traceList() Panel {
	link := traceLink + "&${datasource:queryparam}&${traces:queryparam}&${gateway:queryparam}&${slower:queryparam}&${tags:queryparam}&${__url_time_range}"
	return Panel{
		Type: "table", Title: "Traces", Datasource: &tracesSource,
		Description: "The newest 50. Narrow them above by a duration such as 500ms, or by tags such as binnacle.reason=dns or http.route=/orders.",
		Targets:     []Target{{RefID: "A", Datasource: tracesSource, QueryType: "search", Service: "$gateway", MinDuration: "$slower", Tags: "$tags", Limit: 50}},
		Options:     map[string]any{"showHeader": true, "cellHeight": "sm", "frameIndex": 0},
	}.override("traceID", "links", []DataLink{{Title: "Open it in Binnacle", URL: pageURL + "/traces/${__value.raw}"}, {Title: "Open it in Grafana", URL: link}})
}

func textbox(name, label string) Variable {
	return Variable{Name: name, Label: label, Type: "textbox", Current: map[string]any{"text": "", "value": ""}}
}
