package membership

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

func TestNodeThatOnlyGossipsStaysListed(t *testing.T) {
	const old, next = "0100000000000000", "0200000000000000"
	for name, x := range map[string]struct {
		kind     gossip.Kind
		revision string
		serial   uint64
		drained  bool
		want     int
	}{
		"up to date":         {gossip.Alive, old, 3, false, 2},
		"dead":               {gossip.Dead, old, 3, false, 1},
		"lacks a revision":   {gossip.Alive, next, 3, false, 1},
		"lacks a revocation": {gossip.Alive, old, 4, false, 1},
		"drained":            {gossip.Alive, old, 3, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, statetest.Memory(t), nil)
			polls, _ := c.enroll("polls")
			gossips, _ := c.enroll("gossips")
			for id, serial := range map[binnacle.NodeID]uint64{polls.ID: x.serial, gossips.ID: 3} {
				c.report(id, func(st *api.Status) {
					st.Credentials = &api.CredentialStatus{Position: api.CredentialPosition{Serial: serial}}
				})
			}
			meta := gossip.Metadata{Serving: true, Revision: 1, Hash: [8]byte{1}}
			c.reg.SetGossip(gossip.Event{Kind: x.kind, At: time.Now(), Member: gossip.Member{ID: gossips.ID, Meta: meta}})
			c.poll(2*time.Minute, polls.ID)
			c.want(gossips.ID, api.Unreachable)
			listed := c.reg.InTraffic(time.Now(), func(id binnacle.NodeID) *api.Ledger {
				e := &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 1, SHA256: x.revision}}
				return &api.Ledger{Desired: e, Applied: e, Drain: x.drained && id == gossips.ID}
			})
			if len(listed) != x.want {
				t.Errorf("%s: got %d nodes in discovery; want %d", name, len(listed), x.want)
			}
		})
	}
}

func TestStoppedCopyLeavesTheOriginal(t *testing.T) {
	c := newCluster(t, statetest.Memory(t), nil)
	rec, _ := c.enroll("a")
	report := func(order string, st api.Status) {
		t.Helper()
		if _, err := c.reg.Accept(t.Context(), rec.ID, Report{Status: st, Order: order}); err != nil {
			t.Fatal(err)
		}
	}
	const original, clone = "10.0.0.7:8080", "10.0.0.8:8080"
	report("original.1", api.Status{Address: original, Serving: true})
	report("copy.1", api.Status{Address: clone, Serving: true})
	for _, port := range []uint16{1, 2, 1} {
		c.reg.PollingFrom(rec.ID, netip.AddrPortFrom(testPeer, port), nil)
	}
	report("copy.2", api.Status{Address: clone, Serving: true, Draining: true})
	report("copy.3", api.Status{Address: clone, Leaving: true})
	if got := c.reg.Ready(time.Now()); len(got) != 1 || got[0].Address != original {
		t.Errorf("got the ready nodes %+v; want the original", got)
	}
	report("original.2", api.Status{Address: original, Leaving: true})
	c.want(rec.ID, api.Left)
}
