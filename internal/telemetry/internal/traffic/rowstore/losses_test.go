package rowstore_test

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func newStockGateway(name string) *gateway {
	g := newGateway(name, 0)
	g.Managed = false
	g.AddressKey = addresses.OfService(g.Node, "")
	return g
}

// refuse notes that an export of g was refused.
func (s *site) refuse(g *gateway, retryable bool) {
	from := netip.MustParseAddr("192.0.2.1")
	s.Addresses().NoteMetrics(g.AddressKey, from)
	s.NoteRefusal(from, retryable)
}

// tick lets a step pass, in which g serves n requests, and writes its export.
func (s *site) tick(g *gateway, n int) {
	s.t.Helper()
	g.serveMany(n)
	s.pass(tally.Step)
	s.write(g.export())
}

func (s *site) wantGap(cause api.GapCause, since, until time.Time) {
	s.t.Helper()
	gaps := s.Gaps(time.Unix(0, 0), time.Now())
	if len(gaps) != 1 || gaps[0].Cause != string(cause) || gaps[0].Since.Sub(since).Abs() > tally.Step || gaps[0].Until.Sub(until).Abs() > tally.Step {
		s.t.Errorf("got the gaps %v; want one from %v to %v, %s", gaps, since, until, cause)
	}
}

// wantMarked wants a gap in each minute that differs from that of an undamaged store.
func (s *site) wantMarked(since, until time.Time, whole *site) {
	s.t.Helper()
	for ; since.Add(time.Minute).Before(until); since = since.Add(time.Minute) {
		end := since.Add(time.Minute)
		isReported := len(s.damaged) > 0 // A log that ends early looks like a power cut.
		if isReported && s.total(since, end) != whole.total(since, end) && len(s.Gaps(since, end)) == 0 {
			s.t.Fatalf("the minute from %v lacks requests after %v, and the gaps are %v", since, s.damaged, s.Gaps(time.Unix(0, 0), until))
		}
	}
}

func TestAnOldUnknownProcessKeepsItsPast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.pass(time.Minute)
		g, began := newStockGateway("stock"), time.Now()
		s.pass(30 * time.Minute)
		s.tick(g, 1000)
		first := time.Now()
		s.tick(g, 5)
		g.serve("/", 502, 0)
		s.tick(g, 0)
		s.wantTotal(began, time.Now(), 6)
		s.wantGap(api.GapUndated, began, first)

		s.pass(300 * day)
		s.wantGap(api.GapUndated, began, first)
		s.pass(102 * day)
		if gaps := s.Gaps(began, time.Now()); slices.ContainsFunc(gaps, func(g tally.Gap) bool { return g.Cause == string(api.GapUndated) }) {
			t.Errorf("after its counts have expired: got the gaps %v", gaps)
		}
	})
}

func TestAnIdleGatewayCountsItsFirstRequests(t *testing.T) {
	for _, c := range []struct {
		unheard     time.Duration
		idleExports int
	}{{0, 2}, {0, 15}, {0, 180}, {30 * time.Minute, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.pass(time.Minute)
			g, began := newStockGateway("stock"), time.Now()
			s.pass(c.unheard)
			for range c.idleExports {
				s.pass(tally.Step)
				s.Heard(&g.export().Export)
			}
			lastIdle := time.Now()
			s.tick(g, 70)
			s.pass(5 * time.Minute)
			s.wantTotal(began, lastIdle, 0)
			s.wantTotal(lastIdle, lastIdle.Add(tally.Step), 70)
			if gaps := s.Gaps(began, time.Now()); len(gaps) > 0 {
				t.Errorf("after %d empty exports: got the gaps %v; want none", c.idleExports, gaps)
			}
		})
	}
}

func TestAnIdleReplicaDoesNotDateTheRequestsOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 3 * tally.Step
		s, idle := newSite(t), newStockGateway("stock")
		for range 3 {
			s.pass(interval)
			s.Heard(&idle.export().Export)
		}
		s.pass(tally.Step)
		g, began := newStockGateway("stock"), time.Now()
		s.pass(interval - tally.Step)
		s.Heard(&idle.export().Export)
		s.tick(g, 90)
		s.wantTotal(began, began.Add(tally.Step), 30)
	})
}

func TestRefusedExports(t *testing.T) {
	for name, restarts := range map[string]bool{"the next export makes up for them": false, "the gateway restarts": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, g, begin := newSite(t), newStockGateway("stock"), time.Now()
				s.tick(g, 10)
				s.tick(g, 10)
				last := time.Now()
				for range 30 {
					g.serveMany(10)
					s.pass(tally.Step)
					s.refuse(g, false)
				}
				s.wantGap(api.GapRefused, last, time.Now())

				ended := time.Now()
				if restarts {
					g = newStockGateway("stock")
				}
				s.tick(g, 10)
				s.pass(tally.Step)
				s.crash(100)
				if restarts {
					s.wantGap(api.GapRefused, last, ended)
				} else {
					s.wantTotal(begin, time.Now(), 330)
					s.wantGap(api.GapEstimated, last, ended)
				}
			})
		})
	}
}

func TestLostExportsAreEstimatedAlthoughTheNextComesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newStockGateway("stock")
		s.tick(g, 10)
		s.tick(g, 10)
		last := time.Now()
		s.pass(4 * time.Minute)
		s.tick(g, 250)
		resumed := time.Now()
		s.pass(2 * time.Second)
		s.write(g.export())
		s.pass(tally.Step)
		s.wantGap(api.GapEstimated, last, resumed)
	})
}

func TestARefusedDeltaIsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newStockGateway("stock")
		g.form = increases.Form{Delta: true, Hidden: true}
		s.tick(g, 10)
		last := time.Now()
		s.pass(tally.Step)
		s.refuse(g, true)
		if gaps := s.Gaps(last, time.Now()); len(gaps) > 0 {
			t.Errorf("while it can come again: got the gaps %v", gaps)
		}
		s.refuse(g, false)
		s.wantGap(api.GapRefused, last, time.Now())
	})
}

func TestTheLatePartOfADeltaCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		var parts []*gateway
		for range 3 {
			a, b := newStockGateway("stock"), newStockGateway("stock")
			a.serve("/a", 200, 0)
			b.serve("/b", 200, 0)
			a.form = increases.Form{Delta: true, Hidden: true}
			b.form = a.form
			s.pass(tally.Step)
			parts = append(parts, a.export(), b.export())
		}
		for _, i := range []int{0, 1, 2, 4, 5, 3, 3, 1} {
			s.write(parts[i])
		}
		s.wantTotal(begin, time.Now(), 6)
	})
}

func TestExportsFromTheFutureShutOutNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("a", 0), time.Now()
		s.tick(g, 1)
		g.serveMany(2)
		future := g.export()
		future.Time += (730 * day).Milliseconds()
		for _, p := range future.streams {
			p.Time = future.Time
		}
		s.write(future)
		s.pass(2 * time.Minute)
		before := s.total(begin, time.Now())
		s.tick(g, 4)
		s.tick(g, 8)
		s.wantTotal(begin, time.Now(), before+12)
	})
}

func TestExpiryWaitsForTheDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		aged := begin
		s := newSite(t, func(o *rowstore.Options) { o.Aged = func() time.Time { return aged } })
		s.tick(newGateway("a", 0), 7)
		s.pass(730 * day)
		s.wantTotal(begin, begin.Add(tally.Step), 7)
		aged = time.Now()
		s.pass(tally.Step)
		s.wantTotal(begin, begin.Add(day), 0)
	})
}

// Pebble takes a hole before the last sync for damage, and one after it for the end of its log.
func TestAPowerCutIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("a", 0), time.Now()
		s.tick(g, 1)
		s.check(s.Sync())
		for range 5 {
			s.tick(g, 1)
		}
		s.crash(0)
		if got := s.total(begin, time.Now()); got < 1 || len(s.damaged) > 0 {
			t.Errorf("got %v requests and the reports %v; want the synced one, and no report", got, s.damaged)
		}
		s.tick(g, 1)
		s.pass(2 * time.Minute)
		s.wantTotal(begin, time.Now(), 7)
	})
}

func TestTheStoreOutlivesFatalErrors(t *testing.T) {
	for _, file := range []string{".log", "MANIFEST"} {
		t.Run(file, func(t *testing.T) {
			var failing atomic.Bool
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				isSync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
				if isSync && strings.Contains(op.Path, file) && failing.CompareAndSwap(true, false) {
					return errorfs.ErrInjected
				}
				return nil
			}))
			s := newSite(t, func(o *rowstore.Options) { o.FS, o.Log = fs, slog.New(slog.DiscardHandler) })
			g := newGateway("a", 0)
			g.Start -= tally.Step.Milliseconds()
			g.serveMany(3)
			x := g.export()
			s.write(x)
			failing.Store(true)
			if file == "MANIFEST" {
				s.check(s.StartFlush())
			}
			testkit.WaitFor(t, "the failure", func() bool { return s.tryWrite(x) != nil || s.Sync() != nil })
			testkit.WaitFor(t, "the store to be open again", func() error {
				_ = s.Maintain(t.Context()) // The write says whether it has worked.
				return s.tryWrite(x)
			})
			s.check(s.Sync())
			s.wantTotal(time.Now().Add(-time.Hour), time.Now().Add(time.Hour), 3)
		})
	}
}
