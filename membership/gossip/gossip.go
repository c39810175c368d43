package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/hashicorp/memberlist"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Gossip is one member's participation, from Start until Leave or Close. To rejoin,
// start a new one: a memberlist that has left reports a successful join, but stays
// invisible. It is safe for concurrent use.
type Gossip struct {
	opts   Options
	log    *slog.Logger
	list   *memberlist.Memberlist
	ring   *memberlist.Keyring
	verify *verifier
	self   netip.AddrPort
	queue  *eventQueue
	// probeInterval is memberlist's.
	probeInterval time.Duration
	peers         *peerBook
	count         gossipCounters

	sealed   atomic.Pointer[[]byte] // the value of NodeMeta
	announce chan struct{}          // SetMeta was called
	calls    chan netip.AddrPort    // members to call upon
	ctx      context.Context        // ends with Close
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	sealMu   sync.Mutex // serializes sealing, so that the newest metadata wins
	updateMu sync.Mutex // held while memberlist announces a change

	keysMu sync.Mutex // guards keys and changes of ring
	keys   []api.GossipKey

	mu      sync.Mutex // guards what follows; nothing else is locked under it
	members map[binnacle.NodeID]Member
	meta    Metadata
	// started and closed say whether goroutines may use list.
	started, closed bool
	// claimed has the ids whose two addresses are being checked.
	claimed map[binnacle.NodeID]bool
	// tcpOnly holds the members that answered only over TCP since the last UDP
	// answer from anyone.
	tcpOnly       map[binnacle.NodeID]bool
	ownUDPBlocked bool
}

// Start binds the sockets and announces the member. It keeps joining seeds and saved
// peers until Leave or Close. ctx limits only the start. It is not an error if no
// peer is reachable yet.
func Start(ctx context.Context, o Options) (*Gossip, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Label == "" {
		o.Label = Label(o.Cluster)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.rejoin == 0 {
		o.rejoin = rejoinEvery
	}
	if err := CheckKeys(o.Keys); err != nil {
		return nil, err
	}
	if _, _, err := pki.VerifyMembership(o.CAPub, o.Cluster, o.Identity.Cert); err != nil {
		return nil, fmt.Errorf("own identity for gossip: %w", err)
	}
	g := &Gossip{
		opts:     o,
		log:      o.Log.With("component", "gossip", "self", string(o.Identity.ID)),
		verify:   newVerifier(o.CAPub, o.Cluster),
		announce: make(chan struct{}, 1),
		calls:    make(chan netip.AddrPort, maxCalls),
		members:  make(map[binnacle.NodeID]Member),
		claimed:  make(map[binnacle.NodeID]bool),
		tcpOnly:  make(map[binnacle.NodeID]bool),
		keys:     slices.Clone(o.Keys),
		meta:     o.Meta,
		count:    newGossipCounters(o.Metrics),
	}
	g.queue = newEventQueue(maxQueuedEvents, g.count.dropped)
	g.peers = openPeerBook(o.PeersFile, g.log)
	g.ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := g.start(ctx); err != nil {
		g.cancel()
		return nil, fmt.Errorf("start gossip on %s: %w", o.Bind, err)
	}
	g.mu.Lock()
	g.started = true
	g.mu.Unlock()
	g.registerGauges(o.Metrics)
	g.wg.Go(g.deliver)
	g.wg.Go(g.announceChanges)
	g.wg.Go(g.rejoin)
	for range callers {
		g.wg.Go(g.confirmDeaths)
	}
	g.log.Info("gossip started", "address", g.self)
	return g, nil
}

// start opens the sockets and creates the memberlist.
func (g *Gossip) start(ctx context.Context) error {
	ring, err := memberlist.NewKeyring(nil, g.keys[0].Key)
	if err != nil {
		return fmt.Errorf("key %s: %w", g.keys[0].ID, err)
	}
	for _, k := range g.keys[1:] {
		if err := ring.AddKey(k.Key); err != nil {
			return fmt.Errorf("key %s: %w", k.ID, err)
		}
	}
	g.ring = ring

	logger := log.New(&logBridge{g: g}, "", 0)
	open := g.opts.network
	if open == nil {
		open = func(l *log.Logger) (memberlist.NodeAwareTransport, netip.AddrPort, error) { return g.listen(ctx, l) }
	}
	transport, self, err := open(logger)
	if err != nil {
		return err
	}
	g.self = self
	if err := g.seal(g.meta); err != nil {
		return errors.Join(err, transport.Shutdown())
	}
	config := g.config(transport, logger)
	g.probeInterval = config.ProbeInterval
	g.list, err = memberlist.Create(config)
	if err != nil {
		return errors.Join(err, transport.Shutdown())
	}
	return nil
}

// listen opens the sockets and decides on the address that others use.
func (g *Gossip) listen(ctx context.Context, logger *log.Logger) (memberlist.NodeAwareTransport, netip.AddrPort, error) {
	bind, err := parseBind(ctx, g.opts.Bind)
	if err != nil {
		return nil, netip.AddrPort{}, err
	}
	t, err := listenGossip(bind, logger)
	if err != nil {
		return nil, netip.AddrPort{}, err
	}
	self, err := advertised(ctx, t, g.opts.Advertise)
	if err != nil && g.opts.Advertise == "" && g.opts.Fallback != "" {
		self, err = advertised(ctx, t, g.opts.Fallback)
	}
	if err != nil {
		return nil, netip.AddrPort{}, errors.Join(err, t.Shutdown())
	}
	if self.Addr().IsLoopback() && !bind.Addr().IsLoopback() && !strings.HasPrefix(g.opts.Advertise, self.Addr().String()) {
		g.log.Warn("gossip advertises a loopback address: other machines cannot reach it; set an address to advertise", "address", self)
	}
	return &netTransport{NetTransport: t, ctx: g.ctx}, self, nil
}

// config is memberlist's profile for local networks with our differences.
func (g *Gossip) config(t memberlist.Transport, logger *log.Logger) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = string(g.opts.Identity.ID)
	c.Label = g.opts.Label
	c.Keyring = g.ring
	c.Transport = t
	c.AdvertiseAddr = g.self.Addr().String()
	c.AdvertisePort = int(g.self.Port())
	c.Logger = logger
	hooks := &hooks{g}
	c.Delegate, c.Events, c.Alive, c.Conflict, c.Ping = hooks, hooks, hooks, hooks, hooks
	// Records are mostly signatures, which do not compress.
	c.EnableCompression = false
	// Twice the default, so that nearly all updates arrive even at 30 % loss.
	// Updates are rare, so it costs little.
	c.RetransmitMult = 8
	// Without this, a dead node could never return at another address.
	c.DeadNodeReclaimTime = 5 * time.Second
	// A dial that hangs holds up one round of the rejoin loop.
	c.TCPTimeout = 5 * time.Second
	// 1024, the default, loses most of a burst of joins.
	c.HandoffQueueDepth = 4096
	if g.opts.Manager {
		c.HandoffQueueDepth = 65536
	}
	if g.opts.tune != nil {
		g.opts.tune(c)
	}
	return c
}

// Addr returns the advertised gossip address.
func (g *Gossip) Addr() netip.AddrPort { return g.self }

// Leave announces the departure and then closes. It waits at most timeout for the
// announcement to be sent.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.mu.Lock()
	closed := g.closed
	g.meta.Leaving = true
	g.mu.Unlock()
	if closed {
		return nil
	}
	err := g.reseal()
	// Send the record with Leaving first, so that others know that it did not die.
	err = errors.Join(err, g.update(timeout/2), g.list.Leave(timeout/2))
	if cerr := g.Close(); cerr != nil || err != nil {
		return fmt.Errorf("leave gossip: %w", errors.Join(err, cerr))
	}
	return nil
}

// Close stops without an announcement, so others will detect a failure. It is safe
// to call twice. It waits for all goroutines except a running probe of memberlist,
// which ends within seconds.
func (g *Gossip) Close() error {
	g.mu.Lock()
	closed := g.closed
	g.closed = true
	g.mu.Unlock()
	if closed {
		return nil
	}
	g.cancel()
	err := g.list.Shutdown()
	g.wg.Wait()
	return errors.Join(err, g.peers.save())
}
