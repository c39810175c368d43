package rowstore_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var deltas = increases.Form{Delta: true, Hidden: true}

// writeTogether writes the points of several exports as one.
func (s *site) writeTogether(exports ...*gateway) {
	s.check(s.Write(exports[0].Export, func(w *rowstore.Writer) {
		for _, x := range exports {
			for k, p := range x.streams {
				attrSet, err := w.Intern(attrSetOf(k))
				s.check(err)
				if _, err := w.Add(attrSet, x.form, p); !errors.Is(err, rowstore.ErrCollision) {
					s.check(err)
				}
			}
		}
	}))
}

// A Collector that deletes an attribute makes the points of two streams equal.
func TestEqualPointsAreAGap(t *testing.T) {
	for _, form := range []increases.Form{{}, deltas} {
		for _, isSplit := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.pass(time.Minute)
				a, b, begin := newStockGateway("stock"), newStockGateway("stock"), time.Now()
				a.form, b.form = form, form
				a.serveMany(10)
				b.serveMany(15)
				s.pass(tally.Step)
				if isSplit {
					s.write(a.export())
					s.write(a.export())
					if gaps := s.Gaps(begin, time.Now()); len(gaps) > 0 {
						t.Errorf("after a repeated export: got the gaps %v; want none", gaps)
					}
					s.write(b.export())
				} else {
					s.writeTogether(a.export(), b.export())
				}
				s.wantGap(api.GapRefused, begin, time.Now())
			})
		}
	}
}

// A Collector's queue has several consumers, so it delivers a backlog in any order.
func TestDeltasInAnyOrderCountOrAreAGap(t *testing.T) {
	for seed := range testkit.Bulk(200, 20) {
		synctest.Test(t, func(t *testing.T) {
			dice := rand.New(rand.NewPCG(uint64(seed), 0))
			s := newSite(t)
			s.pass(time.Minute)
			begin := time.Now()
			backlog := make([]*gateway, 2+dice.IntN(90))
			for i := range backlog {
				g := newStockGateway("stock")
				g.form = deltas
				g.serveMany(3)
				s.pass(tally.Step)
				backlog[i] = g.export()
			}
			end := time.Now()
			for _, i := range dice.Perm(len(backlog)) {
				s.write(backlog[i])
				if dice.IntN(10) == 0 {
					s.pass(tally.Step)
				}
			}
			s.pass(2 * time.Minute)
			if len(backlog) <= 32 { // The store remembers that many.
				s.wantTotal(begin, end, float64(3*len(backlog)))
			}
			for at := begin; at.Before(end); at = at.Add(tally.Step) {
				got := s.total(at, at.Add(tally.Step))
				if got != 3 && len(s.Gaps(at, at.Add(tally.Step))) == 0 {
					t.Fatalf("seed %d: the step from %v has %v of 3 requests, and no gap", seed, at, got)
				}
			}
		})
	}
}
