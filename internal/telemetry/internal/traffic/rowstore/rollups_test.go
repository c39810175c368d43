package rowstore_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// rollup returns the counts at the ends of steps, by series and time.
func (s *site) rollup(name string, since, until time.Time) map[string]map[int64]float64 {
	s.t.Helper()
	all := map[string]map[int64]float64{}
	set := s.querier().Select(s.t.Context(), storage.SelectHints{Start: since.UnixMilli(), End: until.UnixMilli()}, views.Samples, labels.MustNewMatcher(labels.MatchEqual, rowstore.NameLabel, name))
	for set.Next() {
		samples, it := map[int64]float64{}, set.At().Iterator(nil)
		for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
			at, n := it.At()
			if at%traffic.Step > 1 || math.IsNaN(n) {
				continue
			}
			samples[traffic.Floor(at, traffic.Step)] = n
			if kind == chunkenc.ValFloat {
				continue
			}
			if _, h := it.AtFloatHistogram(nil); h.Count != n || h.ZeroCount != 0 {
				s.t.Fatalf("%v at %d: got %v; want %v requests in buckets", set.At().Labels(), at, h, n)
			}
		}
		all[set.At().Labels().MatchLabels(false).String()] = samples
	}
	s.check(set.Err())
	return all
}

// A value depends neither on the range that is read nor on what has expired.
func TestRollupsOverDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, func(o *rowstore.Options) { o.Retention, o.History = 72*time.Hour, 72*time.Hour })
		var got []string
		seen := map[string]float64{}
		for day := range 14 {
			g := newGateway("a", day)
			if day == 11 {
				g.Revision = 2
			}
			g.serve("/daily", 200, -1500)
			if day == 0 || day == 3 {
				g.serve("/weekly", 200, -1500)
			}
			if day == 0 || day == 9 {
				g.serve("/rare", 200, -1500)
			}
			s.pass(tally.Step)
			at := time.Now()
			s.write(g.export())
			s.pass(time.Minute)
			var counts []float64
			today := s.rollup(binnacle.RollupEndpoint, at, at)
			for _, id := range slices.Sorted(maps.Keys(today)) {
				n := today[id][at.UnixMilli()]
				counts, seen[fmt.Sprint(id, at.UnixMilli())] = append(counts, n), n
			}
			got = append(got, fmt.Sprint(counts))
			s.pass(24 * time.Hour)
			for id, samples := range s.rollup(binnacle.RollupEndpoint, time.Unix(0, 0), time.Now()) {
				for at, n := range samples {
					if first, ok := seen[fmt.Sprint(id, at)]; ok && first != n {
						t.Errorf("day %d, %s at %v: got %v; it was %v", day, id, time.UnixMilli(at), n, first)
					}
				}
			}
		}
		// A series ends after seven days without requests, or after one without its revision.
		const want = "[[1 1 1] [2 1 1] [3 1 1] [4 1 2] [5 1 2] [6 1 2] [7 1 2] [8 1 2] [9 2] [10 1 2] [11 1 2] [1] [1] [2]]"
		if fmt.Sprint(got) != want {
			t.Errorf("got the counts %v; want %s", got, want)
		}
	})
}

func TestFollowerCountsWhileTheDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("a", 0), time.Now()
		var spool []*gateway
		for i := range uint64(12) {
			s.pass(tally.Step)
			g.serve("/", 200, -1500)
			x := g.export()
			if x.Unstored = i >= 3 && i < 9; x.Unstored {
				spool = append(spool, g.export())
			}
			s.write(x)
			if i < 9 && (s.follower.n != i+1 || s.IncompleteSince("").IsZero() == x.Unstored) {
				t.Fatalf("export %d: the follower has %d requests, and counts are incomplete since %v", i, s.follower.n, s.IncompleteSince(""))
			}
			for ; !x.Unstored && len(spool) > 0; spool = spool[1:] {
				s.write(spool[0])
			}
		}
		s.wantTotal(begin, time.Now(), 12)
		if s.follower.n != 12 {
			t.Errorf("the follower has %d requests; want 12", s.follower.n)
		}
	})
}

type someStreams struct{ left int }

func (b *someStreams) Add(n int) { b.left -= n }

func (b *someStreams) Admit() error {
	if b.left <= 0 {
		return rowstore.ErrFull
	}
	return nil
}

func TestStreamsBeyondTheBudgetCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin, budget := newSite(t), newGateway("a", 0), time.Now(), new(someStreams)
		g.Budget = budget
		var listed []*gateway
		for i := range 6 {
			s.pass(tally.Step)
			if i == 3 {
				budget.left++
			} else {
				g.serve("/", 200, -1500)
			}
			if s.tryWrite(g.export()) == nil {
				listed = append(listed, g.export())
			}
		}
		s.wantTotal(begin, time.Now(), 5)
		s.wantSamples(0, math.MaxInt64, listed)
		if len(listed) != 3 {
			t.Errorf("%d exports were accepted; want the last 3", len(listed))
		}
	})
}

func TestRefusedMetricLeavesOthersCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g, begin := newSite(t), newGateway("a", 0), time.Now()
		g.Budget = new(someStreams)
		g.serve("/", 200, -1500)
		s.pass(tally.Step)
		s.check(s.Write(g.export().Export, func(w *rowstore.Writer) {
			if _, err := w.Intern(&rowstore.AttrSet{Labels: labels.FromStrings(rowstore.NameLabel, "size"), Meaning: rowstore.Meaning{Signal: tally.NoSignal}}); err == nil {
				t.Error("an attribute set without a signal was accepted beyond the budget")
			}
		}))
		if s.tryWrite(g.export()) == nil {
			t.Error("a series was accepted beyond the budget")
		}
		s.wantTotal(begin, time.Now(), 1)
	})
}
