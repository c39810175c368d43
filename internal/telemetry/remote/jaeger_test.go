package remote

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// One client meets each kind of engine in turn, as it would during upgrades.
func TestJaegerVersions(t *testing.T) {
	all := traceStore(t, time.Now(), 0, 1, 3).Handler()
	var kind atomic.Value
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch v3, kind := strings.HasPrefix(r.URL.Path, "/api/v3/"), kind.Load(); {
		case kind == "v3 only" && !v3:
			http.NotFound(w, r)
		case kind == "v3 and a page" && !v3:
			fmt.Fprint(w, "<!doctype html>")
		case kind == "v1 only" && v3:
			http.Error(w, "unsupported path", http.StatusBadRequest)
		case kind == "draft OTLP" && strings.HasPrefix(r.URL.Path, "/api/v3/traces"):
			fmt.Fprint(w, `{"result":{"resourceSpans":[{"instrumentationLibrarySpans":[{"spans":[{}]}]}]}}`)
		case kind == "v3 ignores attributes":
			r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "query.attributes", "ignored", 1)
			fallthrough
		default:
			all.ServeHTTP(w, r)
		}
	}))
	defer engine.Close()
	store := NewTraces(TracesOptions{Endpoint: endpoint(t, engine.URL), Local: traceStore(t, time.Now()).Reader()})
	h := jaegerapi.New(jaegerapi.Options{Store: store})
	for _, name := range []string{"v3 ignores attributes", "v1 only", "v3 only", "draft OTLP", "v3 and a page"} {
		kind.Store(name)
		if err := store.engine.probe(t.Context()); err != nil {
			t.Errorf("%s: probe: %v", name, err)
		}
		for _, path := range []string{
			"services", "operations?service=shop/4", "traces/77", "traces/4", "traces?lookback=9h&limit=2", "traces?tag=big:1", "dependencies",
			"traces?lookback=9h&excludeService=shop/4",
			"traces?service=shop/4&operation=GET+/a&tag=error:true", "traces?operation=none", "traces?minDuration=1s", "traces?maxDuration=1ms",
		} {
			if got, want := get(h, path), get(all, path); got != want {
				t.Errorf("%s: %s:\n got %s\nwant %s", name, path, got, want)
			}
		}
	}
}

func TestJaegerV3Stream(t *testing.T) {
	message := fmt.Sprintf(`{"result":{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"%032x"},{"traceId":"%032x"}]}]}]}}`, 1, 2)
	if got, err := decodeV3Traces([]byte(message+"\n"+message), nil); err != nil || len(got) != 2 || got[0].SpanCount() != 2 {
		t.Errorf("got %d traces, %v; want two of two spans each", len(got), err)
	}
	for _, end := range []string{`{"error":{"message":"storage"}}`, message[:30]} {
		if _, err := decodeV3Traces([]byte(message+end), nil); err == nil {
			t.Errorf("a stream that ends in %s counts as complete", end)
		}
	}
}

func TestJaegerFailureIsNotAMissingTrace(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v3/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error":{"httpCode":500,"message":"storage"}}`, http.StatusInternalServerError)
	})
	engine := httptest.NewServer(mux)
	defer engine.Close()
	for _, preferV1 := range []bool{false, true} {
		j := &jaeger{client: newClient(endpoint(t, engine.URL), "traces")}
		j.preferV1.Store(preferV1)
		if _, err := j.trace(t.Context(), [16]byte{1}); err == nil {
			t.Errorf("preferV1 %v: the error is lost", preferV1)
		}
	}
}

func TestExcludeService(t *testing.T) {
	h := traceStore(t, time.Now(), 0, 1, 3).Handler()
	if got := get(h, "traces?lookback=9h&excludeService=shop/4"); strings.Contains(got, "shop/4") || !strings.Contains(got, "shop/1") {
		t.Errorf("got %s; want the traces of the other services", got)
	}
	if got, want := traceQL(jaegerapi.Query{ExcludeService: "a"}), `{resource.service.name != "a"}`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
