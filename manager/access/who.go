package access

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/declared"
)

// byToken returns who holds the token "id.secret", or a declared one.
func (a *Access) byToken(s string) (Principal, bool) {
	id, secret, _ := strings.Cut(s, ".")
	declaredID := declared.Secret(s).ID()
	a.mu.Lock()
	t, ok := a.tokens[id]
	if !ok {
		t, ok = a.tokens[declaredID]
		secret = s
	}
	a.mu.Unlock()
	if !ok || subtle.ConstantTimeCompare([]byte(hash(secret)), []byte(t.Hash)) != 1 {
		return Principal{}, false
	}
	a.noteUse(t)
	return t.principal()
}

// Who returns who a request comes from: its bearer token, else its session
// cookie, else an anonymous caller.
func (a *Access) Who(r *http.Request) (Principal, error) {
	if h := r.Header.Get("Authorization"); h != "" {
		return a.TokenOf(h)
	}
	if c, err := r.Cookie(cookieName); err == nil {
		if p, ok := a.bySession(hash(c.Value)); ok {
			return p, nil
		}
	}
	return Principal{Name: anonymous, Role: a.anonymousRole(r)}, nil
}

// anonymous is the name of callers without a login.
const anonymous = "anonymous"

// TokenOf returns the principal of a bare bearer token, for gRPC metadata.
func (a *Access) TokenOf(authorization string) (Principal, error) {
	t, ok := strings.CutPrefix(authorization, "Bearer ")
	if !ok {
		return Principal{}, fmt.Errorf("%w: want Authorization: Bearer TOKEN", ErrBadToken)
	}
	if p, ok := a.byToken(strings.TrimSpace(t)); ok {
		return p, nil
	}
	return Principal{}, ErrBadToken
}

func (a *Access) anonymousRole(r *http.Request) Role {
	if a.anonymous != nil {
		return *a.anonymous
	}
	if saysLocal(r) && a.IsLocal(r.RemoteAddr) {
		return Viewer
	}
	return Nobody
}

// IsLocal reports whether a connection was made by a program on this machine, for
// itself: from loopback, and not by a proxy.
func (a *Access) IsLocal(remote string) bool {
	peer, err := netip.ParseAddrPort(remote)
	if err != nil || !peer.Addr().Unmap().IsLoopback() {
		return false
	}
	if peer.Addr().Unmap() == istioSidecar {
		return false
	}
	return !a.neighbours.isProxy(netip.AddrPortFrom(peer.Addr().Unmap(), peer.Port()))
}

// saysLocal reports whether the request itself may be one of this machine: it names
// a local Host, with the port that it came to, and shows no sign of a proxy. The Host
// keeps a page of another site, whose name was rebound to 127.0.0.1, from reading
// along.
func saysLocal(r *http.Request) bool {
	if Forwarded(r.Header.Get) || !r.ProtoAtLeast(1, 1) { // nginx speaks HTTP/1.0 unless told
		return false
	}
	host, port := r.Host, ""
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, port = h, p
	}
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok && port != "" {
		if _, own, err := net.SplitHostPort(at.String()); err == nil && own != port {
			return false
		}
	}
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.Unmap().IsLoopback()
}

// Forwarded reports whether headers say that a proxy passed a request on.
func Forwarded(header func(name string) string) bool {
	return slices.ContainsFunc([]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-Ip", "Via"}, func(name string) bool { return header(name) != "" })
}

// ErrBadToken is returned by Who for a bearer token that is unknown, revoked or
// expired: such a caller is not taken for anonymous, so that it hears of it.
var ErrBadToken = errors.New("the bearer token is unknown, revoked or expired")
