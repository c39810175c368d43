//go:build slow && !race

package rowstore_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
)

// A shift is a time in which a gateway exports, counted from the first midnight.
type shift struct{ from, until, interval time.Duration }

func TestCoverageOutlastsTheSteps(t *testing.T) {
	const hour, day, slow, quick = time.Hour, 24 * time.Hour, 5 * time.Minute, 4 * time.Minute
	const length = 4 * day
	cases := []struct {
		group    binnacle.Group
		replicas [][]shift
		// silent is the time without exports. Once only days are kept, it is taken to be ofDays.
		silent, ofDays time.Duration
	}{
		{"steady", [][]shift{{{0, length, slow}}}, 0, 0},
		{"", [][]shift{{{0, 30 * hour, slow}, {32*hour + 20*time.Minute, length, slow}}}, 140 * time.Minute, 140 * time.Minute},
		{"faster-later", [][]shift{{{0, 2 * day, slow}, {2 * day, length, quick}}}, 0, 0},
		{"replaced", [][]shift{{{0, 36 * hour, slow}}, {{36 * hour, length, slow}}}, 0, 0},
		{"gone", [][]shift{{{0, 60 * hour, slow}}}, 36 * hour, 36 * hour},
		{"in-turns", [][]shift{{{0, 26 * hour, slow}, {27 * hour, length, slow}}, {{0, 40 * hour, slow}, {41 * hour, length, slow}}}, 0, hour},
	}
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		s := newSite(t)
		s.pass(length)
		for _, c := range cases {
			for i, shifts := range c.replicas {
				g := newGateway(string(c.group)+"@"+string(rune('a'+i)), 0)
				g.Group, g.Managed, g.Start = c.group, false, begin.UnixMilli()
				g.serve("/orders", 200, 0)
				for _, sh := range shifts {
					for at := sh.from + sh.interval; at <= sh.until; at += sh.interval {
						x := g.export()
						x.Time = begin.Add(at).UnixMilli()
						for _, p := range x.streams {
							p.Time = x.Time
						}
						s.write(x)
					}
				}
			}
		}
		for _, age := range []time.Duration{hour, 16 * day, 48 * day} {
			s.pass(age)
			s.pass(hour)
			resolution := s.Resolution(begin)
			var groups []binnacle.Group
			for _, c := range cases {
				groups = append(groups, c.group)
			}
			all, err := s.Coverage(t.Context(), groups, begin, begin.Add(length))
			s.check(err)
			for _, c := range cases {
				got := all[c.group]
				silent := length
				for _, span := range got.Spans {
					silent -= span[1].Sub(span[0])
				}
				want := c.silent
				if resolution == day {
					want = c.ofDays
				}
				if silent != want || want != c.silent && !got.IsEstimate || got.IsEstimate && (resolution < hour || want == 0) {
					t.Errorf("group %q in steps of %v: got %v without exports, estimated %v; want %v", c.group, resolution, silent, got.IsEstimate, want)
				}
			}
		}
		if got := s.Resolution(begin); got != day {
			t.Errorf("got steps of %v at the end; want days", got)
		}
	})
}
