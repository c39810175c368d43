package rowstore_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// The idle stream is in no export between the first and the last.
func TestAnIdleStreamKeepsItsBaseline(t *testing.T) {
	for name, between := range map[string]func(*site){
		"running":   func(*site) {},
		"restarted": func(s *site) { s.crash(100) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, g, begin := newSite(t), newGateway("a", 0), time.Now()
				g.serve("/idle", 200, 0)
				s.pass(tally.Step)
				s.write(g.export())
				for _, group := range []binnacle.Group{"b", "c", "d"} {
					g.Group = group
					g.serve("/busy", 200, 0)
					s.pass(tally.Step)
					x := g.export()
					x.form.Sparse = true
					maps.DeleteFunc(x.streams, func(k tally.Key, _ *increases.Point) bool { return k.Route == "/idle" })
					s.write(x)
					between(s)
				}
				g.serve("/idle", 200, 0)
				s.pass(tally.Step)
				s.write(g.export())
				s.pass(time.Minute)
				s.wantTotal(begin, time.Now(), 5)
			})
		})
	}
}

func TestGroupAndAttributesChangeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("a", 0), time.Now()
		g.Managed = false
		for i := range 6 {
			if i == 3 {
				g.Group = "shop-production"
				g.team = "shop"
			}
			g.serve("/orders", 200, 0)
			s.pass(tally.Step)
			s.write(g.export())
		}
		s.pass(time.Minute)
		s.wantTotal(begin, time.Now(), 6)
	})
}
