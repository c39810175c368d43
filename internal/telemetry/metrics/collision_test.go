package metrics

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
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
		refused(t, s, stranger, md, 3, "another point of this request")
	}
	wantQuery(t, s, `sum(by_attribute) + sum(by_name) + sum(twice_count)`, now, `{} 6`)
}

func TestValuesThatAreEqualOnceTruncatedAreReported(t *testing.T) {
	md, ms := payloadOf("service.name", "quay")
	for _, end := range []string{"a", "b"} {
		gauge(ms, "by_url", now, 1, "url", strings.Repeat("x", maxValueBytes)+end)
	}
	refused(t, openStore(t), stranger, md, 1, "values that differ only after 2048 bytes")
}
