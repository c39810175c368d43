package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// roster knows who this manager is, who the members are, and what was last heard of them. It
// changes nothing in the group, and uses none of the other parts.
type roster struct {
	o       Options
	log     *slog.Logger
	id      identity
	started time.Time
	*transport

	// Set by founder.open.
	store *state.Store
	raft  *etcd.Members // nil with an external etcd

	local    atomic.Pointer[Local] // nil before Run
	history  atomic.Pointer[func() api.ManagerHistory]
	yielding atomic.Bool // it is about to hand the lead over

	reconfigure sync.Mutex // held while members or keys change
	loading     sync.Mutex // keeps an older list of members from replacing a newer one

	mu      sync.Mutex    // guards what follows
	members []member      // by name; replaced, never changed
	loaded  chan struct{} // closed and replaced with members
	heard   map[string]heard
	lastLed time.Time // when this manager last led, or heard from a leader
	cutOff  time.Time // since when it has been cut off; zero if it is not
}

func newRoster(o Options) (_ *roster, err error) {
	ro := &roster{o: o, log: o.Log.With("component", "peering"), started: time.Now(), heard: make(map[string]heard), lastLed: time.Now()}
	ro.loaded = make(chan struct{})
	if ro.id, err = openIdentity(o.DataDir); err != nil {
		return nil, err
	}
	ro.transport, err = newTransport(o, ro.id.ID)
	return ro, err
}

// noteLed records that this manager has just led.
func (ro *roster) noteLed() {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	ro.lastLed = time.Now()
}

// all returns the members. The caller must not change the slice.
func (ro *roster) all() []member {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	return ro.members
}

// nextLoad returns a channel that is closed when the members may have changed.
func (ro *roster) nextLoad() <-chan struct{} {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	return ro.loaded
}

// awaitMembers waits until there is a group to watch, or returns the error of ctx if that ends first. A manager
// that never had a peer has none, unless its etcd is external or its members are declared.
func (ro *roster) awaitMembers(ctx context.Context) error {
	for {
		loaded := ro.nextLoad()
		// A manager that joins is in raft before its copy of the state lists any member.
		isGroup := len(ro.all()) > 0 || len(ro.raftMembers()) > 1 || len(ro.o.Join.Members) > 0
		if isGroup {
			return nil
		}
		select {
		case <-loaded:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// member finds a member by its id or its name.
func (ro *roster) member(key string) (member, bool) {
	for _, m := range ro.all() {
		if m.ID == key || m.Name == key {
			return m, true
		}
	}
	return member{}, false
}

// Self returns this manager.
func (ro *roster) Self() Peer {
	self, _ := ro.member(ro.id.ID)
	return Peer{ID: ro.id.ID, Name: cmp.Or(self.Name, ro.o.Name), Addr: ro.o.Addr}
}

// Peers returns the other managers by name, whether they answer or not.
func (ro *roster) Peers() []Peer {
	var peers []Peer
	for _, m := range ro.all() {
		if m.ID != ro.id.ID {
			peers = append(peers, m.Peer)
		}
	}
	return peers
}

// HasPeers reports whether there are other managers.
func (ro *roster) HasPeers() bool { return len(ro.all()) > 1 }

// Epoch returns that of the control state.
func (ro *roster) Epoch() uint64 { return ro.store.Epoch() }

// ReportHistory names the source of what this manager says about its telemetry.
func (ro *roster) ReportHistory(history func() api.ManagerHistory) { ro.history.Store(&history) }

// takesChanges reports whether this manager is the one to serve changes now.
func (ro *roster) takesChanges() bool { return ro.store.Leads() && !ro.yielding.Load() }

// Sync waits briefly until this manager knows all that the group has stored.
func (ro *roster) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, state.LeadFor)
	defer cancel()
	return ro.store.Sync(ctx)
}

// errUnknown refuses a name and lists those that exist.
func (ro *roster) errUnknown(name string) error {
	names := []string{ro.Self().Name}
	for _, p := range ro.Peers() {
		names = append(names, p.Name)
	}
	return httpkit.Fail(http.StatusNotFound, "there is no manager %.64q: the group has %s", name, strings.Join(names, ", "))
}

// Addresses returns where nodes reach the managers, and their gossip. Both are empty
// for a single manager.
func (ro *roster) Addresses() (nodes, seeds []string) {
	if all := ro.all(); len(all) > 1 {
		for _, m := range all {
			nodes = append(nodes, m.Addr)
			if m.Gossip != "" {
				seeds = append(seeds, m.Gossip)
			}
		}
	}
	return nodes, seeds
}

func (ro *roster) loadMembers(ctx context.Context) error {
	ro.loading.Lock()
	defer ro.loading.Unlock()
	all, err := readMembers(ctx, ro.store)
	if err := errors.Join(err, ro.loadRemoved(ctx)); err != nil {
		return err
	}
	ro.mu.Lock()
	if len(ro.members) <= 1 {
		ro.lastLed = time.Now()
	}
	ro.members = all
	close(ro.loaded)
	ro.loaded = make(chan struct{})
	ro.mu.Unlock()
	if err := ro.rememberPeers(); err != nil {
		ro.log.Warn("could not save the addresses of the other managers", "err", err)
	}
	if local := ro.local.Load(); local != nil {
		local.Changed()
	}
	return nil
}

func (ro *roster) raftMembers() []etcd.Member {
	if ro.raft == nil {
		return nil
	}
	return ro.raft.List()
}

func (ro *roster) inRaft(p Peer) (etcd.Member, bool) {
	for _, m := range ro.raftMembers() {
		if m.Name == p.ID || m.Name == "" && m.Addr == p.Addr {
			return m, true
		}
	}
	return etcd.Member{}, false
}

// rememberMembership notes in the data directory that it is that of a member.
func (ro *roster) rememberMembership() error {
	id := identity{ID: ro.id.ID, Addr: ro.o.Addr, External: ro.raft == nil}
	if have, err := readIdentity(ro.o.DataDir); err == nil && have == id {
		return nil
	}
	return errors.Join(atomicfile.Write(filepath.Join(ro.o.DataDir, memberFile), ro.peerList(), 0o600), id.write(ro.o.DataDir))
}

// checkMembership returns why this manager must not go on, or nil.
func (ro *roster) checkMembership() error {
	if _, ok := ro.member(ro.id.ID); !ok && len(ro.all()) > 0 || ro.raft != nil && ro.raft.Removed() {
		return ro.errNoMember("was removed from its group")
	}
	for _, p := range ro.Peers() {
		if ro.heardOf(p.ID).refuses {
			return ro.errNoMember("was removed from its group")
		}
		if ro.heardOf(p.ID).replaced {
			return ro.errNoMember("belongs to a group that was replaced by a recovery at " + p.Addr)
		}
	}
	return nil
}

func (ro *roster) errNoMember(why string) error {
	if len(ro.o.Join.Members) > 0 {
		return noMemberError(fmt.Sprintf("this manager %s: to use it again, name it in --members, together with the others", why))
	}
	return noMemberError(fmt.Sprintf("this manager %s: to use it again, move %s away and start it with --join", why, filepath.Join(ro.o.DataDir, stateFolder)))
}

// ForEachPeer runs f for each other manager, for as long as it is a member at the
// same address. It returns when ctx has ended and all have returned.
func (ro *roster) ForEachPeer(ctx context.Context, f func(context.Context, Peer)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := make(map[Peer]context.CancelFunc)
	for ctx.Err() == nil {
		loaded := ro.nextLoad()
		peers := ro.Peers()
		for p, cancel := range running {
			if !slices.Contains(peers, p) {
				cancel()
				delete(running, p)
			}
		}
		for _, p := range peers {
			if running[p] == nil {
				ctx, cancel := context.WithCancel(ctx)
				running[p] = cancel
				wg.Go(func() { f(ctx, p) })
			}
		}
		select {
		case <-loaded:
		case <-ctx.Done():
		}
	}
}

// repeat calls step until ctx ends, and logs the first of each row of failures.
func (ro *roster) repeat(ctx context.Context, every time.Duration, what string, step func(context.Context) error) {
	for failing := false; sleep.ToTick(ctx, every) == nil; {
		one, cancel := context.WithTimeout(ctx, state.LeadFor)
		err := step(one)
		cancel()
		// The state closes when this manager is removed, which Run reports.
		if err != nil && !failing && ctx.Err() == nil && !errors.Is(err, state.ErrClosed) {
			ro.log.Warn("a task of the manager group failed; retrying", "with", what, "err", err)
		}
		failing = err != nil
	}
}
