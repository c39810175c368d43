//go:build e2e

package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSecretsStayOnTheNode plants secrets in the references of a configuration and in requests.
// It then searches the manager's disk, its API, the output of commands, and what the exporters of
// a joined and a standalone gateway have sent.
func TestSecretsStayOnTheNode(t *testing.T) {
	testkit.Parallel(t)
	const (
		jwt     = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJrZXN0cmVsIn0.c2lnbmF0dXJl"
		fileKey = "gannet"
		visible = "/puffin" // no secret: it shows that a search can find something
	)
	var exported testkit.Buffer
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = exported.Write(inflated(must(io.ReadAll(r.Body))))
			return
		}
		w.Header().Set("Location", r.URL.String())
		fmt.Fprint(w, `{"ok": true}`)
	}))
	t.Cleanup(server.Close)
	_, port, _ := net.SplitHostPort(hostOf(server.URL))
	closed := strconv.Itoa(testkit.FreePort(t))

	c := startManager(t)
	secretFile := textFile(t, `ptarmigan "of" <the>/north`+"\n")
	c.env = []string{"S_TOKEN=7301-plum-harbor", "S_SHORT=qz7x", "S_PIN=zq9", "S_HEADER=cormorant", "S_HOOK=albatross", "S_HOST=http://127.0.0.77:" + closed, "S_NAME=localhost"}
	issued := must(c.client.CreateAPIKey(t.Context(), "default", api.NewAPIKey{Name: "shop"}, 0)).Secret
	secrets := []string{"plum-harbor", "qz7x", "/pinzq9", "cormorant", "albatross", "127.0.0.77", "localhost:" + port, "ptarmigan",
		strings.TrimPrefix(issued, "bnk_"), strings.Split(jwt, ".")[1], fileKey}
	var conf map[string]any
	if err := json.Unmarshal([]byte(strings.NewReplacer("SERVER", server.URL, "PORT", port, "CLOSED", closed, "FILE", secretFile, "DIGEST", credentials.Scheme("sha256:").Digest(fileKey)).Replace(`{
		"version": 3,
		"extra_config": {
			"auth/api-keys": {"hash": "sha256", "keys": [{"key": "DIGEST", "roles": ["a"]}]},
			"telemetry/opentelemetry": {"trace_sample_rate": 1, "metric_reporting_period": 1,
				"exporters": {"otlp": [{"name": "own", "host": "http://127.0.0.1", "port": PORT, "use_http": true}]},
				"layers": {"global": {"report_headers": true}, "proxy": {"disable_traces": false, "report_headers": true},
					"backend": {"traces": {"report_headers": true, "detailed_connection": true, "disable_stage": false}}}}},
		"endpoints": [
			{"endpoint": "/puffin/{id}", "input_query_strings": ["*"], "backend": [{"host": ["http://127.0.0.1:CLOSED"], "url_pattern": "/{id}"}]},
			{"endpoint": "/notify", "backend": [{"host": ["${env:S_HOST}", "http://127.0.0.1:CLOSED"], "url_pattern": "/bot${env:S_TOKEN}/pin${env:S_PIN}?c=${env:S_SHORT}"}]},
			{"endpoint": "/hook/${env:S_HOOK}", "output_encoding": "no-op",
				"extra_config": {"qos/ratelimit/router": {"max_rate": 1000, "@scope": "group"}},
				"backend": [{"host": ["http://${env:S_NAME}:PORT"], "url_pattern": "/${env:S_TOKEN}", "encoding": "no-op",
					"extra_config": {"modifier/martian": {"header.Modifier": {"scope": ["request"], "name": "X-Tenant", "value": "${env:S_HEADER}"}}}}]},
			{"endpoint": "/script", "backend": [{"host": ["SERVER"], "url_pattern": "/"}],
				"extra_config": {"modifier/lua-proxy": {"pre": "error([[no luck with ${file:FILE}]])", "allow_open_libs": true}}}
		]}`)), &conf); err != nil {
		t.Fatal(err)
	}
	n := c.addNodeWith("gw", map[string]any{"version": 3}, func(block map[string]any) {
		block["allow"] = map[string]any{"env": []string{"S_*"}, "files": []string{secretFile}, "lua_libs": true}
	})
	id := string(c.waitStates(testkit.Timeout, map[string]api.NodeState{n.name: api.Alive})[0].ID)
	revision := filepath.Join(c.dir, "revision.json")
	writeJSON(t, revision, conf)
	c.must("config", "push", "--rollout=all", revision)

	conf["listen_ip"], conf["port"], conf["endpoints"] = "127.0.0.1", testkit.FreePort(t), conf["endpoints"].([]any)[:1]
	extra := conf["extra_config"].(map[string]any)
	extra["telemetry/opentelemetry"].(map[string]any)["service_name"] = "alone"
	extra["auth/api-keys"] = map[string]any{"keys": []any{map[string]any{"key": fileKey}}}
	writeJSON(t, filepath.Join(c.dir, "alone.json"), conf)
	alone := c.start(nil, "alone", "binnacle-gateway", "run", "-c", filepath.Join(c.dir, "alone.json"), "--drain-delay", "0s")
	send := func(addr string, paths ...string) error {
		for _, token := range []string{issued, jwt, fileKey} {
			paths = append(paths, visible+"/"+token, "/nowhere/"+token, visible+"/1?a="+token)
		}
		for _, path := range paths {
			req := must(http.NewRequest(http.MethodGet, "http://"+addr+path, nil))
			req.Header = http.Header{"Referer": {"https://shop.example" + path}, "X-Request-Id": {jwt}, "User-Agent": {"shop " + issued}}
			resp, err := defaultClient.Do(req)
			if err != nil {
				return err
			}
			resp.Body.Close()
		}
		return nil
	}
	traffic := func() error {
		return send(n.addr, "/notify", "/notify", "/hook/albatross", "/script", visible+"/"+url.PathEscape(`ptarmigan "of" <the>/north`))
	}
	testkit.WaitFor(t, "the standalone gateway serves", func() error { return send(fmt.Sprint("127.0.0.1:", conf["port"])) })
	alone.stop(t)

	// The candidate calls another path, so the preview's report has the url_pattern.
	candidate := strings.Replace(string(must(os.ReadFile(revision))), `"/${env:S_TOKEN}"`, `"/new/${env:S_TOKEN}"`, 1)
	preview := start(t, "preview", "binnacle", "config", "preview", "--samples=30", "--manager", c.base, "--token-file", filepath.Join(c.dir, "tokens", "admin.token"), textFile(t, candidate))
	testkit.WaitFor(t, "the preview ends", func() error {
		select {
		case <-preview.done:
			return nil
		default:
			return fmt.Errorf("it still runs; traffic: %v", traffic())
		}
	})

	// Each place must name the reference, so that the search does not pass for lack of data.
	found := map[string]string{"the preview": preview.out.String()}
	for command, want := range map[string]string{
		"requests --failed -o json":                                      "no luck with ${file:",
		"requests --backend [${env:S_HOST}]:" + closed:                   "/notify",
		"api GET /jaeger/api/traces?limit=1000&service=binnacle-gateway": "${env:S_HEADER}",
		`api GET /prometheus/api/v1/series?match[]={__name__!=""}`:       "${env:S_NAME}",
		"backends": "${env:S_HOST}",
		"logs gw":  "/bot${env:S_TOKEN}",
		"shares":   "/hook/${env:S_HOOK}",
		"traffic":  "/hook/${env:S_HOOK}",
	} {
		testkit.WaitFor(t, "binnacle "+command+" has "+want, func() error {
			out, errs, _ := c.cli(strings.Fields(command)...)
			found[command] = out + errs
			if !strings.Contains(out, want) {
				return fmt.Errorf("got %.2000s%s", out, errs)
			}
			return nil
		})
	}
	for _, command := range []string{"status", "activity", "clients", "events", "incidents", "nodes", "nodes show gw", "traces", "requests", "alert", "audit", "apikey list", "rollout status", "endpoint list"} {
		for _, format := range []string{"table", "json"} {
			found[command+" as "+format] = c.must(append(strings.Fields(command), "-o", format)...)
		}
	}
	var description struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(openapi.JSON, &description); err != nil {
		t.Fatal(err)
	}
	for path, methods := range description.Paths {
		path = strings.NewReplacer("{group}", "default", "nodes/{id}", "nodes/"+id, "{n}", "1").Replace(path)
		if methods["get"] != nil && !strings.Contains(path, "{") && !strings.HasSuffix(path, "/stream") && !strings.HasPrefix(path, "/debug/") {
			body, _, err := c.client.Do(t.Context(), http.MethodGet, path, nil)
			found["GET "+path] = fmt.Sprint(string(inflated(body)), err)
		}
	}
	for name, content := range readBundle(t, []byte(c.must("support-bundle", "-"))) {
		found["the bundle's "+name] = content
	}
	n.stop(t)
	c.manager.stop(t)
	found["the manager's log"], found["the exports"] = c.manager.out.String(), exported.String()
	data := filepath.Join(c.dir, "manager")
	if err := filepath.WalkDir(data, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			store, _, _ := strings.Cut(must(filepath.Rel(data, path)), "/")
			found[store+"/"] += string(inflated(bytes.TrimRight(must(os.ReadFile(path)), "\x00")))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}

	for place, want := range map[string]string{"traces/": "${env:S_TOKEN}", "metrics/": visible, "state/": visible, "the exports": "alone", "the preview": "${env:S_TOKEN}"} {
		if !strings.Contains(found[place], want) {
			t.Errorf("%s lacks %q, so the search proves nothing: %.500q", place, want, found[place])
		}
	}
	for place, content := range found {
		for _, secret := range secrets {
			if i := strings.Index(content, secret); i >= 0 {
				t.Errorf("%s has %q: %q", place, secret, content[max(0, i-80):min(len(content), i+80)])
			}
		}
	}
}

// inflated returns b, followed by the content of each gzip and zstd stream within it.
func inflated(b []byte) []byte {
	out := bytes.NewBuffer(bytes.Clone(b))
	z := must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)))
	defer z.Close()
	for ; len(b) > 0; b = b[1:] {
		// A stream ends with an error where other data follows it.
		if bytes.HasPrefix(b, []byte("\x28\xb5\x2f\xfd")) && z.Reset(bytes.NewReader(b)) == nil {
			_, _ = io.Copy(out, z)
		} else if bytes.HasPrefix(b, []byte("\x1f\x8b\x08")) {
			if g, err := gzip.NewReader(bytes.NewReader(b)); err == nil {
				_, _ = io.Copy(out, g)
			}
		}
	}
	return out.Bytes()
}
