package engine

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// TestTelemetryOfBodiesAndQueries merges a backend that answers in chunks with one that
// hangs up.
func TestTelemetryOfBodiesAndQueries(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/broken":
			panic(http.ErrAbortHandler)
		case "/chunked":
			w.(http.Flusher).Flush()
		}
		io.WriteString(w, `{"id":  1}`)
	}))
	t.Cleanup(backend.Close)
	call := func(path string) string {
		return `{"host": ["` + backend.URL + `"], "url_pattern": "` + path + `", "extra_config": {"telemetry/opentelemetry":
			{"backend": {"traces": {"disable_stage": false, "detailed_connection": true}}}}}`
	}
	s := newSink(t)
	tel := newTelemetry(t, s, 1)
	_, base := serve(t, newEngineWith(t, conf(
		`{"endpoint": "/whole", "backend": [`+call("/a")+`,`+call("/b")+`]}`,
		`{"endpoint": "/part/{id}", "input_query_strings": ["token"], "backend": [`+call("/chunked")+`,`+call("/broken?id={id}&key=hunter2")+`]}`), tel), ServerSettings{})
	get(t, base+"/whole")
	get(t, base+"/part/1?token=hunter2")
	flush(t, tel)

	got := map[string]float64{}
	for _, scope := range s.metrics[len(s.metrics)-1].ResourceMetrics().At(0).ScopeMetrics().All() {
		for _, m := range scope.Metrics().All() {
			switch name := strings.TrimPrefix(m.Name(), "binnacle.gateway."); {
			case name == "response.incomplete":
				for _, p := range m.Sum().DataPoints().All() {
					got[attrs(p.Attributes())["http.route"]] = float64(p.IntValue())
				}
			case name == "backend.wait":
				for _, p := range m.Sum().DataPoints().All() {
					got["waited "+attrs(p.Attributes())["http.route"]] = 1
				}
			case m.Type() == pmetric.MetricTypeExponentialHistogram && m.Unit() == "By":
				for _, p := range m.ExponentialHistogram().DataPoints().All() {
					got[name+" "+attrs(p.Attributes())["content_length"]] = p.Sum()
				}
			}
		}
	}
	if want := (map[string]float64{"/whole": 0, "/part/{id}": 1, "waited /whole": 1, "waited /part/{id}": 1,
		"server.body.size ": 16, "client.body.size true": 20, "client.body.size false": 10}); !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
	if n := len(s.points(t, "binnacle.gateway.client.phase.duration")); n != 2 {
		t.Errorf("got %d phases; want connecting and waiting", n)
	}
	if n := len(s.points(t, "binnacle.gateway.stage.duration")); n != 4 {
		t.Errorf("got %d stages; want one for each of the four backends", n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var spans strings.Builder
	for _, td := range s.traces {
		b, err := new(ptrace.JSONMarshaler).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		spans.Write(b)
	}
	if text := spans.String(); strings.Contains(text, "hunter2") || !strings.Contains(text, "/broken?id={id}") {
		t.Errorf("want the template in the spans, and no secret: %s", text)
	}
}
