package backenddeploys

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// A phase is a time in which some processes share the requests equally. A process is written as its version, and
// a letter that tells it from others.
type phase struct {
	length    time.Duration
	processes []string
}

func times(n int, process string) []string { return slices.Repeat([]string{process}, n) }

// deploysIn returns those that a backend shows with one sighting every half second.
func deploysIn(b *backend, seed uint64, at time.Time, phases []phase) (found []string) {
	const gap = time.Second / 2

	rng := rand.New(rand.NewPCG(seed, 1))
	for _, p := range phases {
		for range p.length / gap {
			at = at.Add(gap)
			name := p.processes[rng.IntN(len(p.processes))]
			last := len(name) - 1
			if d := b.see(sighting{process: process{identity.Service{Name: "billing"}, name[:last], uint64(name[last])}, at: at}); d != nil {
				found = append(found, d.PreviousVersion+" to "+d.Version)
			}
		}
	}
	return found
}

var noon = time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC)

func TestWhichVersionsAreDeploys(t *testing.T) {
	const m = time.Minute

	only := func(length time.Duration, processes ...string) phase { return phase{length, processes} }
	canary := append(times(49, "1a"), "2b")
	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"the first version":          {[]phase{only(10*m, "1a")}, nil},
		"a restart":                  {[]phase{only(m, "1a"), only(m, "1b")}, nil},
		"a switch":                   {[]phase{only(m, "1a"), only(m, "2b")}, []string{"1 to 2"}},
		"two side by side for hours": {[]phase{only(m, "1a"), only(180*m, "1a", "2b"), only(m, "2b")}, []string{"1 to 2"}},
		"a small canary that grows": {
			[]phase{only(m, "1a"), {60 * m, canary}, {10 * m, append(canary, "2c")}, {30 * m, append(times(9, "2b"), "1a")}, only(m, "2b")},
			[]string{"1 to 2"},
		},
		"a quick rollback":              {[]phase{only(m, "1a"), only(m/2, "2b"), only(m, "1c")}, []string{"1 to 2", "2 to 1"}},
		"a rollback to the old process": {[]phase{only(m, "1a"), only(2*m, "2b"), only(m, "1a")}, []string{"1 to 2", "2 to 1"}},
		"a second try of a canary":      {[]phase{only(m, "1a"), only(m, "1a", "2b"), only(10*m, "1a"), only(m, "1a", "2c")}, []string{"1 to 2", "1 to 2"}},
		"a version is set at last":      {[]phase{only(m, "a"), only(m, "1b")}, []string{" to 1"}},
		"a version is lost":             {[]phase{only(m, "1a"), only(m, "b")}, nil},
	} {
		for seed := range uint64(20) {
			if got := deploysIn(newBackend(), seed, noon, c.phases); !slices.Equal(got, c.want) {
				t.Errorf("%s, seed %d: got %q; want %q", name, seed, got, c.want)
			}
		}
	}
}

func TestARestartOfTheManagerKeepsTheVersions(t *testing.T) {
	both := phase{time.Hour, append(times(9, "2b"), "1a")}
	before := newBackend()
	deploysIn(before, 1, noon, []phase{{time.Minute, []string{"0z"}}, {time.Hour, []string{"1a"}}, both})
	later := noon.Add(3 * time.Hour)
	f := func(p phase, want ...string) {
		t.Helper()
		if got := deploysIn(restore(before.running(key{}), later), 1, later, []phase{p}); !slices.Equal(got, want) {
			t.Errorf("with %v: got %q; want %q", p.processes, got, want)
		}
	}
	f(both)
	f(phase{time.Minute, []string{"3c"}}, "2 to 3")
	f(phase{time.Minute, []string{"0y"}}, "2 to 0")
}

func TestOnlySpansBehindTheGatewayCount(t *testing.T) {
	const ms = uint64(time.Millisecond)

	gateway := request{span: span{start: 10_000 * ms, end: 10_100 * ms}, hasCaller: true}
	f := func(what string, r request, start, end uint64, want bool) {
		t.Helper()
		if got := r.leadsTo(span{start: start * ms, end: end * ms}); got != want {
			t.Errorf("%s: got %v; want %v", what, got, want)
		}
	}
	f("a backend", gateway, 10_010, 10_090, true)
	f("a backend that outlasts the timeout", gateway, 10_010, 40_000, true)
	f("the gateway's caller", gateway, 9_990, 10_110, false)
	f("an earlier call of that caller", gateway, 5_000, 5_010, false)
	gateway.hasCaller = false
	f("a backend with a wrong clock", gateway, 5_000, 5_010, true)
}
