package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLintByName(t *testing.T) {
	defer func(name string) { os.Args[0] = name }(os.Args[0])
	t.Setenv("KRAKEND_PORT", "tcp://10.0.0.1:8080")
	file := filepath.Join(t.TempDir(), "krakend.json")
	f := func(blocks string, asKrakenD, asItself int) {
		t.Helper()
		if err := os.WriteFile(file, []byte(`{"version": 4, "extra_config": {`+blocks+`}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]int{"/usr/bin/krakend": asKrakenD, "binnacle-gateway": asItself} {
			os.Args[0] = name
			if got := run(t.Context(), []string{"krakend", "check", "--lint", "--debug", "3", "-c", file, ""}, t.Output(), t.Output()); got != want {
				t.Errorf("%s with %s: exit %d; want %d", name, blocks, got, want)
			}
		}
	}
	f(`"auth/jwk-client": {"shared_cache_duration": 900}`, 0, 0)
	f(`"documentation/openapi": {}, "router": {"disable_gzip": true}`, 0, 1)
	f(`"telemetry/opentelemetry": {"layers": {"global": {"disable_propagation": false}}}`, 0, 1)
	f(`"telemetry/opentelemetry": {"service_nme": "a"}`, 1, 1)
	f(`"telemetry/opentelemetry": {"exporters": {"prometheus": [{"prot": 1}]}}`, 1, 1)
	f(`"router": {"auto_option": true}`, 1, 1)
	f(`"telemetry/loging": {}`, 1, 1)
	f(`"qos/ratelimit/router": {}`, 1, 1)
	f(`"plugin/http-server": {}`, 1, 1)
}
