package remote

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// Writer sends the series of the embedded store to an engine.
//
// Forwarding OTLP as it came would not do for reading it back: each engine has its
// own rules for names and resource attributes, and most drop deltas. So the series
// go out already translated, with all labels as attributes of the point, and
// without a unit or a type that would earn the name a suffix.
type Writer struct {
	// Queue takes an ExportMetricsServiceRequest in protobuf, and may keep it.
	Queue func(points int, body []byte)
	// Classic sends exponential histograms as classic buckets.
	Classic bool
}

// Tap returns a tap for one write to the store.
func (w Writer) Tap() metrics.Tap { return w.batch() }

func (w Writer) batch() *batch {
	return &batch{queue: w.Queue, zeros: encoder{classic: w.Classic}, rest: encoder{classic: w.Classic}}
}

// batch collects the samples of one write. The zeros before new counters travel
// as a resource of their own. An engine may find them out of order, and must not
// refuse real samples along with them.
type batch struct {
	queue       func(int, []byte)
	zeros, rest encoder
	scratch     histogram.FloatHistogram
}

func (b *batch) Add(s metrics.Sample) {
	e := &b.rest
	if s.Zero {
		e = &b.zeros
	}
	if s.Histogram == nil {
		e.float(s.Labels, s.T, s.Value, s.Exemplars)
	} else {
		e.histogram(s.Labels, s.T, s.Histogram.ToFloat(&b.scratch), s.Exemplars)
	}
}

func (b *batch) Commit() {
	for _, r := range append(b.zeros.finish(), b.rest.finish()...) {
		b.queue(r.points, r.body)
	}
}
