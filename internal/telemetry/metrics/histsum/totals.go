package histsum

import (
	"encoding/binary"
	"math"
	"reflect"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Total is a histogram sample without its buckets. Both numbers of a stale marker are stale.
type Total struct {
	T          int64 // Unix ms
	Count, Sum float64
}

func totalOf(t int64, count, sum float64) Total {
	if value.IsStaleNaN(sum) {
		count = sum
	}
	return Total{t, count, sum}
}

// TotalReader reads the totals of chunks. The zero value is ready to use. It is not safe for
// concurrent use.
type TotalReader struct {
	decoder decoder
	it      chunkenc.Iterator
	h       histogram.FloatHistogram
}

// Append appends the totals of c's histograms up to maxt. c must come from a chunk querier.
func (r *TotalReader) Append(to []Total, c chunkenc.Chunk, maxt int64) ([]Total, error) {
	r.it = c.Iterator(r.it)
	if reflect.TypeOf(r.it) == complete {
		if all, ok := r.decoder.totals(to, c.Bytes(), maxt); ok {
			return all, nil
		}
	}
	for vt := r.it.Next(); vt != chunkenc.ValNone && r.it.AtT() <= maxt; vt = r.it.Next() {
		if vt != chunkenc.ValFloat {
			t, h := r.it.AtFloatHistogram(&r.h)
			to = append(to, totalOf(t, h.Count, h.Sum))
		}
	}
	return to, r.it.Err()
}

// totals appends a chunk's totals up to maxt. It returns false for a damaged or unsupported chunk.
func (d *decoder) totals(to []Total, chunk []byte, maxt int64) ([]Total, bool) {
	if _, err := d.layout(chunk); err != nil {
		return nil, false
	}
	var h header
	for i := range binary.BigEndian.Uint16(chunk) {
		d.readHeader(&h, i == 0)
		switch {
		case h.t > maxt:
			return to, d.at <= d.limit
		case i == 0:
			for range d.diff {
				d.int()
			}
		case !h.stale():
			d.readDeltas()
		}
		if d.at > d.limit {
			return nil, false
		}
		to = append(to, totalOf(h.t, float64(h.count), math.Float64frombits(h.sum)))
	}
	return to, true
}
