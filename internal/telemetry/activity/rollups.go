package activity

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
)

// Rollups is what the aggregator asks of a remote engine. One that several managers write in turns says so
// with a method IsShared() bool. All series begin at zero with each start of a manager.
type Rollups interface {
	// Append stores samples, each series' oldest first, all or none. A single
	// sample that the store will never take is left out, which is no error.
	// The store may keep samples.
	Append(samples []RollupSample) error
}

// RollupSample is one sample of a roll-up series.
type RollupSample struct {
	Series *RollupSeries
	// T is in Unix milliseconds.
	T int64
	// Histogram is the cumulative value; nil marks the series as stale. The
	// store owns it afterwards.
	Histogram *histogram.Histogram
}

// Count returns the value of a counter's sample, which may be a stale marker.
func (s RollupSample) Count() float64 {
	if s.Histogram == nil {
		return math.Float64frombits(value.StaleNaN)
	}
	return float64(s.Histogram.Count)
}

// RollupSeries names one roll-up series. The store may keep its own handle in
// Handle, which nobody else touches.
type RollupSeries struct {
	Labels labels.Labels
	// Counter says that the series is stored as a number, which is the count of its samples.
	Counter bool
	Handle  any
}
