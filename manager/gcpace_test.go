package manager

import "testing"

func TestGCPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name  string
		m     memory
		polls int
		want  int
	}{
		{"just started", memory{}, 0, 100},
		{"small", memory{40 * mib, 2 * mib}, 100, 100},
		{"some telemetry", memory{240 * mib, 10 * mib}, 100, 75},
		{"much telemetry, few nodes", memory{400 * mib, 20 * mib}, 100, 64},
		{"ten thousand nodes", memory{232 * mib, 83 * mib}, 10_000, 40},
		{"ten thousand nodes and much telemetry", memory{900 * mib, 100 * mib}, 10_000, 43},
		{"more polls than memory", memory{300 * mib, 0}, 100_000, 42},
	} {
		if got := gcPercent(c.m, c.polls); got != c.want {
			t.Errorf("%s: got %d; want %d", c.name, got, c.want)
		}
	}
}
