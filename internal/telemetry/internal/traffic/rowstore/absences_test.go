package rowstore_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

func (s *site) hasGap(cause api.GapCause, since, until time.Time) bool {
	return slices.ContainsFunc(s.Gaps(since, until), func(g tally.Gap) bool {
		return g.Cause == string(cause) && !g.Since.After(since) && !g.Until.Before(until)
	})
}

func TestSharesBeyondTheStepsCountOnceInEachTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const days, perDay = 80, 240
		s, g, begin := newSite(t), newStockGateway("stock"), time.Now()
		s.tick(g, 1)
		s.tick(g, 1)
		g.serveMany(days * perDay)
		s.pass(days * day)
		s.tick(g, 0)
		// Readers go a tier down at first, and then find the days downsampled.
		for _, pause := range []time.Duration{time.Minute, 3 * time.Minute, 2 * day} {
			s.pass(pause)
			for _, by := range [][2]bool{{true, true}, {true, false}, {false, true}} {
				for i := 1; i < days; i++ {
					since := begin.Add(time.Duration(i) * day)
					var got float64
					for _, n := range s.count(tally.Responses, since, since.Add(day), by[0], by[1]) {
						got += n
					}
					if got < perDay-1 || got > perDay+1 {
						t.Fatalf("after %v, by node and route %v: got %v requests on day %d; want %d", pause, by, got, i, perDay)
					}
				}
			}
			s.wantTotal(begin, time.Now(), days*perDay+2)
		}
	})
}

func TestAnAbsenceLeavesOutWhatPeersHaveStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, begin := newSite(t), time.Now()
		s.pass(3 * time.Hour)
		// The peer was away too in the second hour.
		for at := begin; at.Before(time.Now()); at = at.Add(tally.Step) {
			if after := at.Sub(begin); after <= time.Hour || after >= 2*time.Hour {
				s.NoteStoredByPeer(at)
			}
		}
		s.pass(time.Minute)
		s.crash(100)
		got := s.Absences(begin, begin.Add(3*time.Hour-tally.Step)) // The peer has stored nothing later.
		if len(got) != 1 || !got[0][0].Equal(begin.Add(time.Hour)) || !got[0][1].Equal(begin.Add(2*time.Hour)) {
			t.Errorf("got the absences %v; want the second hour after %v", got, begin)
		}
	})
}

func TestANodeLacksAnAbsenceUntilItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newGateway("gw-1", 0)
		s.tick(g, 1)
		s.tick(g, 1)
		since := time.Now()
		s.pass(5 * time.Hour)
		until := time.Now()
		s.pass(20 * time.Minute)
		if !s.hasGap(api.GapMissing, since, until) {
			t.Errorf("without the node: got the gaps %v; want the absence", s.Gaps(since, until))
		}
		s.tick(g, 100)
		s.pass(2 * time.Minute)
		if s.hasGap(api.GapMissing, since, until) || !s.hasGap(api.GapEstimated, since, until) {
			t.Errorf("after its return: got the gaps %v; want an estimate", s.Gaps(since, until))
		}
	})
}

func TestDeltasOfAnAbsenceAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newStockGateway("stock")
		g.form.Delta = true
		next := func() {
			clear(g.streams)
			g.Start = time.Now().UnixMilli()
			s.tick(g, 1)
		}
		next()
		next()
		since := time.Now()
		s.pass(5 * time.Hour)
		until := time.Now()
		next()
		if !s.hasGap(api.GapMissing, since, until) {
			t.Errorf("got the gaps %v; want the absence", s.Gaps(since, until))
		}
	})
}

func TestASuspendedProcessIsAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newStockGateway("stock")
		for range 3 {
			s.tick(g, 1)
		}
		// It is replaced meanwhile, and the export of its successor comes before the next pulse.
		s.Pulse()
		suspended := time.Now()
		time.Sleep(140 * time.Second)
		successor := newStockGateway("stock")
		time.Sleep(tally.Step)
		successor.serveMany(1)
		s.write(successor.export())
		s.Pulse()
		s.crash(100)
		if got := s.Absences(suspended.Add(-time.Hour), time.Now()); len(got) != 1 || !got[0][0].Equal(suspended) || !got[0][1].Equal(time.Now()) {
			t.Errorf("got the absences %v; want the time since %v", got, suspended)
		}
		if !s.hasGap(api.GapMissing, suspended.Add(tally.Step), suspended.Add(2*time.Minute)) {
			t.Errorf("got the gaps %v; want one for the requests of the first process", s.Gaps(suspended, time.Now()))
		}
	})
}
