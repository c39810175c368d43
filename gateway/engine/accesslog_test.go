package engine

import "github.com/binnacle-project/binnacle/gateway/engine/internal/modules/logs"

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/logs/nodelog"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestAccessLog(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{}`})
	for _, format := range []string{"text", "json"} {
		var log slog.Handler = slog.DiscardHandler
		if format == "json" {
			log = slog.NewJSONHandler(t.Output(), nil)
		}
		for router, lines := range map[string]int{`{}`: 2, `{"disable_access_log": true}`: 0, `{"logger_skip_paths": ["/a"]}`: 1} {
			var out testkit.Buffer
			e := New(Options{Log: nodelog.NewCapture(nodelog.Worker).Tee(slog.New(log)), AccessLog: &out}) // as on a node
			raw := `{"version": 3, "timeout": "1m", "extra_config": {"router": ` + router + `}, "endpoints": [{"endpoint": "/a", "backend": [{"host": ["` + backend.URL + `"], "url_pattern": "/a"}]}]}`
			if err := e.Apply(t.Context(), []byte(raw), ref(1)); err != nil {
				t.Fatal(err)
			}
			_, url := serve(t, e, ServerSettings{})
			get(t, url+"/a?token=s3cret")
			get(t, url+"/none")
			if err := e.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			got := out.String()
			if strings.Count(got, "\n") != lines || strings.Contains(got, "s3cret") {
				t.Errorf("%s, %s: got %q; want %d lines without query strings", format, router, got, lines)
			}
			for line := range strings.Lines(got) {
				if json.Valid([]byte(line)) != (format == "json") {
					t.Errorf("%s: got %s", format, line)
				}
			}
		}
	}
}

func TestJSONAccessLog(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{"a": 1}`})
	raw := `{"version": 3, "timeout": "1m", "host": ["` + backend.URL + `"], "extra_config": {"telemetry/logging": {"level": "ERROR", "access_log_format": "json"}},
		"endpoints": [{"endpoint": "/{name}", "backend": [{"url_pattern": "/{name}"}]}]}`
	for _, tel := range []*telemetry.Telemetry{nil, newTelemetry(t, newSink(t), 0)} {
		var out testkit.Buffer
		e := New(Options{AccessLog: &out, Telemetry: tel})
		swapTo(t, e, []byte(raw))
		e.SetDraining(true)
		for path, want := range map[string]logs.AccessLine{
			"/a":        {Status: 200},
			"/b":        {Status: 500, Reason: reason.BackendStatus, Backend: backend.Listener.Addr().String()},
			"/a/b":      {Status: 404, Reason: reason.NoRoute},
			"/__health": {Status: 503},
		} {
			out.Reset()
			header := callEngine(e, "GET", path+"?token=s3cret", "", "X-Request-Id", `r"1`).Header().Get("Traceresponse")
			var got logs.AccessLine
			if err := json.Unmarshal([]byte(out.String()), &got); err != nil {
				t.Fatalf("%s: %v in %s", path, err, &out)
			}
			want.Time, want.Seconds, want.Level, want.Message = got.Time, got.Seconds, "INFO", "request"
			want.Client, want.Method, want.Path, want.RequestID = "192.0.2.1", "GET", path, `r"1`
			if tel != nil && path != "/__health" {
				want.TraceID = strings.Split(header, "-")[1]
			}
			if got != want {
				t.Errorf("%s: got %+v; want %+v", path, got, want)
			}
		}
		if err := e.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
