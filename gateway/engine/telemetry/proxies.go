package telemetry

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/private"
)

// Proxies say whom the gateway believes about the client. They follow the router, so
// that a span names the same client as the access log and the rate limits. The zero
// value believes nobody.
type Proxies struct {
	// Headers hold the client's address; the first usable one counts.
	Headers []string
	// Trusted are the proxies that may set them. Empty means all.
	Trusted []netip.Prefix
}

// Trusts reports whether a is the address of a trusted proxy.
func (p Proxies) Trusts(a netip.Addr) bool {
	return len(p.Trusted) == 0 || private.In(p.Trusted, a)
}

// Client returns the address of the original client of a request.
func (p Proxies) Client(r *http.Request) string {
	peer, _ := splitHostPort(r.RemoteAddr)
	address, _ := p.client(r.Header, peer, "")
	return address
}

// client returns the address and scheme of the original client, given those of the
// connection.
func (p Proxies) client(h http.Header, peer, scheme string) (string, string) {
	if a, err := netip.ParseAddr(peer); err != nil || len(p.Headers) == 0 || !p.Trusts(a) {
		return peer, scheme
	}
	first, _, _ := strings.Cut(h.Get("X-Forwarded-Proto"), ",")
	if s := strings.ToLower(strings.TrimSpace(first)); s == "http" || s == "https" {
		scheme = s
	}
	for _, name := range p.Headers {
		if address := p.lastUntrusted(strings.Join(h.Values(name), ",")); address != "" {
			return address, scheme
		}
	}
	return peer, scheme
}

// lastUntrusted reads a list of hops from its end, since a client can forge the
// beginning. It returns "" if it meets something that is no address.
func (p Proxies) lastUntrusted(hops string) string {
	for hops != "" {
		comma := strings.LastIndexByte(hops, ',')
		hop := strings.TrimSpace(hops[comma+1:])
		a, err := netip.ParseAddr(hop)
		if err != nil || a.Zone() != "" {
			break
		}
		if comma < 0 || !p.Trusts(a) {
			return hop
		}
		hops = hops[:comma]
	}
	return ""
}
