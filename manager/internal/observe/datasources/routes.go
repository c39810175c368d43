// Package datasources serves what Grafana and similar clients read: the Prometheus API, the Jaeger
// API and the dashboards. The stores answer the queries, and this package limits what each caller
// sees.
package datasources

import (
	"log/slog"
	"net/http"

	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/replication"
)

// API serves the query APIs of other projects.
type API struct {
	Metrics     *metrics.Store
	TraceAPI    http.Handler
	TraceStore  jaegerapi.Store
	Replication *replication.Replicator // nil answers all queries here
	// HasLeftEmptyGroup is that of package senders.
	HasLeftEmptyGroup func() bool
	Log               *slog.Logger
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	promAPI, traceAPI := a.withWarnings(a.Metrics.Handler(promPrefix)), hidingConsumers(a.TraceAPI)
	if r := a.Replication; r != nil {
		promAPI, traceAPI = r.Queries(replication.Metrics, promAPI), r.Queries(replication.Traces, traceAPI)
	}
	traceAPI = a.selectingGateways(a.scopedTraces(traceAPI))
	prom := feature.Plain(shared(promAPI))
	promPath := spec.Path("path", spec.Text, "A path of the Prometheus HTTP API, such as query or query_range.")
	return feature.Feature{Name: "datasources", Routes: []feature.Route{{
		Pattern: "GET /grafana/", Role: access.Viewer,
		ID: "getGrafanaFile", Tag: "integrations", Summary: "Download dashboards and provisioning files", Command: "grafana export DIR",
		Params:  []spec.Param{spec.Path("path", spec.Text, "The path of a file or a folder.")},
		Handler: feature.Handler{Serve: feature.Plain(grafanaFiles()), Responses: spec.Foreign},
	}, {
		Pattern: "GET /prometheus/api/v1/", Role: access.Viewer,
		ID: "getPrometheus", Tag: "integrations", Summary: "Call the Prometheus HTTP API", Command: "query PROMQL",
		Params:  []spec.Param{promPath},
		Handler: feature.Handler{Serve: prom, Responses: spec.Foreign},
	}, {
		Pattern: "POST /prometheus/api/v1/", Role: access.Viewer,
		ReadOnly: true,
		ID:       "postPrometheus", Tag: "integrations", Summary: "Call the Prometheus HTTP API with the parameters in a form", Command: "query PROMQL",
		Params:  []spec.Param{promPath},
		Handler: feature.Handler{Serve: prom, Body: spec.Form, Responses: spec.Foreign},
	}, {
		Pattern: "GET /jaeger/api/", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "getJaeger", Tag: "integrations", Summary: "Call the Jaeger query API, including `v3/`", Command: "traces",
		Details: "A search at `traces` also takes `environment`, which may be repeated, and `group`. A `-` stands for none.",
		Params:  []spec.Param{spec.Path("path", spec.Text, "A path of the Jaeger query API, such as services or traces.")},
		Handler: feature.Handler{Serve: feature.Plain(http.StripPrefix("/jaeger", traceAPI)), Responses: spec.Foreign},
	}, {
		Pattern: "GET /api/traces", Role: access.Operator, Right: access.RightTracesRead, Scope: feature.AnyGroup,
		ID: "searchJaeger", Tag: "integrations", Summary: "Search traces, for Grafana versions that drop the path of the data source's URL", Command: spec.NoCommand,
		Handler: feature.Handler{Serve: feature.Plain(traceAPI), Responses: spec.Foreign},
	}}}
}

// promPrefix is where the Prometheus HTTP API is mounted.
const promPrefix = "/prometheus/api/v1"

// grafanaFiles serves dashboards and provisioning files, with a listing of each
// folder.
func grafanaFiles() http.Handler {
	return http.StripPrefix("/grafana/", http.FileServerFS(grafana.Files))
}

// shared gives each person and each machine a fair share of the places for PromQL.
// Callers without a token are told apart by their address.
func shared(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := feature.Caller(r.Context()); p.Name != "anonymous" {
			r = r.WithContext(metrics.WithCaller(r.Context(), p.Name))
		}
		h.ServeHTTP(w, r)
	})
}
