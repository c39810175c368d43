package telemetry

import (
	"context"
	"errors"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// Names of a stage's attributes, those of krakend-otel.
const (
	keyStage    = attribute.Key("krakend.stage")
	keyComplete = attribute.Key("complete")
)

// metricStage times the stages that have a span. keySpanName is the name of that span.
const (
	metricStage = "binnacle.gateway.stage.duration"
	keySpanName = attribute.Key("span.name")
)

// Stage records a part of a request as an optional span. A proxy stage covers all
// backends of an endpoint, and a backend stage covers one call and its decoding. All
// requests of a generation share it.
type Stage struct {
	secrets   *redact.Route // in the calls that its errors quote
	scope     *Scope
	name      string
	raw       []byte
	headers   *headerFilter
	durations *series
}

// StageOptions say what a stage's spans carry beside their times.
type StageOptions struct {
	Static  []attribute.KeyValue
	Headers HeaderOptions
}

// NewStage returns the stage of that kind, "proxy" or "backend", for route; name
// is that of its spans.
func (s *Scope) NewStage(kind, name string, route *Route, o StageOptions) *Stage {
	var w spanWriter
	w.raw(encodeAttributes(o.Static))
	w.raw(s.revision)
	w.text(keyStage, kind)
	name = s.mask.Template(name)
	if kind == "backend" {
		name = redact.CallPattern(name)
	}
	var secrets *redact.Route
	attrs := []attribute.KeyValue{keyStage.String(kind), keySpanName.String(name)}
	if route != nil && route.Template != "" {
		secrets = route.secrets
		w.text(keyRoute, route.Template)
		attrs = append(attrs, keyRoute.String(route.Template))
	}
	return &Stage{scope: s, secrets: secrets, name: name, raw: w.b, headers: s.newHeaderFilter(o.Headers), durations: s.t.stages.of(attribute.NewSet(attrs...))}
}

// StageSpan is a stage under way.
type StageSpan struct {
	s     *Stage
	f     *flight
	start time.Time
}

// Begin returns the stage's context and its span. If the request is not sampled, it
// returns ctx and nil.
func (s *Stage) Begin(ctx context.Context) (context.Context, *StageSpan) {
	outer := flightOf(ctx)
	if outer == nil || !outer.sc.IsSampled() {
		return ctx, nil
	}
	f := newFlight(detached{ctx, ctx}, outer.child())
	f.wait = outer.wait
	return f, &StageSpan{s: s, f: f, start: time.Now()}
}

// StageResult is how a stage ended.
type StageResult struct {
	Err error
	// Status is that of the answer, 0 for unknown; Complete says that no part of
	// it is missing.
	Status            int
	Complete          bool
	Request, Response http.Header
}

// End writes the span. A stage that is canceled because the client left has not failed.
func (sp *StageSpan) End(r StageResult) {
	now := time.Now()
	sp.s.durations.record(now.Sub(sp.start).Seconds(), trace.SpanContext{})
	w := openSpan(sp.f.identity, kindInternal, sp.s.name, "", sp.start, now)
	w.raw(sp.s.raw)
	if r.Status != 0 {
		w.number(keyStatus, r.Status)
	}
	w.flag(keyComplete, r.Complete)
	sp.s.headers.write(w, requestHeader, r.Request)
	sp.s.headers.write(w, responseHeader, r.Response)
	switch {
	case errors.Is(r.Err, context.Canceled):
		w.text(keyErrorType, errCanceled)
	case r.Err != nil:
		w.text(keyErrorType, errorType(sp.f, r.Err))
		w.failed(sp.s.secrets.Text(sp.s.scope.errorText(r.Err)))
	}
	sp.s.scope.t.endSpan(w)
}
