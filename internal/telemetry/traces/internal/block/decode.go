package block

import (
	"encoding/binary"
	"errors"
	"sync"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// decoder is a cursor over the columns of a stored block.
type decoder struct {
	o         *Stored
	raw       fields.Reader // parents and links
	cols      [numCols]fields.Reader
	values    []fields.Reader // those in open
	open      []bool
	read      []int  // values to skip in each column that is not open yet
	chunks    []bool // which string frames are loaded
	have      [numCols]bool
	borrowed  []*[]byte // buffers of columns, see release
	row       int       // the current row
	trace     int       // index of the current trace
	prevStart uint64    // start of the trace before
	b         *Block    // the decoded block
	// grouped is true while resources and scopes are being read.
	grouped bool
}

// loadColumns inflates columns.
func (d *decoder) loadColumns(cols ...int) error {
	for _, c := range cols {
		if d.have[c] {
			continue
		}
		data, err := d.inflate(c)
		if err != nil {
			return err
		}
		d.cols[c], d.have[c] = fields.Reader{Rest: data}, true
	}
	return nil
}

// inflate returns a frame's contents, which are valid until release.
func (d *decoder) inflate(number int) ([]byte, error) {
	buf := buffers.Get().(*[]byte)
	d.borrowed = append(d.borrowed, buf)
	return d.o.frames[number].inflate(buf)
}

// release returns the column buffers to the pool. Decoded values stay valid.
func (d *decoder) release() {
	for _, buf := range d.borrowed {
		putBuffer(buf)
	}
	d.borrowed = nil
}

// buffers holds memory for inflated columns. A query needs about a megabyte per
// block.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

func putBuffer(buf *[]byte) {
	if cap(*buf) <= 1<<20 {
		buffers.Put(buf)
	}
}

// value returns the reader of a value column, positioned at the current row.
func (d *decoder) value(c uint32) *fields.Reader {
	v := &d.values[c]
	if d.grouped {
		d.read[c]++
	}
	if !d.open[c] {
		d.open[c] = true
		data, err := d.inflate(numCols + int(c))
		*v = fields.Reader{Rest: data, Err: err}
		if !d.grouped {
			skipValues(v, d.o.types[c].typ, d.o.groups[c]+d.read[c])
		}
	}
	return v
}

// readGroups reads resources and scopes.
func (d *decoder) readGroups() error {
	for r := &d.cols[colResources]; len(r.Rest) > 0; {
		res := resource{service: d.str(r), schema: d.str(r), dropped: uint32(r.Uvarint())}
		if err := d.attrs(&res.attrs, r); err != nil {
			return err
		}
		d.b.resources = append(d.b.resources, res)
	}
	for r := &d.cols[colScopes]; len(r.Rest) > 0; {
		sc := scope{name: d.str(r), version: d.str(r), schema: d.str(r), dropped: uint32(r.Uvarint())}
		if err := d.attrs(&sc.attrs, r); err != nil {
			return err
		}
		d.b.scopes = append(d.b.scopes, sc)
	}
	return nil
}

// str reads the number of a string.
func (d *decoder) str(r *fields.Reader) uint32 { return r.Below(len(d.b.strs.list)) }

// attrs reads the number of a shape from r and its values from their columns.
func (d *decoder) attrs(l *extent, r *fields.Reader) error {
	i := r.Below(len(d.o.shapes))
	if r.Err != nil {
		return r.Err
	}
	l.off = uint32(len(d.b.attrs))
	l.n = uint32(len(d.o.shapes[i]))
	for _, c := range d.o.shapes[i] {
		v := d.value(c)
		a := attr{key: d.o.types[c].key, typ: d.o.types[c].typ}
		switch a.typ {
		case typeInt:
			a.n = uint64(v.Varint())
		case typeDouble:
			a.n = binary.LittleEndian.Uint64(v.Next8())
		case typeBool:
			a.n = uint64(v.Below(2))
		case typeString, typeOther:
			a.n = uint64(d.str(v))
		}
		if v.Err != nil {
			return v.Err
		}
		// Empty values take no bytes, so a small forged block could claim any number
		// of them.
		if len(d.b.attrs) >= maxPacked/16 {
			return fields.ErrShort
		}
		d.b.attrs = append(d.b.attrs, a)
	}
	return nil
}

// err returns the first error of the columns.
func (d *decoder) err() error {
	for i := range d.cols {
		if d.cols[i].Err != nil {
			return d.cols[i].Err
		}
	}
	return d.raw.Err
}

// spans decodes the spans of the current trace.
func (d *decoder) spans() error {
	o, b := d.o, d.b
	n := int(d.cols[colTraceRows].Below(o.spans - d.row + 1))
	first := len(b.spans)
	for i := range n {
		s := span{trace: uint32(len(b.traces)), id: pcommon.SpanID(o.ids[16*o.traces+8*d.row:][:8])}
		base := d.prevStart
		if i > 0 {
			base = b.spans[first].start
		}
		s.start = base + uint64(d.cols[colStart].Varint())
		if err := d.span(&s); err != nil {
			return err
		}
		b.spans = append(b.spans, s)
		b.minStart, b.maxStart = min(b.minStart, s.start), max(b.maxStart, s.start)
		d.row++
	}
	if err := d.parents(b.spans[first:]); err != nil {
		return err
	}
	b.traces = append(b.traces, o.traceID(d.trace))
	d.trace++
	if n > 0 {
		d.prevStart = b.spans[first].start
	}
	return nil
}

// parents reads the parent IDs of a trace's spans. It also reads their link IDs,
// which are interleaved with them.
func (d *decoder) parents(spans []span) error {
	for i := range spans {
		s := &spans[i]
		switch p := d.cols[colParent].Below(len(spans) + parentRef); p {
		case parentNone:
		case parentRaw:
			copy(s.parent[:], d.raw.Next(8))
		default:
			s.parent = spans[p-parentRef].id
		}
		links := d.b.links[s.links.off : s.links.off+s.links.n]
		for j := range links {
			copy(links[j].trace[:], d.raw.Next(16))
			copy(links[j].id[:], d.raw.Next(8))
		}
	}
	return d.raw.Err
}

func (d *decoder) span(s *span) error {
	b := d.b
	s.end = s.start + uint64(d.cols[colDuration].Varint())
	s.name = d.str(&d.cols[colName])
	k := d.cols[colKind].Byte()
	s.kind, s.status = k&15, k>>4
	if r := &d.cols[colRare]; r.Uvarint() != 0 {
		s.flags = uint32(r.Uvarint())
		s.state, s.message = d.str(r), d.str(r)
		for i := range s.dropped {
			s.dropped[i] = uint32(r.Uvarint())
		}
	}
	s.resource = d.cols[colResource].Below(len(b.resources))
	s.scope = d.cols[colScope].Below(len(b.scopes))
	if err := d.attrs(&s.attrs, &d.cols[colShape]); err != nil {
		return err
	}
	// Each event has at least a byte in colEventName, and each link in colLinkRest.
	// That bounds their counts.
	s.events = extent{uint32(len(b.events)), d.cols[colEvents].Below(len(d.cols[colEventName].Rest) + 1)}
	for range s.events.n {
		ev := event{
			time:    s.start + uint64(d.cols[colEventTime].Varint()),
			name:    d.str(&d.cols[colEventName]),
			dropped: uint32(d.cols[colEventRest].Uvarint()),
		}
		if err := d.attrs(&ev.attrs, &d.cols[colEventRest]); err != nil {
			return err
		}
		b.events = append(b.events, ev)
	}
	s.links = extent{uint32(len(b.links)), d.cols[colLinks].Below(len(d.cols[colLinkRest].Rest) + 1)}
	for range s.links.n {
		r := &d.cols[colLinkRest]
		l := link{state: d.str(r), flags: uint32(r.Uvarint()), dropped: uint32(r.Uvarint())}
		if err := d.attrs(&l.attrs, r); err != nil {
			return err
		}
		b.links = append(b.links, l)
	}
	return nil
}

// skip moves past n traces without decoding them.
func (d *decoder) skip(n int) error {
	o := d.o
	if n == 0 {
		return nil
	}
	rows := 0
	for range n {
		n := int(d.cols[colTraceRows].Below(o.spans - d.row - rows + 1))
		if n > 0 {
			d.prevStart += uint64(d.cols[colStart].Varint())
			d.cols[colStart].Skip(n - 1)
		}
		rows += n
	}
	d.row += rows
	d.trace += n
	for _, c := range []int{colDuration, colName, colResource, colScope} {
		d.cols[c].Skip(rows)
	}
	d.cols[colKind].Next(uint64(rows))
	for range rows {
		if d.cols[colRare].Uvarint() != 0 {
			d.cols[colRare].Skip(6)
		}
		if d.cols[colParent].Uvarint() == parentRaw {
			d.raw.Next(8)
		}
	}
	uses := make([]int, len(o.shapes)) // of each shape
	for range rows {
		d.countShape(uses, &d.cols[colShape])
	}
	for range d.sum(colEvents, rows, len(d.cols[colEventName].Rest)) {
		d.cols[colEventTime].Skip(1)
		d.cols[colEventName].Skip(1)
		d.cols[colEventRest].Skip(1)
		d.countShape(uses, &d.cols[colEventRest])
	}
	for range d.sum(colLinks, rows, len(d.cols[colLinkRest].Rest)) {
		d.raw.Next(24)
		d.cols[colLinkRest].Skip(3)
		d.countShape(uses, &d.cols[colLinkRest])
	}
	return errors.Join(d.err(), d.skipShapes(uses))
}

// countShape reads a shape number from r and counts it in uses.
func (d *decoder) countShape(uses []int, r *fields.Reader) {
	i := r.Below(len(d.o.shapes))
	if r.Err == nil {
		uses[i]++
	}
}

// sum adds up the next rows numbers of a column. The column fails if they exceed
// limit.
func (d *decoder) sum(col, rows, limit int) (n int) {
	for range rows {
		n += int(d.cols[col].Below(limit - n + 1))
	}
	return n
}

// skipShapes skips the values of uses[i] elements of each shape i.
func (d *decoder) skipShapes(uses []int) error {
	for shape, n := range uses {
		for _, c := range d.o.shapes[shape] {
			if err := d.skipColumn(c, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// skipColumn skips n values of a column, without inflating it if it is not open.
func (d *decoder) skipColumn(c uint32, n int) error {
	if d.open[c] {
		skipValues(&d.values[c], d.o.types[c].typ, n)
		return d.values[c].Err
	}
	d.read[c] += n
	return nil
}

// skipValues moves past n values of a column.
func skipValues(r *fields.Reader, typ valueType, n int) {
	switch typ {
	case typeEmpty:
	case typeDouble:
		r.Next(8 * uint64(n))
	default:
		r.Skip(n)
	}
}
