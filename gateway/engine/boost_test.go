package engine

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// Backends are told to sample more requests of a failing endpoint, unless the file or the caller decides.
func TestBoost(t *testing.T) {
	const requests = 20
	for name, c := range map[string]struct {
		block, traceparent string
		status             int
		want               bool
	}{
		"by default":       {status: 500, want: true},
		"rejected":         {status: 404},
		"a sample rate":    {status: 500, block: `"trace_sample_rate": 0.1`},
		"asked for":        {status: 500, block: `"trace_sample_rate": 0.001, "@boost_rate": 10`, want: true},
		"turned off":       {status: 500, block: `"@boost_rate": 0`},
		"nothing is kept":  {status: 500, block: `"@keep_rate": 0`},
		"no traces":        {status: 500, block: `"trace_sample_rate": 0, "@boost_rate": 10`},
		"the caller's say": {status: 500, traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00"},
	} {
		t.Run(name, func(t *testing.T) {
			var sampled atomic.Int64
			backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.Header.Get("Traceparent"), "-01") {
					sampled.Add(1)
				}
				w.WriteHeader(c.status)
			}))
			defer backend.Close()
			e := newEngineWith(t, fmt.Appendf(nil, `{"version": 3, "extra_config": {"telemetry/opentelemetry": {%s}}, "endpoints": [
				{"endpoint": "/a", "output_encoding": "no-op", "backend": [{"host": [%q], "url_pattern": "/", "encoding": "no-op"}]}]}`, c.block, backend.URL),
				newTelemetry(t, newSink(t), -1))
			for range requests {
				r := httptest.NewRequest(http.MethodGet, "/a", nil)
				if c.traceparent != "" {
					r.Header.Set("Traceparent", c.traceparent)
				}
				e.Handler().ServeHTTP(httptest.NewRecorder(), r)
			}
			if got := sampled.Load(); (got >= requests-3) != c.want {
				t.Errorf("%d of %d were sampled; want all after the third: %v", got, requests, c.want)
			}
		})
	}
}
