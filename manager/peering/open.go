package peering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// keyCluster names the cluster whose state an external etcd holds.
const keyCluster = "managers/cluster"

// OpenState joins the group if this manager is new, and opens the control state. In
// a group of several, the Store takes no writes until this manager leads.
func (g *Group) OpenState(ctx context.Context) (*state.Store, error) {
	f := &founder{g.roster, g.election, g.keys, g.registrar}
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	members, rotations := g.store.Follow(prefixMembers), g.store.Follow(keyRotation)
	if err := f.enter(ctx); err != nil {
		return nil, errors.Join(err, g.store.Close())
	}
	g.watch(ctx, members, rotations)
	if err := g.declaration.checkStanding(ctx); err != nil {
		return nil, errors.Join(err, g.store.Close())
	}
	return g.store, nil
}

// watch follows the members, their heartbeats and the cluster key until Close. When it
// returns, each member has been asked once.
func (g *Group) watch(open context.Context, members, rotations *state.Follower) {
	var first sync.WaitGroup
	for _, p := range g.Peers() {
		first.Go(func() { g.hear(open, p) })
	}
	first.Wait()
	ctx, stop := context.WithCancel(context.Background())
	g.stop = stop
	g.watching.Go(func() {
		members.Run(ctx, func(ctx context.Context, _ []state.Change) error { return g.loadMembers(ctx) })
	})
	g.watching.Go(func() { rotations.Run(ctx, g.keys.followRotation) })
	g.watching.Go(func() { g.ForEachPeer(ctx, g.exchangeHeartbeats) })
}

// founder founds or joins the group at the start.
type founder struct {
	*roster
	election  *election
	keys      *rotator
	registrar *registrar
}

// open opens the control state, and first joins the group if this manager is new.
func (f *founder) open(ctx context.Context) (err error) {
	o := etcd.Options{
		Dir: filepath.Join(f.o.DataDir, stateFolder), Name: f.id.ID, External: f.o.External, Log: f.o.Log, Metrics: f.o.Metrics,
		Peering: etcd.Peering{
			CertFile: filepath.Join(f.o.DataDir, certFile), Transport: f.peers,
			ServerName: pki.PeerServerName, Addr: f.o.Addr, Serve: f.raftRoute(),
		},
	}
	embedded := etcd.Exists(o.Dir)
	switch external := o.External.Enabled(); {
	case external && embedded:
		return fmt.Errorf("--state-endpoints: %s already has an embedded control state: take a backup, move that folder away, and run `binnacle-manager restore --state-endpoints …`", o.Dir)
	case !external && f.id.External:
		return errors.New("--state-endpoints is missing: this manager keeps its control state in an external etcd")
	case embedded || f.id.External:
		err = f.checkSurroundings(ctx)
	default:
		o.Peering.Join, err = f.join(ctx)
	}
	if err == nil {
		o.Peering.CAFile, err = f.raftCA(len(o.Peering.Join) > 0)
	}
	if err != nil {
		return err
	}
	f.store, f.raft, err = etcd.OpenShared(ctx, o)
	for try := 1; errors.Is(err, etcd.ErrJoin) && try < joinTries && sleep.For(ctx, rand.N(2*time.Second)) == nil; try++ {
		if o.Peering.Join, err = f.join(ctx); err == nil {
			f.store, f.raft, err = etcd.OpenShared(ctx, o)
		}
	}
	if errors.Is(err, etcd.ErrRemoved) {
		return f.errNoMember("was removed from its group")
	}
	return err
}

// raftRoute returns the function that installs the handler of raft. Each try to join
// starts another server, whose handler replaces the previous one.
func (f *founder) raftRoute() func(http.Handler) {
	var current atomic.Pointer[http.Handler]
	return func(h http.Handler) {
		if current.Swap(&h) == nil {
			f.Handle("/", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*current.Load()).ServeHTTP(w, r) }))
		}
	}
}

// checkSurroundings refuses, before raft starts, to run as the twin of a running
// manager, or as a cluster of its own that was meant to join another.
func (f *founder) checkSurroundings(ctx context.Context) error {
	if f.id.Addr == "" {
		for _, addr := range f.o.Join.Addrs {
			if _, err := f.fetchHeartbeat(ctx, addr); errors.Is(err, pki.ErrNotManager) {
				return errOtherCluster(addr, err)
			}
		}
	} else if h, err := f.fetchHeartbeat(ctx, f.id.Addr); err == nil && h.ID == f.id.ID && !h.Started.Equal(f.started) {
		return fmt.Errorf("%s is a copy of the data directory of the manager that runs at %s: give each manager an empty one and --join", f.o.DataDir, f.id.Addr)
	}
	return nil
}

// join has the leader admit this manager, and returns the members of raft.
func (f *founder) join(ctx context.Context) ([]etcd.Member, error) {
	j := f.o.Join
	j.Addrs = slices.DeleteFunc(slices.Clone(j.Addrs), func(addr string) bool { return addr == f.o.Addr })
	wasMember := wasMember(f.o.DataDir)
	if len(j.Addrs) == 0 {
		if wasMember && !f.o.External.Enabled() {
			return nil, errors.New("this manager belongs to a group and has no control state: start it with --join, or restore a backup")
		}
		return nil, nil
	}
	j.OrCreate = j.OrCreate && !wasMember
	var admitted admission
	err := j.ask(ctx, f.client, pathMembers, application{f.Self(), f.o.External.Enabled()}, &admitted, f.log)
	if j.OrCreate && errors.Is(err, errNobody) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	f.id.Addr = f.o.Addr
	return admitted.Raft, nil
}

// enter reads the members and finds this manager's place among them.
func (f *founder) enter(ctx context.Context) error {
	if err := f.loadMembers(ctx); err != nil {
		return err
	}
	if f.raft == nil {
		if err := f.claimExternal(ctx); err != nil {
			return err
		}
	}
	if err := f.checkMembership(); err != nil {
		return err
	}
	if err := f.keys.openRotation(ctx); err != nil {
		return err
	}
	switch {
	case f.HasPeers():
		f.store.Fence()
		f.election.begun = true
		return f.rememberMembership()
	case f.raft == nil || len(f.all()) == 1:
		return f.registrar.register(state.Urgent(ctx)) // a manager with a full disk still starts
	}
	return f.noteOwner(ctx)
}

// claimExternal makes sure that an external etcd holds the state of this cluster.
func (f *founder) claimExternal(ctx context.Context) error {
	ours := string(f.o.Authority.Cluster())
	kv, err := f.store.Get(ctx, keyCluster)
	switch {
	case errors.Is(err, state.ErrNotFound) && f.id.Addr != "":
		return errors.New("the external etcd has no control state below --state-prefix: check that flag and --state-endpoints, or restore a backup")
	case errors.Is(err, state.ErrNotFound):
		return f.store.Create(ctx, keyCluster, []byte(ours))
	case err == nil && string(kv.Value) != ours:
		return fmt.Errorf("the external etcd holds cluster %s, and this manager has the key of %s: start it with an empty --data-dir and --join, or with another --state-prefix", kv.Value, ours)
	}
	return err
}
