package demo

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// startTracing returns the queue for the spans of all services. They go to the first
// receiver, given as host:port, that takes them.
func startTracing(ctx context.Context, receivers []string) (sdktrace.SpanProcessor, error) {
	var all failover
	for _, addr := range receivers {
		e, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL("http://"+addr+"/v1/traces"), otlptracehttp.WithRetry(otlptracehttp.RetryConfig{}),
			otlptracehttp.WithHeaders(nil)) // those of the environment are meant for another receiver
		if err != nil {
			return nil, fmt.Errorf("export the backends' traces to %s: %w", addr, err)
		}
		all = append(all, e)
	}
	return sdktrace.NewBatchSpanProcessor(all, sdktrace.WithBatchTimeout(time.Second)), nil
}

// failover is an exporter that tries others in turn.
type failover []sdktrace.SpanExporter

// ExportSpans drops what no manager takes, because users of the demo stop managers on purpose.
func (f failover) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	for _, e := range f {
		if e.ExportSpans(ctx, spans) == nil {
			break
		}
	}
	return nil
}

// Shutdown has nothing to release.
func (failover) Shutdown(context.Context) error { return nil }

var traceContext = otelhttp.WithPropagators(propagation.TraceContext{})

// traced records the requests of a service that its caller has sampled.
func traced(service, version string, spans sdktrace.SpanProcessor, next http.Handler) http.Handler {
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())),
		sdktrace.WithResource(resource.NewSchemaless(attribute.String("service.name", service), attribute.String("service.version", version))))
	return otelhttp.NewHandler(next, service, otelhttp.WithTracerProvider(provider), traceContext)
}

// startCall begins a client span of the service that serves ctx.
func startCall(ctx context.Context, name string, attrs ...attribute.KeyValue) trace.Span {
	tracer := trace.SpanFromContext(ctx).TracerProvider().Tracer("demo")
	_, span := tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attrs...))
	return span
}
