//go:build slow && !race

package otlp

import (
	"runtime"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// TestCostEstimate holds the estimate against what decoding really allocates: it
// may not promise much less.
func TestCostEstimate(t *testing.T) {
	unlimited := limits{elements: 1 << 30, attributes: 1 << 30, events: 1 << 30, depth: 12, cost: 1 << 40}
	check := func(t *testing.T, body []byte, root signal) {
		t.Helper()
		_, _, cost, err := decodeWithin(slices.Concat(unknownField, body), root, unlimited)
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		var keep any
		if root == metricsSignal {
			r := pmetricotlp.NewExportRequest()
			err = r.UnmarshalProto(body)
			keep = r
		} else {
			r := ptraceotlp.NewExportRequest()
			err = r.UnmarshalProto(body)
			keep = r
		}
		if err != nil {
			t.Fatal(err)
		}
		runtime.GC() // what stays is what a slice grown too large keeps, too
		runtime.ReadMemStats(&after)
		live := int64(after.HeapAlloc) - int64(before.HeapAlloc)
		t.Logf("body %d, cost %d, allocated %d, live %d", len(body), cost, after.TotalAlloc-before.TotalAlloc, live)
		if live > cost*5/4+(64<<10) {
			t.Errorf("%d bytes in use; estimated %d", live, cost)
		}
		runtime.KeepAlive(keep)
	}
	for _, b := range bombs {
		t.Run(b.name, func(t *testing.T) { check(t, nest(repeat(b.num, 50_000), b.path...), b.root) })
	}
	t.Run("buckets", func(t *testing.T) {
		check(t, nest(make([]byte, 1<<20), 2, 8, 1, 10, 2, 2, 1), metricsSignal)
	})
	t.Run("honest traces", func(t *testing.T) {
		body, _ := ptraceotlp.NewExportRequestFromTraces(sampleTraces(10_000)).MarshalProto()
		check(t, body, tracesSignal)
	})
	t.Run("honest metrics", func(t *testing.T) {
		body, _ := pmetricotlp.NewExportRequestFromMetrics(sampleMetrics()).MarshalProto()
		check(t, body, metricsSignal)
	})
}
