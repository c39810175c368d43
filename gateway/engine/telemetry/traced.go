package telemetry

import (
	"net/http"
	"time"
)

// Traced returns a transport whose calls continue the trace of the request that is answered through
// w. They get spans with that name, but are not counted as those of a backend. s may be nil.
func (s *Scope) Traced(w http.ResponseWriter, name string, next http.RoundTripper) http.RoundTripper {
	if rec := recorderOf(w); s != nil && rec != nil {
		return &tracedTransport{s, rec.identity, name, next}
	}
	return next
}

type tracedTransport struct {
	scope  *Scope
	parent identity
	name   string
	next   http.RoundTripper
}

// RoundTrip sets headers of req itself, as that of a Backend does.
func (t *tracedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	span, start := new(carried), time.Now()
	span.carry(t.parent)
	if t.parent.sc.IsSampled() {
		span.carry(t.parent.child())
	}
	req.Header["Traceparent"] = span.headerValue()
	if state := span.sc.TraceState().String(); state != "" {
		req.Header.Set("Tracestate", state)
	}
	resp, err := t.next.RoundTrip(req)
	if !span.sc.IsSampled() {
		return resp, err
	}
	w := openSpan(span.identity, kindClient, req.Method, t.name, start, time.Now())
	w.raw(t.scope.revision)
	w.text(keyMethod, req.Method)
	w.text(keyServerAddress, t.scope.mask.Address(req.URL.Hostname(), portOf(req.URL)))
	w.number(keyServerPort, portOf(req.URL))
	if err != nil {
		w.text(keyErrorType, errorType(req.Context(), err))
		w.failed(t.scope.errorText(err))
	} else {
		w.number(keyStatus, resp.StatusCode)
		if resp.StatusCode >= http.StatusInternalServerError {
			w.failed(http.StatusText(resp.StatusCode))
		}
	}
	t.scope.t.endSpan(w)
	return resp, err
}
