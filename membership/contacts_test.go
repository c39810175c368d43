package membership

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// pair is a leader a and a follower b with one node, which polls and reports at b.
type pair struct {
	a, b    *cluster
	id      binnacle.NodeID
	endPoll func(broken bool)
}

func newPair(t *testing.T) *pair {
	stores := statetest.Replicas(t, 2, 0)
	p := &pair{a: newCluster(t, stores[0].Store, nil), b: newCluster(t, stores[1].Store, nil)}
	stores[1].Fence()
	key, _ := pki.NewNodeKey()
	csr, _ := pki.NewCSR(key)
	rec, _, err := p.a.reg.Enroll(t.Context(), api.EnrollRequest{TokenID: p.a.token.ID, Secret: p.a.token.Secret, CSR: string(csr), Address: "gw:80"}, testPeer)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	p.id = rec.ID
	p.endPoll = p.b.reg.Polling(p.id, testPeer, nil)
	p.report(p.b, "run.9", false)
	p.exchange()
	if got := p.a.reg.Ready(time.Now()); len(got) != 1 {
		t.Fatalf("the leader has %d ready nodes; want that of the follower", len(got))
	}
	return p
}

func (p *pair) report(at *cluster, order string, draining bool) {
	if _, err := at.reg.Accept(at.t.Context(), p.id, Report{api.Status{Address: "gw:80", Serving: true, Draining: draining}, order}); err != nil {
		at.t.Fatal(err)
	}
	time.Sleep(time.Second)
}

func (p *pair) exchange() {
	ofA, _ := p.a.reg.Contacts(0)
	ofB, _ := p.b.reg.Contacts(0)
	for _, c := range ofA {
		p.b.reg.Merge("a", c, time.Now())
	}
	for _, c := range ofB {
		p.a.reg.Merge("b", c, time.Now())
	}
}

func (p *pair) after(d time.Duration, at *cluster, want api.NodeState) {
	at.t.Helper()
	time.Sleep(d)
	if n, _ := at.reg.Get(p.id, time.Now()); n.State != want {
		at.t.Fatalf("after %v more: %s (%s); want %s", d, n.State, n.StateCause, want)
	}
}

func TestContacts(t *testing.T) {
	for name, play := range map[string]func(*testing.T, *pair){
		"the nodes of a silent manager have time to move": func(_ *testing.T, p *pair) {
			p.after(29*time.Second, p.a, api.Alive)
			p.a.reg.ManagerSilent("b")
			p.after(74*time.Second, p.a, api.Alive)
			p.a.reg.ManagerSilent("b")
			p.after(2*time.Second, p.a, api.Unreachable)
		},
		"gossip still finds them dead": func(_ *testing.T, p *pair) {
			p.a.reg.ManagerSilent("b")
			p.a.reg.SetGossip(gossip.Event{Kind: gossip.Dead, Member: gossip.Member{ID: p.id}, At: time.Now()})
			p.after(4*time.Second, p.a, api.Unreachable)
		},
		"a contact that is repeated does not refute gossip": func(_ *testing.T, p *pair) {
			p.a.reg.SetGossip(gossip.Event{Kind: gossip.Dead, Member: gossip.Member{ID: p.id}, At: time.Now()})
			p.exchange()
			p.after(4*time.Second, p.a, api.Unreachable)
		},
		"an old contact revives nobody after a restart": func(_ *testing.T, p *pair) {
			p.after(time.Hour, p.a, api.Down)
			p.a.stop()
			p.a.start(nil)
			p.exchange()
			p.after(0, p.a, api.Down)
		},
		"the leader alone records a loss": func(t *testing.T, p *pair) {
			p.endPoll(true)
			p.exchange()
			p.after(21*time.Second, p.a, api.Unreachable)
			statetest.Lead(t, p.b.store, "b")
			time.Sleep(time.Second)
			if a, b := p.a.events.drain(), p.b.events.drain(); !slices.Contains(a, events.NodeUnreachable) || len(b) > 0 {
				t.Errorf("events of the old leader %v and of the new one %v; want the loss once", a, b)
			}
		},
		"a poll that was left for another manager is not broken": func(_ *testing.T, p *pair) {
			p.a.reg.Polling(p.id, testPeer, nil)
			time.Sleep(time.Second)
			p.endPoll(true)
			p.exchange()
			p.after(30*time.Second, p.a, api.Alive)
			p.after(0, p.b, api.Alive)
		},
		"a report that waited in a socket is not the newest": func(t *testing.T, p *pair) {
			p.report(p.a, "run.11", false)
			p.report(p.b, "run.10", true)
			p.exchange()
			if a, b := p.a.reg.Ready(time.Now()), p.b.reg.Ready(time.Now()); len(a) != 1 || len(b) != 1 {
				t.Errorf("ready at a: %d, at b: %d; want the node at both", len(a), len(b))
			}
		},
		"a node has not come back when only the follower was away": func(t *testing.T, p *pair) {
			ordered := time.Now()
			for range 10 {
				time.Sleep(10 * time.Second)
				p.a.reg.Polled(p.id, testPeer)
			}
			p.exchange()
			stale := &api.Ledger{Desired: &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 1}, Time: ordered}}
			if got := p.b.reg.InTraffic(time.Now(), func(binnacle.NodeID) *api.Ledger { return stale }); len(got) != 1 {
				t.Error("the follower takes a healthy node out of discovery")
			}
		},
		"a follower that was cut off starts afresh": func(_ *testing.T, p *pair) {
			for range 10 {
				p.a.reg.Polled(p.id, testPeer)
				time.Sleep(10 * time.Second)
			}
			p.after(0, p.b, api.Unreachable)
			p.b.reg.Rejoined()
			p.after(0, p.b, api.Alive)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { play(t, newPair(t)) }) })
	}
}

func FuzzMerge(f *testing.F) {
	f.Add(`{"polled": 1, "broken": -5, "report": {"order": ".", "status": {"leaving": true}}}`)
	f.Add(`{"polled": 9223372036854775807, "copied": 1, "peer": "::1"}`)
	f.Fuzz(func(t *testing.T, text string) {
		var c Contact
		if json.Unmarshal([]byte(text), &c) != nil {
			return
		}
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			c.Node = p.id
			p.a.reg.Merge("b", c, time.Now())
			p.report(p.a, "", false) // whatever was said of it, the node's own word counts
			p.after(0, p.a, api.Alive)
		})
	})
}
