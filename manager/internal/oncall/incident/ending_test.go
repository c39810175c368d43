package incident

import (
	"testing"
	"time"
)

func TestSlownessThatEndsUnderTrafficHasRecovered(t *testing.T) {
	for name, rates := range map[string][]float64{
		"four busy endpoints":   {3, 3, 3, 3},
		"four thin endpoints":   {0.5, 0.5, 0.5, 0.5},
		"one busy and 3 rare":   {5, 0.1, 0.1, 0.1},
		"one busy and 3 rarest": {5, 0.02, 0.02, 0.02},
	} {
		scene(t, name, func(f *fleet) {
			f.route("/other", 2).backend = "users:80"
			slowed := f.manyRoutes(len(rates), 0)
			for i, r := range slowed {
				r.rate = rates[i]
			}
			f.run(5 * time.Minute)
			for _, r := range slowed {
				r.latency = time.Second
			}
			f.await(1, 3*time.Minute)
			f.run(time.Minute)
			for _, r := range slowed {
				r.latency = 20 * time.Millisecond
			}
			f.await(0, 16*time.Minute)
			for range 60 {
				for _, in := range f.history() {
					if in.Ending != "" {
						f.t.Fatalf("at %v: got %q; want a recovery", f.now.Sub(f.start), in.Ending)
					}
				}
				f.run(5 * time.Second)
			}
		})
	}
}
