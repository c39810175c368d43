// Package dnswatch moves requests to new connections when the addresses of a backend's
// host name change. A busy connection would otherwise stay with its address for ever.
// It also keeps backends reachable while DNS fails. Package engine handles SRV records.
//
// A maximum age for connections would follow changes too. But it would repeat handshakes
// while nothing changes, and it would turn a failure of DNS into failed requests.
package dnswatch

import (
	"context"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/gateway/engine/direct"
)

const (
	lookupTimeout   = 15 * time.Second // leaves time to ask a second name server
	parallelLookups = 8
)

// Watcher follows the host names of one configuration.
type Watcher struct {
	base   *http.Transport
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	hosts  map[string]*host // by name; only Follow changes it
}

// New returns a watcher, and changes base so that it reports the addresses it connects to.
// The names in aliases are never looked up.
func New(base *http.Transport, aliases Aliases) *Watcher {
	w := &Watcher{base: base, lookup: net.DefaultResolver.LookupNetIP, hosts: map[string]*host{}}
	dial := base.DialContext
	base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		name, port, _ := net.SplitHostPort(addr)
		if ip, ok := aliases[strings.ToLower(name)]; ok {
			return dial(ctx, network, net.JoinHostPort(ip.String(), port))
		}
		conn, err := dial(ctx, network, addr)
		if err == nil && w.hosts[name] != nil {
			w.hosts[name].connected(conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		}
		return conn, err
	}
	return w
}

// Follow returns the transport of a backend whose requests go to urls and end within
// timeout. It uses first for each host that has not moved; that is the base transport or
// a direct.Transport made from it. All calls must come before Run and before any request.
func (w *Watcher) Follow(urls []string, timeout time.Duration, first http.RoundTripper) http.RoundTripper {
	result := first
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil || net.ParseIP(u.Hostname()) != nil {
			continue
		}
		h := w.hosts[u.Hostname()]
		if h == nil {
			h = &host{dialed: addresses{}}
			w.hosts[u.Hostname()] = h
		}
		h.timeout = max(h.timeout, timeout)
		result = &transport{w.hosts, first}
	}
	return result
}

// Run looks up the names in use every interval. When ctx ends, it closes the connections
// to the hosts that have moved.
func (w *Watcher) Run(ctx context.Context, interval time.Duration) {
	for len(w.hosts) > 0 && ctx.Err() == nil {
		select {
		case <-time.After(interval):
			w.check(ctx)
		case <-ctx.Done():
		}
	}
	for _, h := range w.hosts {
		if p := h.moved.Load(); p != nil {
			p.close()
		}
	}
}

// check gives a new pool to each host whose addresses have changed.
func (w *Watcher) check(ctx context.Context) {
	var lookups errgroup.Group
	lookups.SetLimit(parallelLookups)
	for name, h := range w.hosts {
		if !h.inUse() {
			continue
		}
		lookups.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
			defer cancel()
			found, err := w.lookup(ctx, "ip", name)
			if err == nil && h.update(found) {
				h.move(w.base.Clone())
			}
			return err
		})
	}
	_ = lookups.Wait() // a host keeps its connections while its lookups fail
}

type addresses map[netip.Addr]bool

// host is the state of one name.
type host struct {
	timeout time.Duration        // of its longest request
	moved   atomic.Pointer[pool] // nil until its addresses change

	mu     sync.Mutex // guards what follows
	dialed addresses  // since the last change
	known  addresses  // of the last lookup; nil before the first
}

func (h *host) connected(to netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dialed[to.Unmap()] = true
}

// inUse is false for a host that has had no request, has an alias, or is reached through a proxy.
func (h *host) inUse() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.dialed) > 0
}

// update records the result of a lookup, and reports whether the addresses have changed.
func (h *host) update(found []netip.Addr) (changed bool) {
	current := addresses{}
	for _, addr := range found {
		current[addr.Unmap()] = true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	changed = h.known != nil && !maps.Equal(h.known, current)
	for addr := range h.dialed {
		changed = changed || !current[addr]
	}
	h.known = current
	if changed {
		clear(h.dialed)
	}
	return changed
}

// move sends further requests through t. Those in flight finish on their connections.
func (h *host) move(t *http.Transport) {
	if old := h.moved.Swap(&pool{t, direct.New(t)}); old != nil {
		old.standard.CloseIdleConnections()
		old.direct.CloseIdleConnections()
		time.AfterFunc(h.timeout, old.close)
	}
}

// pool has the connections to a host that has moved.
type pool struct {
	standard *http.Transport
	direct   *direct.Transport
}

func (p *pool) close() {
	p.standard.CloseIdleConnections()
	p.direct.Close()
}

type transport struct {
	hosts map[string]*host
	first http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	var p *pool
	if h := t.hosts[req.URL.Hostname()]; h != nil { // a redirect may lead elsewhere
		p = h.moved.Load()
	}
	if p == nil {
		return t.first.RoundTrip(req)
	}
	if _, fast := t.first.(*direct.Transport); fast {
		return p.direct.RoundTrip(req)
	}
	return p.standard.RoundTrip(req)
}
