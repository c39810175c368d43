package metrics

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

func TestPointsOnOneSeriesAreReported(t *testing.T) {
	s := openStore(t)
	for _, at := range []time.Time{now.Add(-time.Minute), now} { // new series, then cached ones
		md, ms := payloadOf("service.name", "quay")
		gauge(ms, "by_attribute", at, 1, "a.b", "x")
		gauge(ms, "by_attribute", at, 2, "a_b", "x")
		gauge(ms, "by.name", at.Add(-time.Second), 3)
		gauge(ms, "by.name", at, 4) // another time is no collision
		gauge(ms, "by_name", at.Add(-time.Second), 5)
		for count := range uint64(2) {
			m := ms.AppendEmpty()
			m.SetName("twice")
			m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			dp := m.Histogram().DataPoints().AppendEmpty()
			dp.SetTimestamp(stamp(at))
			dp.SetCount(count + 1)
		}
		var m wire.Metrics
		if err := m.Read(encode(md), wire.Limits{Elements: 1000, Attributes: 100, Depth: 10}); err != nil {
			t.Fatal(err)
		}
		rejected, message, err := s.WriteMetrics(t.Context(), stranger, &m)
		if rejected != 3 || !strings.Contains(message, "by_attribute") || !strings.Contains(message, "this request") || err != nil {
			t.Errorf("got %d rejected, %q, %v; want 3 and the reason", rejected, message, err)
		}
	}
	wantQuery(t, s, `sum(by_attribute) + sum(by_name) + sum(twice_count)`, now, `{} 6`)
}
