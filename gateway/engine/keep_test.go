package engine

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/reason"
)

func withTelemetryBlock(block string) []byte {
	return []byte(`{"version": 3, "extra_config": {"telemetry/opentelemetry": {` + block + `}}, "endpoints": []}`)
}

func TestKeptRequestsFollowTheConfiguration(t *testing.T) {
	const requests = 15
	for block, wantKept := range map[string]int{
		``:                       requests,
		`"@keep_rate": 0.001`:    1,
		`"@keep_rate": 0`:        0,
		`"trace_sample_rate": 0`: 0,
		`"layers": {"global": {"disable_traces": true}}`: 0,
		`"skip_paths": ["/none"]`:                        0,
	} {
		s := newSink(t)
		tel := newTelemetry(t, s, neverSampled)
		e := newEngineWith(t, withTelemetryBlock(block), tel)
		for range requests {
			callEngine(e, "GET", "/none", "")
		}
		flush(t, tel)
		if got := len(s.spans()); got != wantKept {
			t.Errorf("{%s}: kept %d; want %d", block, got, wantKept)
		}
		var want []string
		if wantKept == 1 {
			want = []string{"no_route 14"}
		}
		if got := s.counted("binnacle_gateway_traces_dropped_total", func(a map[string]string) string { return a["reason"] }); !slices.Equal(got, want) {
			t.Errorf("{%s}: dropped %q; want %q", block, got, want)
		}
	}
	if _, err := TelemetrySettingsOf(withTelemetryBlock(`"@keep_rate": -1`)); err == nil || !strings.Contains(err.Error(), "@keep_rate") {
		t.Errorf("a negative rate: got %v; want an error that names the key", err)
	}
}

func TestFailureOfAnUnsampledCallerIsKept(t *testing.T) {
	const traceID, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	callEngine(newEngineWith(t, conf(), tel), "GET", "/none", "", "Traceparent", "00-"+traceID+"-"+parent+"-00")
	flush(t, tel)
	if spans := s.spans(); len(spans) != 1 || spans[0].TraceID().String() != traceID || spans[0].ParentSpanID().String() != parent {
		t.Errorf("got %d spans; want one below the caller's", len(spans))
	}
}

func TestFailuresAreCountedOverSwaps(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 0)
	e := newEngineWith(t, conf(), tel)
	callEngine(e, "GET", "/none", "")
	swapTo(t, e, conf())
	callEngine(e, "GET", "/none", "")
	flush(t, tel)
	if got, want := s.counted(reason.MetricRequests, byStatusAndReason), []string{"404 no_route 2"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestSlowRequestIsKept(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, neverSampled)
	scope := tel.NewScope(telemetry.ScopeOptions{})
	route := scope.NewRoute("GET", "/{took}", telemetry.StaticAttributes{})
	h := scope.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route.Enter(w)
		took, _ := time.ParseDuration(r.URL.Path[1:])
		time.Sleep(took)
	}))
	synctest.Test(t, func(*testing.T) {
		for _, path := range append(slices.Repeat([]string{"/1s"}, 20), "/2s", "/5s") {
			h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", path, nil))
		}
	})
	flush(t, tel)
	spans := s.spans()
	if len(spans) != 1 || spans[0].Kind() != ptrace.SpanKindServer {
		t.Fatalf("got %d spans; want one server span", len(spans))
	}
	want(t, "span", attrs(spans[0].Attributes()), map[string]string{"url.path": "/5s", "binnacle.slow": "true", reason.Attribute: ""})
}
