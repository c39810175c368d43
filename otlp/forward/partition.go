package forward

import (
	"sync"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// seriesPartitions is the number of partitions of the series that have no resource. Neither it nor the hashes
// vary between runs: what is sent again after a crash is then divided as before, so an engine that
// refuses repeated samples refuses no new ones with them.
const seriesPartitions = maxInFlight

// A part is an uncompressed request with some of a record's items. Parts with equal keys form a partition,
// and must reach the engine in order. Different partitions share no series.
type part struct {
	record
	key uint64
}

// Field numbers of OTLP's messages.
//
// Source: opentelemetry-proto, which numbers the levels of all signals alike.
const (
	fieldResources  = 1 // of an export request
	fieldResource   = 1 // of ResourceMetrics
	fieldScopes     = 2 // of ResourceMetrics
	fieldItems      = 2 // of ScopeMetrics: the metrics, and likewise spans and log records
	fieldAttributes = 1 // of Resource
	fieldKey        = 1 // of KeyValue
	fieldName       = 1 // of Metric
	fieldPoints     = 1 // of Gauge, Sum and the other types
)

// attributesOfPoints returns the field that has the attributes of a data point, given the field of Metric
// that has the point. It returns 0 for a field without points.
func attributesOfPoints(ofMetric protowire.Number) protowire.Number {
	switch ofMetric {
	case 5, 7, 11: // gauge, sum, summary
		return 7
	case 9: // histogram
		return 9
	case 10: // exponential_histogram
		return 1
	}
	return 0
}

// partition divides an uncompressed request of metrics or logs.
//
// The resource of a sender stays whole, because engines derive series such as target_info from it. The
// manager's own translations have an empty resource, whoever sent them, and are divided by series.
func partition(s signal, request []byte) (parts []part) {
	d := dividers.Get().(*divider)
	defer dividers.Put(d)
	for f := range fieldsOf(request) {
		resource := valueOf(f.value, fieldResource)
		if len(resource) > 0 || s != metricsSignal {
			parts = append(parts, part{record{uint32(countItems(s, f.whole)), f.whole}, senderKey(resource)})
			continue
		}
		for i, piece := range d.divide(f.value, resourceLevel) {
			if piece.items > 0 {
				parts = append(parts, part{record{piece.items, appendField(nil, fieldResources, piece.body)}, uint64(i)})
			}
		}
	}
	return parts
}

// senderKey hashes the attributes of a resource by which every engine tells senders apart, in any order.
func senderKey(resource []byte) (key uint64) {
	for attribute := range valuesOf(resource, fieldAttributes) {
		switch string(valueOf(attribute, fieldKey)) {
		case "service.name", "service.instance.id":
			key += xxhash.Sum64(attribute)
		}
	}
	return key
}

// A level is the depth of a message within ResourceMetrics.
type level int

const (
	resourceLevel level = iota
	scopeLevel
	metricLevel
	dataLevel // Gauge, Sum or another type
	numLevels
)

// leadsToPoints reports whether a field of a message at this level is a data point, or holds some.
func (l level) leadsToPoints(n protowire.Number) bool {
	switch l {
	case resourceLevel:
		return n == fieldScopes
	case scopeLevel:
		return n == fieldItems
	case metricLevel:
		return attributesOfPoints(n) != 0
	}
	return n == fieldPoints
}

// A divider divides messages by series, without decoding their values.
type divider struct {
	pieces [numLevels][seriesPartitions]record
	// These describe the metric that is being divided.
	nameHash   uint64
	attributes protowire.Number
}

var dividers = sync.Pool{New: func() any { return new(divider) }}

// divide returns a copy of a message for each partition, with only the data points of that partition.
// The copies are valid until the next call for the same level.
func (d *divider) divide(message []byte, at level) []record {
	pieces := d.pieces[at][:]
	for i := range pieces {
		pieces[i] = record{body: pieces[i].body[:0]}
	}
	for f := range fieldsOf(message) {
		switch {
		case !at.leadsToPoints(f.number):
			for i := range pieces {
				pieces[i].body = append(pieces[i].body, f.whole...)
			}
		case at == dataLevel:
			piece := &pieces[d.partitionOf(f.value)]
			piece.items++
			piece.body = append(piece.body, f.whole...)
		default:
			if at == metricLevel {
				d.nameHash = xxhash.Sum64(valueOf(message, fieldName))
				d.attributes = attributesOfPoints(f.number)
			}
			for i, inner := range d.divide(f.value, at+1) {
				if inner.items > 0 {
					pieces[i].items += inner.items
					pieces[i].body = appendField(pieces[i].body, f.number, inner.body)
				}
			}
		}
	}
	return pieces
}

func (d *divider) partitionOf(point []byte) uint64 {
	hash := d.nameHash
	for attribute := range valuesOf(point, d.attributes) {
		hash += xxhash.Sum64(attribute)
	}
	return hash % seriesPartitions
}

// countItems returns the number of data points, spans or log records in an uncompressed request.
func countItems(s signal, request []byte) (n int) {
	for resource := range valuesOf(request, fieldResources) {
		for scope := range valuesOf(resource, fieldScopes) {
			for item := range valuesOf(scope, fieldItems) {
				if s == metricsSignal {
					n += countPoints(item)
				} else {
					n++
				}
			}
		}
	}
	return n
}

func countPoints(metric []byte) (n int) {
	for f := range fieldsOf(metric) {
		if metricLevel.leadsToPoints(f.number) {
			for range valuesOf(f.value, fieldPoints) {
				n++
			}
		}
	}
	return n
}
