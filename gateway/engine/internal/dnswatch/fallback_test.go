package dnswatch

import (
	"context"
	"net"
	"net/netip"
	"testing"
)

func TestFallback(t *testing.T) {
	var fallback Fallback
	f := func(step string, lookup *net.DNSError, wantConn bool) {
		t.Helper()
		dial := fallback.Wrap(func(_ context.Context, _, addr string) (net.Conn, error) {
			if lookup != nil && addr != "192.0.2.1:0" {
				return nil, &net.OpError{Op: "dial", Err: lookup}
			}
			return namedConn{remote: netip.MustParseAddr("192.0.2.1")}, nil
		})
		if _, err := dial(t.Context(), "tcp", "api.test:0"); (err == nil) != wantConn {
			t.Errorf("%s: got error %v; want a connection: %t", step, err, wantConn)
		}
	}
	failure := &net.DNSError{IsTemporary: true}
	f("failure of a new name", failure, false)
	f("success", nil, true)
	f("failure of a known name", failure, true)
	f("name removed", &net.DNSError{IsNotFound: true}, false)
	f("failure of a removed name", failure, false)
}
