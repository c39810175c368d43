package membership

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// agent polls as a node's agent does, over a path that closes idle connections.
type agent struct {
	c    *cluster
	id   binnacle.NodeID
	from netip.Addr
	port uint16        // that of its connection
	idle time.Duration // after which its path closes a connection; 0 is never
	back time.Duration // how long it waits after a broken poll

	broke int
}

// poll runs one poll: the answer comes with the end of the wait, or when the
// manager wants proof of the node.
func (a *agent) poll() {
	asked := make(chan struct{})
	end := a.c.reg.PollingFrom(a.id, netip.AddrPortFrom(a.from, a.port), func() { close(asked) })
	wait := a.c.reg.PollWait(a.id, 30*time.Second)
	if a.idle > 0 && a.idle <= wait {
		time.Sleep(a.idle)
		end(true)
		a.broke++
		a.port++
		time.Sleep(a.back)
		return
	}
	select {
	case <-time.After(wait):
	case <-asked:
		time.Sleep(time.Second) // as agents space their polls
	}
	end(false)
}

func (a *agent) run(until time.Time) {
	for time.Now().Before(until) {
		a.poll()
	}
}

// A healthy node stays in discovery though its path closes idle connections, and its
// polls become short enough to last, also with an agent that comes back late.
func TestIdlePathLosesNoNode(t *testing.T) {
	for _, idle := range []time.Duration{3 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second} {
		t.Run(idle.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, statetest.Memory(t), nil)
				rec, _ := c.enroll("gw-1")
				a := &agent{c: c, id: rec.ID, from: testPeer, port: 40000, idle: idle, back: 15250 * time.Millisecond}
				end := time.Now().Add(2*time.Hour + 30*time.Minute)
				go a.run(end)
				for time.Now().Before(end) {
					testkit.Step(500 * time.Millisecond)
					c.ready("gw-1")
				}
				testkit.Step(time.Minute)
				if a.broke > 4 { // two to find the time-out, one an hour to try it again
					t.Errorf("%d polls broke in two and a half hours; want 4 at most", a.broke)
				}
				c.events.drain()
			})
		})
	}
}

// Two agents with one identity are found by their connections, without gossip.
func TestCopiedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, statetest.Memory(t), nil)
		rec, _ := c.enroll("gw-1")
		end := time.Now().Add(10 * time.Minute)
		original := &agent{c: c, id: rec.ID, from: testPeer, port: 40000}
		go original.run(end)
		c.announced(events.NodeEnrolled, events.NodeJoined)
		c.report(rec.ID, func(s *api.Status) { s.Address = "10.0.0.8:8080" })
		copied := &agent{c: c, id: rec.ID, from: netip.MustParseAddr("10.0.0.8"), port: 40000}
		go copied.run(end)
		testkit.Step(time.Second)
		c.announced(events.NodeIdentityConflict)
		testkit.Step(5 * time.Minute)
		n, _ := c.reg.Get(rec.ID, time.Now())
		i := slices.IndexFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == api.CondIdentityConflict })
		if i < 0 {
			t.Fatalf("conditions: got %+v; want %s", n.Conditions, api.CondIdentityConflict)
		}
		for _, want := range []string{"10.0.0.7:8080", "10.0.0.8:8080", "state folder"} {
			if !strings.Contains(n.Conditions[i].Cause, want) {
				t.Errorf("the cause %q does not say %q", n.Conditions[i].Cause, want)
			}
		}
		c.announced() // once is enough
		testkit.Step(8 * time.Minute)
		if n, _ := c.reg.Get(rec.ID, time.Now()); len(n.Conditions) != 0 {
			t.Errorf("after both stopped: got %+v; want no condition", n.Conditions)
		}
	})
}

// An agent that gives up a connection, which the manager goes on holding, is no copy.
func TestLostConnectionIsNoCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, statetest.Memory(t), nil)
		rec, _ := c.enroll("gw-1")
		for port := range uint16(20) {
			held := c.reg.PollingFrom(rec.ID, netip.AddrPortFrom(testPeer, 40000+port), nil)
			testkit.Step(5 * time.Second) // the agent finds it broken
			next := c.reg.PollingFrom(rec.ID, netip.AddrPortFrom(testPeer, 41000+port), nil)
			testkit.Step(25 * time.Second)
			held(false)
			next(false)
		}
		if n, _ := c.reg.Get(rec.ID, time.Now()); len(n.Conditions) != 0 {
			t.Errorf("got %+v; want no condition", n.Conditions)
		}
	})
}

func TestMayReach(t *testing.T) {
	f := func(to, peer string, want bool) {
		t.Helper()
		if err := mayReach(netip.MustParseAddr(to), netip.MustParseAddr(peer)); (err == nil) != want {
			t.Errorf("mayReach(%s, %s): got %v; want allowed: %v", to, peer, err, want)
		}
	}
	f("10.0.0.7", "10.0.0.7", true)
	f("10.0.0.7", "10.0.0.99", true) // through a proxy
	f("2001:db8::1", "10.0.0.7", true)
	f("127.0.0.1", "127.0.0.1", true)
	f("::1", "127.0.0.1", true)
	f("127.0.0.1", "10.0.0.7", false)
	f("::ffff:127.0.0.1", "10.0.0.7", false)
	f("169.254.169.254", "10.0.0.7", false)
	f("fe80::1", "10.0.0.7", false)
	f("0.0.0.0", "127.0.0.1", false)
	f("224.0.0.1", "10.0.0.7", false)
}

// Reach tells a killed process from a living one.
func TestReach(t *testing.T) {
	ln, err := net.Listen("tcp", testkit.FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	peer := netip.MustParseAddr("127.0.0.1")
	if err := Reach(t.Context(), ln.Addr().String(), peer); err != nil {
		t.Errorf("a listener: %v", err)
	}
	ln.Close()
	if err := Reach(t.Context(), ln.Addr().String(), peer); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("closed: got %v; want %v", err, syscall.ECONNREFUSED)
	}
}
