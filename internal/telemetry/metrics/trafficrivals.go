package metrics

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A rivalry is between two metrics that have the same requests, so that only one may count. Its zero value
// stands for a metric without a rival.
type rivalry struct {
	// rival is the name of the other metric, and isSecond says that the rival is the better one.
	rival    string
	isSecond bool
}

// conventions has the old and new names of the HTTP conventions. During a migration, a sender has both.
//
// Source: OpenTelemetry, "HTTP semantic convention stability migration", on http/dup.
var conventions = map[string]rivalry{
	binnacle.MetricServerDuration:        {rival: binnacle.MetricKrakendServerDuration},
	binnacle.MetricKrakendServerDuration: {rival: binnacle.MetricServerDuration, isSecond: true},
	binnacle.MetricClientDuration:        {rival: binnacle.MetricKrakendClientDuration},
	binnacle.MetricKrakendClientDuration: {rival: binnacle.MetricClientDuration, isSecond: true},
}

// rivalryIn returns the rivalry of a histogram of a product.
func rivalryIn(d *dialect.Dialect, h *dialect.Histogram) rivalry {
	if h.Unless != "" {
		return rivalry{rival: h.Unless, isSecond: true}
	}
	for i := range d.Histograms {
		if other := &d.Histograms[i]; other.Unless == h.Name && other.Counts == h.Counts {
			return rivalry{rival: other.Name}
		}
	}
	return rivalry{}
}

// yields reports whether the rival counts a signal in place of fam.
//
// A Collector can split an export, so one request need not have both metrics. Therefore the metric that
// has counted first goes on counting for as long as its process runs.
func (r rivalry) yields(to *rowstore.Writer, fam *family, signal tally.Signal, rm *wire.Resource) bool {
	if r.rival == "" || to.Managed {
		return false
	}
	rivalIsHere := false
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		if m.Name != r.rival || len(m.Points) == 0 {
			continue
		}
		if m.Scope != fam.key.scope { // Another library measures other requests.
			return false
		}
		rivalIsHere = true
	}
	name := fam.name
	if to.Service {
		name = rowstore.OfServices(name)
	}
	hasCounted, rivalHasCounted := to.CountedBy(name, signal)
	if r.isSecond {
		return rivalHasCounted || (rivalIsHere && !hasCounted)
	}
	return rivalHasCounted && !hasCounted
}
