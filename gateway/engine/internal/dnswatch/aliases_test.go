package dnswatch

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestAnAliasNeedsNoDNS(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Got-Host", r.Host) }))
	defer backend.Close()
	aliases, err := ParseAliases("search=::1, ORDERS=127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	base := &http.Transport{DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
		if addr != backend.Listener.Addr().String() {
			return nil, errors.New("dialed " + addr)
		}
		return net.Dial(network, addr)
	}}
	w := New(base, aliases)
	w.lookup = func(_ context.Context, _, name string) ([]netip.Addr, error) {
		t.Errorf("%s was looked up", name)
		return nil, nil
	}
	url := strings.Replace(backend.URL, "127.0.0.1", "Orders", 1)
	client := http.Client{Transport: w.Follow([]string{url}, time.Second, base)}
	resp, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if got := "http://" + resp.Header.Get("Got-Host"); got != url {
		t.Errorf("the backend was called as %s; want %s", got, url)
	}
	w.check(t.Context())
}

func TestInvalidAliases(t *testing.T) {
	for _, text := range []string{"orders", "=::1", "orders=localhost", "orders:80=::1", "a=::1,b=127.0.0.1:80"} {
		if got, err := ParseAliases(text); err == nil {
			t.Errorf("ParseAliases(%q): got %v; want an error", text, got)
		}
	}
}
