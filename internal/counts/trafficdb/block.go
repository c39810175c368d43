package trafficdb

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle"
)

// A block holds rows in columns. Each column is a uvarint length<<1 | compressed, and its bytes.
// A reader that needs no buckets leaves the last three alone.
const (
	colSlots = iota // time, process and revision of each slot, as differences
	colShape        // as a difference
	colSlot         // the number of the slot, as a difference within a shape
	colFlags
	colCount
	colSum
	colScale
	colLength // of the buckets
	colBuckets
	numColumns
)

const (
	// minCompressed is the length from which a column is worth zstd's tables.
	minCompressed = 64
	// maxColumn bounds what a column is decompressed to.
	maxColumn = 256 << 20
)

// The options are constant, so this cannot fail. It starts no goroutine.
var decompressor, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxColumn))

func newCompressor() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<17))
}

// An encoder makes blocks. Its zero value does not compress.
type encoder struct {
	zstd     *zstd.Encoder
	columns  [numColumns]output
	slots    []slot
	numbers  map[slot]int
	out, tmp output
}

// encode returns a block that is valid until the next call. It keeps the order of the rows, and is
// smallest if that is by shape and time.
func (e *encoder) encode(rows []row) []byte {
	c := &e.columns
	for i := range c {
		c[i] = c[i][:0]
	}
	e.encodeSlots(rows)
	var shape uint32
	var number, previous int
	for i := range rows {
		r := &rows[i]
		if e.slots[number] != r.slot {
			number = e.numbers[r.slot]
		}
		if r.shape != shape {
			previous = 0
		}
		c[colShape].int(int64(r.shape) - int64(shape))
		c[colSlot].int(int64(number - previous))
		c[colFlags].uint(uint64(r.flags))
		c[colCount].uint(r.count)
		c[colSum].uint(r.sum)
		c[colScale].int(int64(r.scale))
		c[colLength].uint(uint64(len(r.buckets)))
		c[colBuckets] = append(c[colBuckets], r.buckets...)
		shape, previous = r.shape, number
	}
	e.out = e.out[:0]
	for _, column := range c {
		var compressed uint64
		if e.zstd != nil && len(column) >= minCompressed && len(column) <= maxColumn {
			if e.tmp = e.zstd.EncodeAll(column, e.tmp[:0]); len(e.tmp) < len(column)*7/8 {
				column, compressed = e.tmp, 1
			}
		}
		e.out.uint(uint64(len(column))<<1 | compressed)
		e.out = append(e.out, column...)
	}
	return e.out
}

func compareSlots(a, b slot) int {
	if a.at != b.at {
		return cmp.Compare(a.at, b.at)
	}
	return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.revision, b.revision))
}

func (e *encoder) encodeSlots(rows []row) {
	if e.numbers == nil {
		e.numbers = map[slot]int{}
	}
	clear(e.numbers)
	for i := range rows {
		if i == 0 || rows[i].slot != rows[i-1].slot {
			e.numbers[rows[i].slot] = 0
		}
	}
	e.slots = slices.AppendSeq(e.slots[:0], maps.Keys(e.numbers))
	slices.SortFunc(e.slots, compareSlots)
	var last slot
	for i, s := range e.slots {
		out := &e.columns[colSlots]
		out.int(s.at - last.at)
		out.int(int64(s.process) - int64(last.process))
		out.int(int64(s.revision - last.revision))
		e.numbers[s], last = i, s
	}
}

// A decoder reads blocks. Its zero value is ready.
type decoder struct {
	columns [numColumns][]byte
	slots   []slot
	row     row
}

// decode calls visit with each row, which is valid only during the call.
func (d *decoder) decode(block []byte, buckets bool, visit func(*row)) error {
	var c [numColumns]input
	in := input{b: block}
	for i := 0; i < colScale || buckets && i < numColumns; i++ {
		head := in.uint()
		c[i].b = in.next(head >> 1)
		if head&1 != 0 {
			var err error
			if d.columns[i], err = decompressor.DecodeAll(c[i].b, d.columns[i][:0]); err != nil {
				return fmt.Errorf("%w: %w", errMalformed, err)
			}
			c[i].b = d.columns[i]
		}
	}
	d.slots = d.slots[:0]
	for s := (slot{}); c[colSlots].more(); {
		s.at += c[colSlots].int()
		s.process += uint32(c[colSlots].int())
		s.revision += binnacle.Revision(c[colSlots].int())
		d.slots = append(d.slots, s)
	}
	d.row = row{}
	var shape uint32
	for r, number := &d.row, uint64(0); c[colShape].more(); {
		if step := c[colShape].int(); step != 0 {
			shape, number = shape+uint32(step), 0
		}
		if number += uint64(c[colSlot].int()); number >= uint64(len(d.slots)) {
			return errMalformed
		}
		r.shape, r.slot, r.flags = shape, d.slots[number], flags(c[colFlags].uint())
		r.count, r.sum = c[colCount].uint(), c[colSum].uint()
		if buckets {
			r.scale, r.buckets = c[colScale].scale(), c[colBuckets].next(c[colLength].uint())
		}
		visit(r)
	}
	for i := range c {
		in.bad = in.bad || c[i].bad
	}
	return in.err()
}
