package manager

import (
	"math"
	"testing"
)

func TestMaxSamples(t *testing.T) {
	o := DefaultOptions()
	for _, tt := range []struct {
		memory int64
		want   int
	}{
		{math.MaxInt64, o.QueryMaxSamples},
		{16 << 30, o.QueryMaxSamples},
		{4 << 30, (4 << 30) / 3 / 16 / o.QueryConcurrency},
		{256 << 20, fewestSamples},
	} {
		if got := o.maxSamples(tt.memory); got != tt.want {
			t.Errorf("maxSamples with %d bytes: got %d; want %d", tt.memory, got, tt.want)
		}
	}
}

func TestMaxSeries(t *testing.T) {
	for _, tt := range []struct {
		flag   int
		memory int64
		want   int
	}{
		{defaultMaxSeries, math.MaxInt64, defaultMaxSeries},
		{defaultMaxSeries, 32 << 30, defaultMaxSeries},
		{defaultMaxSeries, 3 << 30, 1_048_576},
		{defaultMaxSeries, 64 << 20, 50_000},
		{1_500_000, 3 << 30, 1_500_000},
		{100, 3 << 30, 100},
	} {
		o := Options{MetricsMaxSeries: tt.flag, MetricsMaxSeriesPerNode: 50_000}
		if got := o.maxSeries(tt.memory); got != tt.want {
			t.Errorf("maxSeries with the flag at %d and %d bytes: got %d; want %d", tt.flag, tt.memory, got, tt.want)
		}
	}
}
