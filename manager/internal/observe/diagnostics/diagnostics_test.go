package diagnostics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// member is one manager of a group in memory. A peer without a member does not respond.
type member struct {
	http.ServeMux
	peers   []peering.Peer
	members map[string]*member
}

func (m *member) Peers() []peering.Peer { return m.peers }

func (m *member) Get(ctx context.Context, addr, path string, out any) error {
	if m.members[addr] == nil {
		<-ctx.Done()
		return errors.New("no response")
	}
	w := httptest.NewRecorder()
	m.members[addr].ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return json.Unmarshal(w.Body.Bytes(), out)
}

func requests(client string, n uint64) api.Diagnostics {
	return api.Diagnostics{Busiest: api.ClientRanking{Total: n, Items: []api.ClientCount{{Address: netip.MustParseAddr(client), Count: n}}}}
}

func TestClientsCoverFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(new(member))
		f := func(filter Filter, want string) {
			t.Helper()
			if c := s.Clients(t.Context(), filter, 10); fmt.Sprint(time.Since(c.Since), c.Busiest.Items) != want {
				t.Errorf("%+v: got %v %v; want %s", filter, time.Since(c.Since), c.Busiest.Items, want)
			}
		}
		s.Add("n-1", "edge", requests("192.0.2.1", 5))
		testkit.Step(time.Minute)
		s.Add("n-1", "edge", requests("192.0.2.2", 3))
		s.Add("n-2", "shop", requests("192.0.2.2", 4))
		f(Filter{}, "1m0s [{192.0.2.2 7 0 } {192.0.2.1 5 0 }]")
		f(Filter{Node: "n-1"}, "1m0s [{192.0.2.1 5 0 } {192.0.2.2 3 0 }]")
		f(Filter{Groups: []binnacle.Group{"shop"}}, "1m0s [{192.0.2.2 4 0 }]")
		testkit.Step(4*time.Minute + time.Second)
		s.Add("n-1", "edge", requests("192.0.2.3", 1)) // takes the place of the first minute
		f(Filter{}, "4m1s [{192.0.2.2 7 0 } {192.0.2.3 1 0 }]")
		s.Forget("n-2")
		f(Filter{}, "4m1s [{192.0.2.2 3 0 } {192.0.2.3 1 0 }]")
		testkit.Step(time.Hour)
		f(Filter{}, "4m1s []")
	})
}

// TestGroup has a node move from one manager to another, where it repeats its lines.
func TestGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := new(member)
		a := New(&member{peers: []peering.Peer{{Name: "b", Addr: "b"}, {Name: "c", Addr: "c"}}, members: map[string]*member{"b": other}})
		b := New(other)
		began := time.Now().UTC()
		away := api.LogLine{First: began, Last: began, Count: 1, Level: api.LogWarning, Source: "agent", Message: "away"}
		d := requests("192.0.2.1", 5)
		d.Logs = []api.LogLine{away}
		a.Add("n-1", "edge", d)
		away.Last, away.Count = began.Add(time.Minute), 2
		d.Logs = []api.LogLine{away}
		b.Add("n-1", "edge", d)
		b.Add("n-2", "shop", d)

		clients := a.Clients(t.Context(), Filter{Groups: []binnacle.Group{"edge"}}, 10)
		if fmt.Sprint(clients.Busiest.Items, clients.Unreachable) != "[{192.0.2.1 10 0 }] [c]" {
			t.Errorf("got %+v; want 10 requests, and c unreachable", clients)
		}
		f := func(since, until time.Time, want ...api.LogLine) {
			t.Helper()
			if got := a.Logs(t.Context(), "n-1", since, until); !slices.Equal(got.Items, want) || !slices.Equal(got.Unreachable, []string{"c"}) {
				t.Errorf("from %v to %v: got %+v; want %+v, and c unreachable", since, until, got, want)
			}
		}
		f(time.Time{}, time.Time{}, away)
		f(began.Add(time.Second), began.Add(2*time.Second), away)
		f(began.Add(time.Hour), time.Time{})
		f(time.Time{}, began.Add(-time.Second))
	})
}

// full returns more lines and clients than a node may keep.
func full(node int) (d api.Diagnostics) {
	for i := range 300 {
		at := time.Unix(int64(i), 0)
		d.Logs = append(d.Logs, api.LogLine{First: at, Last: at, Message: strings.Repeat("x", 100)})
		d.Busiest.Items = append(d.Busiest.Items, api.ClientCount{Address: netip.AddrFrom4([4]byte{byte(node >> 8), byte(node), byte(i >> 8), byte(i)}), Count: 1})
	}
	d.Rejected = d.Busiest
	return d
}

func TestNodesShareTheMemory(t *testing.T) {
	s := New(new(member))
	s.Add("first", "edge", full(0))
	lines := len(s.logs("first"))
	for i := range 10_000 {
		s.Add(binnacle.NodeID(fmt.Sprint(i)), "edge", api.Diagnostics{})
	}
	left, clients := s.logs("first"), s.clients(Filter{}).Busiest.Items
	if lines != 154 || len(left) != 19 || left[18].Last.Unix() != 299 || len(clients) != 9 {
		t.Errorf("got %d lines alone, and %d lines and %d clients among 10,000 nodes; want 154, the newest 19, and 9", lines, len(left), len(clients))
	}
}

// BenchmarkClients ranks the clients of 10,000 nodes that have none in common.
func BenchmarkClients(b *testing.B) {
	s := New(new(member))
	for i := range 10_000 {
		d := full(i)
		s.Add(binnacle.NodeID(fmt.Sprint(i)), "edge", api.Diagnostics{Busiest: d.Busiest, Rejected: d.Rejected})
	}
	for _, n := range s.nodes { // the same in every minute
		now := slices.MaxFunc(n.minutes[:], func(x, y minute) int { return x.start.Compare(y.start) })
		n.minutes = [minutes]minute{now, now, now, now, now}
	}
	for b.Loop() {
		s.Clients(b.Context(), Filter{}, 20)
	}
}
