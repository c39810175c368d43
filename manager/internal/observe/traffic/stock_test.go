package traffic

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

var stockBounds = []float64{0.01, 0.02, 0.05, 0.075, 0.1, 0.125, 0.15, 0.175, 0.2, 0.25, 0.3, 0.35, 0.5, 0.75, 1, 1.5, 2, 3.5, 5, 10}

// spread returns durations as the store of traffic has them after KrakenD's buckets: even on a logarithmic scale.
func spread(durations []float64) *histogram.FloatHistogram {
	const first, width = -100, 140 // of the indexes

	position := func(d float64) float64 { return math.Log2(d)*tally.BucketsPerOctave - first }
	buckets := make([]float64, width)
	for _, d := range durations {
		i, _ := slices.BinarySearch(stockBounds, d)
		if i == len(stockBounds) {
			buckets[int(position(10))]++
			continue
		}
		from, to := position(0.001), position(stockBounds[i])
		if i > 0 {
			from = position(stockBounds[i-1])
		}
		for j := range buckets {
			buckets[j] += max(0, min(to, float64(j+1))-max(from, float64(j))) / (to - from)
		}
	}
	return &histogram.FloatHistogram{
		Schema: 3, Count: float64(len(durations)), PositiveSpans: []histogram.Span{{Offset: first + 1, Length: width}}, PositiveBuckets: buckets,
	}
}

func TestRangesHoldTheTrueQuantile(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	stock := &ranger{asked: new(tally.Query), isStock: map[tally.Key]bool{{}: true}}
	var ranges int
	for range 300 {
		median := 0.002 * math.Pow(10, 4*random.Float64())
		deviation := random.Float64()
		durations := make([]float64, 1+random.IntN(150))
		for i := range durations {
			durations[i] = median * math.Exp(deviation*random.NormFloat64())
		}
		slices.Sort(durations)
		counted := &tally.Row{Latency: spread(durations)}
		row := api.TrafficRow{Latency: quantiles(counted.Latency)}
		stock.setRanges(&row, counted)
		for percent, got := range map[int]api.DurationRange{50: row.Latency.P50Range, 95: row.Latency.P95Range, 99: row.Latency.P99Range} {
			want := durations[(percent*len(durations)+99)/100-1]
			isWide := want <= 0.05 || (want > 2 && want <= 3.5) || want > 5
			holds := want > got.Min && (want <= got.Max || got.Max == 0)
			if hasRange := (got != api.DurationRange{}); !holds || hasRange != isWide {
				t.Errorf("p%d of %d requests is %v: got the range %+v", percent, len(durations), want, got)
			} else if hasRange {
				ranges++
			}
		}
	}
	if ranges == 0 {
		t.Error("no quantile has got a range")
	}
}
