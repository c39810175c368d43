package engine

import (
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var longPage = strings.Repeat("<p>page</p>", 200)

// newSite returns a folder, beside which there is a secret.
func newSite(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "site")
	for name, text := range map[string]string{"index.html": longPage, "app/index.html": "x", "data/a.json": `{"a": 1, "b": 2}`, ".env": "x", "../secret": "x", "paid/a": "x", "skipped/a": "x"} {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../secret", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestStaticFiles(t *testing.T) {
	dir := newSite(t)
	from := func(folder string) string {
		return `"extra_config": {"backend/static-filesystem": {"path": "` + dir + folder + `"}}}]}`
	}
	e := newEngine(t, withService("http://ignored", `"server/static-filesystem": {"prefix": "/s/", "path": "`+dir+`", "skip": ["/s/skipped"]}`,
		`{"endpoint": "/b/*", "output_encoding": "no-op", "backend": [{"url_pattern": "/", `+from(""),
		`{"endpoint": "/paid/*", "extra_config": {"auth/introspection": {"url": "http://127.0.0.1:10"}}, "backend": [{"url_pattern": "/", `+from("/paid"),
		`{"endpoint": "/mock", "backend": [{"url_pattern": "/a.json", "allow": ["a"], `+from("/data")))
	for _, prefix := range []string{"/s", "/b"} {
		for target, status := range map[string]int{"/": 200, "/app": 301, "/app/": 200, "/data/a.json": 200, "/data/": 403, "/none": 404, "/.env": 404, "/link": 404} {
			expectStatus(t, e, status, prefix+target)
		}
	}
	for target, status := range map[string]int{
		"/s": 301, "/b/index.html": 200, "/s/%2e%2e/secret": 404, "/b/%2e%2e/secret": 400, "/s/skipped/a": 404, "/s//skipped/a": 404, "/s/./skipped/a": 404,
		"/paid/a": 401, "/b/paid/a": 400, "/b/paid": 400, "/s/paid/a": 404,
	} {
		expectStatus(t, e, status, target)
	}
	expectStatus(t, e, 206, "/s/", "Range", "bytes=0-2")
	sameJSON(t, expectStatus(t, e, 200, "/mock").Body.String(), `{"a": 1}`)
}

func TestResponseHeaders(t *testing.T) {
	s, _ := newAuthorizer(t)
	e := newEngine(t, withService(s.URL, `"modifier/response-headers": {"delete": ["x-krakend"], "replace": {"a": ["1"]}, "add": {"A": ["2"]}, "rename": {"a": "b"}}`,
		`{"endpoint": "/a", "extra_config": {"modifier/response-headers": {"add": {"B": ["3"]}}}, "backend": [{"url_pattern": "/"}]}`))
	for want, w := range map[string]*httptest.ResponseRecorder{"123": expectStatus(t, e, 200, "/a"), "12": expectStatus(t, e, 404, "/none")} {
		if h := w.Header(); strings.Join(slices.Concat(h["X-Krakend"], h["A"], h["B"]), "") != want {
			t.Errorf("status %d: got %v; want only B with %s", w.Code, h, want)
		}
	}
}

func TestCompression(t *testing.T) {
	e := newEngine(t, withService("http://ignored", `"@compress": true, "server/static-filesystem": {"prefix": "/", "path": "`+newSite(t)+`"}`))
	for range 100 { // more than there are compressors
		w := expectStatus(t, e, 200, "/", "Accept-Encoding", "br, gzip;q=0.5")
		if text, _ := preview.Content(w.Header(), w.Body.Bytes()); string(text) != longPage || w.Body.Len() > 200 || w.Header().Get("Vary") == "" {
			t.Fatalf("got %d bytes with %v; want the compressed page", w.Body.Len(), w.Header())
		}
	}
	for i, w := range []*httptest.ResponseRecorder{
		expectStatus(t, e, 200, "/"), expectStatus(t, e, 200, "/", "Accept-Encoding", "gzip; q=0.0"),
		expectStatus(t, e, 200, "/data/a.json", "Accept-Encoding", "gzip"), expectStatus(t, e, 206, "/", "Accept-Encoding", "gzip", "Range", "bytes=1-"),
	} {
		if w.Header().Get("Content-Encoding") != "" {
			t.Errorf("response %d is compressed", i)
		}
	}
}

// The port is taken at first, and counts survive a swap.
func TestPrometheusExporter(t *testing.T) {
	s, _ := newAuthorizer(t)
	port := strconv.Itoa(testkit.FreePort(t))
	taken, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	raw := withService(s.URL, `"telemetry/opentelemetry": {"exporters": {"prometheus": [{"listen_ip": "127.0.0.1", "port": `+port+`}]}}`,
		`{"endpoint": "/a/{id}", "backend": [{"url_pattern": "/b/{id}?key=secret"}]}`)
	e := newEngine(t, raw)
	expectStatus(t, e, 200, "/a/1")
	if err := errors.Join(e.Apply(t.Context(), raw, ref(2)), taken.Close()); err != nil {
		t.Fatal(err)
	}
	expectStatus(t, e, 200, "/a/2")
	isOpen := func() bool {
		c, err := net.Dial("tcp", taken.Addr().String())
		return err == nil && c.Close() == nil
	}
	testkit.WaitFor(t, "the port to open", isOpen)
	_, _, text := get(t, "http://127.0.0.1:"+port+"/metrics")
	for _, want := range []string{
		`http_server_duration_count{http_request_method="GET",http_response_status_code="200",http_route="/a/:id",url_scheme="http"} 2`,
		`krakend_proxy_duration_count{canceled="false",complete="true",error="false",http_request_method="GET",http_route="/a/:id"} 2`,
		`http_route="/b/:id",krakend_endpoint_method="GET",krakend_endpoint_route="/a/:id"} 2`, `http_client_duration_bucket{`,
	} {
		if !strings.Contains(text, want) {
			t.Fatalf("%s is not in:\n%s", want, text)
		}
	}
	if err := e.Apply(t.Context(), conf(), ref(3)); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the port to close", func() bool { return !isOpen() })
}
