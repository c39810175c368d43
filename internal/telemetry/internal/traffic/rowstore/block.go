package rowstore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A block holds rows in columns. Each column is a uvarint length<<1 | compressed, and its bytes.
// A reader that needs no buckets leaves the last three alone.
const (
	colSlots   = iota // time, process and revision of each slot, as differences
	colAttrSet        // as a difference
	colSlot           // the number of the slot, as a difference within an attribute set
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
	// maxCompressedEighths leaves a column as it is unless zstd saves an eighth, because readers pay for it.
	maxCompressedEighths = 7
	// maxColumn bounds what a column is decompressed to.
	maxColumn = 256 << 20
)

// The options are constant, so this cannot fail. It starts no goroutine.
var decompressor, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxColumn))

func newCompressor() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<17))
}

// A blockEncoder makes blocks. Its zero value does not compress.
type blockEncoder struct {
	zstd     *zstd.Encoder
	columns  [numColumns]traffic.Encoder
	slots    []Slot
	numbers  map[Slot]int
	out, tmp traffic.Encoder
}

// encode returns a block that is valid until the next call. It keeps the order of the rows, and is
// smallest if that is by attribute set and time.
func (e *blockEncoder) encode(rows []Row) []byte {
	c := &e.columns
	for i := range c {
		c[i] = c[i][:0]
	}
	e.encodeSlots(rows)
	var attrSet uint32
	var number, previous int
	for i := range rows {
		r := &rows[i]
		if e.slots[number] != r.Slot {
			number = e.numbers[r.Slot]
		}
		if r.attrSet != attrSet {
			previous = 0
		}
		c[colAttrSet].Int(int64(r.attrSet) - int64(attrSet))
		c[colSlot].Int(int64(number - previous))
		c[colFlags].Uint(uint64(r.flags))
		c[colCount].Uint(r.Count)
		c[colSum].Uint(r.Sum)
		c[colScale].Int(int64(r.Scale))
		c[colLength].Uint(uint64(len(r.Buckets)))
		c[colBuckets] = append(c[colBuckets], r.Buckets...)
		attrSet, previous = r.attrSet, number
	}
	e.out = e.out[:0]
	for _, column := range c {
		var compressed uint64
		if e.zstd != nil && len(column) >= minCompressed && len(column) <= maxColumn {
			e.tmp = e.zstd.EncodeAll(column, e.tmp[:0])
			if len(e.tmp) < len(column)*maxCompressedEighths/8 {
				column, compressed = e.tmp, 1
			}
		}
		e.out.Uint(uint64(len(column))<<1 | compressed)
		e.out = append(e.out, column...)
	}
	return e.out
}

func compareSlots(a, b Slot) int {
	if a.At != b.At {
		return cmp.Compare(a.At, b.At)
	}
	return cmp.Or(cmp.Compare(a.process, b.process), cmp.Compare(a.revision, b.revision))
}

func (e *blockEncoder) encodeSlots(rows []Row) {
	if e.numbers == nil {
		e.numbers = map[Slot]int{}
	}
	clear(e.numbers)
	for i := range rows {
		if i == 0 || rows[i].Slot != rows[i-1].Slot {
			e.numbers[rows[i].Slot] = 0
		}
	}
	e.slots = slices.AppendSeq(e.slots[:0], maps.Keys(e.numbers))
	slices.SortFunc(e.slots, compareSlots)
	var last Slot
	for i, s := range e.slots {
		out := &e.columns[colSlots]
		out.Int(s.At - last.At)
		out.Int(int64(s.process) - int64(last.process))
		out.Int(int64(s.revision - last.revision))
		e.numbers[s], last = i, s
	}
}

// A blockDecoder reads blocks. Its zero value is ready.
type blockDecoder struct {
	columns [numColumns][]byte
	slots   []Slot
	row     Row
}

// decode calls visit with each row, which is valid only during the call.
func (d *blockDecoder) decode(block []byte, buckets bool, visit func(*Row)) error {
	var c [numColumns]traffic.Decoder
	in := traffic.NewDecoder(block)
	needed := colScale
	if buckets {
		needed = numColumns
	}
	for i := range needed {
		head := in.Uint()
		column := in.Next(head >> 1)
		if compressed := head&1 != 0; compressed {
			var err error
			if column, err = decompressor.DecodeAll(column, d.columns[i][:0]); err != nil {
				return fmt.Errorf("%w: %w", traffic.ErrMalformed, err)
			}
			d.columns[i] = column
		}
		c[i] = traffic.NewDecoder(column)
	}
	d.slots = d.slots[:0]
	for s := (Slot{}); c[colSlots].More(); {
		s.At += c[colSlots].Int()
		s.process += uint32(c[colSlots].Int())
		s.revision += binnacle.Revision(c[colSlots].Int())
		d.slots = append(d.slots, s)
	}
	d.row = Row{}
	var attrSet uint32
	for r, number := &d.row, uint64(0); c[colAttrSet].More(); {
		if step := c[colAttrSet].Int(); step != 0 {
			attrSet, number = attrSet+uint32(step), 0
		}
		if number += uint64(c[colSlot].Int()); number >= uint64(len(d.slots)) {
			return traffic.ErrMalformed
		}
		r.attrSet = attrSet
		r.Slot = d.slots[number]
		r.flags = flags(c[colFlags].Uint())
		r.Count = c[colCount].Uint()
		r.Sum = c[colSum].Uint()
		if buckets {
			r.Scale = c[colScale].Scale()
			r.Buckets = c[colBuckets].Next(c[colLength].Uint())
		}
		visit(r)
	}
	for i := range c {
		if err := c[i].Err(); err != nil {
			return err
		}
	}
	return in.Err()
}
