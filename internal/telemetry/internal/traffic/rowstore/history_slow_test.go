//go:build slow && !race

package rowstore_test

import (
	"maps"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// live lets a gateway serve for some months, of which the store gets an export in each ten days.
func (s *site) live(g *gateway, months int) {
	for i := range 3 * months {
		s.tick(g, 10)
		g.serveMany(1000 + i)
		g.serve("/orders", 502, 0)
		s.pass(10 * day)
		s.tick(g, 10)
		s.pass(time.Minute)
		s.pass(3 * time.Minute)
	}
}

// copyHistory opens a copy of the history, and returns its size.
func (s *site) copyHistory(dir string, limits tally.CopyLimits) (_ *site, _ tally.CopyLacks, size int64) {
	s.t.Helper()
	lacks, err := s.CopyHistory(s.t.Context(), dir, limits)
	s.check(err)
	names, err := s.options.FS.List(dir)
	s.check(err)
	for _, name := range names {
		info, err := s.options.FS.Stat(s.options.FS.PathJoin(dir, name))
		s.check(err)
		size += info.Size()
	}
	return newSite(s.t, func(o *rowstore.Options) { o.FS, o.Dir = s.options.FS, dir }), lacks, size
}

// wantCountsOf compares the full blocks and both pre-aggregates with those of another store.
func (s *site) wantCountsOf(original *site, since, until time.Time) {
	s.t.Helper()
	for _, by := range [][2]bool{{true, true}, {true, false}, {false, true}} {
		got, want := s.count(tally.Responses, since, until, by[0], by[1]), original.count(tally.Responses, since, until, by[0], by[1])
		if len(want) == 0 || !maps.Equal(got, want) {
			s.t.Errorf("from %v to %v: got %v; want %v", since, until, got, want)
		}
	}
}

var noLimits = tally.CopyLimits{MaxBytes: math.MaxInt64, Room: math.MaxInt64}

func TestACopyOfTheHistoryHasEachMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSite(t), newStockGateway("stock")
		s.live(g, 14)
		s.tick(g, 7) // It follows a pause, so it is still pending.
		c, lacks, _ := s.copyHistory("/copy", noLimits)
		if lacks != (tally.CopyLacks{}) || len(c.damaged) > 0 {
			t.Errorf("got a copy that lacks %+v, with the damage %v", lacks, c.damaged)
		}
		for month := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC); month.Before(time.Now()); month = month.AddDate(0, 1, 0) {
			c.wantCountsOf(s, month, month.AddDate(0, 1, 0))
		}
		hour := time.Now().Add(-40 * day).Truncate(day)
		c.wantCountsOf(s, hour, hour.Add(7*time.Hour))
		if got := c.Resolution(time.Now().Add(-day)); got != time.Hour {
			t.Errorf("got steps of %v a day ago; want hours", got)
		}

		// The gateway goes on, and nothing counts twice.
		since := time.Now().Truncate(day)
		before := c.total(since, since.Add(day))
		c.tick(g, 5)
		c.pass(time.Minute)
		c.wantTotal(since, since.Add(day), before+7+5)
	})
}

func TestACopyOfTheHistoryKeepsItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.live(newStockGateway("stock"), 4)
		today := time.Now().Truncate(day)
		_, _, whole := s.copyHistory("/whole", noLimits)

		room := whole * 3 / 4
		c, lacks, size := s.copyHistory("/hours", tally.CopyLimits{MaxBytes: math.MaxInt64, Room: room})
		if size > room || lacks.HoursBefore.IsZero() || !lacks.DaysBefore.IsZero() {
			t.Errorf("with room for %d bytes: got %d, which lack %+v; want only fewer hours", room, size, lacks)
		}
		if got := c.Resolution(lacks.HoursBefore.Add(-time.Hour)); got != day {
			t.Errorf("before its hours: got steps of %v; want days", got)
		}
		c.wantCountsOf(s, today.Add(-130*day), today.Add(day))

		const tiny = 30 << 10
		if _, err := s.CopyHistory(t.Context(), "/none", tally.CopyLimits{MaxBytes: math.MaxInt64, Room: tiny}); err == nil {
			t.Error("without room for the days: got no error")
		}
		c, lacks, size = s.copyHistory("/days", tally.CopyLimits{MaxBytes: tiny, Room: math.MaxInt64})
		if size > tiny || lacks.DaysBefore.IsZero() || !c.Since().Equal(lacks.DaysBefore) {
			t.Errorf("with a limit of %d bytes: got %d, which lack %+v and begin at %v", tiny, size, lacks, c.Since())
		}
		c.wantCountsOf(s, lacks.DaysBefore, today.Add(day))
	})
}
