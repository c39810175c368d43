package metrics

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// nthDelta has a counter and two histograms that each grow by n+1 in the nth second.
func nthDelta(n int, knowsStart bool) pmetric.Metrics {
	md, ms := payloadOf("service.name", "x")
	start, at := now.Add(time.Duration(n)*time.Second), now.Add(time.Duration(n+1)*time.Second)
	if !knowsStart && n > 0 {
		start = at
	}
	counter(ms, "c", start, at, int64(n+1))
	ms.At(0).Sum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	exponential(ms, "e", start, at, 2, 0, []uint64{uint64(n + 1)}, 1)
	ms.At(1).ExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	explicitHistogram(ms, "h", start, at, []float64{1}, []uint64{uint64(n + 1), 0}, 1)
	ms.At(2).Histogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	return md
}

// totalIncrease adds up a series as increase does, without extrapolation.
func totalIncrease(t *testing.T, s *Store, name string) (sum float64) {
	q, err := s.db.Querier(0, now.Add(time.Hour).UnixMilli())
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close()
	for set := q.Select(t.Context(), false, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", name)); set.Next(); {
		it, before := set.At().Iterator(nil), 0.0
		for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
			var v float64
			if kind == chunkenc.ValFloat {
				_, v = it.At()
			} else {
				_, h := it.AtFloatHistogram(nil)
				v = h.Count
			}
			sum += v
			if v >= before {
				sum -= before
			}
			before = v
		}
	}
	return sum
}

// TestDeltasCountOnce sends points late and twice, and replays them after each restart.
func TestDeltasCountOnce(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, dir := rand.New(rand.NewPCG(seed, 1)), t.TempDir()
			sent := 0
			for _, more := range []int{1, 20, 0, 20} {
				s := openStore(t, func(o *Options) { o.Dir = dir })
				sent += more
				for range 2 {
					for _, n := range random.Perm(sent) {
						if _, _, err := send(t.Context(), s, node1, nthDelta(n, seed%2 == 0)); err != nil {
							t.Fatal(err)
						}
					}
				}
				for _, name := range []string{"c_total", "e_seconds", "h_seconds"} {
					if got, want := totalIncrease(t, s, name), float64(sent*(sent+1)/2); got != want {
						t.Errorf("%s after %d points: got %g; want %g", name, sent, got, want)
					}
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestGapsAreBounded(t *testing.T) {
	var d deltaState
	for i := uint64(1); i <= 2*maxGaps; i++ {
		d.cover(10*i-5, 10*i)
	}
	if len(d.gaps) != maxGaps || d.cover(11, 12) || !d.cover(20*maxGaps-9, 20*maxGaps-8) {
		t.Errorf("got %d gaps; want the newest %d", len(d.gaps), maxGaps)
	}
}
