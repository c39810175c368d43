package truth

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	vm "github.com/VictoriaMetrics/metrics"
)

var (
	firstSeed = flag.Uint64("truth.first", 0, "the first seed to play")
	seedCount = flag.Uint64("truth.seeds", 3, "how many seeds to play")
)

func TestMain(m *testing.M) {
	// The first summary starts a goroutine without end, which must not happen in a bubble.
	vm.NewSet().NewSummary("first")
	m.Run()
}

func TestCountsEqualTheLog(t *testing.T) { playSeeds(t, *firstSeed, *seedCount) }

func playSeeds(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			s := newScenario(seed)
			s.addTroubles()
			for reader, differences := range s.play(t) {
				t.Errorf("%s has %d differences from the log, such as:\n%s", reader, len(differences), strings.Join(differences[:min(len(differences), 3)], "\n"))
			}
			if t.Failed() {
				t.Logf("the troubles were %q; repeat them with -truth.first %d -truth.seeds 1", s.troubles, seed)
			}
		})
	}
}
