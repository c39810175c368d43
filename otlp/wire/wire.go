// Package wire reads OTLP metrics and spans in place, without allocating. A request
// becomes a flat, reusable list of points or spans, whose strings, attributes and
// buckets are views of the request's bytes. Attributes are not decoded: a sender
// encodes a series the same way each time, so the bytes identify it (Point.Key).
// BenchmarkRead compares it with pdata, and ADR 8 gives the reasons.
//
// One walk of the schema reads a request, enforces the limits and finds what needs
// repair. Decode then cuts any excess, has pdata re-encode split messages, groups or
// unknown fields, and reads the copy. Read refuses such requests instead. Fuzz tests
// compare the results with pdata's.
//
// Package otlp identifies the sender, and the stores interpret the data. This
// package imports neither, so both can use it.
package wire

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// Type is the type of a metric's points.
type Type uint8

// The types of points.
const (
	None Type = iota
	Gauge
	Sum
	Histogram
	Exponential
	Summary
)

// Temporality says what the values of a sum or histogram count from.
type Temporality uint8

// The temporalities of OTLP; any other number is Unspecified.
const (
	Unspecified Temporality = iota
	Delta
	Cumulative
)

// Metrics is one request of metrics. Its contents, including strings, are valid only
// until the next Read, and while the request's bytes are unchanged. Copy anything
// you keep. The zero value is ready. Concurrent reads are safe.
type Metrics struct {
	Resources []Resource

	// Reusable storage for the nested slices.
	attrs     []Attr
	metrics   []Metric
	points    []Point
	exemplars []Exemplar
	quantiles []Quantile
}

// Resource holds the metrics of one resource.
type Resource struct {
	// Attrs may be modified without affecting the request's bytes.
	Attrs   Attrs
	Metrics []Metric // of all scopes, in order
	// Shift is what MoveTimes has added to the times of the points.
	Shift time.Duration
	// Role and Group are what a manager has decided of the sender. They are not encoded, and Role is
	// empty until then.
	Role  string
	Group binnacle.Group
	// Qualified has the names that a manager uses in the place of the stated ones. They are not encoded.
	Qualified Names
	// Edited must be set by whoever changes the attributes of a point or an exemplar, so that they are encoded.
	Edited bool

	raw  []byte // of the ResourceMetrics message
	desc []byte // of the Resource message in it
	// filtered means that RemoveReserved has removed points.
	filtered bool
}

// Metric is one metric of one scope.
type Metric struct {
	Scope        string // the scope's name
	ScopeVersion string
	Name         string
	Description  string
	Unit         string
	Type         Type
	Temporality  Temporality
	Monotonic    bool
	Points       []Point
}

// Point is one data point of any type. Only the fields of its metric's type are
// set.
type Point struct {
	// Key is the encoded attributes, which identify the point within its metric.
	// Equal attributes in another order or encoding give another key.
	Key PointAttrs
	// Reserved says that a key begins with Binnacle's own prefix.
	Reserved bool
	// NoValue is the flag for no recorded value.
	NoValue bool

	Start, Time uint64 // Unix ns; 0 is unknown

	Value float64 // of numbers

	// Of histograms and summaries. Histograms need not have a sum: NoSum says that
	// there is none, and Sum is 0.
	Count uint64
	Sum   float64
	NoSum bool

	Counts Fixed64s // of explicit buckets
	Bounds Fixed64s // their upper bounds, as float64

	// Of exponential buckets.
	Scale         int32
	Zero          uint64
	ZeroThreshold float64
	Positive      Buckets
	Negative      Buckets

	Exemplars []Exemplar
	Quantiles []Quantile // of summaries
}

// Buckets is one side of an exponential histogram.
type Buckets struct {
	Offset int32
	Counts Varints
}

// Exemplar is one observation.
type Exemplar struct {
	Time     uint64 // Unix ns; 0 is unknown
	Value    float64
	HasValue bool
	TraceID  []byte // 16 bytes or none
	SpanID   []byte // 8 bytes or none
	Attrs    PointAttrs
}

// Quantile is one value of a summary.
type Quantile struct{ Quantile, Value float64 }

// Points returns how many points m has.
func (m *Metrics) Points() (n int) {
	for i := range m.Resources {
		n += m.Resources[i].Points()
	}
	return n
}

// Points returns how many points r has.
func (r *Resource) Points() (n int) {
	for i := range r.Metrics {
		n += len(r.Metrics[i].Points)
	}
	return n
}

// MoveTimes adds d to all times of r that are known. The request's bytes keep the sender's times, and so
// does AppendRequest.
func (r *Resource) MoveTimes(d time.Duration) {
	move := func(t *uint64) {
		if *t != 0 {
			*t = uint64(max(int64(*t)+int64(d), 1))
		}
	}
	r.Shift += d
	for i := range r.Metrics {
		for j := range r.Metrics[i].Points {
			p := &r.Metrics[i].Points[j]
			move(&p.Start)
			move(&p.Time)
			for k := range p.Exemplars {
				move(&p.Exemplars[k].Time)
			}
		}
	}
}

// RemoveResources takes out the resources that f returns true for.
func (m *Metrics) RemoveResources(f func(*Resource) bool) {
	kept := m.Resources[:0]
	for i := range m.Resources {
		if !f(&m.Resources[i]) {
			kept = append(kept, m.Resources[i])
		}
	}
	m.Resources = kept
}

// ReservedKey returns the first reserved key of r's points, or "".
func (r *Resource) ReservedKey() string {
	for i := range r.Metrics {
		for j := range r.Metrics[i].Points {
			if p := &r.Metrics[i].Points[j]; p.Reserved {
				for a := range p.Key.All() {
					if reserved(a.Key) {
						return a.Key
					}
				}
			}
		}
	}
	return ""
}

// RemoveReserved takes the points out that have reserved attributes and returns
// how many there were.
func (r *Resource) RemoveReserved() (removed int) {
	for i := range r.Metrics {
		m := &r.Metrics[i]
		kept := m.Points[:0]
		for j := range m.Points {
			if m.Points[j].Reserved {
				removed++
				continue
			}
			if len(kept) < j {
				kept = append(kept, m.Points[j])
			} else {
				kept = m.Points[:j+1]
			}
		}
		m.Points = kept
	}
	r.filtered = r.filtered || removed > 0
	return removed
}

// reset empties m and keeps its memory.
func (m *Metrics) reset() {
	*m = Metrics{
		Resources: m.Resources[:0],
		attrs:     m.attrs[:0],
		metrics:   m.metrics[:0],
		points:    m.points[:0],
		exemplars: m.exemplars[:0],
		quantiles: m.quantiles[:0],
	}
}

// Bytes returns the size of m's reusable storage.
func (m *Metrics) Bytes() int64 {
	return int64(cap(m.Resources))*resourceBytes + int64(cap(m.attrs))*attrBytes + int64(cap(m.metrics))*metricBytes +
		int64(cap(m.points))*pointBytes + int64(cap(m.exemplars))*exemplarBytes + int64(cap(m.quantiles))*quantileBytes
}
