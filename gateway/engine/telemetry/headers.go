package telemetry

import (
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// HeaderOptions select the headers that spans report. The zero value reports none.
type HeaderOptions struct {
	Report bool
	// Skip lists headers to leave out. Case does not matter.
	Skip []string
}

const (
	requestHeader  = "http.request.header."
	responseHeader = "http.response.header."

	// A client can send thousands of headers. A span keeps the first maxHeaders of a message
	// by name, and maxHeaderValue bytes of each value.
	maxHeaders     = 48
	maxHeaderValue = 1 << 10
)

// headerFilter picks the headers for spans. Nil picks none.
type headerFilter struct {
	skip map[string]bool
	mask redact.Masker
}

func (s *Scope) newHeaderFilter(o HeaderOptions) *headerFilter {
	if !o.Report {
		return nil
	}
	// The span's own fields already hold the trace context.
	f := &headerFilter{skip: map[string]bool{"traceparent": true, "tracestate": true, "traceresponse": true}, mask: s.mask}
	for _, name := range slices.Concat(o.Skip, s.o.SecretHeaders) {
		f.skip[strings.ToLower(name)] = true
	}
	return f
}

// writeRequestID adds X-Request-Id to a span that reports no other headers.
func (s *Scope) writeRequestID(w *spanWriter, h http.Header) {
	const name = "x-request-id"
	if ids := h["X-Request-Id"]; len(ids) > 0 && !slices.ContainsFunc(s.o.Headers.Skip, func(skip string) bool { return strings.EqualFold(skip, name) }) {
		w.texts(requestHeader+name, []string{s.mask.Path(ids[0])})
	}
}

// write adds h to the span, as the conventions have it: one attribute with all
// values of a header, its name in lower case.
func (f *headerFilter) write(w *spanWriter, prefix string, h http.Header) {
	if f == nil {
		return
	}
	names := make([]string, 0, len(h))
	for name := range h {
		names = append(names, name)
	}
	slices.Sort(names)
	n := 0
	for _, name := range names {
		lower := strings.ToLower(name)
		if f.skip[lower] || redact.SecretHeader(lower) {
			continue
		}
		if n++; n > maxHeaders {
			return
		}
		values := slices.Clone(h[name])
		for i, v := range values {
			values[i] = redact.HeaderValue(lower, f.mask.Header(v))
		}
		w.texts(prefix+f.mask.Name(lower), values)
	}
}
