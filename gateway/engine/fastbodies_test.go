package engine

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// bodiesConfig has an endpoint for each way that a body takes through the fast path.
func bodiesConfig(backend, dead string, fast bool) []byte {
	return fmt.Appendf(nil, `{"version": 3, "host": [%q], "timeout": "1m",
	"extra_config": {"router": {"@fast_path": %t, "return_error_msg": true}}, "endpoints": [
		{"endpoint": "/json/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/noop/{d}", "method": "POST", "output_encoding": "no-op", "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/all/{d}", "method": "POST", "input_headers": ["*"], "output_encoding": "no-op", "backend": [{"url_pattern": "/{d}", "method": "PUT"}]},
		{"endpoint": "/delete/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}", "method": "DELETE"}]},
		{"endpoint": "/merged/{d}", "method": "POST", "backend": [{"url_pattern": "/object", "method": "GET", "group": "g"}, {"url_pattern": "/{d}"}]},
		{"endpoint": "/checked/{d}", "method": "POST", "extra_config": {"validation/json-schema": {"type": "object"}}, "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/small/{d}", "method": "POST", "extra_config": {"proxy": {"max_payload": 5}}, "backend": [{"url_pattern": "/{d}"}]},
		{"endpoint": "/again/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}", "extra_config": {"backend/http/client": {"send_body_on_redirect": true}}}]},
		{"endpoint": "/failover/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}", "host": [%q, %[1]q]}]},
		{"endpoint": "/dead/{d}", "method": "POST", "backend": [{"url_pattern": "/{d}", "host": [%[3]q]}]}
	]}`, backend, fast, dead)
}

// postAtOnce sends a header and its body in one write, and returns the response.
func postAtOnce(t testing.TB, c net.Conn, in *bufio.Reader, path, body string) *http.Response {
	t.Helper()
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: gateway\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return resp
}

func dialEngine(t *testing.T, url string) (net.Conn, *bufio.Reader) {
	t.Helper()
	c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, bufio.NewReader(c)
}

// Only a real server tells that a body has arrived, so TestFastPathBehavesAsPlainPath cannot compare these.
// The clock of a bubble stands still while a goroutine waits for a socket. So headWait never
// passes, and the framing of a response does not depend on the speed of the machine.
func TestFastPathSendsBodiesAsPlainPath(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testFastPathSendsBodiesAsPlainPath)
}

func testFastPathSendsBodiesAsPlainPath(t *testing.T) {
	b := new(watchedBackend)
	backend := httptest.NewServer(b)
	t.Cleanup(backend.Close)
	dead := "http://" + testkit.FreeAddr(t)
	_, fast := serve(t, newEngine(t, bodiesConfig(backend.URL, dead, true)), ServerSettings{})
	_, plain := serve(t, newEngine(t, bodiesConfig(backend.URL, dead, false)), ServerSettings{})
	play := func(url, path, body string) string {
		c, in := dialEngine(t, url)
		defer c.Close()
		resp := postAtOnce(t, c, in, path, body)
		resp.Header.Del("Date")
		dump, err := httputil.DumpResponse(resp, true)
		b.mu.Lock()
		defer b.mu.Unlock()
		calls := slices.Sorted(slices.Values(b.requests))
		b.requests = nil
		return strings.ReplaceAll(fmt.Sprintf("%q %v after %q", dump, err, calls), dead, backend.URL) // the balancer picks the Referer
	}
	for _, endpoint := range []string{"json", "noop", "all", "delete", "merged", "checked", "small", "again", "failover", "dead"} {
		for _, name := range []string{"echo", "gzip", "redirect", "loop", "created", "refusal", "cut", "hangup", "none"} {
			for _, body := range []string{"", "{}", `{"a": "\r\n\r\n"}` + "\r\n\r\n"} {
				path := "/" + endpoint + "/" + name
				if got, want := play(fast, path, body), play(plain, path, body); got != want {
					t.Errorf("%s with %q:\nfast:  %.1500s\nplain: %.1500s", path, body, got, want)
				}
			}
		}
	}
}

// A short body that is still on its way must not hold up the call.
func TestBackendRespondsBeforeAShortBody(t *testing.T) {
	backend := serverFor(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // so that the server does not wait for the body
		w.WriteHeader(http.StatusTeapot)
	})
	_, url := serve(t, newEngine(t, bodiesConfig(backend, backend, true)), ServerSettings{})
	for _, sent := range []string{"", "123456789"} {
		c, in := dialEngine(t, url)
		io.Copy(io.Discard, postAtOnce(t, c, in, "/noop/a", "a whole body comes first").Body)
		fmt.Fprint(c, "POST /noop/a HTTP/1.1\r\nHost: gateway\r\nContent-Length: 10\r\n\r\n", sent)
		if resp, err := http.ReadResponse(in, nil); err != nil || resp.StatusCode != http.StatusTeapot {
			t.Errorf("after %q: got %v, %v; want status 418", sent, resp, err)
		}
	}
}
