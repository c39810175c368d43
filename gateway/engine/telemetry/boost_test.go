package telemetry

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// boostLoad is the traffic of one endpoint.
type boostLoad struct {
	every  int     // milliseconds between requests
	harmed float64 // share
	late   bool    // the harmed requests do not fail

	boost
	sampled, sampledHarmed int
}

// playBoost runs in a bubble. It sends the requests of all loads for 30 seconds, and returns how many were sampled.
func playBoost(b *booster, loads ...*boostLoad) (sampled int) {
	random := rand.New(rand.NewPCG(3, 4))
	for ms := range 30_000 {
		time.Sleep(time.Millisecond)
		for _, l := range loads {
			if ms%l.every != 0 {
				continue
			}
			harmed := random.Float64() < l.harmed
			if b.admit(&l.boost, defaultBoostRate) {
				sampled++
				l.sampled++
				if harmed {
					l.sampledHarmed++
				}
			}
			b.observe(&l.boost, harmed && !l.late, harmed && l.late)
		}
	}
	return sampled
}

func TestBoostSharesItsRate(t *testing.T) {
	const budget = defaultBoostRate*(30+4) + 1
	synctest.Test(t, func(t *testing.T) {
		b := newBooster()
		busy, quiet, healthy := &boostLoad{every: 1, harmed: 1. / 3}, &boostLoad{every: 100, harmed: 1. / 3}, &boostLoad{every: 10, harmed: 0.005}
		if got := playBoost(b, busy, quiet, healthy); got > budget || busy.sampledHarmed < 20 || quiet.sampledHarmed < 20 || healthy.sampled > 0 {
			t.Errorf("sampled %d, with %d and %d harmed ones, and %d of the healthy endpoint; want at most %d, with 20 each, and 0",
				got, busy.sampledHarmed, quiet.sampledHarmed, healthy.sampled, budget)
		}
		t.Logf("harmed and sampled: %d of the busy endpoint, %d of the quiet one", busy.sampledHarmed, quiet.sampledHarmed)

		busy.harmed = 0
		playBoost(b, busy)
		if got := playBoost(b, busy); got != 0 {
			t.Errorf("after the harm: sampled %d; want 0", got)
		}

		var all []*boostLoad
		for range 300 {
			all = append(all, &boostLoad{every: 500, harmed: 1})
		}
		if got := playBoost(b, all...); got > budget || got < budget/2 || slices.ContainsFunc(all, func(l *boostLoad) bool { return l.sampled > budget/10 }) {
			t.Errorf("300 failing endpoints: sampled %d; want nearly %d, and no endpoint with a tenth of them", got, budget)
		}
	})
}

func TestALongTailGetsNoBoost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tail, slow := &boostLoad{every: 1, harmed: 0.05, late: true}, &boostLoad{every: 100, harmed: 1. / 3, late: true}
		playBoost(newBooster(), tail, slow)
		if tail.sampled > 0 || slow.sampledHarmed < 20 {
			t.Errorf("sampled %d of the healthy endpoint, and %d late ones of the slow one; want 0, and at least 20", tail.sampled, slow.sampledHarmed)
		}
	})
}
