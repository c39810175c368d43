package wire

import "google.golang.org/protobuf/encoding/protowire"

// withEditedPoints returns a ResourceMetrics message with the attributes of the points and exemplars that were read
// from it.
func withEditedPoints(resource []byte, metrics []Metric) []byte {
	const childrenField = 2 // scope_metrics, and metrics

	return appendWithChildren(make([]byte, 0, len(resource)), resource, childrenField, func(b, scope []byte) []byte {
		return appendWithChildren(b, scope, childrenField, func(b, metric []byte) []byte {
			return appendEditedMetric(b, metric, shift(&metrics))
		})
	})
}

func appendEditedMetric(b, raw []byte, m *Metric) []byte {
	const pointsField = 1

	if m.Type == None {
		return append(b, raw...)
	}
	points := m.Points
	return appendWithChildren(b, raw, dataFields[m.Type], func(b, data []byte) []byte {
		return appendWithChildren(b, data, pointsField, func(b, point []byte) []byte {
			return appendEditedPoint(b, point, m.Type, shift(&points))
		})
	})
}

// dataFields has the field of a Metric in which each type has its points.
var dataFields = [...]protowire.Number{Gauge: 5, Sum: 7, Histogram: 9, Exponential: 10, Summary: 11}

func appendEditedPoint(b, raw []byte, of Type, p *Point) []byte {
	const exemplarAttrsField = 7

	fields := fieldsOf[of]
	exemplars := p.Exemplars
	if len(exemplars) > 0 {
		raw = appendWithChildren(nil, raw, protowire.Number(fields.exemplars), func(b, exemplar []byte) []byte {
			return append(appendFieldsExcept(b, exemplar, exemplarAttrsField), shift(&exemplars).Attrs...)
		})
	}
	return append(appendFieldsExcept(b, raw, protowire.Number(fields.attrs)), p.Key...)
}
