package grouplimit

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var id = api.LimitID{Method: "GET", Path: "/a"}

func shares(nodes int, fraction float64) api.Shares {
	return api.Shares{Nodes: nodes, Items: []api.Share{{LimitID: id, Fraction: fraction}}}
}

func drain(b *Bucket) (n int) {
	for b.Allow() {
		n++
	}
	return n
}

func TestRateFollowsTheShare(t *testing.T) {
	f := func(s api.Shares, want int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var table Table
			b, _ := table.Open(id, 100, 100)
			table.Set(s)
			drain(b)
			got := 0
			for range 1000 {
				testkit.Step(10 * time.Millisecond)
				got += drain(b)
			}
			if got < want-1 || got > want+1 {
				t.Errorf("with %+v: %d requests in 10 s; want %d", s, got, want)
			}
		})
	}
	f(api.Shares{}, 1000)
	f(api.Shares{Nodes: 4}, 250)
	f(shares(4, 0.9), 900)
	f(shares(4, 0.005), 5)
	f(shares(4, 7), 1000)
	for _, invalid := range []float64{0, -1, math.NaN()} {
		f(shares(4, invalid), 250)
	}
}

func TestMovingSharesNeitherAddsNorDropsTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		table.Set(api.Shares{Nodes: 4})
		b, _ := table.Open(id, 1000.0/86400, 1000)
		for _, fraction := range []float64{0.005, 0.9, 0.005, 1} {
			table.Set(shares(4, fraction))
		}
		if got := drain(b); got != 250 {
			t.Errorf("%d requests of a daily 1000 on one of four nodes; want 250", got)
		}
	})
}

func TestMoreNodesThanTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes, rate = 10_000, 1000
		buckets := make([]*Bucket, nodes)
		for i := range buckets {
			table := new(Table)
			buckets[i], _ = table.Open(id, rate, rate)
			table.Set(api.Shares{Nodes: nodes})
		}
		for second := range 20 {
			got := 0
			for _, b := range buckets {
				got += drain(b)
			}
			if got < rate*3/4 || got > rate*5/4 { // eight standard deviations
				t.Fatalf("second %d: %d requests; want about %d", second, got, rate)
			}
			testkit.Step(time.Second)
		}
	})
}

func TestRestore(t *testing.T) {
	f := func(down time.Duration, rate float64, want int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var old, next Table
			b, _ := old.Open(id, 1, 100)
			if levels := old.Levels(); levels != nil {
				t.Errorf("a full bucket has the levels %v", levels)
			}
			for range 90 {
				b.Allow()
			}
			levels := old.Levels()
			time.Sleep(down)
			b, _ = next.Open(id, rate, 100)
			next.Restore(levels)
			if drain(b) != want {
				t.Errorf("after %v with the rate %v: the bucket does not have %d tokens", down, rate, want)
			}
		})
	}
	f(0, 1, 10)
	f(time.Minute, 1, 70)
	f(time.Hour, 1, 100)
	f(0, 2, 100)
}
