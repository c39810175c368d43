package engine

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestPathChoices(t *testing.T) {
	f := func(router, endpoint, backend string, want ...string) {
		t.Helper()
		raw := fmt.Appendf(nil, `{"version": 3, "extra_config": {"router": {%s}},
			"endpoints": [{%s "endpoint": "/a/{id}", "backend": [{%s "host": ["http://b"], "url_pattern": "/"}]}]}`, router, endpoint, backend)
		s, err := krakendfile.NewSource("", raw)
		if err != nil {
			t.Fatal(err)
		}
		if got := PathChoices(s); len(got) != 1 || got[0].Endpoint != "/a/{id}" || !slices.Equal(got[0].PreventedBy, want) {
			t.Errorf("%s: got %v; want it prevented by %v", raw, got, want)
		}
	}
	f(``, ``, ``)
	f(`"@fast_path": true`, `"output_encoding": "no-op",`, `"encoding": "xml",`)
	f(``, `"extra_config": {"@note": 1, "documentation/openapi": {}, "qos/ratelimit/router": {}},`, `"allow": ["a"], "group": "g",`)
	f(`"@fast_path": false`, ``, ``, "extra_config.router.@fast_path")
	f(``, `"output_encoding": "negotiate",`, `"encoding": "xml",`, "output_encoding", "backend[0].encoding")
	f(``, ``, `"encoding": "no-op",`, "backend[0].encoding")
	f(``, `"extra_config": {"github.com/devopsfaith/krakend/proxy": {"sequential": true}},`, ``, "extra_config.proxy")
	f(``, ``, `"extra_config": {"modifier/lua-backend": {}, "new": {}},`, "backend[0].extra_config.modifier/lua-backend", "backend[0].extra_config.new")

	newer := struct {
		Key bool `mapstructure:"new_key"`
	}{true}
	if got := unlistedKeys("", &newer, nil); !slices.Equal(got, []string{"new_key"}) {
		t.Errorf("a key of a newer Lura: got %v; want new_key", got)
	}
	faults := Check(t.Context(), []byte(`{"version": 3, "extra_config": {"router": {"@fast_path": "off"}}, "endpoints": []}`))
	if len(faults) != 1 || faults[0].Path != "/extra_config/router/@fast_path" {
		t.Errorf(`"@fast_path": "off": got %v; want one fault there`, faults)
	}
}

// oddDocuments are what oddBackend answers, by name.
var oddDocuments = map[string]string{
	"object":  `{"z": 1.0, "a": {"y": "<\u00e9>", "b": [{"d": 1, "c": 2, "d": 3}]}, "s": "` + "\xff" + `"}`,
	"long":    `{"a": [` + strings.Repeat(`{"y": 1, "x": "z"}, `, 1000) + `0]}`,
	"members": `{"collection": [2], "": 1}`,
	"array":   `[{"b": 1, "a": 2}]`, "empty": `{}`, "null": `null`, "none": ``, "number": `7`, "broken": `{"a": [1,]}`, "trailing": `{"a": 1} x`,
}

// oddBackend answers with a document, or behaves as the path says.
func oddBackend(w http.ResponseWriter, r *http.Request) {
	switch name := r.URL.Path[1:]; name {
	case "echo":
		request, _ := httputil.DumpRequest(r, true)
		fmt.Fprintf(w, `{"a": {"b": %q}}`, request)
	case "gzip":
		w.Header().Set("Content-Encoding", "gzip")
		w.Header().Set("Content-Type", "application/json") // or it is sniffed, unless the header is flushed first
		zw := gzip.NewWriter(w)
		io.WriteString(zw, oddDocuments["object"])
		zw.Close()
	case "redirect":
		http.Redirect(w, r, "/echo", http.StatusFound)
	case "loop":
		http.Redirect(w, r, "/loop", http.StatusTemporaryRedirect)
	case "created":
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, oddDocuments["object"])
	case "refusal":
		http.Error(w, "<no>", http.StatusTeapot)
	case "cut":
		w.Header().Set("Content-Length", "100")
		io.WriteString(w, `{"a": `)
	case "hangup":
		io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	case "stalled", "open":
		io.WriteString(w, map[string]string{"stalled": `{"a": `, "open": `{"a": 1}`}[name])
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	case "silent", "abandoned":
		<-r.Context().Done()
	default:
		w.Header().Set("Content-Length", fmt.Sprint(len(oddDocuments[name])))
		io.WriteString(w, oddDocuments[name])
	}
}

// pathsConfig has an endpoint for each way through the fast path.
func pathsConfig(backend, dead, hastyTimeout string, fast bool) []byte {
	return fmt.Appendf(nil, `{"version": 3, "host": [%q], "timeout": "1m", "cache_ttl": "9s",
	"extra_config": {"router": {"@fast_path": %t, "return_error_msg": true}}, "endpoints": [
		{"endpoint": "/json/{d}", "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/json/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/noop/{d}", "output_encoding": "no-op", "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/all/{d}", "input_headers": ["*"], "input_query_strings": ["*"], "backend": [{"url_pattern": "/{d}", "encoding": "safejson"}]},
		{"endpoint": "/allow/{d}", "backend": [{"url_pattern": "/{d}", "allow": ["a.b", "z"], "mapping": {"z": "<"}}]},
		{"endpoint": "/deny/{d}", "output_encoding": "fast-json", "backend": [{"url_pattern": "/{d}", "encoding": "fast-json", "target": "a", "deny": ["y"]}]},
		{"endpoint": "/list/{d}", "output_encoding": "json-collection", "backend": [{"url_pattern": "/{d}", "is_collection": true}]},
		{"endpoint": "/nolist/{d}", "output_encoding": "json-collection", "backend": [{"url_pattern": "/{d}", "extra_config": {"backend/http": {"return_error_code": true}}}]},
		{"endpoint": "/merged/{d}", "backend": [{"url_pattern": "/object", "group": "g"}, {"url_pattern": "/{d}", "extra_config": {"backend/http": {"return_error_details": "e"}}}]},
		{"endpoint": "/grouped/{d}", "output_encoding": "json-collection", "backend": [{"url_pattern": "/{d}", "group": "collection"}]},
		{"endpoint": "/narrow/{d}", "input_headers": ["*"], "input_query_strings": ["*"], "backend": [{"url_pattern": "/{d}?own=1",
			"input_headers": ["X-Twice"], "input_query_strings": ["q"], "extra_config": {"backend/http/client": {"send_body_on_redirect": true}}}]},
		{"endpoint": "/guarded/{d}", "backend": [{"url_pattern": "/{d}", "extra_config": {"qos/circuit-breaker": {"interval": 600, "timeout": 600, "max_errors": 1}}}]},
		{"endpoint": "/hasty/{d}", "timeout": %q, "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/dead", "backend": [{"url_pattern": "/", "host": [%q]}]}
	]}`, backend, fast, hastyTimeout, dead)
}

// byChance matches what differs between any two requests: times and trace IDs.
var byChance = regexp.MustCompile(`time=\S+|Date:\[[^]]*\]|00-[0-9a-f]{32}-[0-9a-f]{16}`)

// watchedBackend is an oddBackend that notes its requests.
type watchedBackend struct {
	mu       sync.Mutex // guards what follows
	requests []string
	leave    context.CancelFunc // makes the current client go away
}

func (b *watchedBackend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := httputil.DumpRequest(r, true)
	b.mu.Lock()
	if r.URL.Path != "/hangup" { // which is repeated on each idle connection
		b.requests = append(b.requests, string(request))
	}
	if r.URL.Path == "/abandoned" {
		b.leave()
	}
	b.mu.Unlock()
	oddBackend(w, r)
}

// during returns the requests that arrive while h serves r.
func (b *watchedBackend) during(h http.Handler, w http.ResponseWriter, r *http.Request) []string {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	b.mu.Lock()
	b.requests, b.leave = nil, cancel
	b.mu.Unlock()
	h.ServeHTTP(w, r.WithContext(ctx))
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(slices.Values(b.requests))
}

// observe returns the answer, log lines and backend calls of each request, then all telemetry.
func (b *watchedBackend) observe(t *testing.T, raw []byte, requests []string, measured bool) (seen []string) {
	var log testkit.Buffer
	s := newSink(t)
	o := Options{Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	if measured {
		o.Telemetry = newTelemetry(t, s, 1)
	}
	e := New(o)
	if err := e.Apply(t.Context(), raw, ref(1)); err != nil {
		t.Fatal(err)
	}
	defer e.Close(t.Context())
	for _, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		var body io.Reader
		if method == http.MethodPost {
			body = strings.NewReader("sent")
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path+"?q=a+b&q=%2F", body)
		r.Header = http.Header{"Accept-Encoding": {"gzip"}, "User-Agent": {"client"}, "X-Twice": {"b", "a"}}
		calls := b.during(e.Handler(), w, r)
		seen = append(seen, byChance.ReplaceAllString(fmt.Sprintln(request, w.Code, w.Header(), &log, calls, w.Body), ""))
		log.Reset()
	}
	if !measured {
		return seen
	}
	flush(t, o.Telemetry)
	for _, span := range s.spans() {
		seen = append(seen, fmt.Sprintln(span.Name(), span.Kind(), span.Status().Code(), span.Status().Message(), attrs(span.Attributes())))
	}
	for _, name := range []string{"http.server.request.duration", "http.client.request.duration"} {
		for _, p := range s.points(t, name) {
			seen = append(seen, fmt.Sprintln(name, attrs(p.Attributes()), p.Count()))
		}
	}
	slices.Sort(seen[len(requests):])
	return seen
}

func TestFastPathBehavesAsPlainPath(t *testing.T) {
	for _, measured := range []bool{true, false} {
		t.Run(fmt.Sprint("telemetry ", measured), func(t *testing.T) {
			t.Parallel()
			if err := comparePaths(t, measured, "1m", untimedRequests()); err != nil {
				t.Error(err)
			}
			// On a slow machine, the timeout can come before the backend is reached.
			withShortTimeout(t, func(timeout string) error {
				began := time.Now()
				return ifTimedOut(began, timeout, comparePaths(t, measured, timeout, []string{"GET /hasty/silent", "GET /hasty/stalled"}))
			})
		})
	}
}

// untimedRequests returns the requests of the comparison that reach no timeout.
func untimedRequests() []string {
	names := []string{"echo", "gzip", "redirect", "loop", "created", "refusal", "cut", "hangup"}
	for name := range oddDocuments {
		names = append(names, name)
	}
	slices.Sort(names)
	requests := []string{"GET /dead", "GET /json/open", "POST /json/echo", "GET /json/abandoned", "GET /noop/abandoned"}
	for _, endpoint := range []string{"json", "noop", "all", "allow", "deny", "list", "nolist", "merged", "grouped", "narrow", "guarded"} {
		for _, name := range names {
			requests = append(requests, "GET /"+endpoint+"/"+name)
		}
	}
	return requests
}

func comparePaths(t *testing.T, measured bool, timeout string, requests []string) error {
	b := new(watchedBackend)
	backend := httptest.NewServer(b)
	defer backend.Close()
	dead := "http://" + testkit.FreeAddr(t)
	got := b.observe(t, pathsConfig(backend.URL, dead, timeout, true), requests, measured)
	want := b.observe(t, pathsConfig(backend.URL, dead, timeout, false), requests, measured)
	if len(got) != len(want) || measured && len(want) <= 3*len(requests) {
		return fmt.Errorf("got %d observations, and %d on the plain path; want the same, with two spans for each of %d requests", len(got), len(want), len(requests))
	}
	var differences []error
	for i := range want {
		if got[i] != want[i] {
			differences = append(differences, fmt.Errorf("fast:  %.1000splain: %.1000s", got[i], want[i]))
		}
	}
	return errors.Join(differences...)
}

// The paths answer alike, so only their cost shows that the fast one is taken.
func TestFastPathIsTaken(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(oddBackend))
	defer backend.Close()
	allocations := func(fast bool, path string) float64 {
		h := newEngine(t, pathsConfig(backend.URL, backend.URL, "1m", fast)).Handler()
		return testing.AllocsPerRun(50, func() { h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)) })
	}
	for path, share := range map[string]float64{"/noop/object": 0.8, "/json/long": 0.1} {
		if fast, plain := allocations(true, path), allocations(false, path); fast > share*plain {
			t.Errorf("%s: got %v allocations; want at most %v of the plain path's %v", path, fast, share, plain)
		}
	}
}
