package histsum

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// decoder decodes chunks in the format of chunkenc.HistogramChunk into rows. The
// TSDB's own iterator is several times slower (BenchmarkDecode), because it reads
// bit by bit and builds a histogram for each sample. A fuzz test compares the two.
//
// A damaged or unsupported chunk gives errUnsupported, and the engine reports it.
//
// The zero value is ready. Not safe for concurrent use.
type decoder struct {
	buf   []byte // of the chunk, with padding
	at    uint   // in bits
	limit uint   // bits of the chunk

	spans []histogram.Span
	// For each stored bucket: its difference from the previous bucket, and how much
	// that changed in the last sample.
	diff, change []int64
	moving       bool      // change may have more than zeros
	smallDeltas  []byte    // one sample's small delta-of-deltas; see readDeltas
	place        []int32   // each stored bucket's index in a row
	first        int32     // number of the row's first bucket
	width        int       // of a row
	bounds       []float64 // of custom buckets
	threshold    float64   // of the zero bucket

	// before is the previous chunk's last row, for detecting resets.
	before       []float64
	beforeFirst  int32
	beforeSchema int32
	beforeCount  float64
	beforeZero   float64
	hasBefore    bool
	scratch      []float64
}

// padding is how many bytes a read may reach past the end of a chunk.
const padding = 24

// sizes[n] is the number of value bits after a prefix of n ones.
var sizes = [9]uint8{0, 3, 6, 9, 12, 18, 25, 56, 64}

const peeked = 57

// peek returns at least peeked bits from d.at on, left-aligned.
func (d *decoder) peek(at uint) uint64 {
	return binary.BigEndian.Uint64(d.buf[at>>3:]) << (at & 7)
}

// readBits returns the next n bits, 1 to 64.
func (d *decoder) readBits(n uint) uint64 {
	if d.at > d.limit {
		return 0
	}
	x := d.peek(d.at) >> (64 - min(n, 32))
	if n > 32 {
		x = x<<(n-32) | d.peek(d.at+32)>>(96-n)
	}
	d.at += n
	return x
}

// uint reads what putVarbitUint writes.
func (d *decoder) uint() uint64 {
	if d.at > d.limit {
		return 0
	}
	ones := uint(bits.LeadingZeros64(^d.peek(d.at)))
	if ones == 0 {
		d.at++
		return 0
	}
	ones = min(ones, 8)
	d.at += min(ones+1, 8)
	return d.readBits(uint(sizes[ones]))
}

// int reads what putVarbitInt writes.
func (d *decoder) int() int64 {
	if d.at > d.limit {
		return 0
	}
	x := d.peek(d.at)
	if x>>63 == 0 {
		d.at++
		return 0
	}
	ones := uint(bits.LeadingZeros64(^x))
	if ones > 6 {
		ones = min(ones, 8)
		d.at += 8
		size := uint(sizes[ones])
		return signed(d.readBits(size), size)
	}
	size := uint(sizes[ones])
	d.at += ones + 1 + size
	return signed(x<<(ones+1)>>(64-size), size)
}

// signed sign-extends a value of size bits. In this encoding 1<<(size-1) is
// positive.
func signed(x uint64, size uint) int64 {
	if x > 1<<(size-1) {
		x -= 1 << size // subtracts 0 for size 64, where x is already right
	}
	return int64(x)
}

// layout reads the head of a chunk, up to the first sample, and returns the
// schema.
func (d *decoder) layout(chunk []byte) (schema int32, err error) {
	const header = 3
	if len(chunk) < header || chunkenc.CounterResetHeader(chunk[2]&chunkenc.CounterResetHeaderMask) == chunkenc.GaugeType {
		return 0, errUnsupported
	}
	d.buf = append(d.buf[:0], chunk[header:]...)
	d.buf = append(d.buf, make([]byte, padding)...)
	d.at, d.limit = 0, uint(len(chunk)-header)*8
	if d.threshold = d.zeroThreshold(); d.threshold != 0 && d.threshold != tinyThreshold {
		return 0, errUnsupported
	}
	s := d.int()
	custom := s == int64(histogram.CustomBucketsSchema)
	if !custom && (s < int64(histogram.ExponentialSchemaMin) || s > int64(histogram.ExponentialSchemaMax)) {
		return 0, errUnsupported
	}
	n := d.uint()
	if n > maxWidth {
		return 0, errUnsupported
	}
	d.spans, d.place, d.width, d.first = d.spans[:0], d.place[:0], 0, 0
	at := int64(0)
	for i := range n {
		length, offset := d.uint(), d.int()
		if d.at > d.limit || length > maxWidth || i > 0 && (offset < 0 || offset > maxWidth) || offset < math.MinInt32 || offset > math.MaxInt32 {
			return 0, errUnsupported
		}
		at += offset
		if i == 0 {
			d.first = int32(at)
		}
		if at+int64(length)-int64(d.first) > maxWidth || at+int64(length) > math.MaxInt32 {
			return 0, errUnsupported
		}
		for j := range int64(length) {
			d.place = append(d.place, int32(at+j)-d.first)
		}
		at += int64(length)
		d.width = int(at) - int(d.first)
	}
	if d.uint() != 0 || d.at > d.limit { // negative buckets
		return 0, errUnsupported
	}
	d.bounds = d.bounds[:0]
	if custom {
		if n = d.uint(); n > maxWidth || d.first < 0 || d.width+int(d.first) > int(n)+1 {
			return 0, errUnsupported
		}
		for range n {
			switch b := d.uint(); {
			case d.at > d.limit:
				return 0, errUnsupported
			case b == 0:
				d.bounds = append(d.bounds, math.Float64frombits(d.readBits(64)))
			default:
				d.bounds = append(d.bounds, float64(b-1)/1000)
			}
		}
	}
	d.diff, d.change = zeroed(d.diff, len(d.place)), zeroed(d.change, len(d.place))
	return int32(s), nil
}

// tinyThreshold is the zero threshold that the store gives to OTLP histograms. No real bucket is below it.
const tinyThreshold = 1e-128

// zeroThreshold reads the zero threshold. It returns NaN for one that is a power of two.
func (d *decoder) zeroThreshold() float64 {
	switch d.readBits(8) {
	case 0:
		return 0
	case 255:
		return math.Float64frombits(d.readBits(64))
	}
	return math.NaN()
}

// header is what a sample has before its buckets, with the state that the next one needs.
type header struct {
	t                             int64
	count, zero                   uint64
	sum                           uint64 // bits of a float64
	tDelta, countDelta, zeroDelta int64
	leading, trailing             uint8
}

func (h *header) stale() bool { return value.IsStaleNaN(math.Float64frombits(h.sum)) }

// readHeader advances h to the next sample.
func (d *decoder) readHeader(h *header, first bool) {
	if first {
		*h = header{t: d.int(), count: d.uint(), zero: d.uint(), sum: d.readBits(64)}
		return
	}
	h.tDelta += d.int()
	h.t += h.tDelta
	h.countDelta += d.int()
	h.count = uint64(int64(h.count) + h.countDelta)
	h.zeroDelta += d.int()
	h.zero = uint64(int64(h.zero) + h.zeroDelta)
	h.sum ^= d.xor(&h.leading, &h.trailing)
}

// need says what is wanted of a chunk's buckets.
type need uint8

const (
	needTotals  need = iota // nothing
	needResets              // those of the last sample, to compare the next chunk with
	needBuckets             // all
)

// read appends to r the samples from mint to maxt that are first, last, or next to the edge of a window. more is
// false if it met a sample after maxt.
func (d *decoder) read(chunk []byte, r *rows, mint, maxt int64, need need, cells int) (more bool, err error) {
	if len(chunk) < 2 {
		return false, errUnsupported
	}
	n := int(binary.BigEndian.Uint16(chunk))
	if n == 0 {
		return true, nil
	}
	schema, err := d.layout(chunk)
	if err != nil {
		return false, err
	}
	var h header
	d.readHeader(&h, true)
	last, before := -1, int64(0) // the newest row of this chunk, and the time of the sample before
	for i := range n {
		t, count, zero, sum, stale := h.t, h.count, h.zero, h.sum, h.stale()
		moved := d.readBuckets(i == 0, stale, need)
		if i+1 < n {
			d.readHeader(&h, false)
		}
		wanted := !stale && t >= mint && t <= maxt
		passed := wanted && last >= 0 && i+1 < n && !h.stale() && !r.grid.cuts(before, h.t)
		before = t
		var row []float64
		if wanted && !passed && need == needBuckets {
			if len(r.all) > cells {
				return false, errUnsupported
			}
			row = r.grow(d.width)
		}
		if moved {
			err = d.advance(row)
		} else if row != nil {
			err = d.row(row)
		}
		switch {
		case d.at > d.limit || err != nil:
			return false, errUnsupported
		case passed:
			r.pass(t)
			continue
		case t > maxt && !stale:
			return false, nil
		case stale:
			r.endAt(t)
			continue
		case !wanted:
			continue
		case last < 0 && len(r.t) > 0 && !r.fits(schema, d.threshold, d.bounds, r.mixed):
			return false, errUnsupported
		}
		if last = len(r.t); last == 0 {
			r.layout = layout{schema, d.threshold, append(r.bounds[:0], d.bounds...)}
		}
		reset := i == 0 && last > 0 && float64(count) < r.count[last-1] // a reset always starts a new chunk
		if i == 0 && d.hasBefore {
			d.scratch = zeroed(d.scratch, d.width)
			if err = d.row(d.scratch); err != nil {
				return false, err
			}
			reset = d.isReset(schema, float64(count), float64(zero), d.scratch)
		}
		r.append(t, float64(count), math.Float64frombits(sum), float64(zero), reset, schema, d.first)
	}
	if need == needTotals {
		d.hasBefore = false
		return true, nil
	}
	return true, d.saveLastRow(r, last)
}

// readBuckets reads the buckets of a sample, and reports whether advance must follow.
func (d *decoder) readBuckets(first, stale bool, need need) bool {
	switch n := uint(len(d.diff)); {
	case first && (need != needTotals || d.hasBefore):
		for j := range d.diff {
			d.diff[j] = d.int()
		}
		d.moving = false
	case stale && !first:
	case need == needTotals:
		d.skipNumbers(n)
	case !d.moving && d.zerosFollow(n):
		d.at += n
	default:
		d.readDeltas()
		return true
	}
	return false
}

// zerosFollow reports whether the next n bits are zero.
func (d *decoder) zerosFollow(n uint) bool {
	for at := d.at; at <= d.limit; at, n = at+peeked, n-peeked {
		if zeros := uint(bits.LeadingZeros64(d.peek(at))); zeros < peeked || n <= peeked {
			return zeros >= n
		}
	}
	return false
}

// skipNumbers passes over n numbers.
func (d *decoder) skipNumbers(n uint) {
	at := d.at
	for n > 0 && at <= d.limit {
		x := d.peek(at)
		zeros := min(uint(bits.LeadingZeros64(x)), peeked-32, n)
		at, n, x = at+zeros, n-zeros, x<<(zeros&63)
		if n == 0 {
			break
		}
		run := runs[x>>(64-runBits)]
		if k := uint(run >> 48 & 0xff); k > 0 && k <= n {
			at, n = at+uint(run>>56), n-k
		} else if ones := min(uint(bits.LeadingZeros64(^x)), 8); ones > 0 {
			at, n = at+min(ones+1, 8)+uint(sizes[ones]), n-1
		}
	}
	d.at = at
}

// runs decodes several small numbers in one lookup of the next runBits bits. An
// entry's low six bytes hold up to six numbers. The next byte is their count, and
// the top byte their length in bits. It is zero if no number fits.
var runs = func() (all [1 << runBits]uint64) {
	for i := range all {
		x, used, n := uint64(i)<<(64-runBits), uint(0), uint(0)
		for n < 6 {
			v, size := small(x)
			if used+size > runBits || size > runBits {
				break
			}
			all[i] |= uint64(uint8(v)) << (8 * n)
			x <<= size
			used += size
			n++
		}
		all[i] |= uint64(n)<<48 | uint64(used)<<56
	}
	return all
}()

const runBits = 11

// small decodes the number in the top bits of x and returns its length in bits. A
// length over 32 means that it is too long to decode here.
func small(x uint64) (int64, uint) {
	ones := uint(bits.LeadingZeros64(^x))
	if ones > 6 {
		return 0, 64
	}
	size := uint(sizes[ones])
	if ones == 0 {
		return 0, 1
	}
	return signed(x<<(ones+1)>>(64-size), size), ones + 1 + size
}

// readDeltas reads the buckets' delta-of-deltas for any sample but a chunk's first. Small
// ones go into d.smallDeltas, several at a time. It adds the others to d.change
// directly.
func (d *decoder) readDeltas() {
	change := d.change
	n := len(change)
	if cap(d.smallDeltas) < n+8 {
		d.smallDeltas = make([]byte, 2*n+8)
	}
	deltas := d.smallDeltas[:n+8] // a run may write past the last bucket
	buf, at := d.buf, d.at
	for j := 0; j < n && at <= d.limit; {
		x := binary.BigEndian.Uint64(buf[at>>3:]) << (at & 7)
		used := uint(0)
		for used <= 57-32 && j < n {
			run := runs[x>>(64-runBits)]
			if k := int(run >> 48 & 0xff); k > 0 && j+k <= n {
				binary.LittleEndian.PutUint64(deltas[j:j+8], run)
				size := uint(run >> 56)
				j += k
				x <<= size & 63
				used += size
				continue
			}
			v, size := small(x)
			if size > 32 {
				d.at = at + used
				v = d.int()
				at, used = d.at, 0
				deltas[j] = 0
				change[j] += v
				j++
				break
			}
			deltas[j] = 0
			change[j] += v
			j++
			x <<= size
			used += size
		}
		at += used
	}
	d.at = at
}

// advance applies the deltas from readDeltas, and writes the buckets to row unless
// it is empty.
func (d *decoder) advance(row []float64) error {
	diff := d.diff
	change, deltas := d.change[:len(diff)], d.smallDeltas[:len(diff)]
	if len(row) != len(diff) {
		var moving int64
		for j, delta := range deltas {
			c := change[j] + int64(int8(delta))
			change[j] = c
			diff[j] += c
			moving |= c
		}
		d.moving = moving != 0
		return d.row(row)
	}
	row, d.moving = row[:len(diff)], true
	var sum, all int64
	for j, delta := range deltas {
		c := change[j] + int64(int8(delta))
		change[j] = c
		c += diff[j]
		diff[j] = c
		sum += c
		all |= sum
		row[j] = float64(sum)
	}
	return checkCounts(all)
}

// checkCounts checks the bitwise OR of bucket counts. It fails if one is negative or too
// large for a float64.
func checkCounts(all int64) error {
	if uint64(all)>>53 != 0 {
		return errUnsupported
	}
	return nil
}

// xor reads the XOR of a sample's sum with the previous one.
func (d *decoder) xor(leading, trailing *uint8) uint64 {
	if d.readBits(1) == 0 {
		return 0
	}
	if d.readBits(1) == 1 {
		*leading = uint8(d.readBits(5))
		n := uint8(d.readBits(6))
		if n == 0 {
			n = 64
		}
		*trailing = 64 - *leading - n
	}
	n := 64 - *leading - *trailing
	if n == 0 {
		return 0
	}
	return d.readBits(uint(n)) << *trailing
}

// row writes the current buckets to row, which must be zeroed or empty.
func (d *decoder) row(row []float64) error {
	if len(row) == 0 {
		return nil
	}
	var sum, all int64
	for j, v := range d.diff {
		sum += v
		all |= sum
		row[d.place[j]] = float64(sum)
	}
	return checkCounts(all)
}

// saveLastRow saves the last row, to compare it with the next chunk's first.
func (d *decoder) saveLastRow(r *rows, last int) error {
	if last < 0 {
		return nil
	}
	d.before = zeroed(d.before, d.width)
	d.beforeFirst, d.beforeCount, d.beforeZero, d.hasBefore = d.first, r.count[last], r.zero[last], true
	d.beforeSchema = r.info[last].schema
	return d.row(d.before)
}

// isReset reports whether the counter was reset between d.before and row. It matches
// FloatHistogram.DetectReset.
func (d *decoder) isReset(schema int32, count, zero float64, row []float64) bool {
	if count < d.beforeCount || zero < d.beforeZero || schema > d.beforeSchema {
		return true
	}
	before, first := d.before, int(d.beforeFirst)
	if schema < d.beforeSchema {
		before, first = coarsen(nil, first, before, d.beforeSchema-schema)
	}
	shift := first - int(d.first)
	for i, n := range before {
		if j := i + shift; j < 0 || j >= len(row) {
			if n != 0 {
				return true
			}
		} else if row[j] < n {
			return true
		}
	}
	return false
}
