package block

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klauspost/compress/zstd"
	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

var errBadBlock = errors.New("block is malformed")

// maxPacked limits the inflated size of a block's columns. The store closes blocks
// much earlier, but one large request can overshoot its limit.
const maxPacked = 256 << 20

// zstdDecoder is safe for concurrent use by DecodeAll.
var zstdDecoder = must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(4), zstd.WithDecoderMaxMemory(maxPacked)))

// Stored is a block that was read from disk and is still compressed. Each read
// inflates only the columns it needs. It is immutable and safe for concurrent use.
type Stored struct {
	spans, traces, strings int
	ids                    []byte
	frames                 []frame
	types                  []colKey
	shapes                 [][]uint32
	// base has the strings of colNames, the resources and scopes.
	base Block
	// groups is the number of values that resources and scopes have in each
	// column; those of spans come after.
	groups []int
}

// frame is one compressed column or chunk of strings.
type frame struct {
	data []byte
	size int // when inflated
}

// inflate returns the frame's contents, using buf as storage.
func (f frame) inflate(buf *[]byte) ([]byte, error) {
	if len(f.data) == f.size {
		return f.data, nil
	}
	out, err := zstdDecoder.DecodeAll(f.data, (*buf)[:0])
	if cap(out) > cap(*buf) {
		*buf = out
	}
	if err == nil && len(out) != f.size {
		err = fields.ErrShort
	}
	return out, err
}

// Open reads the header and dictionaries of an encoded block, and keeps no reference
// to data. A malformed column is reported by the first read that needs it.
func Open(data []byte) (*Stored, error) {
	o, err := tryOpen(bytes.Clone(data))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBadBlock, err)
	}
	return o, nil
}

func tryOpen(data []byte) (*Stored, error) {
	r := fields.Reader{Rest: data}
	if string(r.Next(uint64(len(blockMagic)))) != blockMagic {
		return nil, errors.New("unknown format")
	}
	// The input's size bounds each count: spans and traces have IDs, and a column
	// has at least a byte.
	o := &Stored{spans: r.Count(8), traces: r.Count(16)}
	o.strings = int(r.Below(maxPacked))
	values := r.Count(1)
	o.ids = r.Bytes()
	if o.traces > o.spans || 16*o.traces+8*o.spans > len(o.ids) {
		return nil, errors.Join(fields.ErrShort, r.Err)
	}
	chunks := (o.strings + chunkStrings - 1) / chunkStrings
	if numCols+values+chunks > len(r.Rest)/2 {
		return nil, fields.ErrShort
	}
	sum := 0
	stored := make([]uint64, numCols+values+chunks)
	o.frames = make([]frame, len(stored))
	for i := range stored {
		o.frames[i].size = int(r.Below(maxPacked))
		stored[i] = r.Uvarint()
		if sum += o.frames[i].size; sum > maxPacked {
			return nil, fields.ErrShort
		}
	}
	for i, n := range stored {
		o.frames[i].data = r.Next(n)
	}
	if r.Err != nil {
		return nil, r.Err
	}
	// Each string has a byte in the sizes of its chunk.
	for i := range chunks {
		if o.frames[numCols+values+i].size < min(chunkStrings, o.strings-i*chunkStrings) {
			return nil, fields.ErrShort
		}
	}
	return o, o.readDictionaries(values)
}

// Len returns the number of spans.
func (o *Stored) Len() int { return o.spans }

// Size estimates the memory that the block takes, in bytes.
func (o *Stored) Size() int64 {
	n := len(o.ids) + 16*len(o.base.strs.list) + 16*len(o.base.attrs) + 48*len(o.frames)
	for _, f := range o.frames {
		n += len(f.data)
	}
	return int64(n)
}

// readDictionaries reads the keys, shapes, common strings, resources and scopes.
func (o *Stored) readDictionaries(values int) error {
	o.groups = make([]int, values)
	d := o.cursor()
	defer d.release()
	if err := d.loadColumns(colNames, colResources, colScopes, colKeys, colShapes); err != nil {
		return err
	}
	for keys := &d.cols[colKeys]; len(keys.Rest) > 0; {
		o.types = append(o.types, colKey{keys.Below(o.strings), valueType(keys.Below(int(numTypes)))})
	}
	if len(o.types) != values {
		return fields.ErrShort
	}
	for sh := &d.cols[colShapes]; len(sh.Rest) > 0; {
		shape := make([]uint32, sh.Below(MaxAttrs+1))
		for i := range shape {
			shape[i] = sh.Below(values)
		}
		o.shapes = append(o.shapes, shape)
		if sh.Err != nil {
			return sh.Err
		}
	}
	if err := d.loadCommonStrings(); err != nil {
		return err
	}
	d.grouped = true
	if err := errors.Join(d.readGroups(), d.err()); err != nil {
		return err
	}
	o.base = *d.b
	o.groups = d.read
	return nil
}

// Decode decodes a whole block. The result can be read and copied from, but not
// appended to.
func Decode(data []byte) (*Block, error) {
	o, err := Open(data)
	if err != nil {
		return nil, err
	}
	b, err := o.Decode()
	if err != nil {
		return nil, err
	}
	b.rebuildLookups()
	return b, nil
}

// find returns the number of a trace.
func (o *Stored) find(id pcommon.TraceID) (t int, ok bool) {
	for ids := o.ids[:16*o.traces]; len(ids) > 0; ids = ids[16:] {
		if [16]byte(ids) == id {
			return t, true
		}
		t++
	}
	return 0, false
}

// Pick decodes the spans of the given traces. It returns nil if the block has none.
func (o *Stored) Pick(ids ...pcommon.TraceID) (*Block, error) {
	var traces []int
	for _, id := range ids {
		if t, ok := o.find(id); ok {
			traces = append(traces, t)
		}
	}
	if len(traces) == 0 {
		return nil, nil
	}
	slices.Sort(traces)
	return o.decodeTraces(slices.Compact(traces)...)
}

// Decode decodes all spans.
func (o *Stored) Decode() (*Block, error) {
	all := make([]int, o.traces)
	for t := range all {
		all[t] = t
	}
	return o.decodeTraces(all...)
}

// decodeTraces decodes the traces with the given indexes, which must be ascending.
func (o *Stored) decodeTraces(traces ...int) (*Block, error) {
	b, err := o.readTraces(traces)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBadBlock, err)
	}
	return b, nil
}

func (o *Stored) readTraces(traces []int) (*Block, error) {
	d := o.cursor()
	defer d.release()
	if err := d.loadColumns(allCols...); err != nil {
		return nil, err
	}
	d.b.minStart = math.MaxUint64
	if len(traces) == o.traces {
		d.b.spans = make([]span, 0, o.spans)
	}
	for _, t := range traces {
		if err := d.skip(t - d.trace); err != nil {
			return nil, err
		}
		if err := d.spans(); err != nil {
			return nil, err
		}
	}
	if err := d.err(); err != nil {
		return nil, err
	}
	if d.trace == o.traces && d.row != o.spans {
		return nil, fields.ErrShort
	}
	return d.b, d.loadStrings()
}

var allCols = func() (all []int) {
	for c := colTraceRows; c < colKeys; c++ {
		all = append(all, c)
	}
	return all
}()

func (o *Stored) traceID(t int) pcommon.TraceID { return pcommon.TraceID(o.ids[16*t : 16*t+16]) }

// cursor returns a decoder before the first row, without columns.
func (o *Stored) cursor() *decoder {
	b := o.base
	if b.strs.shared = b.strs.list != nil; !b.strs.shared {
		b.strs.list = make([]string, o.strings)
	}
	b.attrs = slices.Clip(b.attrs)
	return &decoder{
		o: o, b: &b, raw: fields.Reader{Rest: o.ids[16*o.traces+8*o.spans:]},
		values: make([]fields.Reader, len(o.groups)), read: make([]int, len(o.groups)), open: make([]bool, len(o.groups)),
		chunks: make([]bool, (o.strings+chunkStrings-1)/chunkStrings),
	}
}
