package shares

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/peering"
)

type demands = map[binnacle.NodeID]float64

func TestFraction(t *testing.T) {
	f := func(demand demands, want ...float64) {
		t.Helper()
		d := newDivision(len(want), demand)
		for i, w := range want {
			if got := d.fraction(binnacle.NodeID(rune('a'+i)), 100); math.Abs(got-w) > 0.001 {
				t.Errorf("node %d with %v: got %.3f; want %.3f", i, demand, got, w)
			}
		}
	}
	f(demands{"a": 5}, 1)
	f(demands{"a": 0, "b": 0}, 0.5, 0.5)
	f(demands{"a": 180, "b": 20}, 0.892, 0.108)
	f(demands{"a": 1000, "b": 0}, 0.99, 0.01)
	f(demands{"a": 20, "b": 0}, 0.8, 0.2)
	f(demands{"a": 1000, "b": 0}, 0.66, 0.007, 0.333) // c has no telemetry
}

// TestSharesUseTheWholeRate checks random groups: shares are positive and add up to the limit, and
// the group allows nearly all that it may.
func TestSharesUseTheWholeRate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		demand := demands{}
		for i := range 1 + random.IntN(1000) {
			demand[binnacle.NodeID(fmt.Sprint(i))] = math.Floor(math.Pow(10, 6*random.Float64()*random.Float64()) - 1)
		}
		d := newDivision(len(demand), demand)
		rate := (d.total + 1) * math.Pow(10, 2*random.Float64()-1.5)
		var sum, allowed float64
		for node, wants := range demand {
			fraction := d.fraction(node, rate)
			if fraction <= 0 {
				t.Fatalf("a node with demand %g has the share %g", wants, fraction)
			}
			sum, allowed = sum+fraction, allowed+min(wants, fraction*rate)
		}
		if math.Abs(sum-1) > 1e-9 || allowed < (1-reserve)*min(rate, d.total) {
			t.Fatalf("%d nodes want %g of %g: shares add up to %g, and allow %g", len(demand), d.total, rate, sum, allowed)
		}
	}
}

// manager is one manager of a group, which reaches the others in process.
type manager struct {
	*http.ServeMux
	others map[string]*manager
}

func (m *manager) Peers() (peers []peering.Peer) {
	for name := range m.others {
		peers = append(peers, peering.Peer{Name: name, Addr: name})
	}
	return peers
}

func (m *manager) Get(_ context.Context, addr, path string, out any) error {
	w := httptest.NewRecorder()
	m.others[addr].ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	return json.Unmarshal(w.Body.Bytes(), out)
}

func TestManagersDivideAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var demand demands
		reads := 0
		open := func(m *manager) *Service {
			return New(Options{
				Managers: m, Nodes: func(binnacle.Group) []binnacle.NodeID { return []binnacle.NodeID{"a", "b"} },
				Demand: func(activity.Endpoint, []binnacle.NodeID) demands { reads++; return demand },
			})
		}
		second := &manager{ServeMux: http.NewServeMux()}
		one, two := open(&manager{http.NewServeMux(), map[string]*manager{"two": second, "older": {ServeMux: http.NewServeMux()}}}), open(second)
		ask := func(s *Service, node binnacle.NodeID, rate float64) api.Shares {
			return s.Assign(node, string(node), "shop", []api.GroupLimit{{LimitID: api.LimitID{Method: "GET", Path: "/a"}, Rate: rate}})
		}
		if got := ask(one, "a", 100); got.Nodes != 2 || len(got.Items) != 0 {
			t.Errorf("before the demand is known: got %+v; want two nodes and no share", got)
		}
		testkit.Step(divisionAge)
		demand, reads = demands{"a": 900, "b": 100}, 0
		canary, control := ask(one, "a", 50).Items[0].Fraction, ask(two, "b", 100).Items[0].Fraction
		if math.Abs(canary+control-1) > 1e-9 || canary < 0.85 {
			t.Errorf("two revisions at two managers: got the shares %g and %g; want about 0.9 and 0.1", canary, control)
		}
		testkit.Step(time.Millisecond)
		ask(one, "b", 70)
		if reads != 2 {
			t.Errorf("two managers read the demand %d times within a second", reads)
		}
		list := one.List(t.Context(), "shop")
		if len(list.Items) != 2 || list.Items[1].Rate != 70 || len(list.Unreachable) != 1 {
			t.Errorf("after b has changed its manager: got %+v", list)
		}
		if got := ask(one, "new", 100); got.Nodes != 3 || got.Items[0].Fraction != 1.0/3 {
			t.Errorf("a node that is not listed yet: got %+v; want a third", got)
		}
		testkit.Step(shownFor + time.Second)
		if list := one.List(t.Context(), "shop"); len(list.Items) != 0 {
			t.Errorf("nodes that no longer ask are listed: %+v", list)
		}
	})
}

// busyGroup returns a Service for a group in which each node has its own demand.
func busyGroup(size int) (*Service, []binnacle.NodeID) {
	var nodes []binnacle.NodeID
	for i := range size {
		nodes = append(nodes, binnacle.NodeID(fmt.Sprint("n-", i)))
	}
	return New(Options{
		Managers: &manager{ServeMux: http.NewServeMux()}, Nodes: func(binnacle.Group) []binnacle.NodeID { return slices.Clone(nodes) },
		Demand: func(_ activity.Endpoint, nodes []binnacle.NodeID) demands {
			demand := demands{}
			for i, id := range nodes {
				demand[id] = float64(i)
			}
			return demand
		},
	}), nodes
}

func FuzzAssign(f *testing.F) {
	f.Add(`{"limits": [{"method": "GET", "path": "/a", "rate": 5e-324}, {"path": "agent", "backend": 1, "rate": 1e308}, {"rate": -1}]}`)
	f.Fuzz(func(t *testing.T, body string) {
		var r api.ShareRequest
		if json.Unmarshal([]byte(body), &r) != nil {
			return
		}
		s, nodes := busyGroup(3)
		for _, share := range s.Assign(nodes[0], "gw", "shop", r.Limits).Items {
			if !(share.Fraction > 0 && share.Fraction <= 1) {
				t.Fatalf("got the share %+v", share)
			}
		}
	})
}

// BenchmarkAssign is one request of one of 1,000 nodes with ten limits.
func BenchmarkAssign(b *testing.B) {
	s, nodes := busyGroup(1000)
	var limits []api.GroupLimit
	for i := range 10 {
		limits = append(limits, api.GroupLimit{LimitID: api.LimitID{Method: "GET", Path: fmt.Sprint("/", i)}, Rate: 100})
	}
	for i := 0; b.Loop(); i++ {
		if i%200 == 0 { // the requests of one second
			delete(s.groups, "shop")
		}
		s.Assign(nodes[i%len(nodes)], "gw", "shop", limits)
	}
}
