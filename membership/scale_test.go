//go:build slow && !race

package membership

import (
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// scaleNodes is the size of cluster that one manager has to bear.
const scaleNodes = 5000

// One manager bears a burst of 5,000 nodes that enroll, poll and report, and of which
// gossip tells: all are registered and ready, the list is quick and memory modest.
// What gossip itself takes for as many is package gossip's to show.
func TestRegistryScale(t *testing.T) {
	c := newCluster(t, statetest.New(t), func(o *RegistryOptions) { o.Log = nil })
	requests := make([]api.EnrollRequest, scaleNodes)
	for i := range requests {
		key, err := pki.NewNodeKey()
		if err != nil {
			t.Fatal(err)
		}
		requests[i] = c.request(key, fmt.Sprintf("gw-%04d", i))
		requests[i].GossipAddress = netip.AddrPortFrom(nodeIP(i), 9898).String()
	}
	before := heap()

	begin := time.Now()
	ids := make([]binnacle.NodeID, scaleNodes)
	for i, q := range requests {
		rec, _, err := c.reg.Enroll(t.Context(), q, nodeIP(i))
		if err != nil {
			t.Fatal(err)
		}
		ids[i] = rec.ID
	}
	took := time.Since(begin)
	t.Logf("%d enrollments in %v: %.0f a second", scaleNodes, took.Round(time.Millisecond), scaleNodes/took.Seconds())
	for i, id := range ids {
		c.reg.Polled(id, nodeIP(i))
		if err := c.reg.Reported(t.Context(), id, api.Status{Version: "0.1.0", Serving: true, Address: requests[i].Address, GossipAddress: requests[i].GossipAddress}); err != nil {
			t.Fatal(err)
		}
		c.reg.SetGossip(gossip.Event{Kind: gossip.Alive, Member: gossip.Member{ID: id, State: gossip.Alive}, At: time.Now()})
	}

	now := time.Now()
	alive := 0
	for _, n := range c.reg.Nodes(now) {
		if n.State == api.Alive {
			alive++
		}
	}
	if ready := len(c.reg.Ready(now)); alive != scaleNodes || ready != scaleNodes {
		t.Errorf("%d alive, %d ready; want %d", alive, ready, scaleNodes)
	}
	best := time.Hour // of some: other work of the machine is not the list's
	for range 10 {
		begin = time.Now()
		if err := json.NewEncoder(io.Discard).Encode(api.List[api.Node]{Items: c.reg.Nodes(time.Now())}); err != nil {
			t.Fatal(err)
		}
		best = min(best, time.Since(begin))
	}
	grown := heap() - before
	t.Logf("%d nodes cost the registry %.1f MiB; promised 25", scaleNodes, float64(grown)/(1<<20))
	if grown > 25<<20 {
		t.Errorf("memory grew by %d bytes", grown)
	}
	// The API itself is held to 200 ms by TestListUnderLoad of package manager, by
	// its CPU time: this wall clock is that of a machine that tests much at once.
	t.Logf("the registry's list of %d nodes as JSON: %v", scaleNodes, best)
}

func nodeIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 2, byte(i >> 8), byte(i)}) }

// heap returns the bytes in use. It collects twice, because pools keep their buffers through one
// collection.
func heap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
