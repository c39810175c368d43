package block

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// operation returns the name under which a span is stored. A stock KrakenD names its
// server spans by the path, which makes an operation of every id. They get the name
// that the HTTP conventions give them, "GET /users/{id}"; url.full keeps the path.
func operation(scope *wire.ScopeSpans, s *wire.Span) string {
	if ptrace.SpanKind(s.Kind) != ptrace.SpanKindServer || !strings.HasPrefix(s.Name, "/") || !strings.HasPrefix(scope.Name, "io.krakend.") {
		return s.Name
	}
	method, hasMethod := s.Attrs.Get("http.request.method")
	route, hasRoute := s.Attrs.Get("http.route")
	switch {
	case !hasMethod || !hasRoute:
		return s.Name
	case !strings.HasPrefix(route.View(), "/"): // no route matched: "404 Not Found"
		return method.View()
	}
	segments := strings.Split(route.View(), "/")
	for i, segment := range segments {
		if name, ok := strings.CutPrefix(segment, ":"); ok {
			segments[i] = "{" + name + "}"
		}
	}
	return method.View() + " " + strings.Join(segments, "/")
}
