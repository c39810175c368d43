// Package peering makes several managers one group. It knows who the members are,
// lets new ones in, chooses the leader, and passes changes on to it. All of that runs
// over mutual TLS on the port of the nodes.
//
// Consensus is left to etcd (state/etcd), and the fence against a deposed leader to
// package state. What managers tell each other about nodes and telemetry belongs to
// manager/nodeapi and manager/replication, which use the connections of this package.
// A single manager has a Group too, which stores no members and does next to nothing.
package peering

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// Options say who this manager is and how it finds its group.
type Options struct {
	// DataDir is the manager's. Authority is the cluster key in it.
	DataDir   string
	Authority *pki.Authority
	// Name is what people call this manager. Addr is host:port at which the other
	// managers and the nodes reach its node port.
	Name, Addr string
	Join       Join
	External   etcd.External
	// Settings are the values of the flags that all managers should have alike.
	Settings map[string]string

	Log     *slog.Logger
	Metrics *metrics.Set
}

// Peer is one manager of the group.
type Peer struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Addr string `json:"addr"`
}

// Local is what the rest of the manager contributes once it runs.
type Local struct {
	// HTTPAddr is that of the operator API, GossipAddr that of gossip or empty.
	HTTPAddr, GossipAddr string
	// Ready reports whether the manager neither starts nor stops.
	Ready func() bool
	// Changed is called when the members change.
	Changed func()
	// Rejoined is called when the quorum is back, before this manager may lead again.
	Rejoined func()
	// KeysChanged is called at the start, and when the valid cluster keys change. It may be nil.
	KeysChanged func()
	// Record appends an event.
	Record func(context.Context, api.Event)
	// AuditKey notes a request for the cluster key; err is nil if it is granted.
	AuditKey func(r *http.Request, err error)
	// IsDeclared reports whether a file declares the API token id. It may be nil.
	IsDeclared func(id string) bool
	// SecretExposed reports whether others than managers may know the secret of
	// Join.SecretFile. It may be nil.
	SecretExposed func() bool
}

// Group is this manager's part in its group. It assembles the parts, each of which has one job and
// builds on the roster. It is safe for concurrent use.
type Group struct {
	*roster
	election    *election
	keys        *rotator
	registrar   *registrar
	declaration *declaration
	invitations invitations

	stop     context.CancelFunc // ends watching; set by OpenState
	watching sync.WaitGroup
}

// New returns a Group that answers other managers as soon as it is given their
// connections. OpenState comes next; the caller closes the Group after that Store.
func New(o Options) (*Group, error) {
	ro, err := newRoster(o)
	if err != nil {
		return nil, err
	}
	g := &Group{roster: ro, election: &election{roster: ro}, keys: &rotator{roster: ro}, invitations: invitations{ro}}
	g.keys.applied = g.keys.fingerprints()
	g.registrar = &registrar{roster: ro, election: g.election, keys: g.keys, movedTo: make(map[string]string)}
	g.declaration = &declaration{roster: ro, election: g.election, registrar: g.registrar}
	g.Handle("GET "+pathHeartbeat, httpkit.Serve(g.log, g.handleHeartbeat))
	g.open.Handle("GET "+pathStanding, httpkit.Serve(g.log, g.handleStanding))
	return g, nil
}

// Close ends all connections with other managers.
func (g *Group) Close() error {
	if g.stop != nil {
		g.stop()
	}
	g.watching.Wait()
	return g.transport.Close()
}

// Run takes part in the group until ctx ends. It returns an error when this manager
// is no member any more.
func (g *Group) Run(ctx context.Context, local Local) error {
	g.local.Store(&local)
	g.registerMetrics()
	local.Changed()
	if local.KeysChanged != nil {
		local.KeysChanged()
	}
	g.open.Handle("POST "+pathKey, httpkit.Serve(g.log, g.invitations.handleKey))
	g.Handle("POST "+pathMembers, httpkit.Serve(g.log, g.keys.newKeyOnly(g.AtLeader("", g.registrar.handleAdmit))))

	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { g.repeat(ctx, time.Second, "the rotation of the cluster key", g.keys.tendRotation) })
	if g.awaitMembers(ctx) != nil {
		return nil
	}
	wg.Go(func() { g.repeat(ctx, HeartbeatEvery, "leader election", g.election.elect) })
	wg.Go(func() { g.repeat(ctx, time.Second, "member maintenance", g.registrar.reconcileMembers) })
	wg.Go(func() { g.repeat(ctx, time.Second, "the search for moved members", g.registrar.findMoved) })
	ended := make(chan error, 2)
	if len(g.o.Join.Members) > 0 {
		d := g.declaration
		d.atStart = g.all()
		wg.Go(func() { ended <- d.repeatAsMember(ctx, time.Second, "the removal of surplus members", d.step) })
		wg.Go(func() {
			ended <- d.repeatAsMember(ctx, standingEvery, "the check of this manager's membership", d.checkStanding)
		})
	}
	for sleep.ToTick(ctx, HeartbeatEvery) == nil {
		g.noteCutOff()
		if len(ended) > 0 && ctx.Err() == nil {
			return <-ended
		}
		if err := g.checkMembership(); err != nil {
			return err
		}
	}
	return nil
}

// AtLeader has the leader serve the requests of h. A follower passes them on whole,
// with the caller's own credentials, to the handler that HandleForwarded has mounted
// at prefix. It answers once its own copy of the state has the change.
func (g *Group) AtLeader(prefix string, h httpkit.HandlerFunc) httpkit.HandlerFunc {
	return g.election.AtLeader(prefix, h)
}

// HandleForwarded gives h the requests that followers pass on, as they got them.
func (g *Group) HandleForwarded(prefix string, h http.Handler) {
	g.election.HandleForwarded(prefix, h)
}

// MoveLead hands the lead to another manager and waits until that one has taken it.
// It runs at the leader, within AtLeader.
func (g *Group) MoveLead(ctx context.Context, name string) error {
	return g.election.MoveLead(ctx, name)
}

// Resign lets another manager take over at once. A manager calls it when it stops.
func (g *Group) Resign(ctx context.Context) {
	g.election.Resign(ctx)
}

// Invite makes an invitation for one manager. token is the id of the caller's API
// token, if there is one. The invitation ends no later than that token.
func (g *Group) Invite(ctx context.Context, n api.NewInvitation, token string) (api.Invitation, error) {
	return g.invitations.Invite(ctx, n, token)
}

// Remove takes a manager out of the group. It runs at the leader.
func (g *Group) Remove(ctx context.Context, name, actor string) error {
	return g.registrar.Remove(ctx, name, actor)
}

// StartRotation makes a new cluster key, which is valid beside the old one. It runs at the leader.
func (g *Group) StartRotation(ctx context.Context, force bool) error {
	return g.keys.StartRotation(ctx, force)
}

// EndRotation ends the old cluster key. It runs at the leader. The caller decides whether managers
// may be left behind, but the group must survive that.
func (g *Group) EndRotation(ctx context.Context) error {
	return g.keys.EndRotation(ctx)
}

// ClusterKey describes the keys, and which managers have the newest. It leaves out the nodes.
func (g *Group) ClusterKey() api.ClusterKey {
	return g.keys.ClusterKey()
}
