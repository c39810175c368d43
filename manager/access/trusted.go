package access

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/private"
)

// TrustedProxies are the networks whose X-Forwarded-For header is believed.
type TrustedProxies []netip.Prefix

// ParseTrustedProxies reads IP addresses and networks in CIDR notation.
func ParseTrustedProxies(texts []string) (TrustedProxies, error) {
	all, err := private.ParseNetworks(texts)
	if err != nil {
		return nil, fmt.Errorf("--trusted-proxy %w", err)
	}
	return all, nil
}

// Wrap gives h the client's address as RemoteAddr of requests from trusted proxies.
func (t TrustedProxies) Wrap(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if client := t.client(r); client != remoteAddr(r) {
			r = r.Clone(r.Context())
			r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
			r.Header.Set("X-Forwarded-For", client.String()) // so it never counts as local
		}
		h.ServeHTTP(w, r)
	})
}

// client follows X-Forwarded-For from the right to the first untrusted address.
// Entries to the left of that one are the client's own claims.
func (t TrustedProxies) client(r *http.Request) netip.Addr {
	addr := remoteAddr(r)
	rest := strings.Join(r.Header.Values("X-Forwarded-For"), ",")
	for slices.ContainsFunc(t, func(p netip.Prefix) bool { return p.Contains(addr.WithZone("")) }) {
		comma := strings.LastIndexByte(rest, ',')
		hop := strings.TrimSpace(rest[comma+1:])
		next, err := netip.ParseAddr(hop)
		if withPort, portErr := netip.ParseAddrPort(hop); portErr == nil {
			next = withPort.Addr()
		} else if err != nil {
			break
		}
		addr, rest = next.Unmap().WithZone(""), rest[:max(comma, 0)]
	}
	return addr
}

// IsHTTPS reports whether the client used HTTPS, to the manager or to a proxy. It believes
// any sender of X-Forwarded-Proto, because a false value affects only the sender's own
// cookies and redirects.
func IsHTTPS(r *http.Request) bool {
	scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",")
	return r.TLS != nil || strings.EqualFold(strings.TrimSpace(scheme), "https")
}
