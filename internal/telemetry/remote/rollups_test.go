package remote

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

// sentRollups is what an engine has got: the newest count of each series.
type sentRollups struct {
	t      *testing.T
	counts map[string]uint64
	until  time.Time
}

func (s *sentRollups) take(_ int, body []byte) {
	md := must(new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body))
	for _, m := range md.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().All() {
		if m.Name() == sentUntil {
			s.until = time.Unix(int64(m.Gauge().DataPoints().At(0).DoubleValue()), 0)
			continue
		}
		for _, p := range m.ExponentialHistogram().DataPoints().All() {
			key := fmt.Sprint(p.Attributes().AsRaw())
			if before, known := s.counts[key]; p.Count() < before || !known && p.Count() > 0 {
				s.t.Errorf("%s goes from %d to %d; want it to rise from a zero", key, before, p.Count())
			}
			s.counts[key] = p.Count()
		}
	}
}

func rollupSample(series *activity.RollupSeries, n uint64) []activity.RollupSample {
	return []activity.RollupSample{{Series: series, T: time.Now().UnixMilli(), Histogram: &histogram.Histogram{
		Schema: 3, Count: n, PositiveSpans: []histogram.Span{{Offset: -9, Length: 1}}, PositiveBuckets: []int64{int64(n)},
	}}}
}

// TestRollupsCountOnceWhileTheLeadMoves gives three managers the same increases
// on different counts, and moves the lead at random, with elections of up to 10 s.
// The engine answers always, never, or only every third question.
func TestRollupsCountOnceWhileTheLeadMoves(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random, answers := rand.New(rand.NewPCG(seed, 0)), seed%4 != 0
			engine := &sentRollups{t: t, counts: map[string]uint64{}}
			isSlow := seed%4 == 1
			var leader, asked int
			var served, leaderless uint64
			var managers [3]*Rollups
			var series [3]activity.RollupSeries
			for i := range managers {
				series[i].Labels = labels.FromStrings("__name__", binnacle.RollupGroup)
				managers[i] = NewRollups(RollupOptions{
					Writer: Writer{Queue: engine.take}, Leads: func() bool { return leader == i },
					SentUntil: func() (time.Time, bool) {
						asked++
						return engine.until, answers && (!isSlow || asked%3 == 0)
					},
				})
			}
			tick := func(n uint64) {
				time.Sleep(2 * time.Second)
				served += n
				if leader < 0 {
					leaderless += n
				}
				for i, m := range managers {
					if err := m.Append(rollupSample(&series[i], served+uint64(i+1)*1e6)); err != nil {
						t.Fatal(err)
					}
				}
			}
			tick(0)
			for turn := range 21 {
				ticks := 3 + random.IntN(40)
				if isSlow || !answers {
					ticks += int(askFor.Seconds()) / 2
				}
				if turn%2 == 1 {
					leader, ticks = -1, random.IntN(6)
				} else if turn > 0 {
					leader = random.IntN(3)
				}
				for range ticks {
					tick(random.Uint64N(100))
				}
			}
			var got uint64
			for _, n := range engine.counts {
				got += n
			}
			if !answers {
				served -= leaderless // nobody can know whether these were sent
			}
			if got != served {
				t.Errorf("seed %d: the engine counts %d requests in %d terms; want %d", seed, got, len(engine.counts), served)
			}
		})
	}
}

// A manager's counts begin anew with each start, so even one that is alone needs a term for each.
func TestEachStartOfOneManagerHasATerm(t *testing.T) {
	engine := &sentRollups{t: t, counts: map[string]uint64{}}
	for _, served := range []uint64{7, 3} {
		r := NewRollups(RollupOptions{Writer: Writer{Queue: engine.take}})
		series := &activity.RollupSeries{Labels: labels.FromStrings("__name__", binnacle.RollupGroup)}
		for _, n := range []uint64{0, served} {
			if err := r.Append(rollupSample(series, n)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := slices.Sorted(maps.Values(engine.counts)); !slices.Equal(got, []uint64{3, 7}) {
		t.Errorf("got %v at the engine; want a series with 7 requests, and one with 3", engine.counts)
	}
}
