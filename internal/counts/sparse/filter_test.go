package sparse

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

func TestFilter(t *testing.T) {
	var f Filter
	start := time.UnixMilli(1_700_000_000_000)
	values := slices.Repeat([]int64{1}, 20)
	// check exports the values at a second, and expects so many points and the second of the last full export.
	check := func(why string, second, points, full int) {
		t.Helper()
		at := func(s int) time.Time { return start.Add(time.Duration(s) * time.Second) }
		sum := metricdata.Sum[int64]{IsMonotonic: true, Temporality: metricdata.CumulativeTemporality}
		for i, v := range values {
			sum.DataPoints = append(sum.DataPoints, metricdata.DataPoint[int64]{
				Attributes: attribute.NewSet(attribute.Int("i", i)), StartTime: start, Time: at(second), Value: v})
		}
		level := metricdata.Gauge[int64]{DataPoints: slices.Clone(sum.DataPoints)}
		rm := metricdata.ResourceMetrics{ScopeMetrics: []metricdata.ScopeMetrics{{Metrics: []metricdata.Metrics{{Name: "calls", Data: sum}, {Name: "level", Data: level}}}}}
		sparse := f.Apply(&rm)
		kept := rm.ScopeMetrics[0].Metrics
		if got := len(kept[0].Data.(metricdata.Sum[int64]).DataPoints); got != points || sparse != (points < len(values)) {
			t.Fatalf("%s: %d points, sparse: %t; want %d", why, got, sparse, points)
		}
		if got := len(kept[1].Data.(metricdata.Gauge[int64]).DataPoints); got != len(values) {
			t.Fatalf("%s: the gauge has %d points; want all", why, got)
		}
		var got, want int64
		if len(rm.ScopeMetrics) > 1 {
			got = rm.ScopeMetrics[1].Metrics[0].Data.(metricdata.Gauge[int64]).DataPoints[0].Value
		}
		if full > 0 {
			want = at(full).UnixMilli()
		}
		if got != want {
			t.Fatalf("%s: the last full export is marked as %d; want %d", why, got, want)
		}
	}
	check("the first export", 10, 20, 10)
	check("nothing changed", 20, 1, 10)
	values[3]++
	values = append(values, 1)
	check("one changed and one is new", 30, 2, 10)
	check("the full export is still young", 249, 1, 10)
	check("the full export is too old", 250, 21, 250)
	values = values[:20]
	check("a point is gone", 260, 20, 260)
	for i := range values[MinOmitted-1:] {
		values[i]++
	}
	check("nearly all changed", 270, 20, 270)
	check("the clock stands", 270, 20, 0)
	check("after an export without a mark", 280, 20, 280)
	f.Reset()
	check("after a loss", 290, 20, 290)
}
