package engine

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestFilesOfRequests covers the files that are opened after the build.
func TestFilesOfRequests(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(os.Mkdir("site", 0o700), os.WriteFile("site/page", []byte("-- page"), 0o600),
		os.WriteFile("outside", []byte("-- outside"), 0o600), os.Symlink("page", "site/link")); err != nil {
		t.Fatal(err)
	}
	host := serverFor(t, serveKeySet)
	endpoint := func(path, extra, backendExtra string) string {
		return fmt.Sprintf(`{"endpoint": %q, "output_encoding": "no-op", "extra_config": {%s},
			"backend": [{"host": [%q], "url_pattern": "/", "extra_config": {%s}}]}`, path, extra, host, backendExtra)
	}
	static := func(path, file string) string {
		return endpoint(path, "", fmt.Sprintf(`"modifier/martian": {"fifo.Group": {"modifiers": [
			{"url.Modifier": {"path": %q}}, {"static.Modifier": {"rootPath": "site"}}]}}`, file))
	}
	const live = `{"live": true, "sources": ["site/link"]}`
	e := newEngine(t, conf())
	if err := e.ApplyWithin(t.Context(), conf(static("/link", "/link"), static("/up", "../outside"), static("/folder", "/"),
		endpoint("/handler", `"modifier/lua-endpoint": `+live, ""), endpoint("/proxy", `"modifier/lua-proxy": `+live, ""),
		endpoint("/backend", "", `"modifier/lua-backend": `+live),
	), ref(2), Leave{Files: []string{dir + "/site/"}}); err != nil {
		t.Fatal(err)
	}
	wantStatus := func(want int, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if w := callEngine(e, "GET", path, ""); w.Code != want || strings.Contains(w.Body.String(), "outside") {
				t.Errorf("%s: got %d %q; want %d", path, w.Code, w.Body, want)
			}
		}
	}
	wantStatus(200, "/link", "/handler", "/proxy", "/backend")
	if err := errors.Join(os.Remove("site/link"), os.Symlink("../outside", "site/link")); err != nil {
		t.Fatal(err)
	}
	wantStatus(404, "/link", "/up", "/folder")
	wantStatus(500, "/handler", "/proxy", "/backend")
}

func TestCredentialsNeedPermission(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "marker", "AWS_SECRET_ACCESS_KEY": "b", "AWS_REGION": "eu-west-1", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull, "AWS_CA_BUNDLE": "",
	} {
		t.Setenv(name, value)
	}
	var seen atomic.Bool
	mock := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
		seen.Store(strings.Contains(r.Header.Get("Authorization"), "marker"))
		w.WriteHeader(http.StatusForbidden)
	})
	keys := absolute(t, "testdata/keys.json")
	encrypted := fmt.Sprintf(`{"alg": "HS256", "disable_jwk_security": true, "jwk_local_path": %q, "cypher_key": "AAAA", "secret_url": "awskms://a?endpoint=%s"}`, keys, mock)
	queue := strings.TrimPrefix(mock, "http://") + "/q?endpoint=" + mock
	blocks := map[string]string{
		"auth/validator": encrypted, "auth/signer": encrypted,
		"backend/lambda":            fmt.Sprintf(`{"function_name": "f", "Endpoint": %q}`, mock),
		"backend/pubsub/publisher":  fmt.Sprintf(`{"topic_url": %q}`, queue),
		"backend/pubsub/subscriber": fmt.Sprintf(`{"subscription_url": %q}`, queue),
	}
	for _, n := range table.Namespaces {
		name := n.Name
		if n.Destination == nil {
			continue
		}
		extra, backendExtra := fmt.Sprintf("%q: %s", name, blocks[name]), ""
		if strings.HasPrefix(name, "backend/") {
			extra, backendExtra = backendExtra, extra
		}
		raw := conf(fmt.Sprintf(`{"endpoint": "/a", "method": "POST", "extra_config": {%s},
			"backend": [{"host": ["awssqs://"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {%s}}]}`, extra, backendExtra))
		parsed, err := Parse(raw)
		if err != nil {
			t.Fatal(err)
		}
		if faults, warnings := check(t.Context(), raw); len(faults) > 0 || !strings.Contains(fmt.Sprint(warnings), "allow.env") {
			t.Errorf("%s: a check gave the faults %v and the warnings %v", name, faults, warnings)
		}
		e := newEngine(t, conf())
		for i, leave := range []Leave{{}, {Env: []string{"AWS_ACCESS_KEY_ID"}}, {Destinations: parsed.Destinations()}} {
			leave.Files = []string{keys}
			err := e.ApplyWithin(t.Context(), raw, ref(2), leave)
			callEngine(e, "POST", "/a", "{}")
			permitted := i > 0
			if sent := seen.Swap(false); sent != permitted || strings.Contains(fmt.Sprint(err), "allow.env") == permitted {
				t.Errorf("%s with %+v: sent = %t, %v", name, leave, sent, err)
			}
		}
	}
}

func TestHeadersOfExporters(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20marker")
	for leave, want := range map[*Leave]string{nil: "Bearer marker", {}: "", {Env: []string{"OTEL_*"}}: "Bearer marker"} {
		var mu sync.Mutex
		got := map[string]string{}
		receiver := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			got[r.URL.Path] = r.Header.Get("Authorization")
		}))
		receiver.Config.Protocols = new(http.Protocols)
		receiver.Config.Protocols.SetHTTP1(true)
		receiver.Config.Protocols.SetUnencryptedHTTP2(true)
		receiver.Start()
		t.Cleanup(receiver.Close)
		raw := telemetryConf(fmt.Sprintf(`{"trace_sample_rate": 1, "exporters": {"otlp": [{"host": "127.0.0.1", "port": %[1]d}, {"host": "127.0.0.1", "port": %[1]d, "use_http": true}]}}`,
			receiver.Listener.Addr().(*net.TCPAddr).Port))
		parsed, err := Parse(raw)
		if err != nil {
			t.Fatal(err)
		}
		parsed.RestrictExporters(leave, testkit.Log(t))
		tel, err := telemetry.New(telemetry.Options{Endpoint: receiver.URL + "/relay", Exporters: parsed.Telemetry.Exporters})
		if err != nil {
			t.Fatal(err)
		}
		callEngine(newEngineWith(t, raw, tel), "GET", "/", "")
		_ = tel.Shutdown(t.Context()) // the receiver's responses are not valid gRPC
		mu.Lock()
		if len(got) != 6 {
			t.Errorf("got %v; want metrics and spans from the two exporters and for the relay", got)
		}
		for path, header := range got {
			if relay := strings.HasPrefix(path, "/relay"); relay && header != "" || !relay && header != want {
				t.Errorf("with %+v, %s got %q", leave, path, header)
			}
		}
		mu.Unlock()
	}
}
