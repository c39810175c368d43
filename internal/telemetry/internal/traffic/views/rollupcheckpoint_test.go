package views

import (
	"errors"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

func FuzzCheckpoint(f *testing.F) {
	var seed rowstore.RollupCheckpoint
	fractions := traffic.Accumulator[float64]{Count: 3, Buckets: []float64{1, 0, 1.5, 0.5}, Scale: traffic.CountScale}
	new(checkpointWriter).add(&seed, labels.FromStrings("outcome", "ok"), traffic.Day, &fractions)
	f.Add([]byte(seed.Series))
	f.Fuzz(func(t *testing.T, stored []byte) {
		var l viewSeries
		err := decodeCheckpoint(stored, func(_ labels.Labels, at int64, value packedFloats) { l.add(span{at, at}, value) })
		if err != nil && !errors.Is(err, traffic.ErrMalformed) {
			t.Fatal(err)
		}
		var sum traffic.Accumulator[float64]
		for _, r := range l.increases(nil) {
			r.addTo(&sum, r.n)
			if len(sum.Buckets) > traffic.MaxWidth {
				t.Fatalf("got %d buckets; want at most %d", len(sum.Buckets), traffic.MaxWidth)
			}
		}
	})
}
