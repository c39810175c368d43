// Package sparse defines sparse exports, in which a worker leaves out the cumulative
// points that have not changed (ADR 19).
//
// A full export of a metric has all its points. A sparse one has those that changed since
// the metric's previous export, and at least one. A gauge at the end of the resource says
// which metrics are treated so: it has one Mark for each.
//
// The worker applies a Filter, the agent's relay passes on the manager's offer, and the
// manager's stores read the marks.
package sparse

import (
	"time"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	// MediaType is the Content-Type of a request with a sparse metric. It is OTLP in
	// protobuf. A manager that would misread it does not know the type, and refuses it.
	MediaType = "application/vnd.binnacle.sparse-otlp+protobuf"
	// HeaderOffer is set in the response to an export if the next may be sparse. When its
	// value changes, the receiver may have missed something, and the next export is full.
	HeaderOffer = "Binnacle-Sparse"

	// MaxAge bounds the time from a full export to a sparse one. It is below PromQL's
	// look-back of five minutes, so a reader of the stored samples alone finds every series.
	MaxAge = 4 * time.Minute
	// MinOmitted is how many unchanged points make a sparse export worth its mark.
	MinOmitted = 8

	// MarkMetric is the name of the gauge that holds the marks.
	MarkMetric = "binnacle.export.full"
	markKey    = "metric"
)

// Mark describes one export of one metric. Its times are Unix milliseconds.
type Mark struct {
	Time     int64 // of this export
	Previous int64 // of the export before, or 0
	Full     int64 // of the last full export, which may be this one
}

// Sparse reports whether the export may lack unchanged points.
func (m Mark) Sparse() bool { return m.Full < m.Time }

// Of returns the mark of the named metric of rm. Without a valid one, the metric is
// an ordinary one with all its points.
func Of(rm *wire.Resource, metric string) (m Mark, ok bool) {
	n := len(rm.Metrics)
	if n == 0 || rm.Metrics[n-1].Name != MarkMetric {
		return m, false
	}
	for i := range rm.Metrics[n-1].Points {
		dp := &rm.Metrics[n-1].Points[i]
		for a := range dp.Key.All() {
			if a.Key == markKey && a.Value.View() == metric {
				m = Mark{Time: int64(dp.Time / 1e6), Previous: int64(dp.Start / 1e6), Full: int64(dp.Value)}
				return m, m.Full <= m.Time && m.Full > m.Time-MaxAge.Milliseconds()
			}
		}
	}
	return m, false
}
