package access

import (
	"net/http"
	"net/netip"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/loginlimit"
)

// loginLimiter slows down guessing: each address has a few failed logins a
// minute. A success costs nothing.
type loginLimiter struct{ *loginlimit.Failures }

// Failed logins an address may make at once, and per minute.
const (
	loginBurst     = 10
	loginPerMinute = 5
)

// maxLoginNetworks bounds the memory of the limiter.
const maxLoginNetworks = 10_000

func newLoginLimiter() loginLimiter {
	return loginLimiter{loginlimit.NewFailures(loginBurst, time.Minute/loginPerMinute, maxLoginNetworks)}
}

func (l loginLimiter) allow(r *http.Request) bool { return l.Allow(remoteAddr(r), time.Now()) }
func (l loginLimiter) failed(r *http.Request)     { l.Record(remoteAddr(r), time.Now()) }

// remoteAddr returns a request's source address, or the zero Addr if it has none.
func remoteAddr(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	return peer.Addr().Unmap()
}

// peerOf returns a request's source address as text, or "" if it has none.
func peerOf(r *http.Request) string {
	if addr := remoteAddr(r); addr.IsValid() {
		return addr.String()
	}
	return ""
}
