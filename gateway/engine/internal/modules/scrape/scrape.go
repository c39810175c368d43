// Package scrape is the module of exporters.prometheus in telemetry/opentelemetry. It measures
// requests by the names, labels and buckets of KrakenD, and serves them at the exporter's port.
// The gateway's own metrics have other buckets and stages, so they cannot be converted.
package scrape

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Module is the row of the table. Module otel describes the block.
var Module = module.Module{
	Setup: func(env *module.Env) { exporterOf(env) },
	Steps: []module.Step{
		{Phase: module.Export, Server: measureServer},
		{Phase: module.Count, Filter: enter},
		{Phase: module.TraceProxy, Proxy: measureProxy},
		{Phase: module.TraceBackend, Backend: measureBackend},
		{Phase: module.Measure, Transport: measureCalls},
	},
}

var name = otel.Module.Namespaces[0].Name

type attributes []struct{ Key, Value string }

// layers are those of the service, or the whole block of an endpoint or a backend.
type layers struct {
	Global, Proxy struct {
		Disabled   bool       `json:"disable_metrics"`
		Convention string     `json:"semantic_convention"`
		Static     attributes `json:"metrics_static_attributes"`
	}
	Backend struct{ Metrics *backendLayer }
}

type backendLayer struct {
	DisableStage bool       `json:"disable_stage"`
	RoundTrip    bool       `json:"round_trip"`
	Connection   bool       `json:"detailed_connection"`
	Static       attributes `json:"static_attributes"`
}

// exporter builds the instruments of one configuration.
type exporter struct {
	layers
	env    *module.Env
	meters *meters
}

// exporterOf returns nil if no port is served.
func exporterOf(env *module.Env) *exporter { return module.Once(env, newExporter) }

func newExporter(env *module.Env) (x *exporter) {
	var s struct {
		Layers    layers
		Exporters struct{ Prometheus []port }
	}
	block, path, _ := env.Block(nil, name)
	if err := module.Decode(block, &s); err != nil && strings.Contains(module.JSONText(block), `"prometheus":`) { // no fault, because earlier releases ran such files
		env.Mistake(path, "the Prometheus exporter is off: %v", err)
		return nil
	}
	for i, p := range s.Exporters.Prometheus {
		if p.Port = cmp.Or(p.Port, defaultPort); p.Port < 0 || p.Port > 65535 || p.Port == env.Config.Port {
			env.Mistake(fmt.Sprintf("%s/exporters/prometheus/%d", path, i), "this exporter is off; want a port from 1 to 65535 that is not the gateway's own: found %d", p.Port)
		} else if all, ok := module.Connect(env, func() (*meters, func()) { return new(meters), nil }); ok {
			x = &exporter{s.Layers, env, all}
			p.claim(env, all)
		}
	}
	return x
}

func (x *exporter) layersOf(owner any) (l layers) {
	x.env.Read(owner, name, &l)
	return l
}

func (x *exporter) backendLayer(remote *config.Backend) *backendLayer {
	return cmp.Or(x.layersOf(remote).Backend.Metrics, x.Backend.Metrics, &backendLayer{RoundTrip: true})
}

func (x *exporter) backendLabels(remote *config.Backend) attributes {
	return attributes{
		{labelMethod, remote.Method}, {labelRoute, x.routeOf(remote)},
		{"krakend_endpoint_method", remote.ParentEndpointMethod}, {"krakend_endpoint_route", x.endpointLabel(remote.ParentEndpoint)},
	}
}

func (x *exporter) endpointLabel(path string) string { return x.env.Mask.Path(x.env.Mask.Route(path)) }

// routeOf spells a url_pattern as KrakenD does, as in /users/:id. It leaves out the query, which may hold a key.
func (x *exporter) routeOf(remote *config.Backend) string {
	path, _, _ := strings.Cut(x.env.Mask.Path(remote.URLPattern), "?")
	return routing.Param.ReplaceAllStringFunc(path, func(param string) string { return ":" + strings.ToLower(strings.Trim(param, "{.}")) })
}
