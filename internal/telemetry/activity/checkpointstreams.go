package activity

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// An Aggregator with counts of its own has no TSDB that knows the last point of each stream. After
// an upgrade it takes them from the checkpoint.

// oldSender has the streams of a sender by their hashes, and the time of each process's last export in Unix ms.
type oldSender struct {
	streams   map[uint64]increases.Point
	processes map[string]int64
}

// lastPoints returns when a resource has last exported to the older version, or 0, and the points that its own continue.
func (c *checkpoint) lastPoints(o binnacle.Origin, rm *wire.Resource) (at int64, points map[*wire.Point]rowstore.Inherited) {
	service := meaning.Text(rm.Attrs, "service.name")
	s, process := c.streams[meaning.SenderOf(o, rm.Names())], service+"\x00"+meaning.Text(rm.Attrs, binnacle.AttrProcess)
	at, points = s.processes[process], map[*wire.Point]rowstore.Inherited{}
	for i := 0; i < len(rm.Metrics) && at != 0; i++ {
		m := &rm.Metrics[i]
		for j := range m.Points {
			dp := &m.Points[j]
			if last, ok := s.find(process, m, dp); ok {
				points[dp] = inherited(last, m)
			} else if m.Type == wire.Sum && c.version < 4 { // It has followed no counters.
				points[dp] = rowstore.Inherited{Time: at, Number: dp.Value}
			}
		}
	}
	return at, points
}

func (s oldSender) find(process string, m *wire.Metric, dp *wire.Point) (increases.Point, bool) {
	var form byte
	if m.Type != wire.Histogram {
		form |= 1
	}
	if m.Temporality == wire.Delta {
		form |= 2
	}
	plain := mix(xxhash.Sum64(fmt.Appendf(nil, "%s\x00%s\x00%s\x00%c", process, m.Scope, m.Name, form)) + attributesHash(dp.Key))
	// The version of the scope and the start time were added where they told streams apart.
	for _, hash := range [...]uint64{mix(plain + xxhash.Sum64String(m.ScopeVersion)), plain} {
		for _, hash := range [...]uint64{mix(hash + dp.Start), hash} {
			if p, ok := s.streams[hash]; ok {
				return p, true
			}
		}
	}
	return increases.Point{}, false
}

// inherited returns p in the unit of m.
func inherited(p increases.Point, m *wire.Metric) rowstore.Inherited {
	if m.Type == wire.Sum {
		return rowstore.Inherited{Time: p.Time, Number: float64(p.Count)}
	}
	last := rowstore.Inherited{Time: p.Time, Number: float64(p.Sum) / 1e6}
	if m.Unit == "ms" {
		last.Number *= 1e3
		if p.Scale == scale {
			p.Offset += 10 << scale
		}
	}
	last.SetHistogram(&p.Value)
	return last
}

// attributesHash is the same for attributes in any order.
func attributesHash(attrs wire.PointAttrs) (h uint64) {
	buf := make([]byte, 0, 256)
	for a := range attrs.All() {
		v := a.Value
		buf = append(append(append(buf[:0], a.Key...), 0), byte(v.Type))
		switch v.Type {
		case wire.Str:
			buf = append(buf, v.View()...)
		case wire.Int:
			buf = binary.LittleEndian.AppendUint64(buf, uint64(v.Int()))
		case wire.Double:
			buf = binary.LittleEndian.AppendUint64(buf, math.Float64bits(v.Double()))
		case wire.Bool:
			if v.Int() != 0 {
				buf = append(buf, 1)
			}
		default:
			buf = append(buf, v.View()...)
		}
		h += mix(xxhash.Sum64(buf))
	}
	return h
}

// mix is the finalizer of splitmix64: sums of mixed hashes do not cancel.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
