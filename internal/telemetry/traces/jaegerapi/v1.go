package jaegerapi

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// answer puts data into the envelope of Jaeger's answers.
func answer(data any, total int, err error) (any, error) {
	return response{Data: data, Total: total}, err
}

// failure is the envelope of an error.
func failure(status int, message string) any {
	return response{Errors: []Error{{Code: status, Message: message}}}
}

func (a *api) getServices(r *http.Request) (any, error) {
	all, err := a.store.Services(r.Context())
	if all == nil {
		all = []string{}
	}
	return answer(all, len(all), err)
}

func (a *api) getOperationNames(r *http.Request) (any, error) {
	ops, err := a.store.Operations(r.Context(), r.PathValue("service"))
	names := []string{}
	for _, op := range ops { // sorted by name, one name may have several kinds
		if len(names) == 0 || names[len(names)-1] != op.Name {
			names = append(names, op.Name)
		}
	}
	return answer(names, len(names), err)
}

func (a *api) getOperations(r *http.Request) (any, error) {
	service, kind := r.FormValue("service"), r.FormValue("spanKind")
	if service == "" {
		return nil, badQuery("parameter 'service' is required")
	}
	ops, err := a.store.Operations(r.Context(), service)
	out := []Operation{}
	for _, op := range ops {
		if kind == "" || kind == op.Kind {
			out = append(out, op)
		}
	}
	return answer(out, len(out), err)
}

func (a *api) getTrace(r *http.Request) (any, error) {
	start, end, err := parseHint(r.URL.Query())
	if err != nil {
		return nil, err
	}
	found, err := a.one(r, start, end)
	return answer(toTraces(found), 1, err)
}

// one returns the trace that the path names.
func (a *api) one(r *http.Request, start, end time.Time) (Answer, error) {
	id, err := parseTraceID(r.PathValue("id"))
	if err != nil {
		return Answer{}, err
	}
	found, err := a.store.ByID(r.Context(), []pcommon.TraceID{id}, start, end)
	if err != nil {
		return Answer{}, err
	}
	if len(found.Traces) == 0 {
		return Answer{}, &queryError{http.StatusNotFound, fmt.Errorf("trace not found. %s", NotKept)}
	}
	return found, nil
}

func (a *api) getTraces(r *http.Request) (any, error) {
	if err := r.ParseForm(); err != nil {
		return nil, badQuery("query: %w", err)
	}
	if ids := r.Form["traceID"]; len(ids) > 0 {
		return a.getTracesByID(r, ids)
	}
	q, err := parseQuery(r.Form, a.now())
	if err != nil {
		return nil, err
	}
	found, err := findIn(r.Context(), a.store, q, r.Form["environment"])
	if err != nil {
		return nil, err
	}
	out := toTraces(found)
	return response{Data: out, Total: len(out), Warnings: found.Warnings}, nil
}

func (a *api) getTracesByID(r *http.Request, texts []string) (any, error) {
	start, end, err := parseHint(r.Form)
	if err != nil {
		return nil, err
	}
	if len(texts) > MaxTraces {
		return nil, badQuery("at most %d traces at once", MaxTraces)
	}
	var ids []pcommon.TraceID
	for _, text := range texts {
		id, err := parseTraceID(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	found, err := a.store.ByID(r.Context(), ids, start, end)
	if err != nil {
		return nil, err
	}
	out := toTraces(found)
	return answer(out, len(out), nil)
}

// toTraces converts an answer. Each trace carries the answer's warnings, because
// Jaeger's clients look for them nowhere else.
func toTraces(found Answer) []Trace {
	out := make([]Trace, 0, len(found.Traces))
	for _, td := range found.Traces {
		jt := toTrace(td)
		jt.Warnings = append(jt.Warnings, found.Warnings...)
		out = append(out, jt)
	}
	return out
}

func (a *api) getDependencies(r *http.Request) (any, error) {
	end, lookback := a.now(), 24*time.Hour
	if text := r.FormValue("endTs"); text != "" {
		ms, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, badQuery("endTs %q is not a time in Unix milliseconds", text)
		}
		end = time.UnixMilli(ms)
	}
	if text := r.FormValue("lookback"); text != "" {
		ms, err := strconv.ParseInt(text, 10, 64)
		if err != nil || ms < 0 {
			return nil, badQuery("lookback %q is not a time in milliseconds", text)
		}
		lookback = time.Duration(ms) * time.Millisecond
	}
	deps, err := a.store.Dependencies(r.Context(), end.Add(-lookback), end)
	if deps == nil {
		deps = []Dependency{}
	}
	return answer(deps, len(deps), err)
}
