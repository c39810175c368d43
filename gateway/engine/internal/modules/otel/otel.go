// Package otel is the module of telemetry/opentelemetry. It reads what maps to the engine's package
// telemetry, and adds its instruments to endpoints and backends.
package otel

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "telemetry/opentelemetry", Levels: module.AtService | module.AtEndpoint | module.AtBackend,
		Note:    "`service_name`, `service_version`, `deploy_env`, `trace_sample_rate`, [`@keep_rate`](reasons.md#which-requests-are-kept), [`@boost_rate`](reasons.md#whole-traces-of-harmed-endpoints), `skip_paths`, `metric_reporting_period`, `exporters.otlp` (gRPC and HTTP), [`exporters.prometheus`](../tasks/plugins.md#keep-your-dashboards), and of `layers`: `global.disable_traces`, static attributes, headers on spans, and the spans that a file asks for by name ([more detail](gateway.md#more-detail-in-traces)). Other keys are ignored with a warning. A cluster node also sends to its manager, which sets that interval. Metrics over OTLP follow the semantic conventions and use exponential histograms",
		Preview: module.Reporting, Traits: module.Fast, Check: telemetryPitfalls,
		Own: []module.Key{
			{Name: "@keep_rate", Levels: module.AtService, Help: "How many failed or slow requests a second [keep their traces](reasons.md#which-requests-are-kept) without being sampled."},
			{Name: "@boost_rate", Levels: module.AtService, Help: "How many more requests a second a node [samples while endpoints fail or are slow](reasons.md#whole-traces-of-harmed-endpoints)."},
		},
	}},
	Steps: []module.Step{
		{Phase: module.Count, Filter: enter},
		{Phase: module.TraceProxy, Proxy: proxyStage},
		{Phase: module.TraceBackend, Backend: backendStage},
		{Phase: module.Measure, Transport: measured},
	},
}

// checkTelemetry refuses invalid telemetry blocks of an endpoint and its backends.
func checkTelemetry(env *module.Env, e *config.EndpointConfig) {
	if _, _, err := endpointTelemetryOf(e.ExtraConfig); err != nil {
		_, path, _ := env.Block(e, nsTelemetry)
		env.Fault(path, "the telemetry settings are invalid: %v", err)
	}
	for _, remote := range e.Backend {
		if _, _, err := backendTelemetryOf(remote.ExtraConfig); err != nil {
			_, path, _ := env.Block(remote, nsTelemetry)
			env.Fault(path, "the telemetry settings are invalid: %v", err)
		}
	}
}

// endpointSettings returns an endpoint's telemetry settings, with the service's as
// defaults.
func endpointSettings(env *module.Env, e *config.EndpointConfig) endpointTelemetry {
	t, _, _ := endpointTelemetryOf(e.ExtraConfig) // see checkTelemetry
	if !t.OwnProxy {
		t.Proxy = Service(env).Proxy
	}
	return t
}

// backendSettings returns a backend's telemetry settings, or else the service's.
func backendSettings(env *module.Env, remote *config.Backend) backendTelemetry {
	if t, _, _ := backendTelemetryOf(remote.ExtraConfig); t != nil { // see checkTelemetry
		return *t
	}
	return Service(env).Backend
}

// staged records p as a stage. That of a no-op endpoint ends with the header of
// the answer: its body is copied to the client later.
func staged(stage *telemetry.Stage, p proxy.Proxy) proxy.Proxy {
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		ctx, span := stage.Begin(ctx)
		if span == nil {
			return p(ctx, r)
		}
		resp, err := p(ctx, r)
		result := telemetry.StageResult{Err: err, Request: http.Header(r.Headers)}
		if resp != nil {
			result.Status, result.Complete, result.Response = resp.Metadata.StatusCode, resp.IsComplete, http.Header(resp.Metadata.Headers)
		}
		span.End(result)
		return resp, err
	}
}

// nsTelemetry is the block that krakend-otel reads.
const nsTelemetry = "telemetry/opentelemetry"

// Path points at the block of the service.
const Path = "/extra_config/telemetry~1opentelemetry"

var (
	// scrapeKeys are the paths in layers that only module scrape reads.
	scrapeKeys = strings.Fields(`global/disable_metrics global/semantic_convention proxy/disable_metrics proxy/metrics_static_attributes
		backend/metrics/disable_stage backend/metrics/round_trip backend/metrics/detailed_connection`)
	// krakendKeys are the keys of KrakenD that can be without effect here. Any other is a mistake.
	krakendKeys = strings.Fields(`backend proxy global exporters_override instance_id histogram_buckets disable_metrics disable_traces disable_propagation disable_stage
		round_trip read_payload detailed_connection semantic_convention metrics_static_attributes static_attributes report_headers skip_headers`)
)

// scraped reports whether the service has a Prometheus exporter.
func scraped(s *module.Survey) bool {
	var block struct{ Exporters struct{ Prometheus []any } }
	return module.Decode(s.Config.ExtraConfig[nsTelemetry], &block) == nil && len(block.Exporters.Prometheus) > 0
}

// telemetryPitfalls says which keys of the telemetry block have no effect on that level.
func telemetryPitfalls(s *module.Survey, path string, l module.Level, block any) {
	var c telemetryBlock
	if l == module.AtService && module.Decode(block, &c) == nil && c.SampleRate != nil && *c.SampleRate > 1 {
		s.Warn(path+"/trace_sample_rate", "the rate must be a fraction from 0 to 1; a higher value samples every request")
	}
	only := config.ExtraConfig{nsTelemetry: block}
	var keys []string
	var err error
	switch l {
	case module.AtEndpoint:
		_, keys, err = endpointTelemetryOf(only)
	case module.AtBackend:
		_, keys, err = backendTelemetryOf(only)
	default:
		_, keys, err = Read(only)
	}
	if err != nil { // the build says so
		return
	}
	for _, k := range keys {
		warn := s.Mistake
		key := k[strings.LastIndexByte(k, '/')+1:]
		if scraped(s) && slices.Contains(scrapeKeys, strings.TrimPrefix(k, "layers/")) {
			continue
		} else if slices.Contains(krakendKeys, key) {
			warn = s.Warn
		}
		warn(path+"/"+k, "this key of %q has no effect here and is ignored: found %s", krakendfile.Known(nsTelemetry), strings.ReplaceAll(k, "/", "."))
	}
}

// measured records the calls that a backend sends.
func measured(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	if env.Scope == nil {
		return next
	}
	return env.Scope.NewBackend(backendRoute(env, remote), routing.BackendTemplate(remote), backendSettings(env, remote).BackendOptions, next)
}

// enter returns a handler that counts a request under its endpoint.
func enter(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	checkTelemetry(env, e)
	if env.Scope == nil {
		return nil
	} else if routing.IsCatchAll(e) {
		return enterCatchAll(env, endpointSettings(env, e).Static)
	}
	route := newRoute(env, e.Method, e.Endpoint, endpointSettings(env, e).Static)
	route.Merges = len(e.Backend) > 1
	return func(c *gin.Context) { route.Enter(c.Writer) }
}

// enterCatchAll returns a handler that counts a request under its own method.
func enterCatchAll(env *module.Env, own telemetry.StaticAttributes) gin.HandlerFunc {
	routes := map[string]*telemetry.Route{}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions} {
		routes[method] = newRoute(env, method, routing.CatchAllPath, own)
	}
	other := newRoute(env, "_OTHER", routing.CatchAllPath, own)
	return func(c *gin.Context) {
		if route := routes[c.Request.Method]; route != nil {
			route.Enter(c.Writer)
		} else {
			other.Enter(c.Writer)
		}
	}
}

// newRoute returns the instruments of an endpoint.
func newRoute(env *module.Env, method, path string, own telemetry.StaticAttributes) *telemetry.Route {
	return env.Scope.NewRoute(strings.ToUpper(method), routing.Template(path), own)
}

func backendRoute(env *module.Env, remote *config.Backend) *telemetry.Route {
	return newRoute(env, remote.ParentEndpointMethod, remote.ParentEndpoint, telemetry.StaticAttributes{})
}

// Service returns the settings of the service, and records their fault.
func Service(env *module.Env) Settings {
	return module.Once(env, func(env *module.Env) Settings {
		s, _, err := Read(env.Config.ExtraConfig)
		if err != nil {
			env.Fault(Path, "the telemetry settings are invalid: %v", err)
		}
		return s
	})
}

// proxyStage wraps the proxy of an endpoint in a span, where configured.
func proxyStage(env *module.Env, e *config.EndpointConfig, p proxy.Proxy) proxy.Proxy {
	o := endpointSettings(env, e).Proxy
	if env.Scope == nil || o == nil {
		return p
	}
	r := newRoute(env, e.Method, e.Endpoint, telemetry.StaticAttributes{})
	return staged(env.Scope.NewStage("proxy", "proxy "+r.Template, r, *o), p)
}

// backendStage wraps the proxy of a backend in a span, where configured.
func backendStage(env *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	o := backendSettings(env, remote).Stage
	if env.Scope == nil || o == nil {
		return p
	}
	return staged(env.Scope.NewStage("backend", "backend "+routing.BackendTemplate(remote), backendRoute(env, remote), *o), p)
}
