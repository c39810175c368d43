package engine

import (
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

func TestSettings(t *testing.T) {
	raw := []byte(`{"version": 3, "port": 9090, "listen_ip": "127.0.0.1", "read_timeout": "3s", "max_shutdown_wait_time": "7s",
		"extra_config": {"router": {"use_h2c": true}, "telemetry/opentelemetry": {"service_name": "shop", "trace_sample_rate": 0.5, "skip_paths": ["/x"]}}}`)
	s, err := SettingsOf(raw)
	if err != nil {
		t.Fatal(err)
	}
	if s.Addr() != "127.0.0.1:9090" || s.ReadTimeout.Seconds() != 3 || s.MaxShutdownWait.Seconds() != 7 || !s.H2C || s.TLS != nil {
		t.Errorf("SettingsOf: %+v", s)
	}
	d, err := SettingsOf([]byte(`{"version": 3, "tls": {"public_key": "a", "private_key": "b"}}`))
	if err != nil {
		t.Fatal(err)
	}
	if d.Addr() != ":8080" {
		t.Errorf("default address: %q; want :8080", d.Addr())
	}
	if got, want := s.Changed(d), []string{"listen_ip", "max_shutdown_wait_time", "port", "read_timeout", "tls", "use_h2c"}; !slices.Equal(got, want) {
		t.Errorf("Changed: %q; want %q", got, want)
	}
	if got := s.Changed(s); got != nil {
		t.Errorf("Changed with itself: %q", got)
	}
	ts, err := TelemetrySettingsOf(raw)
	if err != nil || ts.ServiceName != "shop" || ts.SampleRatio != 0.5 || !slices.Equal(ts.SkipPaths, []string{"/x"}) {
		t.Errorf("TelemetrySettingsOf: %+v, %v", ts, err)
	}
	if ts, err := TelemetrySettingsOf(conf()); err != nil || ts.SampleRatio >= 0 || len(ts.SkipPaths) == 0 {
		t.Errorf("TelemetrySettingsOf without a block: %+v, %v", ts, err)
	}
	if _, err := SettingsOf([]byte(`{`)); err == nil {
		t.Error("SettingsOf broken JSON: no error")
	}
}

func TestTemplate(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := routing.Template(in); got != want {
			t.Errorf("template(%q): got %q; want %q", in, got, want)
		}
	}
	f("/users/:id", "/users/{id}")
	f("/users/:id/orders/:order", "/users/{id}/orders/{order}")
	f("/files/*rest", "/files/*rest")
	f("/v1:x", "/v1{x}")
	f("/", "/")
	f("/a:", "/a:")
}
