package main

import (
	"io"
	"os"
	"testing"
)

func TestSettingsMeanWhatTheySay(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(text, name, want string) {
		t.Helper()
		if err := os.WriteFile("manager.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		flags := newRun(io.Discard).Flags()
		_, err := fillFlags(flags, "manager.yaml", func(string) (string, bool) { return "", false })
		if got := flags.Lookup(name).Value.String(); err != nil || got != want {
			t.Errorf("%q: got --%s=%q, %v; want %q", text, name, got, err, want)
		}
	}
	f("", "notice", "")
	f("notice:", "notice", "")
	f("notice: 2026-03-04", "notice", "2026-03-04")
	f("notice: &a 1.10\nalert-cluster: *a", "alert-cluster", "1.10")
	f("oidc-scope: [007, ~]", "oidc-scope", "[007]")
	f("otlp-grpc-addr:", "otlp-grpc-addr", "")
	f("otlp-anonymous: True", "otlp-anonymous", "true")
	f("backup-keep: 1e2", "backup-keep", "100")
	f("data-dir:", "data-dir", "binnacle-data")
	f("data-dir: 1.10", "data-dir", "1.10")

	for _, folder := range []string{"<nil>/ca", "1.1/ca"} {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	f("data-dir:", "data-dir", "<nil>")
	f("data-dir: 1.10", "data-dir", "1.1")
	f("notice: a", "data-dir", "binnacle-data")
}
