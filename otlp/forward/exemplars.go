package forward

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// withoutExemplars returns a compressed request of metrics without its exemplars, or nil if it has none.
func withoutExemplars(packed []byte) []byte {
	md, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(unpack(packed))
	if err != nil {
		return nil
	}
	removed := 0
	for _, resource := range md.ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				switch m.Type() {
				case pmetric.MetricTypeGauge:
					removed += removeExemplars(m.Gauge().DataPoints().All())
				case pmetric.MetricTypeSum:
					removed += removeExemplars(m.Sum().DataPoints().All())
				case pmetric.MetricTypeHistogram:
					removed += removeExemplars(m.Histogram().DataPoints().All())
				case pmetric.MetricTypeExponentialHistogram:
					removed += removeExemplars(m.ExponentialHistogram().DataPoints().All())
				}
			}
		}
	}
	if removed == 0 {
		return nil
	}
	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(md) // It never fails.
	return pack(body)
}

func removeExemplars[P interface{ Exemplars() pmetric.ExemplarSlice }](points iter.Seq2[int, P]) (removed int) {
	for _, p := range points {
		removed += p.Exemplars().Len()
		p.Exemplars().RemoveIf(func(pmetric.Exemplar) bool { return true })
	}
	return removed
}
