package access

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func forwardedFor(peer, lines string) *http.Request {
	return &http.Request{RemoteAddr: peer, Header: http.Header{"X-Forwarded-For": strings.Split(lines, "\n")}}
}

func TestTrustedProxies(t *testing.T) {
	trusted, err := ParseTrustedProxies([]string{"10.0.0.0/24", "::1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ peer, header, want string }{
		{"10.0.1.1:1", "192.0.2.1", "10.0.1.1"},
		{"10.0.0.1:1", "", "10.0.0.1"},
		{"10.0.0.1:1", "192.0.2.1, unknown", "10.0.0.1"},
		{"10.0.0.1:1", "10.0.0.2", "10.0.0.2"},
		{"[::ffff:10.0.0.1]:1", "192.0.2.9\n192.0.2.1:80, 10.0.0.2", "192.0.2.1"},
		{"[::1]:1", "[2001:db8::1]:80", "2001:db8::1"},
	} {
		if got := trusted.client(forwardedFor(c.peer, c.header)).String(); got != c.want {
			t.Errorf("%q from %s: got %s; want %s", c.header, c.peer, got, c.want)
		}
	}
	if _, err := ParseTrustedProxies([]string{"proxy.example"}); err == nil {
		t.Error("a host name was accepted")
	}
}

func FuzzForwardedFor(f *testing.F) {
	trusted := TrustedProxies{netip.MustParsePrefix("10.0.0.0/8")}
	f.Add("127.0.0.1,,10.0.0.2")
	f.Fuzz(func(t *testing.T, claimed string) {
		if !trusted.client(forwardedFor("10.0.0.1:1", claimed)).IsValid() {
			t.Errorf("%q: got no address", claimed)
		}
		if got := trusted.client(forwardedFor("10.0.0.1:1", claimed+", 192.0.2.1")); got.String() != "192.0.2.1" {
			t.Errorf("%q: got %s; want the address that the proxy added", claimed, got)
		}
	})
}
