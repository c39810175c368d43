package histsum

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// rows are the samples of one series, decoded.
type rows struct {
	t                []int64
	count, sum, zero []float64
	// reset marks the rows that follow a counter reset.
	reset  []bool
	lo     []int32 // number of the first bucket
	off    []int   // where the row's buckets begin in all; one more at the end
	all    []float64
	info   []rowInfo
	layout // of the first row

	// These are set before read. mixed allows rows of different schemas.
	marks []Mark
	mixed bool

	grid    grid
	tail    tail
	spare   []float64
	floats  chunkenc.Iterator
	decoder decoder
}

// layout is what histograms must share to be added bucket by bucket.
type layout struct {
	schema    int32
	threshold float64
	bounds    []float64 // of custom buckets
}

// fits reports whether other histograms have the layout. mixed allows another exponential schema.
func (l *layout) fits(schema int32, threshold float64, bounds []float64, mixed bool) bool {
	return (schema == l.schema || mixed && compatible(schema, l.schema)) && threshold == l.threshold && slices.Equal(bounds, l.bounds)
}

func (r *rows) empty() {
	r.off = append(r.off[:0], 0)
	r.truncate(0)
	r.layout, r.tail, r.decoder.hasBefore = layout{bounds: r.bounds[:0]}, tail{t: neverRepeated}, false
}

func (r *rows) truncate(n int) {
	r.t, r.count, r.sum, r.zero, r.reset = r.t[:n], r.count[:n], r.sum[:n], r.zero[:n], r.reset[:n]
	r.lo, r.info, r.off, r.all = r.lo[:n], r.info[:n], r.off[:n+1], r.all[:r.off[n]]
}

// append adds a row. Its buckets, from number lo on, are those that grow has returned.
func (r *rows) append(t int64, count, sum, zero float64, reset bool, schema, lo int32) {
	r.pass(t)
	r.tail.row = true
	info := rowInfo{schema: schema, from: int32(r.tail.mark), to: int32(r.tail.mark), index: r.tail.index - 1, stale: notStale}
	r.t, r.count, r.sum, r.zero, r.reset = append(r.t, t), append(r.count, count), append(r.sum, sum), append(r.zero, zero), append(r.reset, reset)
	r.lo, r.off, r.info = append(r.lo, lo), append(r.off, len(r.all)), append(r.info, info)
}

// grow appends n zeroed buckets and returns them.
func (r *rows) grow(n int) []float64 {
	from := len(r.all)
	r.all = slices.Grow(r.all, n)[:from+n]
	clear(r.all[from:])
	return r.all[from:]
}

// read decodes what the windows of g up to maxt need of a series' samples from mint on. cells
// limits the total number of buckets.
func (r *rows) read(pieces []piece, p part, g grid, mint, maxt int64, cells int) (err error) {
	r.empty()
	r.grid = g
	kept := 0
	continues := func(i int) bool { return i < len(pieces) && pieces[i].continues() }
	for i, more := 0, true; i < len(pieces) && more && err == nil; i++ {
		need := needBuckets
		switch {
		case p.needsBuckets():
		case i+1 == len(pieces) || continues(i) && continues(i+1):
			need = needTotals
		default:
			need = needResets
		}
		switch c := pieces[i]; {
		case c.max < mint || c.min > maxt:
		case p.function == sumOfCounters:
			more, err = r.readFloats(c, mint, maxt)
		case c.it != nil:
			more, err = r.iterate(c.it, mint, maxt, need, cells)
		// The next chunk has a value, because one that begins with a stale marker is not continued.
		case len(r.t) > 0 && continues(i) && continues(i+1) && continues(i+2) && !r.grid.cuts(pieces[i-1].max, pieces[i+1].min) && !r.marksBeginIn(c):
			r.passChunk(c)
		default:
			more, err = r.decoder.read(c.chunk, r, mint, maxt, need, cells)
		}
		if err == nil && more && i+1 < len(pieces) && len(r.t) > 2*kept+thinFrom {
			r.thin()
			kept = len(r.t)
		}
	}
	r.repeatUntil(notStale)
	return err
}

// thinFrom is the number of rows from which thinning them pays.
const thinFrom = 500

// readFloats appends the samples of a counter as counts.
func (r *rows) readFloats(p piece, mint, maxt int64) (more bool, err error) {
	it := p.it
	if it == nil {
		chunk, err := chunkenc.FromData(chunkenc.EncXOR, p.chunk)
		if err != nil {
			return false, err
		}
		r.floats = chunk.Iterator(r.floats)
		it = r.floats
	}
	// A sample is held back until the next shows whether it needs a row.
	var held struct {
		t  int64
		v  float64
		ok bool
	}
	flush := func() {
		if held.ok {
			r.append(held.t, held.v, 0, 0, false, 0, 0)
		}
		held.ok = false
	}
	defer flush()
	for before := int64(0); it.Next() == chunkenc.ValFloat; {
		t, v := it.At()
		switch {
		case t > maxt:
			return false, nil
		case value.IsStaleNaN(v):
			flush()
			r.endAt(t)
		case math.IsNaN(v) || math.IsInf(v, 0):
			return false, errUnsupported
		case t < mint:
		case held.ok && v >= held.v && !r.grid.cuts(before, t):
			r.pass(held.t)
			before, held.t, held.v = held.t, t, v
		default:
			flush()
			if n := len(r.t) - 1; n < 0 || v < r.count[n] {
				r.append(t, v, 0, 0, n >= 0, 0, 0)
			} else {
				before, held.t, held.v, held.ok = r.t[n], t, v, true
			}
		}
	}
	return true, it.Err()
}

// iterate reads a chunk that has uncommitted samples, by re-encoding the visible
// ones.
func (r *rows) iterate(it chunkenc.Iterator, mint, maxt int64, need need, cells int) (more bool, err error) {
	chunk := chunkenc.NewHistogramChunk()
	app, err := chunk.Appender()
	if err != nil {
		return false, err
	}
	for it.Next() == chunkenc.ValHistogram {
		t, h := it.AtHistogram(nil)
		next, _, _, err := app.AppendHistogram(nil, 0, t, h, true)
		if err != nil || next != nil {
			return false, errUnsupported
		}
	}
	if err := it.Err(); err != nil {
		return false, err
	}
	return r.decoder.read(chunk.Bytes(), r, mint, maxt, need, cells)
}

// maxWidth bounds the buckets of a histogram between the first and the last.
const maxWidth = 1 << 12

// row returns the buckets of row i and the number of the first.
func (r *rows) row(i int) (lo int, buckets []float64) {
	return int(r.lo[i]), r.all[r.off[i]:r.off[i+1]]
}
