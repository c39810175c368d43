package traces

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

func TestTracesAreFoundByEnvironment(t *testing.T) {
	s, _ := newStore(t)
	for i, attribute := range []string{"deployment.environment=production", "deployment.environment.name=staging", "deployment.environment.name=production", "host.name=a"} {
		td := makeTraces(spec{service: "shop", name: "GET", trace: byte(i + 1), id: 1, at: time.Duration(i) * time.Second})
		key, value, _ := strings.Cut(attribute, "=")
		td.ResourceSpans().At(0).Resource().Attributes().PutStr(key, value)
		write(t, s, td)
	}
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	for query, want := range map[string]string{
		"environment=production":                     "31",
		"environment=production&limit=1":             "3",
		"environment=production&environment=staging": "321",
		"environment=production&service=other":       "",
		"environment=-":                              "4",
		"environment=":                               "4321",
	} {
		var found []jaegerapi.Trace
		get(t, server.URL, "/api/traces?"+query, &found)
		var got string
		for _, trace := range found {
			got += strings.TrimLeft(trace.TraceID, "0")
		}
		if got != want {
			t.Errorf("%s: got the traces %q; want %q", query, got, want)
		}
	}
}
