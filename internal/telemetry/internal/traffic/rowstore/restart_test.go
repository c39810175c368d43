package rowstore_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// TestARestartIsARunAndAGap wants the list of runs and the gaps to agree, also if no stream shows a reset.
func TestARestartIsARunAndAGap(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string // the route of each part of an export
	}{
		"the same streams":          {[]string{"/a"}, []string{"/a"}},
		"other streams":             {[]string{"/a"}, []string{"/b"}},
		"the same streams in parts": {[]string{"/a", "/b"}, []string{"/a", "/b"}},
		"other streams in parts":    {[]string{"/a", "/b"}, []string{"/c", "/d"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				begin := time.Now()
				served := s.runKrakenD(c.before)
				stopped := time.Now()
				s.pass(tally.Step / 2)
				served += s.runKrakenD(c.after)
				s.pass(tally.Step)

				s.wantTotal(begin, time.Now(), served)
				s.wantGap(api.GapStopped, stopped, stopped.Add(tally.Step))
				if runs := s.Runs(begin); len(runs) != 2 {
					t.Errorf("got the runs %+v; want two", runs)
				}
			})
		})
	}
}

func TestARestartRightAfterAnExportIsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.runKrakenD([]string{"/a"})
		stopped := time.Now()
		s.pass(tally.ExportSkew / 2)
		s.runKrakenD([]string{"/a"})
		s.wantGap(api.GapStopped, stopped, stopped)
	})
}

func TestAStopWhileTheStoreIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.runKrakenD([]string{"/a"})
		last := time.Now()
		s.check(s.Close())
		time.Sleep(4 * tally.Step)
		s.open()
		restarted := time.Now()
		s.runKrakenD([]string{"/a"})
		s.wantGap(api.GapStopped, last, restarted)
	})
}

func TestANameThatReturnsReplacesAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for _, name := range []string{"blue", "green", "blue"} {
			g := newStockGateway(name)
			g.IsKrakenD = true
			for range 12 {
				s.tick(g, 1)
			}
		}
		if gaps := s.Gaps(time.Now().Add(-time.Minute), time.Now()); len(gaps) > 0 {
			t.Errorf("got the gaps %v two minutes after the last deploy; want none", gaps)
		}
	})
}

// runKrakenD writes three exports of a new process, with a part for each route. It returns the number of requests.
func (s *site) runKrakenD(routes []string) (served float64) {
	var parts []*gateway
	for range routes {
		g := newStockGateway("stock")
		g.IsKrakenD = true
		parts = append(parts, g)
	}
	for range 3 {
		for i, g := range parts {
			g.serve(routes[i], 200, 0)
			served++
		}
		s.pass(tally.Step)
		for _, g := range parts {
			s.write(g.export())
		}
	}
	return served
}
