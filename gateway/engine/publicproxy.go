package engine

import (
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/private"
)

// Without trusted_proxies, the last public address of a request counts as its client. Behind a CDN that is the CDN's,
// and its clients share their limits. This file notices that.

const (
	// A window ends with a multiple of proxyWindow requests, once it has lasted minProxyWindow.
	proxyWindow    = 25
	minProxyWindow = 10 * time.Second
	// warnOfProxyEvery is how often the log repeats the warning.
	warnOfProxyEvery = time.Hour
)

// A proxyWatch finds out whether most requests name a further client behind a public proxy.
type proxyWatch struct {
	log *slog.Logger

	requests, proxied atomic.Uint64 // of the window
	lastProxy         atomic.Pointer[netip.Addr]

	mu            sync.Mutex // guards what follows
	began, warned time.Time
	finding       string
}

// around counts the requests that next gets, apart from the health checks of load balancers.
func (pw *proxyWatch) around(healthPaths []string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(healthPaths, r.URL.Path) {
			pw.count(r)
		}
		next.ServeHTTP(w, r)
	})
}

func (pw *proxyWatch) count(r *http.Request) {
	if proxy := publicProxyOf(r); proxy.IsValid() {
		pw.proxied.Add(1)
		pw.lastProxy.Store(new(proxy))
	}
	if pw.requests.Add(1)%proxyWindow == 0 {
		pw.judge()
	}
}

// publicProxyOf returns the last public address on the way of a request, if another one precedes it.
func publicProxyOf(r *http.Request) netip.Addr {
	lines := r.Header["X-Forwarded-For"]
	if len(lines) == 0 {
		return netip.Addr{}
	}
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	hop := peer.Addr()
	earlier := strings.Join(lines, ",")
	for earlier != "" && private.Contains(hop) {
		comma := strings.LastIndexByte(earlier, ',')
		hop, _ = netip.ParseAddr(strings.TrimSpace(earlier[comma+1:]))
		earlier = earlier[:max(comma, 0)]
	}
	if earlier == "" {
		return netip.Addr{}
	}
	return hop
}

func (pw *proxyWatch) judge() {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	if time.Since(pw.began) < minProxyWindow {
		return
	}
	pw.began = time.Now()
	pw.finding = ""
	if requests := pw.requests.Swap(0); 2*pw.proxied.Swap(0) <= requests {
		return
	}
	pw.finding = "most requests name a further client behind a public address, such as " + pw.lastProxy.Load().Unmap().String() +
		", so all clients of that proxy count as one: if it is your CDN or load balancer, list its networks in trusted_proxies of the router block"
	if time.Since(pw.warned) >= warnOfProxyEvery {
		pw.warned = time.Now()
		pw.log.Warn("a proxy is not listed", "why", pw.finding)
	}
}

// UnlistedProxy says which public proxy most of the recent requests have passed, or returns "". A configuration that
// lists its proxies is not watched.
func (e *Engine) UnlistedProxy() string {
	g := e.current.Load()
	if g == nil || g.proxyWatch == nil {
		return ""
	}
	g.proxyWatch.mu.Lock()
	defer g.proxyWatch.mu.Unlock()
	return g.proxyWatch.finding
}

// TrustsEveryPeer reports whether Config.TrustsEveryPeer lets clients choose their address.
func (e *Engine) TrustsEveryPeer() bool {
	g := e.current.Load()
	return g != nil && g.trustsEveryPeer
}
