package dnswatch

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/direct"
)

// namedConn is a connection to the test's server that claims another remote address.
type namedConn struct {
	*net.TCPConn
	remote netip.Addr
}

func (c namedConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.remote.AsSlice()} }

func TestWatcher(t *testing.T) {
	for _, kind := range []string{"standard", "direct", "HTTP2"} {
		t.Run(kind, func(t *testing.T) { testWatcher(t, kind) })
	}
}

func testWatcher(t *testing.T, kind string) {
	finish := make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			select {
			case <-finish:
			case <-t.Context().Done():
			}
		}
		_, _ = io.WriteString(w, r.RemoteAddr)
	}))
	url, start := "http://example.com", server.Start
	if kind == "HTTP2" {
		url, start, server.EnableHTTP2 = "https://example.com", server.StartTLS, true
	}
	start()
	t.Cleanup(server.Close)

	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	var records atomic.Pointer[[]netip.Addr]
	records.Store(&[]netip.Addr{a})
	base := server.Client().Transport.(*http.Transport)
	base.DialContext = func(context.Context, string, string) (net.Conn, error) {
		conn, err := net.DialTCP("tcp", nil, server.Listener.Addr().(*net.TCPAddr))
		return namedConn{conn, (*records.Load())[0]}, err
	}
	w := New(base, nil)
	w.lookup = func(_ context.Context, _, name string) ([]netip.Addr, error) {
		if name != "example.com" {
			t.Errorf("%s was looked up, but has had no request", name)
		}
		if found := *records.Load(); found != nil {
			return found, nil
		}
		return nil, errors.New("server failure")
	}
	var first http.RoundTripper = base
	if kind == "direct" {
		first = direct.New(base)
	}
	client := &http.Client{Transport: w.Follow([]string{url, "http://unused.test"}, time.Hour, first)}
	// get starts a request, and returns a function that waits for the name of its connection.
	get := func(path string) func() string {
		resp, err := client.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		return func() string {
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil || (resp.ProtoMajor == 2) != server.EnableHTTP2 {
				t.Fatalf("GET %s: got %s, %v", path, resp.Proto, err)
			}
			return string(body)
		}
	}
	f := func(wantNew bool, found ...netip.Addr) {
		t.Helper()
		before := get("/")()
		records.Store(&found)
		w.check(t.Context())
		if got := get("/")() != before; got != wantNew {
			t.Errorf("new connection after the records %v: got %t; want %t", found, got, wantNew)
		}
	}
	f(true, b)
	stream := get("/stream")
	f(false, b)
	f(false)
	f(true, b, a)
	f(false, a, b)
	f(true, a)
	close(finish)
	stream()
}
