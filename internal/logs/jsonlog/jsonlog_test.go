package jsonlog

import (
	"log/slog"
	"strings"
	"testing"
)

func TestLaterAttributeReplaces(t *testing.T) {
	var out strings.Builder
	worker := slog.New(New(&out, nil)).With("component", "worker", "pid", 7)
	worker.With("component", "engine").Info("inner")
	worker.Info("outer")
	for _, want := range []string{`"msg":"inner","pid":7,"component":"engine"}`, `"msg":"outer","component":"worker","pid":7}`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %s; want %s", &out, want)
		}
	}
}
