package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestPublicFlags(t *testing.T) {
	f := func(name, value, want string) {
		t.Helper()
		flags := newRun(io.Discard).Flags()
		flags.String("new-flag", "", "a `PASSWORD`")
		if err := flags.Set(name, value); err != nil {
			t.Fatal(err)
		}
		if got := publicFlags(flags)[name]; got != want {
			t.Errorf("--%s %s: got %q; want %q", name, value, got, want)
		}
		flags.VisitAll(func(f *pflag.Flag) {
			if strings.Contains(f.Value.String(), redacted) {
				t.Errorf("--%s itself was changed to %s", f.Name, f.Value)
			}
		})
	}
	f("data-dir", "/srv/binnacle", "/srv/binnacle")
	f("metrics-retention", "1h", "1h0m0s")
	f("forward-otlp", "https://otlp.example:4318/", "https://otlp.example:4318")
	f("forward-otlp", "https://ann:secret@otlp.example", "https://otlp.example/REDACTED")
	f("forward-otlp", "https://ann:123/secret@otlp.example", "REDACTED")
	f("metrics-read", "https://mimir.example?key=secret", "https://mimir.example/REDACTED")
	f("alert-webhook", "slack=https://hooks.example/services/secret", "slack=https://hooks.example/REDACTED")
	f("forward-otlp-header", "X-Key: https://secret", "REDACTED")
	f("oidc-param", "client_secret=secret", "REDACTED")
	f("new-flag", "secret", "REDACTED")
}
