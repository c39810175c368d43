package topclients

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func address(n uint64) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

// checkBounds compares a ranking with the true counts.
func checkBounds(t *testing.T, r api.ClientRanking, truth map[netip.Addr]uint64) {
	t.Helper()
	listed := map[netip.Addr]api.ClientCount{}
	for _, c := range r.Items {
		listed[c.Address] = c
	}
	var total uint64
	for client, n := range truth {
		total += n
		if c, ok := listed[client]; ok && (n < c.Count || n > c.Count+c.Error) {
			t.Errorf("%v made %d requests; got %d to %d", client, n, c.Count, c.Count+c.Error)
		} else if !ok && n > r.MaxUnlisted {
			t.Errorf("%v made %d requests, but is unlisted with at most %d", client, n, r.MaxUnlisted)
		}
	}
	if r.Total != total {
		t.Errorf("got a total of %d; want %d", r.Total, total)
	}
	if !slices.IsSortedFunc(r.Items, byCount) {
		t.Errorf("not sorted: %v", r.Items)
	}
}

// TestBounds counts as a fleet does: in several periods, each cut short before it is merged.
func TestBounds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(random, 1.1, 1, 1e6)
	for name, c := range map[string]struct {
		next     func() uint64
		top      uint64  // the busiest client
		maxError float64 // of its count
	}{
		"few clients": {func() uint64 { return min(random.Uint64N(8), 5) }, 5, 0},
		"Zipf":        {zipf.Uint64, 0, 0.02},
		"5 % among a million": {func() uint64 {
			if random.IntN(20) == 0 {
				return 7
			}
			return random.Uint64N(1e6)
		}, 7, 0.1},
	} {
		t.Run(name, func(t *testing.T) {
			counter, truth := NewCounter(), map[netip.Addr]uint64{}
			var all api.ClientRanking
			for range 20 {
				for range 10_000 {
					client := address(c.next())
					truth[client]++
					counter.AddKey("", client)
				}
				all = Merge(20, all, counter.Take(64))
			}
			checkBounds(t, all, truth)
			top := all.Items[0]
			t.Logf("top: %+v, true count %d; any other at most %d of %d", top, truth[top.Address], all.MaxUnlisted, all.Total)
			if top.Address != address(c.top) || float64(top.Error) > c.maxError*float64(top.Count) {
				t.Errorf("got %+v first; want %v within %v", top, address(c.top), c.maxError)
			}
		})
	}
}

func TestTakeLosesNothing(t *testing.T) {
	counter := NewCounter()
	var wg sync.WaitGroup
	for n := range uint64(4) {
		wg.Go(func() {
			for range 10_000 {
				counter.AddKey("", address(n))
			}
		})
	}
	var all api.ClientRanking
	for range 10 {
		all = Merge(10, all, counter.Take(10))
	}
	wg.Wait()
	checkBounds(t, Merge(10, all, counter.Take(10)), map[netip.Addr]uint64{address(0): 1e4, address(1): 1e4, address(2): 1e4, address(3): 1e4})
}

func TestOneClientHasOneSpelling(t *testing.T) {
	counter := NewCounter()
	for _, s := range []string{"192.0.2.1", "::ffff:192.0.2.1", "fe80::1%eth0", "fe80::1", "fe80::1"} {
		counter.AddKey("", netip.MustParseAddr(s))
	}
	want := []api.ClientCount{{Address: netip.MustParseAddr("fe80::1"), Count: 3}, {Address: netip.MustParseAddr("192.0.2.1"), Count: 2}}
	if got := counter.Take(10).Items; !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestAddAllocatesNothing(t *testing.T) {
	counter, n := NewCounter(), uint64(0)
	if allocs := testing.AllocsPerRun(10_000, func() { n++; counter.AddKey("", address(n)) }); allocs != 0 {
		t.Errorf("got %v allocations; want 0", allocs)
	}
}

func BenchmarkAdd(b *testing.B) {
	for name, mask := range map[string]uint64{"one client": 0, "a million clients": 1<<20 - 1} {
		b.Run(name, func(b *testing.B) {
			counter := NewCounter()
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				for n := rand.Uint64(); pb.Next(); n++ {
					counter.AddKey("", address(n&mask))
				}
			})
		})
	}
}

// BenchmarkTake empties a full Counter, as a worker does once a second.
func BenchmarkTake(b *testing.B) {
	full, counter := NewCounter(), NewCounter()
	for n := range uint64(1e5) {
		full.AddKey("", address(n))
	}
	for b.Loop() {
		for i := range counter.shards {
			counter.shards[i].table = full.shards[i].table
		}
		counter.Take(256)
	}
}
