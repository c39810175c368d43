package grafana

// traceLink opens an exemplar's trace on the dashboard below.
const traceLink = "/d/binnacle-trace?var-trace=${__value.raw}"

// trace lists traces and shows one. Exemplars link here because viewers have no Explore, and
// because Grafana's own exemplar link sends a query type that its Jaeger source ignores.
func trace() Dashboard {
	var g grid
	source := Source{Type: "jaeger", UID: TracesUID}
	g.add(traceList(source), 24, 8)
	g.add(Panel{
		Type: "traces", Title: "Trace", Description: "Click a trace in the list or a dot on \"Slow requests and their traces\", or paste a trace ID above.",
		Datasource: &source, Targets: []Target{{RefID: "A", Datasource: source, Query: "$trace"}},
	}, 24, 22)
	d := dashboard("trace", "Trace", "One request, span by span.", g)
	d.Refresh, d.Annotations.List = "", []Annotation{}
	// Grafana's Jaeger source cannot fill a variable, so the services come from metrics.
	service := choice("gateway", "Service", `label_values({__name__=~"(http_server_duration|`+serverDuration+`)(_count)?",job!="binnacle-manager"}, job)`)
	service.Multi, service.IncludeAll, service.Current = false, false, textbox("", "").Current
	d.Templating.List = []Variable{service, textbox("slower", "Slower than"), textbox("tags", "Tags"), textbox("trace", "Trace ID")}
	return d
}

func traceList(source Source) Panel {
	link := traceLink + "&${gateway:queryparam}&${slower:queryparam}&${tags:queryparam}&${__url_time_range}"
	return Panel{
		Type: "table", Title: "Traces", Datasource: &source,
		Description: "The newest 50. Narrow them above by a duration such as 500ms, or by tags such as error=true or http.route=/orders.",
		Targets:     []Target{{RefID: "A", Datasource: source, QueryType: "search", Service: "$gateway", MinDuration: "$slower", Tags: "$tags", Limit: 50}},
		Options:     map[string]any{"showHeader": true, "cellHeight": "sm", "frameIndex": 0},
	}.override("traceID", "links", []DataLink{{Title: "Show the trace", URL: link}})
}

func textbox(name, label string) Variable {
	return Variable{Name: name, Label: label, Type: "textbox", Current: map[string]any{"text": "", "value": ""}}
}
