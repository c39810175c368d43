package manager

import (
	"runtime"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestGCPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                 string
		live, stacks, recent int64 // MiB
		polls, want          int
	}{
		{"just started", 0, 0, 0, 0, 100},
		{"small and quiet", 40, 2, 1, 100, 25},
		{"small with some garbage", 40, 2, 21, 100, 50},
		{"small and busy", 40, 2, 900, 100, 100},
		{"some telemetry", 240, 10, 900, 100, 75},
		{"much telemetry, few nodes", 400, 20, 900, 100, 64},
		{"the same with less garbage", 400, 20, 105, 100, 25},
		{"the same at rest", 400, 20, 1, 100, 15},
		{"a large heap at rest", 4000, 20, 1, 100, 12},
		{"a push to ten thousand nodes", 232, 83, 350, 10_000, 40},
		{"ten thousand nodes and much telemetry", 900, 100, 9000, 10_000, 43},
		{"more polls than memory", 300, 0, 900, 100_000, 42},
	} {
		now := memory{live: c.live * mib, stacks: c.stacks * mib, allocated: c.recent * mib}
		if got := gcPercent(now, memory{}, memory{}, c.polls); got != c.want {
			t.Errorf("%s: got %d; want %d", c.name, got, c.want)
		}
	}
}

func TestGarbageLeavesRoomBelowTheLimit(t *testing.T) {
	const mib = 1 << 20
	for live, want := range map[int64]int{100: 100, 400: 35, 800: 12} {
		now := memory{live: live * mib, allocated: 900 * mib, limit: 820 * mib}
		if got := gcPercent(now, memory{}, memory{}, 20); got != want {
			t.Errorf("%d MiB of 820 are alive: got %d; want %d", live, got, want)
		}
	}
}

func TestNewSeriesAreNoGarbage(t *testing.T) {
	const mib, seriesInMiB = 1 << 20, 1<<20/liveSeriesBytes + 1
	for _, c := range []struct {
		name                   string
		live, grown, allocated int64 // MiB; the last two since the last collection
		want                   int
	}{
		{"no new series", 800, 0, 0, 12},
		{"series have left", 800, -400, 0, 12},
		{"the series have grown by half", 800, 400, 400, 50 + 18},
		{"they took less than expected", 800, 400, 80, 10 + 13},
		{"a large heap may double", 800, 4000, 4000, 100 + 25},
		{"a small one may grow further", 64, 4000, 4000, 400 + 100},
	} {
		collected := memory{live: c.live * mib, series: 1_000_000}
		now := memory{live: collected.live, series: collected.series + c.grown*seriesInMiB, allocated: c.allocated * mib}
		if got := gcPercent(now, now, collected, 0); got != c.want {
			t.Errorf("%s: got %d; want %d", c.name, got, c.want)
		}
	}
}

func TestRecentAllocations(t *testing.T) {
	var past pastLooks
	began := time.Now()
	for _, c := range []struct {
		at              time.Duration
		allocated, want int64
	}{
		{0, 100, 0},
		{collectEvery / 2, 150, 50},
		{collectEvery, 300, 200},
		{collectEvery * 3 / 2, 400, 250},
		{collectEvery * 11 / 2, 800, 100},
	} {
		earlier := past.add(look{memory{allocated: c.allocated}, began.Add(c.at)})
		if got := c.allocated - earlier.allocated; got != c.want {
			t.Errorf("after %v: got %d bytes; want %d", c.at, got, c.want)
		}
	}
	if len(past) != 2 {
		t.Errorf("got %d looks; want the last two", len(past))
	}
}

func TestACollectionIsNoticed(t *testing.T) {
	collection := nextCollection()
	runtime.GC()
	testkit.Receive(t, collection)
}
