package sparse

import (
	"math"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
)

// Filter makes the exports to one receiver sparse. The zero value is ready, and begins with
// a full export. It is not safe for concurrent use.
type Filter struct {
	metrics map[string]*exported
}

// exported is what the receiver has of one metric.
type exported struct {
	full, previous time.Time
	points         map[attribute.Distinct]version
}

// version changes whenever a cumulative point does.
type version struct {
	start int64
	value uint64
}

// Reset makes the next export full. Call it if an export may not have arrived.
func (f *Filter) Reset() { f.metrics = nil }

// Apply removes unchanged points from rm and adds the marks. It reports whether it removed
// any. The metrics of rm must have different names.
func (f *Filter) Apply(rm *metricdata.ResourceMetrics) (sparse bool) {
	var marks []metricdata.DataPoint[int64]
	next := make(map[string]*exported, len(f.metrics))
	for _, scope := range rm.ScopeMetrics {
		for i := range scope.Metrics {
			m := &scope.Metrics[i]
			e := f.metrics[m.Name]
			if e == nil {
				e = new(exported)
			}
			previous := e.previous
			if !e.filter(m) {
				continue
			}
			next[m.Name], sparse = e, sparse || e.full != e.previous
			marks = append(marks, metricdata.DataPoint[int64]{
				Attributes: attribute.NewSet(attribute.String(markKey, m.Name)),
				StartTime:  previous, Time: e.previous, Value: e.full.UnixMilli(),
			})
		}
	}
	f.metrics = next
	if len(marks) > 0 {
		rm.ScopeMetrics = append(rm.ScopeMetrics, metricdata.ScopeMetrics{
			Metrics: []metricdata.Metrics{{Name: MarkMetric, Data: metricdata.Gauge[int64]{DataPoints: marks}}},
		})
	}
	return sparse
}

// filter removes the unchanged points of m, and reports whether m needs a mark.
func (e *exported) filter(m *metricdata.Metrics) (marked bool) {
	switch data := m.Data.(type) {
	case metricdata.Sum[int64]:
		m.Data, marked = filterSum(e, data)
	case metricdata.Sum[float64]:
		m.Data, marked = filterSum(e, data)
	case metricdata.ExponentialHistogram[float64]:
		if data.Temporality == metricdata.CumulativeTemporality {
			data.DataPoints, marked = changed(e, data.DataPoints, func(p *metricdata.ExponentialHistogramDataPoint[float64]) point {
				return point{p.Attributes.Equivalent(), p.Time, version{p.StartTime.UnixNano(), p.Count}}
			})
			m.Data = data
		}
	}
	return marked
}

func filterSum[N int64 | float64](e *exported, sum metricdata.Sum[N]) (_ metricdata.Sum[N], marked bool) {
	if sum.IsMonotonic && sum.Temporality == metricdata.CumulativeTemporality {
		sum.DataPoints, marked = changed(e, sum.DataPoints, func(p *metricdata.DataPoint[N]) point {
			return point{p.Attributes.Equivalent(), p.Time, version{p.StartTime.UnixNano(), math.Float64bits(float64(p.Value))}}
		})
	}
	return sum, marked
}

// point is what the filter reads of a data point.
type point struct {
	id   attribute.Distinct
	time time.Time
	version
}

// changed returns the points to export, in the memory of all, and whether they need a mark.
func changed[P any](e *exported, all []P, read func(*P) point) (_ []P, marked bool) {
	if len(all) <= MinOmitted {
		return all, false
	}
	now := read(&all[0]).time
	known, same := 0, 0
	for i := range all {
		p := read(&all[i])
		if !p.time.Equal(now) || now.UnixMilli() <= e.previous.UnixMilli() {
			return all, false // the receiver could not tell when to repeat a point
		}
		if v, ok := e.points[p.id]; ok {
			known++
			if v == p.version {
				same++
			}
		}
	}
	// A point that is gone must not be repeated, so it takes a full export too.
	if same < MinOmitted || known < len(e.points) || now.UnixMilli()-e.full.UnixMilli() >= MaxAge.Milliseconds() {
		e.full, e.points = now, make(map[attribute.Distinct]version, len(all))
	}
	e.previous = now
	kept := 0
	for i := range all {
		p := read(&all[i])
		if v, ok := e.points[p.id]; !ok || v != p.version {
			e.points[p.id], all[kept] = p.version, all[i]
			kept++
		}
	}
	return all[:max(kept, 1)], true
}
