package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/manager/httpkit"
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

func readMembers(ctx context.Context, s *state.Store) ([]member, error) {
	all, err := state.ListJSON[member](ctx, s, prefixMembers)
	all = slices.DeleteFunc(all, func(m member) bool { return m.Epoch != s.Epoch() })
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.Name, b.Name) })
	return all, err
}

// registrar adds, promotes and removes members.
type registrar struct {
	*roster
	election *election
	keys     *rotator

	registered string            // the cluster key with which this run has stored its record; guarded by reconfigure
	movedTo    map[string]string // by id, where findMoved last found a member; only it uses this
}

// register brings this manager's own record up to date. Only the first member makes
// its record itself, so one that was removed stays out.
func (reg *registrar) register(ctx context.Context) error {
	was, version, err := state.GetJSON[member](ctx, reg.store, prefixMembers+reg.id.ID)
	if err != nil && (!errors.Is(err, state.ErrNotFound) || len(reg.all()) > 0) {
		return err
	}
	if reg.raft != nil {
		if err := reg.raft.Advertise(ctx, reg.o.Addr); err != nil {
			return fmt.Errorf("advertise %s: %w", reg.o.Addr, err)
		}
	}
	self := member{Peer: reg.Self(), Gossip: was.Gossip, Epoch: reg.store.Epoch(), ClusterKey: reg.o.Authority.Newest().Fingerprint()}
	_, self.Recipient = reg.recipient()
	if local := reg.local.Load(); local != nil {
		self.Gossip = local.GossipAddr
	}
	if self != was {
		if _, err := state.UpdateJSON(ctx, reg.store.Unfenced(), prefixMembers+self.ID, self, version); err != nil {
			return err
		}
	}
	return errors.Join(reg.rememberMembership(), reg.loadMembers(ctx), reg.noteOwner(ctx))
}

// handleAdmit makes a manager a member, at first as a copy. It runs at the leader.
func (reg *registrar) handleAdmit(w http.ResponseWriter, r *http.Request) error {
	q, err := readRequest[application](w, r)
	if err != nil {
		return err
	}
	if q.External != (reg.raft == nil) {
		return httpkit.Fail(http.StatusConflict, "all managers of a group need the same --state-endpoints, or none")
	}
	if h, err := reg.fetchHeartbeat(r.Context(), q.Addr); err != nil {
		return httpkit.Fail(http.StatusBadGateway, "the leader cannot reach this manager at %s (%v): open that port, or set --advertise-addr", q.Addr, err)
	} else if h.ID != q.ID {
		return httpkit.Fail(http.StatusConflict, "the leader reaches a different manager at %s: set --advertise-addr to an address of this one", q.Addr)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), joinTry)
	defer cancel()
	reg.reconfigure.Lock()
	defer reg.reconfigure.Unlock()
	if err := reg.admit(ctx, q.Peer); err != nil {
		return err
	}
	return httpkit.WriteJSON(w, admission{reg.raftMembers()})
}

func (reg *registrar) admit(ctx context.Context, p Peer) error {
	if err := reg.register(ctx); err != nil {
		return err
	}
	if err := reg.election.beginElections(ctx); err != nil {
		return err
	}
	for _, old := range reg.Peers() {
		if old.Addr == p.Addr || old.ID == p.ID { // it lost its state, or its join was interrupted
			if err := reg.remove(ctx, old, "manager", old.ID == p.ID); err != nil {
				return err
			}
		}
	}
	if len(reg.all()) >= etcd.MaxMembers {
		return httpkit.Fail(http.StatusConflict, "the group has %d managers, which is the limit: remove one first", etcd.MaxMembers)
	}
	for n, base := 2, p.Name; ; n++ {
		if _, taken := reg.member(p.Name); !taken {
			break
		}
		p.Name = fmt.Sprintf("%s-%d", base, n)
	}
	if _, err := state.PutJSON(ctx, reg.store, prefixMembers+p.ID, member{Peer: p, Epoch: reg.store.Epoch()}); err != nil {
		return err
	}
	if reg.raft != nil {
		if err := reg.raft.Add(ctx, p.Addr); err != nil {
			return fmt.Errorf("add %s to raft: %w", p.Name, err)
		}
	}
	reg.local.Load().Record(ctx, api.Event{Kind: events.ManagerJoined, Actor: "manager", Message: fmt.Sprintf("manager %s joined the group at %s", p.Name, p.Addr)})
	return reg.loadMembers(ctx)
}

// Remove implements Group.Remove.
func (reg *registrar) Remove(ctx context.Context, name, actor string) error {
	reg.reconfigure.Lock()
	defer reg.reconfigure.Unlock()
	m, ok := reg.member(name)
	if m.ID == reg.id.ID || name == reg.Self().Name {
		return httpkit.Fail(http.StatusConflict, "manager %s is the leader: transfer leadership first with `binnacle managers lead NAME`", name)
	} else if !ok {
		return reg.errUnknown(name)
	}
	rest := slices.DeleteFunc(reg.view(), func(v view) bool { return v.ID == m.ID })
	if q := quorumOf(rest); reg.raft != nil && q.answering < q.needed() {
		return httpkit.Fail(http.StatusConflict, "without %s only %d of %d voting managers would be reachable, and %d are needed: remove the unreachable ones first", m.Name, q.answering, q.voters, q.needed())
	}
	return reg.remove(context.WithoutCancel(ctx), m.Peer, actor, false)
}

// remove changes raft first: after a failure the record is still there to try again.
// The certificate of p stays valid only if p is rejoining.
func (reg *registrar) remove(ctx context.Context, p Peer, actor string, rejoining bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTry)
	defer cancel()
	if m, ok := reg.inRaft(p); ok {
		if err := reg.raft.Remove(ctx, m); err != nil {
			return fmt.Errorf("remove %s from raft: %w", p.Name, err)
		}
	}
	if rejoining {
		err = reg.store.Delete(ctx, prefixMembers+p.ID)
	} else if err = reg.keys.noteSecretExposed(ctx); err == nil {
		err = expel(ctx, reg.store, p.ID)
	}
	if err != nil {
		return err
	}
	reg.local.Load().Record(ctx, api.Event{Kind: events.ManagerRemoved, Actor: actor, Message: "manager " + p.Name + " was removed from the group"})
	return reg.loadMembers(ctx)
}

// reconcileMembers registers this manager once for each cluster key, and has the leader give votes to
// copies.
func (reg *registrar) reconcileMembers(ctx context.Context) error {
	if len(reg.all()) == 0 || !reg.store.HasQuorum() {
		return nil
	}
	reg.reconfigure.Lock()
	defer reg.reconfigure.Unlock()
	if key := reg.o.Authority.Newest().Fingerprint(); reg.registered != key {
		if err := reg.register(ctx); err != nil {
			return err
		}
		reg.registered = key
	}
	if !reg.store.Leads() {
		return nil
	}
	for _, p := range toPromote(reg.view()) {
		if m, ok := reg.inRaft(p); ok {
			if err := reg.raft.Promote(ctx, m); err != nil {
				return fmt.Errorf("give %s a vote: %w", p.Name, err)
			}
			reg.log.Info("a non-voting manager became a voter", "name", p.Name)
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
