package rowstore_test

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

const day = 24 * time.Hour

func keyAt(route, pod string, status int) tally.Key {
	return tally.Key{Method: "GET", Route: route, Backend: binnacle.BackendID(pod), Status: status, Outcome: binnacle.OutcomeOf(status, "")}
}

// Each day has new gateways and new backends, of which the limit holds a week.
func TestOldPodsMergeIntoOthers(t *testing.T) {
	for name, retention := range map[string]time.Duration{"after their detail has expired": day, "within their detail": 30 * day} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const limit, days, gateways = 140, 24, 8
				s := newSite(t, func(o *rowstore.Options) { o.MaxNames, o.Retention = limit, retention })
				begin := time.Now()
				want := map[tally.Key]float64{}
				for d := range days {
					for n := range gateways {
						g := newGateway(fmt.Sprint("pod-", d, "-", n), 0)
						k := keyAt(fmt.Sprint("/", n%2), fmt.Sprint("backend-", d, "-", n), 200)
						if d == 1 {
							k = keyAt(k.Route, string(k.Backend), 503)
						}
						g.count(k, -1500)
						want[tally.Key{Revision: 1, Route: k.Route, Status: k.Status}]++
						s.pass(time.Second)
						s.write(g.export())
					}
					s.pass(2 * time.Minute) // They end before the store closes, and so owe it nothing.
					s.pass(day - 2*time.Minute - gateways*time.Second)
					if s.NumAttrSets() > limit || s.NumProcesses() > limit {
						t.Fatalf("day %d: got %d attribute sets and %d processes; want at most %d", d, s.NumAttrSets(), s.NumProcesses(), limit)
					}
				}
				s.pass(3 * time.Minute)

				if s.HasAttrSet(attrSetOf(keyAt("/0", "backend-1-0", 503))) || s.HasSender(&newGateway("pod-1-0", 0).Sender) {
					t.Fatal("the names of the outage were not merged")
				}
				if hasDetail := s.Resolution(begin.Add(day)) == tally.Step; hasDetail != (retention > day) {
					t.Fatalf("got the detail of the outage: %v", hasDetail)
				}
				if got := s.count(tally.Responses, begin, time.Now(), false, true); !maps.Equal(got, want) {
					t.Errorf("by endpoint: got %v; want %v", got, want)
				}
				for _, routes := range []bool{false, true} {
					var all, ofOthers float64
					for k, n := range s.count(tally.Responses, begin, time.Now(), true, routes) {
						all += n
						if k.Node == tally.Others {
							ofOthers += n
						}
					}
					if all != days*gateways || ofOthers == 0 {
						t.Errorf("by node: got %v requests, %v of them of the others; want %d", all, ofOthers, days*gateways)
					}
				}
				if gaps := s.Gaps(begin, time.Now()); len(gaps) > 0 {
					t.Errorf("got the gaps %v; want none", gaps)
				}
			})
		})
	}
}

func TestRequestsCountBeyondTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 40
		s := newSite(t, func(o *rowstore.Options) { o.MaxNames = limit })
		g, begin := newGateway("a", 0), time.Now()
		export := func() {
			t.Helper()
			s.pass(tally.Step)
			if err := s.tryWrite(g.export()); !errors.Is(err, rowstore.ErrFull) {
				t.Fatalf("got %v; want ErrFull", err)
			}
		}
		serve := func() {
			for i := range 60 {
				g.count(keyAt("/orders", fmt.Sprint("pod-", i), 200), -1500)
			}
		}
		serve()
		export()
		serve()
		g.count(keyAt("/orders", "pod-0", 502), -1500)
		export()
		want := map[tally.Key]float64{{Revision: 1, Route: "/orders", Status: 200}: 120, {Revision: 1, Route: "/orders", Status: 502}: 1}
		if got := s.count(tally.Responses, begin, time.Now(), false, true); !maps.Equal(got, want) || len(s.Gaps(begin, time.Now())) > 0 {
			t.Errorf("got %v, and the gaps %v; want %v", got, s.Gaps(begin, time.Now()), want)
		}
		if u := s.NameUsage(); u.AttrSets < u.Max || s.NumAttrSets() > limit*5/4 {
			t.Errorf("got %+v and %d attribute sets; want the limit to be reached and kept", u, s.NumAttrSets())
		}

		// The streams beyond the limit are only in memory. After a restart they must not count from zero.
		s.crash(100)
		export()
		s.wantTotal(begin, time.Now(), 121)
		serve()
		export()
		s.wantTotal(begin, time.Now(), 181)
	})
}

func TestNewAttributesCountOnceBeyondTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const routes = 130
		s := newSite(t, func(o *rowstore.Options) { o.MaxNames = 400 }) // Other senders than nodes have half.
		g, begin := newGateway("a", 0), time.Now()
		g.Managed = false
		export := func() error {
			for i := range routes {
				g.serve(fmt.Sprint("/", i), 200, -1500)
			}
			s.pass(tally.Step)
			return s.tryWrite(g.export())
		}
		s.check(export())
		g.team = "shop"
		for range 2 {
			if err := export(); !errors.Is(err, rowstore.ErrFull) {
				t.Fatalf("got %v; want ErrFull", err)
			}
		}
		s.wantTotal(begin, time.Now(), 3*routes)
	})
}

func TestShrinkSparesAHistoryThatCannotHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		for process := range 4 {
			s.tick(newGateway("a", process), 10)
			s.pass(day)
		}
		s.check(s.Flush())
		shrink := func(excess int64) {
			for shrunk := true; shrunk; {
				var err error
				shrunk, err = s.Shrink(t.Context(), excess)
				s.check(err)
			}
		}
		shrink(1 << 30)
		s.wantTotal(begin, time.Now(), 40)
		shrink(1)
		if got := s.total(begin, time.Now()); got == 40 {
			t.Error("the history was kept although a byte would have helped")
		}
	})
}
