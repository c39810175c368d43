package traces

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

func TestGraphHasBackendsThatSendNoSpans(t *testing.T) {
	s, _ := newStore(t)
	call := func(id, parent byte, attrs ...string) spec {
		return spec{service: "gateway", name: "GET", trace: 1, id: id, parent: parent, kind: ptrace.SpanKindClient, attrs: attrs}
	}
	write(t, s, makeTraces(
		spec{service: "gateway", name: "GET /a", trace: 1, id: 1, kind: ptrace.SpanKindServer, attrs: []string{"server.address", "api.example"}},
		call(2, 1, "server.address", "billing", "server.port", "8080"),
		call(3, 1, "server.address", "billing:8080"), // as KrakenD writes it
		call(4, 1, "server.address", "users", "server.port", "80"),
		call(5, 1, "server.address", "users", "server.port", "80"), // refused: no span answers it
		call(6, 1, "server.address", "10.0.0.1", "peer.service", "cache"),
		call(7, 6, "server.address", "10.0.0.1", "peer.service", "cache"), // the same call, one layer down
	))
	flush(t, s)
	write(t, s, makeTraces(spec{service: "user-service", name: "GET", trace: 1, id: 8, parent: 4, kind: ptrace.SpanKindServer}))
	got, err := s.Dependencies(t.Context(), base.Add(-time.Hour), base.Add(time.Hour))
	want := []Dependency{
		{Parent: "gateway", Child: "billing:8080", CallCount: 2},
		{Parent: "gateway", Child: "cache", CallCount: 1},
		{Parent: "gateway", Child: "user-service", CallCount: 2},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestStockKrakendIsListedByRoute(t *testing.T) {
	for _, c := range []struct{ scope, route, want string }{
		{"io.krakend.krakend-otel", "/users/:id", "GET /users/{id}"},
		{"io.krakend.krakend-otel", "404 Not Found", "GET"},
		{"another library", "/users/:id", "/users/7"},
	} {
		s, _ := newStore(t)
		td := makeTraces(spec{service: "krakend", name: "/users/7", trace: 1, id: 1, kind: ptrace.SpanKindServer, attrs: []string{"http.request.method", "GET", "http.route", c.route}})
		td.ResourceSpans().At(0).ScopeSpans().At(0).Scope().SetName(c.scope)
		write(t, s, td)
		if got := s.open.Span(0).Name(); got != c.want {
			t.Errorf("%s, %s: got %q; want %q", c.scope, c.route, got, c.want)
		}
	}
}
