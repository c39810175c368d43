package grafana

// traceLink opens an exemplar's trace on the dashboard below.
const traceLink = "/d/binnacle-trace?var-trace=${__value.raw}"

// trace shows one trace. Exemplars link here because viewers have no Explore, and
// because Grafana's own exemplar link sends a query type that its Jaeger source ignores.
func trace() Dashboard {
	var g grid
	source := Source{Type: "jaeger", UID: TracesUID}
	g.add(Panel{
		Type: "traces", Title: "Trace", Description: "Click a dot on \"Slow requests and their traces\", or paste a trace ID above.",
		Datasource: &source, Targets: []Target{{RefID: "A", Datasource: source, Query: "$trace"}},
	}, 24, 22)
	d := dashboard("trace", "Trace", "One request, span by span.", g)
	d.Refresh, d.Annotations.List = "", []Annotation{}
	d.Templating.List = []Variable{{Name: "trace", Label: "Trace ID", Type: "textbox", Current: map[string]any{"text": "", "value": ""}}}
	return d
}
