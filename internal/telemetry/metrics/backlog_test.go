//go:build slow

package metrics

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A node that was cut off sends its spool late. Restarts and compactions of the store, in any
// order, must not lose those samples.
func TestBacklogsSurviveRestartsAndCompactions(t *testing.T) {
	for _, seed := range testkit.Size([]uint64{3, 23, 25}, []uint64{3}) { // Prometheus 3.12 loses samples with each of these
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
			reopen := func() *Store {
				s := openStore(t, func(o *Options) { o.Dir = dir })
				s.db.DisableCompactions()
				return s
			}
			s := reopen()
			export := func(node binnacle.NodeID, at time.Time) {
				md, ms := gateway(string(node))
				gauge(ms, "load", at, 1)
				write(t, s, binnacle.Origin{Managed: true, Node: node, Group: "default"}, md)
			}
			begin := now.Add(-20 * time.Hour).Truncate(2 * time.Hour)
			spooled, sent := begin, 0
			for at := begin; at.Before(begin.Add(16 * time.Hour)); at = at.Add(10 * time.Minute) {
				export("steady", at)
				if outage := at.Sub(spooled); outage > 4*time.Hour || outage > 2*time.Hour && rng.IntN(4) == 0 {
					for ; spooled.Before(at); spooled = spooled.Add(time.Minute) {
						export("late", spooled)
						sent++
					}
				}
				s.db.ForceHeadMMap()
				if err := s.db.Compact(t.Context()); err != nil {
					t.Fatal(err)
				}
				if rng.IntN(16) == 0 {
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
					s = reopen()
				}
			}
			stored := 0
			for _, list := range samples(t, s, labels.MustNewMatcher(labels.MatchEqual, nameLabel, "load"), labels.MustNewMatcher(labels.MatchEqual, "instance", "late")) {
				stored += len(list)
			}
			if stored != sent {
				t.Errorf("got %d late samples; want %d", stored, sent)
			}
		})
	}
}
