package engine

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// boundedGateway serves one endpoint in front of backend. BACKEND in it stands for the address.
func boundedGateway(t *testing.T, backend http.HandlerFunc, router, endpoint string) (*Engine, string) {
	t.Helper()
	b := httptest.NewServer(backend)
	t.Cleanup(b.Close)
	e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "echo_endpoint": true, "host": [%q], "extra_config": {"router": {%s}},
		"endpoints": [{"endpoint": "/{n}", %s}]}`, b.URL, router, strings.ReplaceAll(endpoint, "BACKEND", b.URL)))
	_, base := serve(t, e, ServerSettings{})
	t.Cleanup(func() {
		testkit.WaitFor(t, "all memory is returned", func() bool { return e.memory.Bodies.Used() == 0 })
	})
	return e, base
}

func documentOf(size int) string { return `{"a":"` + strings.Repeat("x", size-8) + `"}` }

// wantUpload posts body with and without a length.
func wantUpload(t *testing.T, url, body string, want int) {
	t.Helper()
	for _, r := range []io.Reader{strings.NewReader(body), io.MultiReader(strings.NewReader(body))} {
		resp, err := http.Post(url, "application/json", r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%d bytes from a %T: got status %d; want %d", len(body), r, resp.StatusCode, want)
		}
	}
}

// dialAndSend opens a connection and writes text to it.
func dialAndSend(t *testing.T, base, text string) *net.TCPConn {
	t.Helper()
	c, err := net.Dial("tcp", strings.TrimPrefix(base, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(testkit.Timeout))
	fmt.Fprint(c, text)
	return c.(*net.TCPConn)
}

func readsAll(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	fmt.Fprint(w, `{"ok":1}`)
}

const oneBackend = `"backend": [{"url_pattern": "/{n}"}]`

func backendWith(extra string) string {
	return `"backend": [{"url_pattern": "/{n}", "extra_config": {` + extra + `}}]`
}

func TestHeldUploadsAreBoundedAndWhole(t *testing.T) {
	const two = `"backend": [{"url_pattern": "/{n}"}, {"url_pattern": "/{n}"}]`
	for name, endpoint := range map[string]string{
		"two backends": two,
		"two GETs":     strings.ReplaceAll(two, `{"url`, `{"method": "GET", "url`),
		"sequential":   `"extra_config": {"proxy": {"sequential": true}},` + two,
		"static":       `"extra_config": {"proxy": {"static": {"strategy": "always", "data": {"a": 1}}}},` + two,
		"shadow":       `"backend": [{"url_pattern": "/{n}"}, {"url_pattern": "/{n}", "extra_config": {"proxy": {"shadow": true}}}]`,
		"concurrent":   `"concurrent_calls": 2,` + oneBackend,
		"schema":       `"extra_config": {"validation/json-schema": {"type": "object"}},` + oneBackend,
		"lua-endpoint": `"extra_config": {"modifier/lua-endpoint": {"pre": "ctx.load():body(); http_response.new('BACKEND/' .. ctx.load():params('n'))"}},` + oneBackend,
		"lua-proxy":    `"extra_config": {"modifier/lua-proxy": {"pre": "request.load():body()"}},` + oneBackend,
		"lua-backend":  backendWith(`"modifier/lua-backend": {"pre": "pcall(function() request.load():body() end)"}`),
		"graphql":      backendWith(`"backend/graphql": {"type": "mutation", "query": "mutation { a }"}`),
		"redirect":     backendWith(`"backend/http/client": {"send_body_on_redirect": true}`),
	} {
		t.Run(name, func(t *testing.T) {
			_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/fits" {
					t.Errorf("a backend was called for %s", r.URL.Path)
				}
				readsAll(w, r)
			}, `"@memory_limits": {"max_request_body": 1000}`, `"method": "POST",`+endpoint)
			c := dialAndSend(t, base, "POST /aborted HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{}")
			_ = c.CloseWrite()
			_, _ = io.Copy(io.Discard, c)
			c = dialAndSend(t, base, "POST /declared HTTP/1.1\r\nHost: a\r\nContent-Length: 1001\r\nExpect: 100-continue\r\n\r\n")
			if line, err := bufio.NewReader(c).ReadString('\n'); !strings.Contains(line, " 413 ") {
				t.Errorf("before the body is sent: got %q, %v; want 413", line, err)
			}
			wantUpload(t, base+"/large", documentOf(1001), 413)
			wantUpload(t, base+"/fits", documentOf(1000), 200)
		})
	}
}

func TestStreamedUploadsAreNotBounded(t *testing.T) {
	for _, extra := range []string{``, `"qos/http-cache": {}`, `"validation/cel": [{"check_expr": "req_method == 'POST'"}]`,
		`"modifier/lua-backend": {"pre": "request.load():headers('A', 'b')"}`,
		`"modifier/martian": {"header.Modifier": {"scope": ["request"], "name": "A", "value": "b"}}`} {
		_, base := boundedGateway(t, readsAll, `"@memory_limits": {"max_request_body": 1000, "body_memory": 20000}`, `"method": "POST",`+backendWith(extra))
		wantUpload(t, base+"/a", documentOf(100_000), 200)
		wantUpload(t, base+"/__echo/a", documentOf(1001), 413)
	}
}

func TestMaxPayload(t *testing.T) {
	for _, limits := range [][2]int{{100, 0}, {0, 100}, {100, 200}, {200, 100}} {
		_, base := boundedGateway(t, readsAll, fmt.Sprint(`"max_payload":`, limits[0]),
			fmt.Sprintf(`"method": "POST", "extra_config": {"proxy": {"max_payload": %d}},`, limits[1])+
				backendWith(`"qos/circuit-breaker": {"interval": 600, "timeout": 600, "max_errors": 1}`))
		for range 3 { // enough to open the breaker, if they counted
			wantUpload(t, base+"/a", documentOf(101), 413)
		}
		wantUpload(t, base+"/a", documentOf(100), 200)
	}
	for _, router := range []string{`"max_payload": "1MB"`, `"max_payload": -1`, `"@memory_limits": {"body_memory": -1}`} {
		if faults := Check(t.Context(), []byte(`{"version": 3, "extra_config": {"router": {`+router+`}}}`)); len(faults) != 1 {
			t.Errorf("%s: got %v; want one fault", router, faults)
		}
	}
}

func TestHeldResponsesAreBounded(t *testing.T) {
	backend := func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.Path[1:])
		switch r.URL.RawQuery {
		case "xml":
			fmt.Fprintf(w, `<rss version="2.0"><channel><title>%s</title></channel></rss>`, strings.Repeat("x", size))
			return
		case "gzip":
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			fmt.Fprint(z, documentOf(size))
			z.Close()
			return
		case "error":
			w.WriteHeader(http.StatusTeapot)
		}
		fmt.Fprint(w, documentOf(size))
	}
	f := func(endpoint string, small, large int) {
		t.Helper()
		for _, fast := range []string{"true", "false"} {
			_, base := boundedGateway(t, backend, `"@memory_limits": {"max_response_body": 1000}, "@fast_path": `+fast, endpoint)
			for path, want := range map[string]int{"/900": small, "/1001": large, "/50000": large} {
				if got, _, _ := get(t, base+path); got != want {
					t.Errorf("%s of %s, fast %s: got %d; want %d", path, endpoint, fast, got, want)
				}
			}
		}
	}
	f(oneBackend, 200, 502)
	f(`"backend": [{"url_pattern": "/{n}"}, {"url_pattern": "/{n}", "encoding": "safejson"}]`, 200, 502)
	f(`"backend": [{"url_pattern": "/{n}?gzip"}]`, 200, 502)
	f(`"input_headers": ["Accept-Encoding"], "backend": [{"url_pattern": "/{n}?gzip"}]`, 200, 502)
	for _, encoding := range []string{"string", "xml", "rss"} {
		f(`"backend": [{"url_pattern": "/{n}?xml", "encoding": "`+encoding+`"}]`, 200, 502)
	}
	f(`"backend": [{"url_pattern": "/{n}?error", "extra_config": {"backend/http": {"return_error_code": true}}}]`, 418, 502)
	f(`"backend": [{"url_pattern": "/{n}?error", "extra_config": {"backend/http": {"return_error_details": "a"}}}]`, 200, 502)
	const noop = `"output_encoding": "no-op",`
	f(noop+oneBackend, 200, 200)
	f(noop+`"concurrent_calls": 2,`+oneBackend, 200, 502)
	f(noop+backendWith(`"modifier/lua-backend": {"post": "response.load():body()"}`), 200, 502)
	f(noop+backendWith(`"modifier/lua-backend": {"post": "http_response.new(request.load():url()):body()"}`), 200, 502)
}

func TestDecodedSizeCounts(t *testing.T) {
	objects := "[" + strings.Repeat(`{"a":1},`, 20_000) + "1]"
	documents := map[string]string{
		"/text": documentOf(len(objects)), "/objects": `{"a":` + objects + "}",
		// The fast path leaves these two to Lura's decoder.
		"/deep": strings.Repeat(`{"a":`, 70) + objects + strings.Repeat("}", 70),
		"/wide": "{" + strings.Repeat(`"":1,`, 40_000) + `"":1}`,
	}
	for fast, objectStatus := range map[string]int{"true": 200, "false": 502} {
		_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, documents[r.URL.Path]) },
			`"@memory_limits": {"body_memory": 4000000}, "@fast_path": `+fast, oneBackend)
		client := dialAndSend(t, base, "") // on one connection, a request ends before the next begins
		in := bufio.NewReader(client)
		for path, want := range map[string]int{"/text": 200, "/objects": objectStatus, "/deep": 502, "/wide": 502} {
			fmt.Fprintf(client, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", path)
			resp, err := http.ReadResponse(in, nil)
			if err != nil || resp.StatusCode != want {
				t.Fatalf("%s, fast %s: got %v, %v; want %d", path, fast, resp, err, want)
			}
			resp.Body.Close()
		}
	}
}

func TestLargeBodiesLeaveRoomForSmallOnes(t *testing.T) {
	e, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.Path[1:])
		fmt.Fprint(w, documentOf(size))
	}, `"@memory_limits": {"body_memory": 16000000}`, oneBackend)
	others := budget.Account{Pool: &e.memory.Bodies}
	others.Take(12_000_000)
	if status, h, _ := get(t, base+"/300000"); status != 503 || h.Get("Retry-After") == "" {
		t.Errorf("a large body: got %d, %v; want 503 with Retry-After", status, h)
	}
	if status, _, _ := get(t, base+"/30000"); status != 200 {
		t.Errorf("a small body: got %d; want 200", status)
	}
	wantClosed(t, dialAndSend(t, base, "GET /10 HTTP/1.1\r\nA: "+strings.Repeat("x", 100_000)))
	others.Close()
	if status, _, body := get(t, base+"/300000"); status != 200 || body != documentOf(300_000) {
		t.Errorf("a large body, with room: got %d and %d bytes; want all of it", status, len(body))
	}
}

func TestSlowClientsHoldOnlyTheirBytes(t *testing.T) {
	const response, upload = 12 << 20, 150 << 10
	e, base := boundedGateway(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, documentOf(response)) },
		`"@memory_limits": {"body_memory": 300000000}`, `"method": "POST", "extra_config": {"validation/json-schema": {"type": "object"}},`+oneBackend)
	const head = "POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s"
	holds := func(what string, least, most int64) {
		t.Helper()
		testkit.WaitFor(t, what, func() bool { used := e.memory.Bodies.Used(); return least <= used && used <= most })
	}
	document := `{"a":[` + strings.Repeat("1,", upload/2) + "1]}"
	stalled := dialAndSend(t, base, fmt.Sprintf(head, len(document), document[:len(document)-1]))
	holds("a stalled upload holds its buffer", 2*upload, 4*upload)
	fmt.Fprint(stalled, "}")
	if resp, err := http.ReadResponse(bufio.NewReader(stalled), nil); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("got %v, %v; want 200", resp, err)
	}
	holds("an unread response holds its bytes", response, 3*response)
	stalled.Close()
}

func wantClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection stays open; want it closed")
	}
}

func TestSilentConnectionsMakeRoom(t *testing.T) {
	_, base := boundedGateway(t, readsAll, `"@memory_limits": {"connections": 2}`, oneBackend)
	oldest := dialAndSend(t, base, "")
	dialAndSend(t, base, "GET /a HT")
	if status, _, _ := get(t, base+"/a"); status != 200 {
		t.Errorf("got %d; want 200", status)
	}
	_ = oldest.SetDeadline(time.Now().Add(defaultHeaderTimeout / 2))
	wantClosed(t, oldest)
}

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Addr() net.Addr { return new(net.TCPAddr) }
func (l pipeListener) Close() error   { return nil }
func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func TestSilentConnectionsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		srv, err := newEngine(t, []byte(`{"version": 3, "echo_endpoint": true}`)).NewServer(ServerSettings{})
		if err != nil {
			t.Fatal(err)
		}
		ln := make(pipeListener)
		defer close(ln)
		go func() { _ = srv.Serve(ln) }()
		for name, text := range map[string]string{
			"nothing": "", "half a header": "GET / HT", "idle": "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
			"half a body": "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{",
			"not reading": "POST /__echo/ HTTP/1.1\r\nHost: a\r\nContent-Length: 300000\r\n\r\n" + documentOf(300_000),
		} {
			client, server := net.Pipe()
			ln <- server
			fmt.Fprint(client, text)
			if name != "not reading" {
				go func() { _, _ = io.Copy(io.Discard, client) }()
			}
			testkit.Step(defaultHeaderTimeout - time.Second)
			early := srv.Connections()
			testkit.Step(defaultIdleTimeout)
			if late := srv.Connections(); early != 1 || late != 0 {
				t.Errorf("%s: got %d and then %d connections; want 1 and then 0", name, early, late)
			}
			client.Close()
		}
	})
}

func TestCostOfValidation(t *testing.T) {
	var pool atomic.Pointer[budget.Pool]
	e, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
		if used := pool.Load().Used(); used > 1<<20 {
			t.Errorf("while the backend works, %d bytes are charged; want only those of the text", used)
		}
		readsAll(w, r)
	}, `"@memory_limits": {"body_memory": 64000000}`, `"method": "POST", "extra_config": {"validation/json-schema": {"items": {"$ref": "#"}}},`+oneBackend)
	pool.Store(&e.memory.Bodies)
	numbers := "[" + strings.Repeat("1,", 10_000) + "1]"
	wantUpload(t, base+"/a", numbers, 200)
	wantUpload(t, base+"/a", strings.Repeat("[", 5000)+strings.Repeat("]", 5000), 413)
	wantUpload(t, base+"/a", `{"`+strings.Repeat("k", 10_000)+`":`+numbers+"}", 413)
}

func TestXMLDepthIsBounded(t *testing.T) {
	for _, encoding := range []string{"xml", "rss"} {
		_, base := boundedGateway(t, func(w http.ResponseWriter, r *http.Request) {
			inner := strings.Repeat("<a></a>", maxXMLDepth)
			if r.URL.Path == "/deep" {
				inner = strings.Repeat("<a>", maxXMLDepth) + strings.Repeat("</a>", maxXMLDepth)
			}
			fmt.Fprintf(w, `<rss version="2.0"><channel>%s</channel></rss>`, inner)
		}, "", `"backend": [{"url_pattern": "/{n}", "encoding": "`+encoding+`"}]`)
		for path, want := range map[string]int{"/wide": 200, "/deep": 502} {
			if got, _, _ := get(t, base+path); got != want {
				t.Errorf("%s as %s: got %d; want %d", path, encoding, got, want)
			}
		}
	}
}
