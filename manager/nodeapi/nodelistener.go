package nodeapi

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// Bounds of handshakes with nodes.
const (
	// handshakeTimeout is long because ten thousand nodes that come back together
	// take two cores ten seconds.
	handshakeTimeout = 20 * time.Second
	// maxHandshakes is how many are under way at once. Each has a stack of 16 KiB
	// and more; what waits for its turn waits in the kernel.
	maxHandshakes = 512
	// handshakeTurn is how long the one more waits for its turn before its
	// connection is closed: silent connections must not keep others out.
	handshakeTurn = time.Second
	// maxPlaces is for how many connections that come back from a poll the server
	// works at once. A push makes all nodes come in one moment, and each that the
	// server works for takes some 40 KiB.
	maxPlaces = 512
	// reservedHandshakes and reservedTimeout let other managers in while nodes are shed.
	reservedHandshakes = 64
	reservedTimeout    = 2 * time.Second
)

// nodeListener passes connections to an http.Server after their TLS handshake. It also
// returns the connections that were hijacked for held polls (nodeconn.go). The
// handshakes have goroutines of their own, because they make stacks grow, and the
// server's goroutines stay for as long as a node is connected.
//
// It bounds the connections: beyond max they are closed as they come, before
// anything is spent on them.
type nodeListener struct {
	raw    net.Listener
	config *tls.Config
	max    int64
	log    *slog.Logger
	// group gets the connections of other managers; nil without one. While starting
	// is set, nobody else gets in.
	group    *peering.Group
	starting atomic.Bool
	reserve  chan struct{} // handshakes beyond the bounds, for managers alone

	ready  chan net.Conn
	turns  chan struct{} // of handshakes
	places chan struct{} // in the server, for connections that came back
	open   atomic.Int64
	shed   *metrics.Counter

	mu     sync.Mutex
	parked map[*tls.Conn]struct{} // guarded by mu

	ctx   context.Context // until Close
	close context.CancelFunc
	wg    sync.WaitGroup
}

// listenForNodes begins to accept on raw; the caller closes what it returns.
func listenForNodes(raw net.Listener, config *tls.Config, group *peering.Group, most int, log *slog.Logger, set *metrics.Set) *nodeListener {
	l := &nodeListener{
		group: group, reserve: make(chan struct{}, reservedHandshakes),
		raw: raw, config: config.Clone(), max: int64(most), log: log,
		ready: make(chan net.Conn), turns: make(chan struct{}, maxHandshakes), places: make(chan struct{}, maxPlaces), parked: make(map[*tls.Conn]struct{}),
		shed: set.GetOrCreateCounter(`binnacle_node_shed_total{what="connection"}`),
	}
	l.ctx, l.close = context.WithCancel(context.Background())
	set.GetOrCreateGauge(`binnacle_node_connections`, func() float64 { return float64(l.open.Load()) })
	l.config.GetConfigForClient = l.configFor
	l.starting.Store(group != nil)
	l.wg.Go(l.acceptAll)
	return l
}

// Accept returns the next connection: a *tls.Conn, or a *nodeConn that was hijacked
// before.
func (l *nodeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr is where it listens.
func (l *nodeListener) Addr() net.Addr { return l.raw.Addr() }

// Close stops accepting, closes the parked connections, and waits for all handshakes to
// end.
func (l *nodeListener) Close() error {
	l.close()
	err := l.raw.Close()
	l.mu.Lock()
	for c := range l.parked {
		c.Close()
	}
	l.mu.Unlock()
	l.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (l *nodeListener) acceptAll() {
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	failures := 0
	for {
		c, err := l.raw.Accept()
		if err != nil {
			if l.ctx.Err() != nil {
				return
			}
			if failures == 0 {
				l.log.Error("cannot accept connections from nodes; they keep serving their current configuration", "err", err)
			}
			if sleep.For(l.ctx, backoff.Delay(failures)) != nil { // no file descriptors: somebody may close one
				return
			}
			failures++
			continue
		}
		failures = 0
		counted := &countedConn{Conn: c, open: &l.open}
		if l.open.Add(1) > l.max || !l.acquireHandshake() {
			l.shedNode(counted)
			continue
		}
		l.wg.Go(func() { l.handshake(counted, false) })
	}
}

// acquireHandshake waits for a free handshake slot and reports whether it got one.
func (l *nodeListener) acquireHandshake() bool {
	select {
	case l.turns <- struct{}{}:
		return true
	default:
	}
	late := time.NewTimer(handshakeTurn)
	defer late.Stop()
	select {
	case l.turns <- struct{}{}:
		return true
	case <-late.C:
	case <-l.ctx.Done():
	}
	return false
}

// shedNode closes a connection beyond the bounds, unless it may be another manager's.
func (l *nodeListener) shedNode(c *countedConn) {
	if l.group != nil && l.group.HasPeers() {
		select {
		case l.reserve <- struct{}{}:
			l.wg.Go(func() { l.handshake(c, true) })
			return
		default:
		}
	}
	l.shed.Inc()
	c.Close()
}

// managerTLS returns the configuration for a manager's server name, else nil.
func (l *nodeListener) managerTLS(serverName string) *tls.Config {
	if l.group == nil {
		return nil
	}
	return l.group.TLSFor(serverName)
}

// configFor selects the TLS configuration from the ClientHello, before any
// cryptography.
func (l *nodeListener) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	switch config := l.managerTLS(hello.ServerName); {
	case config != nil:
		return config, nil
	case hello.Conn.(*countedConn).reserved:
		l.shed.Inc()
		return nil, errors.New("too many connections")
	case l.starting.Load():
		return nil, errors.New("the manager is starting")
	}
	return nil, nil // that of nodes, with its session tickets
}

func (l *nodeListener) handshake(raw *countedConn, reserved bool) {
	timeout, turn := handshakeTimeout, l.turns
	raw.reserved = reserved
	if reserved {
		timeout, turn = reservedTimeout, l.reserve
	}
	c := tls.Server(raw, l.config)
	_ = raw.SetDeadline(time.Now().Add(timeout))
	stop := context.AfterFunc(l.ctx, func() { raw.Close() })
	err := c.Handshake()
	stop()
	<-turn
	if err != nil {
		l.log.Debug("handshake with a node", "peer", raw.RemoteAddr(), "err", err)
		raw.Close()
		return
	}
	_ = raw.SetDeadline(time.Time{})
	if l.managerTLS(c.ConnectionState().ServerName) != nil {
		l.group.Serve(c)
		return
	}
	select {
	case l.ready <- c:
	case <-l.ctx.Done():
		raw.Close()
	}
}

// countedConn decrements the count of connections when it closes.
type countedConn struct {
	net.Conn
	open *atomic.Int64
	once sync.Once
	// reserved marks a connection beyond the bounds.
	reserved bool
}

func (c *countedConn) Close() error {
	c.once.Do(func() { c.open.Add(-1) })
	return c.Conn.Close()
}
