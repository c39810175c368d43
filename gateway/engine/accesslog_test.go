package engine

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
)

func TestAccessLog(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{}`})
	for _, format := range []string{"text", "json"} {
		var log slog.Handler = slog.DiscardHandler
		if format == "json" {
			log = slog.NewJSONHandler(t.Output(), nil)
		}
		for router, lines := range map[string]int{`{}`: 2, `{"disable_access_log": true}`: 0, `{"logger_skip_paths": ["/a"]}`: 1} {
			var out bytes.Buffer
			e := New(Options{Log: slog.New(log), AccessLog: &out})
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
