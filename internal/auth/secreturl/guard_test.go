package secreturl

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// No test here dials a link-local address. The rule is a pure function, and loopback stands in for it elsewhere.

func TestCheckHost(t *testing.T) {
	for host, isRefused := range map[string]bool{
		"169.254.0.7": true, "::ffff:169.254.0.7": true, "64:ff9b::a9fe:7": true, "fe80::1%eth0": true, "fd00:ec2::254": true,
		"127.0.0.1": false, "10.0.0.1": false, "192.168.1.1": false, "fd00::1": false, "example.com": false,
	} {
		if err := CheckHost(host); (err != nil) != isRefused {
			t.Errorf("CheckHost(%s): got %v; want a refusal: %v", host, err, isRefused)
		}
	}
}

func TestGuardRefusesANameBeforeItConnects(t *testing.T) {
	var connections atomic.Int32
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	get := func(g *Guard, address string) error {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := Do(NewClient(g, 0), req)
		if err == nil {
			resp.Body.Close()
		}
		return err
	}
	byName := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)

	direct := NewGuard()
	direct.refuses = netip.Addr.IsLoopback
	if err := get(direct, byName); !errors.Is(err, ErrLinkLocal) {
		t.Errorf("without a proxy: got %v; want %v", err, ErrLinkLocal)
	}

	// The server is the proxy, which the rule does not concern.
	proxied := NewGuard()
	proxied.refuses = netip.Addr.IsLoopback
	proxied.proxy = func(*http.Request) (*url.URL, error) { return url.Parse(server.URL) }
	proxied.lookUp = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host == "refused.invalid" {
			return []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.IPv6Loopback()}, nil
		}
		return nil, errors.New("only the proxy knows that name")
	}
	if err := get(proxied, "http://refused.invalid"); !errors.Is(err, ErrLinkLocal) || connections.Load() != 0 {
		t.Errorf("with a proxy: got %v after %d connections; want %v after none", err, connections.Load(), ErrLinkLocal)
	}
	if err := errors.Join(get(proxied, "http://other.invalid"), get(NewGuard(), byName)); err != nil {
		t.Errorf("got %v; want proxies and private addresses to work", err)
	}
}
