package jaegerapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The JSON of Jaeger's api_v3, as jaeger-ui reads it: spans are OTLP's JSON in an
// envelope, 64-bit numbers are strings.
//
// Source: jaeger-idl: proto/api_v3/query_service.proto; jaeger:
// cmd/jaeger/internal/extension/jaegerquery/internal/apiv3.

// failureV3 formats an error as Jaeger's former gRPC gateway did.
func failureV3(status int, message string) any {
	type details struct {
		HTTPCode   int    `json:"httpCode"`
		Message    string `json:"message"`
		HTTPStatus string `json:"httpStatus"`
	}
	return struct {
		Error details `json:"error"`
	}{details{status, message, http.StatusText(status)}}
}

func (a *api) getServicesV3(r *http.Request) (any, error) {
	all, err := a.store.Services(r.Context())
	if all == nil {
		all = []string{}
	}
	return struct {
		Services []string `json:"services"`
	}{all}, err
}

func (a *api) getOperationsV3(r *http.Request) (any, error) {
	p := paramsV3{r.URL.Query()}
	service, _ := p.get("service")
	if service == "" {
		return nil, badQuery("parameter service is required")
	}
	want, _ := p.get("spanKind")
	ops, err := a.store.Operations(r.Context(), service)
	out := []Operation{}
	for _, op := range ops {
		if op.Kind == "" {
			op.Kind = "internal" // Jaeger's name for an unspecified kind
		}
		if want == "" || want == op.Kind {
			out = append(out, op)
		}
	}
	return struct {
		Operations []Operation `json:"operations"`
	}{out}, err
}

func (a *api) getTraceV3(r *http.Request) (any, error) {
	p := paramsV3{r.URL.Query()}
	start, end, err := p.hint()
	if err != nil {
		return nil, err
	}
	if err := p.bool("rawTraces"); err != nil {
		return nil, err
	}
	found, err := a.one(r, start, end)
	if err != nil {
		return nil, err
	}
	return otlpV3(withWarnings(found)[0])
}

func (a *api) getTracesV3(r *http.Request) (any, error) {
	found, err := a.searchV3(r)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, &queryError{http.StatusNotFound, fmt.Errorf("no traces found")} // so does Jaeger
	}
	all := ptrace.NewTraces()
	for _, td := range found {
		td.ResourceSpans().MoveAndAppendTo(all.ResourceSpans())
	}
	return otlpV3(all)
}

func (a *api) getTraceSummariesV3(r *http.Request) (any, error) {
	found, err := a.searchV3(r)
	if err != nil {
		return nil, err
	}
	out := make([]traceSummary, 0, len(found))
	for _, td := range found {
		out = append(out, summarizeTrace(td))
	}
	return struct {
		Summaries []traceSummary `json:"summaries"`
	}{out}, nil
}

func (a *api) searchV3(r *http.Request) ([]ptrace.Traces, error) {
	q, err := paramsV3{r.URL.Query()}.query()
	if err != nil {
		return nil, err
	}
	found, err := a.store.Find(r.Context(), q)
	return withWarnings(found), err
}

// withWarnings returns the traces of an answer, with its warnings in the first span of each.
//
// Source: jaeger: internal/jptrace/attributes.go.
func withWarnings(found Answer) []ptrace.Traces {
	if len(found.Warnings) == 0 {
		return found.Traces
	}
	for _, td := range found.Traces {
		warnIn(td, found.Warnings)
	}
	return found.Traces
}

func warnIn(td ptrace.Traces, warnings []string) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			if ss.Spans().Len() == 0 {
				continue
			}
			list := ss.Spans().At(0).Attributes().PutEmptySlice("@jaeger@warnings")
			for _, text := range warnings {
				list.AppendEmpty().SetStr(text)
			}
			return
		}
	}
}

// otlpV3 is the envelope of spans.
func otlpV3(td ptrace.Traces) (any, error) {
	sanitize(td)
	b, err := (&ptrace.JSONMarshaler{}).MarshalTraces(td)
	return struct {
		Result json.RawMessage `json:"result"`
	}{b}, err
}

func (a *api) getDependenciesV3(r *http.Request) (any, error) {
	start, end, err := paramsV3{r.URL.Query()}.span("", "startTime", "endTime")
	if err != nil {
		return nil, err
	}
	deps, err := a.store.Dependencies(r.Context(), start, end)
	type dependency struct {
		Parent    string `json:"parent"`
		Child     string `json:"child"`
		CallCount string `json:"callCount"`
	}
	out := make([]dependency, 0, len(deps))
	for _, d := range deps {
		out = append(out, dependency{d.Parent, d.Child, strconv.FormatUint(d.CallCount, 10)})
	}
	return struct {
		Dependencies []dependency `json:"dependencies"`
	}{out}, err
}
