package manager

import "testing"

func TestGCPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                 string
		live, stacks, recent int64 // MiB
		polls, want          int
	}{
		{"just started", 0, 0, 0, 0, 100},
		{"small", 40, 2, 1, 100, 100},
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
		if got := gcPercent(now, memory{}, c.polls); got != c.want {
			t.Errorf("%s: got %d; want %d", c.name, got, c.want)
		}
	}
}

func TestNewSeriesAreNoGarbage(t *testing.T) {
	const live, created = 1000 * 1000 * liveSeriesBytes, 500_000
	before := memory{live: live, series: 1_000_000}
	now := memory{live: live, series: before.series + created, allocated: created * liveSeriesBytes}
	if got := gcPercent(now, before, 0); got != 12+50 {
		t.Errorf("while the series grow by half: got %d; want the least headroom and 50", got)
	}
	now.allocated *= 2
	if got := gcPercent(now, before, 0); got != 50 {
		t.Errorf("with as much garbage: got %d; want the headroom of that alone", got)
	}
	if got := gcPercent(before, now, 0); got != 12 {
		t.Errorf("after series have left: got %d; want the least headroom", got)
	}
}
