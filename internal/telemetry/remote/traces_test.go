package remote

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const richTrace = `{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop/%[1]d"}}]},
"scopeSpans":[{"scope":{"name":"lib","version":"1"},"spans":[{"traceId":"%032[1]x","spanId":"0000000000000002","parentSpanId":"0000000000000001",
"name":"GET /a","kind":2,"startTimeUnixNano":"%[2]d000000000","endTimeUnixNano":"%[2]d500000000","status":{"code":2,"message":"no"},"traceState":"a=b",
"attributes":[{"key":"big","value":{"intValue":"9007199254740993"}}],
"events":[{"timeUnixNano":"%[2]d100000000","name":"retry","attributes":[{"key":"wait","value":{"doubleValue":0.5}}]}],
"links":[{"traceId":"000000000000000000000000000000ff","spanId":"0000000000000009"}]}]}]}]}`

// traceStore has one trace of each age, in hours; the age plus 1 is its id.
func traceStore(t *testing.T, now time.Time, ages ...int) *traces.Store {
	s := must(traces.Open(traces.Options{Dir: t.TempDir()}))
	t.Cleanup(func() { s.Close() })
	for _, age := range ages {
		td := must(new(ptrace.JSONUnmarshaler).UnmarshalTraces(fmt.Appendf(nil, richTrace, age+1, now.Unix()-int64(age)*3600-5)))
		if n, why, err := s.WriteTraces(t.Context(), binnacle.Origin{}, must(wire.TracesFromPdata(td))); n > 0 || err != nil {
			t.Fatal(why, err)
		}
	}
	return s
}

func get(h http.Handler, path string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/"+path, nil))
	return fmt.Sprint(w.Code, " ", w.Body)
}

func expectAnswers(t *testing.T, h http.Handler, want map[string]string) {
	t.Helper()
	for path, text := range want {
		if got := get(h, path); !strings.Contains(got, text) {
			t.Errorf("%s: got %s; want %s in it", path, got, text)
		}
	}
}

func TestTracesOverWindowAndEngine(t *testing.T) {
	now := time.Now()
	all := traceStore(t, now, 0, 1, 3, 4).Handler()
	engine := testkit.StoppableServer(t, all)
	h := jaegerapi.New(jaegerapi.Options{Store: NewTraces(TracesOptions{
		Endpoint: endpoint(t, engine.URL), Local: traceStore(t, now, 0, 1).Reader(), Window: 2 * time.Hour,
	})})
	for _, path := range []string{
		"services", "operations?service=shop/5", "traces/1", "traces/5", "traces/77", "traces?lookback=9h", "traces?lookback=9h&limit=3",
		"traces?service=shop/4&operation=GET+/a&tag=error:true&minDuration=1ms&maxDuration=1s", "traces?minDuration=1s", "dependencies",
	} {
		if got, want := get(h, path), get(all, path); got != want {
			t.Errorf("%s:\n got %s\nwant %s", path, got, want)
		}
	}
	engine.Close()
	expectAnswers(t, h, map[string]string{
		"services": `["shop/1","shop/2"]`, "traces/1": "GET /a", "traces/5": `"code":503`, "traces?lookback=9h": "older traces may be missing",
	})
}

// tempoTrace and the answers in TestTempo are written after Tempo's API
// documentation. No real Tempo has given them.
const tempoTrace = `{"trace":{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},
"scopeSpans":[{"spans":[{"traceId":"AAAAAAAAAAAAAAAAAAAKvA==","spanId":"AAAAAAAAAAc=","name":"GET /a","kind":"SPAN_KIND_SERVER",
"startTimeUnixNano":"1700000000000000000","endTimeUnixNano":"1700000000250000000","status":{"code":"STATUS_CODE_ERROR"}}]}]}]},"metrics":{}}`

func TestTempo(t *testing.T) {
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := map[string]string{
			`/api/v2/search/tag/resource.service.name/values`:                                `{"tagValues":[{"type":"string","value":"shop"}]}`,
			`/api/v2/search/tag/name/values{resource.service.name = "shop"}`:                 `{"tagValues":[{"type":"string","value":"GET /a"}]}`,
			`/api/search{duration >= 100000000ns && status = error} with (most_recent=true)`: `{"traces":[{"traceID":"abc","durationMs":250}],"metrics":{}}`,
			`/api/v2/traces/00000000000000000000000000000abc`:                                tempoTrace,
			`/api/v2/traces/00000000000000000000000000000001`:                                `{"trace":{},"metrics":{}}`,
			`/api/v2/traces/00000000000000000000000000000003`:                                `<html>`,
		}[r.URL.Path+r.FormValue("q")]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, answer)
	}))
	defer engine.Close()
	store := NewTraces(TracesOptions{Endpoint: endpoint(t, engine.URL), Tempo: true, Local: traceStore(t, time.Now()).Reader()})
	expectAnswers(t, jaegerapi.New(jaegerapi.Options{Store: store}), map[string]string{
		"services": `["shop"]`, "services/shop/operations": `["GET /a"]`,
		"traces?minDuration=100ms&tag=error:true": `0abc","spanID":"0000000000000007"`,
		"traces/abc": `"duration":250000,"tags":[{"key":"span.kind","type":"string","value":"server"},{"key":"error"`,
		"traces/1":   `"code":404`, "traces/2": `"code":404`, "traces/3": "not from a Tempo API",
	})
}

func TestTraceQLKeepsTextAsText(t *testing.T) {
	got := traceQL(jaegerapi.Query{Operation: `"} || {`, Tags: map[string]string{`a"\`: "1 || true", "code": "500"}})
	if want := `{name = "\"} || {" && ."a\"\\" = "1 || true" && (."code" = "500" || ."code" = 500)}`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func FuzzDecodeTraces(f *testing.F) {
	f.Add([]byte(tempoTrace))
	f.Add([]byte(`{"data":[{"spans":[{"traceID":"1","spanID":"2","references":[{}],"tags":[{"key":"a","type":"int64","value":{}}],"logs":[{}]}]},{}]}`))
	f.Add(fmt.Appendf(nil, `{"result":`+richTrace+`}`, 1, 1700000000))
	f.Fuzz(func(t *testing.T, body []byte) {
		ofJaeger, _ := decodeJaegerTraces(body, nil)
		ofTempo, _ := decodeTempoTrace(body, nil)
		ofV3, _ := decodeV3Traces(body, nil)
		for _, td := range merged(jaegerapi.Answer{}, slices.Concat(ofJaeger, ofTempo, ofV3), nil).Traces {
			if td.SpanCount() == 0 {
				t.Error("got a trace without spans")
			}
		}
	})
}
