package block

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// Search calls found with the trace ID and start of each matching span, like
// Block.Search. It reads only the columns that the query needs, and may skip rows
// outside may.
func (o *Stored) Search(m *Matcher, may RowSet, found func(id pcommon.TraceID, start uint64)) error {
	sc, ok := newScan(o, m)
	if !ok {
		return nil
	}
	defer sc.d.release()
	if sc.slow {
		b, err := o.Decode()
		if err != nil {
			return err
		}
		b.Search(m, found)
		return nil
	}
	may, err := sc.narrow(may)
	if err != nil || may.Empty() {
		return err
	}
	rows, err := sc.candidates(may)
	if err != nil {
		return err
	}
	if len(sc.tags) > 0 && len(rows) > 0 {
		if rows, err = sc.withTags(rows); err != nil {
			return err
		}
	}
	for _, r := range rows {
		found(o.traceID(r.trace), r.start)
	}
	return nil
}

// scan is one search of one block.
type scan struct {
	o    *Stored
	d    *decoder
	bm   blockMatcher
	tags []scanTag
	// slow means that a rarely searched derived tag requires decoding the whole
	// block.
	slow bool
}

// scanTag is one tag of the query, resolved against the block.
type scanTag struct {
	derived   func(*Block, *span) string // nil for a plain attribute
	value     string
	resources []bool   // that have it
	columns   []uint32 // of values of that key
	readers   []tagColumn
}

// candidate is a span that meets all conditions except the tags.
type candidate struct {
	row, trace int
	resource   uint32
	start      uint64
	kind       byte // as encoded in colKind
}

// newScan prepares a search. It returns false if the block cannot have a match.
func newScan(o *Stored, m *Matcher) (*scan, bool) {
	d := o.cursor()
	sc := &scan{o: o, d: d, bm: blockMatcher{Matcher: m, b: d.b}}
	if !sc.bm.resolve() {
		return nil, false
	}
	for key, value := range m.tags {
		t := scanTag{derived: derivedTags[key], value: value}
		switch key {
		case "error", "span.kind", "otel.status_code":
		default:
			sc.slow = sc.slow || t.derived != nil
		}
		any := false
		for _, r := range d.b.resources {
			has := d.b.hasTag(r.attrs, key, value)
			t.resources = append(t.resources, has)
			any = any || has
		}
		for c, k := range o.types {
			if d.b.strs.list[k.key] == key {
				t.columns = append(t.columns, uint32(c))
			}
		}
		if t.derived == nil && !any && len(t.columns) == 0 {
			return nil, false
		}
		sc.tags = append(sc.tags, t)
	}
	return sc, true
}

// candidates returns the spans in may that meet all conditions except the tags.
func (sc *scan) candidates(may RowSet) (out []candidate, err error) {
	d, m := sc.d, &sc.bm
	if err := d.loadColumns(colTraceRows, colStart, colDuration, colName, colResource, colKind); err != nil {
		return nil, err
	}
	out = make([]candidate, 0, 256)
	row, behind := 0, 0 // behind: rows that most columns have yet to skip
	for t := range sc.o.traces {
		n := int(d.cols[colTraceRows].Below(sc.o.spans - row + 1))
		if n > 0 && !may.hasAny(row, row+n) {
			d.prevStart += uint64(d.cols[colStart].Varint())
			d.cols[colStart].Skip(n - 1)
			row += n
			behind += n
			continue
		}
		if behind > 0 {
			for _, c := range []int{colDuration, colName, colResource} {
				d.cols[c].Skip(behind)
			}
			d.cols[colKind].Next(uint64(behind))
			behind = 0
		}
		base := d.prevStart
		for i := range n {
			start := base + uint64(d.cols[colStart].Varint())
			if i == 0 {
				base, d.prevStart = start, start
			}
			s := span{start: start, end: start + uint64(d.cols[colDuration].Varint())}
			s.name = uint32(d.cols[colName].Uvarint())
			s.resource = d.cols[colResource].Below(len(d.b.resources))
			kind := d.cols[colKind].Byte()
			if may.has(row) && d.cols[colResource].Err == nil && m.fields(&s) {
				out = append(out, candidate{row, t, s.resource, start, kind})
			}
			row++
		}
	}
	return out, d.err()
}

// withTags returns the candidates that have all tags. rows must be in order.
func (sc *scan) withTags(rows []candidate) (out []candidate, err error) {
	w, err := newTagWalk(sc)
	if err != nil {
		return nil, err
	}
	has := make([]bool, len(sc.tags))
	for _, r := range rows {
		for w.row < r.row {
			w.next(nil)
		}
		s := span{kind: r.kind & 15, status: r.kind >> 4}
		for i, t := range sc.tags {
			has[i] = t.resources[r.resource] || t.derived != nil && t.derived(sc.d.b, &s) == t.value
		}
		w.next(has)
		if !slices.Contains(has, false) {
			out = append(out, r)
		}
	}
	return out, sc.d.err()
}

// fewRows is the number of candidate rows above which it pays to check tags first.
const fewRows = 256

// narrow removes rows by reading only the value columns of the tags. This helps with
// a rare value, for which the Bloom filter lets all rows through.
func (sc *scan) narrow(may RowSet) (RowSet, error) {
	if len(sc.tags) == 0 || may.atMost(fewRows) {
		return may, nil
	}
	if err := sc.d.loadColumns(colShape, colEventName, colLinkRest); err != nil {
		return may, err
	}
	if len(sc.d.cols[colEventName].Rest) > 0 || len(sc.d.cols[colLinkRest].Rest) > 0 {
		return may, nil // values of events and links are mixed with those of spans
	}
	for i := range sc.tags {
		if t := &sc.tags[i]; t.derived != nil || slices.Contains(t.resources, true) {
			continue
		}
		if may.words == nil {
			may.n = sc.o.spans
		}
		rows, err := sc.rowsWith(i, max(sc.o.spans, 64*len(may.words)))
		if err != nil {
			return may, err
		}
		may.intersect(rows)
		if may.Empty() {
			break
		}
	}
	return may, nil
}

// rowsWith returns an n-bit bitmap of the rows that have tag i. It does not advance
// any column.
func (sc *scan) rowsWith(i, n int) ([]uint64, error) {
	columns, err := sc.columnsOf(i)
	if err != nil {
		return nil, err
	}
	rows := make([]uint64, (n+63)/64)
	for j, c := range sc.tags[i].columns {
		values := *columns[j].values
		uses := make([]uint16, len(sc.o.shapes))
		for s, shape := range sc.o.shapes {
			for _, of := range shape {
				if of == c {
					uses[s]++ // more than once where a span has a key twice
				}
			}
		}
		shapes := sc.d.cols[colShape]
		for row := range sc.o.spans {
			shape := shapes.Below(len(uses))
			if shapes.Err != nil {
				return nil, shapes.Err
			}
			for range uses[shape] {
				if columns[j].is(&values) {
					rows[row/64] |= 1 << (row % 64)
				}
			}
		}
		if values.Err != nil {
			return nil, values.Err
		}
	}
	return rows, nil
}

// columnsOf returns the columns of tag i.
func (sc *scan) columnsOf(i int) ([]tagColumn, error) {
	t := &sc.tags[i]
	if t.readers == nil {
		for _, c := range t.columns {
			tc, err := newTagColumn(sc.d, c, i, t.value)
			if err != nil {
				return nil, err
			}
			t.readers = append(t.readers, tc)
		}
	}
	return t.readers, nil
}
