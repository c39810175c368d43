package otlp

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/rawtcp"
)

// Connection limits of each listener. A sender needs one or two, but a fleet behind
// one address needs hundreds.
const (
	maxConnections        = 4096
	maxConnectionsPerPeer = 1024
)

// LimitConnections limits the open connections of ln, in total and per address. An
// excess connection is counted and closed unread, so the sender retries. name is the
// value of the metric label "listener".
func (r *Receiver) LimitConnections(ln net.Listener, name string) net.Listener {
	set := r.meters.set
	l := &limitedListener{
		Listener: ln, name: name, log: r.log, report: r.o.Refused, max: maxConnections, maxPerPeer: maxConnectionsPerPeer, peers: map[netip.Addr]int{},
		refused: set.GetOrCreateCounter(fmt.Sprintf("binnacle_otlp_connections_refused_total{listener=%q}", name)),
	}
	set.GetOrCreateGauge(fmt.Sprintf("binnacle_otlp_connections{listener=%q}", name), func() float64 { return float64(l.open.Load()) })
	return l
}

type limitedListener struct {
	net.Listener
	name            string
	log             *slog.Logger
	report          func(Refused)
	max, maxPerPeer int
	refused         *metrics.Counter
	open            atomic.Int64

	mu       sync.Mutex // guards the rest
	peers    map[netip.Addr]int
	warnedAt time.Time
}

// Accept returns the next connection that is within the limits.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		peer := addrPort(c.RemoteAddr()).Addr().Unmap()
		if l.admit(peer) {
			return &limitedConn{Conn: rawtcp.Wrap(c), listener: l, leave: sync.OnceFunc(func() { l.leave(peer) })}, nil
		}
		_ = c.Close()
	}
}

func (l *limitedListener) admit(peer netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if int(l.open.Load()) >= l.max || l.peers[peer] >= l.maxPerPeer {
		l.refused.Inc()
		if now := time.Now(); now.Sub(l.warnedAt) > time.Minute {
			l.warnedAt = now
			l.log.Warn("too many connections; closing new ones", "listener", l.name, "open", l.open.Load(), "of_this_address", l.peers[peer], "address", peer)
		}
		return false
	}
	l.open.Add(1)
	l.peers[peer]++
	return true
}

func (l *limitedListener) leave(peer netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open.Add(-1)
	if l.peers[peer]--; l.peers[peer] == 0 {
		delete(l.peers, peer)
	}
}

type limitedConn struct {
	net.Conn
	leave    func()
	listener *limitedListener
	begun    atomic.Bool
}

// Read implements net.Conn, and reports a sender that speaks the wrong protocol.
func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.begun.Swap(true) {
		if message := wrongProtocol(c.listener.name, p[:n]); message != "" {
			c.listener.report(Refused{Peer: addrPort(c.RemoteAddr()).Addr(), Reason: reasonProtocol, Message: message})
		}
	}
	return n, err
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	defer c.leave()
	return c.Conn.Close()
}
