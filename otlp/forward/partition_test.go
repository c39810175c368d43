package forward

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// seriesOfEachType returns n series of each type of metric, without a resource.
func seriesOfEachType(n int, value float64) pmetric.Metrics {
	md := pmetric.NewMetrics()
	all := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	named := func(name string) pmetric.Metric {
		m := all.AppendEmpty()
		m.SetName(name)
		return m
	}
	gauge := named("Gauge").SetEmptyGauge()
	explicit := named("Histogram").SetEmptyHistogram()
	explicit.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	exponential := named("ExponentialHistogram").SetEmptyExponentialHistogram()
	for i := range n {
		g := gauge.DataPoints().AppendEmpty()
		g.Attributes().PutInt("series", int64(i))
		g.SetDoubleValue(value)
		h := explicit.DataPoints().AppendEmpty()
		h.Attributes().PutInt("series", int64(i))
		h.ExplicitBounds().Append(value)
		e := exponential.DataPoints().AppendEmpty()
		e.Attributes().PutInt("series", int64(i))
		e.Negative().SetOffset(int32(value))
	}
	return md
}

func TestPartitionsDependOnlyOnTheSeries(t *testing.T) {
	first := partition(metricsSignal, marshal(t, seriesOfEachType(200, 1)))
	second := partition(metricsSignal, marshal(t, seriesOfEachType(200, 2)))
	if len(first) != seriesPartitions || len(second) != seriesPartitions {
		t.Fatalf("got %d and %d parts; want %d", len(first), len(second), seriesPartitions)
	}
	for i, p := range first {
		md, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(p.body)
		if err != nil {
			t.Fatal(err)
		}
		if md.DataPointCount() != int(p.items) || p.items != second[i].items || md.MetricCount() != 3 {
			t.Fatalf("part %d: got %d points of %d metrics, counted as %d; with other values it has %d", i, md.DataPointCount(), md.MetricCount(), p.items, second[i].items)
		}
		h := md.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(1)
		if h.Name() != "Histogram" || h.Histogram().AggregationTemporality() != pmetric.AggregationTemporalityCumulative {
			t.Errorf("part %d: the histogram has lost its name or its temporality", i)
		}
	}
}

func FuzzPartition(f *testing.F) {
	md := seriesOfEachType(3, 1)
	f.Add(marshal(f, md))
	md.ResourceMetrics().At(0).Resource().Attributes().PutStr("service.name", "a")
	f.Add(marshal(f, md))
	f.Fuzz(func(t *testing.T, request []byte) {
		total := 0
		for _, p := range partition(metricsSignal, request) {
			total += int(p.items)
			if n := countItems(metricsSignal, p.body); n != int(p.items) {
				t.Errorf("a part has %d points, and counts as %d", n, p.items)
			}
		}
		if want := countItems(metricsSignal, request); total != want {
			t.Errorf("the parts have %d points; want %d", total, want)
		}
	})
}
