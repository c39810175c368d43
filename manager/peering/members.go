package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/state"
	"github.com/binnacle-project/binnacle/state/etcd"
)

const prefixMembers = "managers/members/"

// member is the record of a manager. A cluster that never had a second manager has
// none, unless its etcd is external.
type member struct {
	Peer
	Gossip string `json:"gossip,omitempty"`
	// Epoch is that of the state. The members that a backup brings back do not count.
	Epoch uint64 `json:"epoch"`
	// ClusterKey is the fingerprint of its newest cluster key. Recipient is the public key for which
	// the next one is encrypted. Versions that cannot rotate have neither.
	ClusterKey string `json:"cluster_key,omitempty"`
	Recipient  string `json:"recipient,omitempty"`
}

// application is a manager's request to become a member, and admission the answer.
type application struct {
	Peer
	External bool `json:"external"`
}

type admission struct {
	Raft []etcd.Member `json:"raft"`
}

// all returns the members. The caller must not change the slice.
func (g *Group) all() []member {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.members
}

// member finds a member by its id or its name.
func (g *Group) member(key string) (member, bool) {
	for _, m := range g.all() {
		if m.ID == key || m.Name == key {
			return m, true
		}
	}
	return member{}, false
}

// errUnknown refuses a name and lists those that exist.
func (g *Group) errUnknown(name string) error {
	names := []string{g.Self().Name}
	for _, p := range g.Peers() {
		names = append(names, p.Name)
	}
	return httpkit.Fail(http.StatusNotFound, "there is no manager %.64q: the group has %s", name, strings.Join(names, ", "))
}

// Addresses returns where nodes reach the managers, and their gossip. Both are empty
// for a single manager.
func (g *Group) Addresses() (nodes, seeds []string) {
	if all := g.all(); len(all) > 1 {
		for _, m := range all {
			if nodes = append(nodes, m.Addr); m.Gossip != "" {
				seeds = append(seeds, m.Gossip)
			}
		}
	}
	return nodes, seeds
}

func (g *Group) loadMembers(ctx context.Context) error {
	g.loading.Lock()
	defer g.loading.Unlock()
	all, err := readMembers(ctx, g.store)
	if err := errors.Join(err, g.loadRemoved(ctx)); err != nil {
		return err
	}
	g.mu.Lock()
	if len(g.members) <= 1 {
		g.lastLed = time.Now()
	}
	g.members = all
	g.mu.Unlock()
	if err := g.rememberPeers(); err != nil {
		g.log.Warn("could not save the addresses of the other managers", "err", err)
	}
	if local := g.local.Load(); local != nil {
		local.Changed()
	}
	return nil
}

func readMembers(ctx context.Context, s *state.Store) ([]member, error) {
	all, err := state.ListJSON[member](ctx, s, prefixMembers)
	all = slices.DeleteFunc(all, func(m member) bool { return m.Epoch != s.Epoch() })
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.Name, b.Name) })
	return all, err
}

// register brings this manager's own record up to date. Only the first member makes
// its record itself, so one that was removed stays out.
func (g *Group) register(ctx context.Context) error {
	was, version, err := state.GetJSON[member](ctx, g.store, prefixMembers+g.id.ID)
	if err != nil && (!errors.Is(err, state.ErrNotFound) || len(g.all()) > 0) {
		return err
	}
	if g.raft != nil {
		if err := g.raft.Advertise(ctx, g.o.Addr); err != nil {
			return fmt.Errorf("advertise %s: %w", g.o.Addr, err)
		}
	}
	self := member{Peer: g.Self(), Gossip: was.Gossip, Epoch: g.store.Epoch(), ClusterKey: g.o.Authority.Newest().Fingerprint()}
	_, self.Recipient = g.recipient()
	if local := g.local.Load(); local != nil {
		self.Gossip = local.GossipAddr
	}
	if self != was {
		if _, err := state.UpdateJSON(ctx, g.store.Unfenced(), prefixMembers+self.ID, self, version); err != nil {
			return err
		}
	}
	return errors.Join(g.rememberMembership(), g.loadMembers(ctx), g.noteOwner(ctx))
}

// handleAdmit makes a manager a member, at first as a copy. It runs at the leader.
func (g *Group) handleAdmit(w http.ResponseWriter, r *http.Request) error {
	q, err := readRequest[application](w, r)
	if err != nil {
		return err
	}
	if q.External != (g.raft == nil) {
		return httpkit.Fail(http.StatusConflict, "all managers of a group need the same --state-endpoints, or none")
	}
	if h, err := g.fetchHeartbeat(r.Context(), q.Addr); err != nil {
		return httpkit.Fail(http.StatusBadGateway, "the leader cannot reach this manager at %s (%v): open that port, or set --advertise-addr", q.Addr, err)
	} else if h.ID != q.ID {
		return httpkit.Fail(http.StatusConflict, "the leader reaches a different manager at %s: set --advertise-addr to an address of this one", q.Addr)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), joinTry)
	defer cancel()
	g.reconfigure.Lock()
	defer g.reconfigure.Unlock()
	if err := g.admit(ctx, q.Peer); err != nil {
		return err
	}
	return httpkit.WriteJSON(w, admission{g.raftMembers()})
}

func (g *Group) admit(ctx context.Context, p Peer) error {
	if err := g.register(ctx); err != nil {
		return err
	}
	if err := g.beginElections(ctx); err != nil {
		return err
	}
	for _, old := range g.Peers() {
		if old.Addr == p.Addr || old.ID == p.ID { // it lost its state, or its join was interrupted
			if err := g.remove(ctx, old, "manager", old.ID == p.ID); err != nil {
				return err
			}
		}
	}
	if len(g.all()) >= etcd.MaxMembers {
		return httpkit.Fail(http.StatusConflict, "the group has %d managers, which is the limit: remove one first", etcd.MaxMembers)
	}
	for n, base := 2, p.Name; ; n++ {
		if _, taken := g.member(p.Name); !taken {
			break
		}
		p.Name = fmt.Sprintf("%s-%d", base, n)
	}
	if _, err := state.PutJSON(ctx, g.store, prefixMembers+p.ID, member{Peer: p, Epoch: g.store.Epoch()}); err != nil {
		return err
	}
	if g.raft != nil {
		if err := g.raft.Add(ctx, p.Addr); err != nil {
			return fmt.Errorf("add %s to raft: %w", p.Name, err)
		}
	}
	g.local.Load().Record(ctx, api.Event{Kind: events.ManagerJoined, Actor: "manager", Message: fmt.Sprintf("manager %s joined the group at %s", p.Name, p.Addr)})
	return g.loadMembers(ctx)
}

// Remove takes a manager out of the group. It runs at the leader.
func (g *Group) Remove(ctx context.Context, name, actor string) error {
	g.reconfigure.Lock()
	defer g.reconfigure.Unlock()
	m, ok := g.member(name)
	if m.ID == g.id.ID || name == g.Self().Name {
		return httpkit.Fail(http.StatusConflict, "manager %s is the leader: transfer leadership first with `binnacle managers lead NAME`", name)
	} else if !ok {
		return g.errUnknown(name)
	}
	rest := slices.DeleteFunc(g.view(), func(v view) bool { return v.ID == m.ID })
	if q := quorumOf(rest); g.raft != nil && q.answering < q.needed() {
		return httpkit.Fail(http.StatusConflict, "without %s only %d of %d voting managers would be reachable, and %d are needed: remove the unreachable ones first", m.Name, q.answering, q.voters, q.needed())
	}
	return g.remove(context.WithoutCancel(ctx), m.Peer, actor, false)
}

// remove changes raft first: after a failure the record is still there to try again.
// The certificate of p stays valid only if p is rejoining.
func (g *Group) remove(ctx context.Context, p Peer, actor string, rejoining bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTry)
	defer cancel()
	if m, ok := g.inRaft(p); ok {
		if err := g.raft.Remove(ctx, m); err != nil {
			return fmt.Errorf("remove %s from raft: %w", p.Name, err)
		}
	}
	if rejoining {
		err = g.store.Delete(ctx, prefixMembers+p.ID)
	} else if err = g.noteSecretExposed(ctx); err == nil {
		err = expel(ctx, g.store, p.ID)
	}
	if err != nil {
		return err
	}
	g.local.Load().Record(ctx, api.Event{Kind: events.ManagerRemoved, Actor: actor, Message: "manager " + p.Name + " was removed from the group"})
	return g.loadMembers(ctx)
}

func (g *Group) raftMembers() []etcd.Member {
	if g.raft == nil {
		return nil
	}
	return g.raft.List()
}

func (g *Group) inRaft(p Peer) (etcd.Member, bool) {
	for _, m := range g.raftMembers() {
		if m.Name == p.ID || m.Name == "" && m.Addr == p.Addr {
			return m, true
		}
	}
	return etcd.Member{}, false
}

// reconcileMembers registers this manager once for each cluster key, and has the leader give votes to
// copies.
func (g *Group) reconcileMembers(ctx context.Context) error {
	if len(g.all()) == 0 || !g.store.HasQuorum() {
		return nil
	}
	g.reconfigure.Lock()
	defer g.reconfigure.Unlock()
	if key := g.o.Authority.Newest().Fingerprint(); g.registered != key {
		if err := g.register(ctx); err != nil {
			return err
		}
		g.registered = key
	}
	if !g.store.Leads() {
		return nil
	}
	for _, p := range toPromote(g.view()) {
		if m, ok := g.inRaft(p); ok {
			if err := g.raft.Promote(ctx, m); err != nil {
				return fmt.Errorf("give %s a vote: %w", p.Name, err)
			}
			g.log.Info("a non-voting manager became a voter", "name", p.Name)
		}
	}
	return nil
}

// toPromote returns the copies that make the next odd number of voters. An even
// number survives no more failures than the odd one below it, and has more that can
// fail.
func toPromote(all []view) []Peer {
	var ready []Peer
	for _, v := range all {
		if !v.voter && v.answers && v.beat.Ready && v.beat.Quorum {
			ready = append(ready, v.Peer)
		}
	}
	if want := 1 + quorumOf(all).voters%2; len(ready) >= want {
		return ready[:want]
	}
	return nil
}
