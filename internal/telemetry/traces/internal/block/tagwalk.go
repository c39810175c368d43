package block

import (
	"encoding/binary"
	"strconv"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// tagWalk iterates over rows and keeps the value columns of the query's tags in
// step.
type tagWalk struct {
	d       *decoder
	row     int
	columns []tagColumn
	byShape [][]uint8 // indexes of columns that a shape has a value in
	events  bool      // any span has events or links
}

// tagColumn is a value column with the test for one tag.
type tagColumn struct {
	values *fields.Reader
	typ    valueType
	tag    int
	behind int                         // values still to be skipped
	is     func(v *fields.Reader) bool // reads one value
}

func newTagWalk(sc *scan) (*tagWalk, error) {
	if err := sc.d.loadColumns(colShape, colEvents, colEventName, colEventRest, colLinks, colLinkRest); err != nil {
		return nil, err
	}
	w := &tagWalk{d: sc.d, byShape: make([][]uint8, len(sc.o.shapes))}
	number := map[uint32]uint8{}
	for i, t := range sc.tags {
		for j, c := range t.columns {
			// A key has at most one column for each type, and a query 32 tags.
			number[c] = uint8(len(w.columns) + j)
		}
		columns, err := sc.columnsOf(i)
		if err != nil {
			return nil, err
		}
		w.columns = append(w.columns, columns...)
	}
	for shape, cols := range sc.o.shapes {
		for _, c := range cols {
			if n, ok := number[c]; ok {
				w.byShape[shape] = append(w.byShape[shape], n)
			}
		}
	}
	w.events = len(sc.d.cols[colEventName].Rest) > 0 || len(sc.d.cols[colLinkRest].Rest) > 0
	return w, nil
}

func newTagColumn(d *decoder, column uint32, tag int, value string) (tagColumn, error) {
	c := tagColumn{values: d.value(column), typ: d.o.types[column].typ, tag: tag}
	switch c.typ {
	case typeString:
		want, ok := d.b.strs.find(value)
		if !ok { // not a common string
			var err error
			if want, ok, err = d.findString(value); err != nil {
				return c, err
			}
		}
		c.is = func(v *fields.Reader) bool { return v.Uvarint() == uint64(want) && ok }
	case typeInt:
		want, err := strconv.ParseInt(value, 10, 64)
		ok := err == nil && strconv.FormatInt(want, 10) == value
		c.is = func(v *fields.Reader) bool { return v.Varint() == want && ok }
	default:
		c.is = func(v *fields.Reader) bool {
			a := attr{typ: c.typ}
			switch c.typ {
			case typeDouble:
				a.n = binary.LittleEndian.Uint64(v.Next8())
			case typeBool:
				a.n = uint64(v.Below(2))
			case typeOther:
				a.n = uint64(d.str(v))
				if v.Err == nil {
					v.Err = d.loadString(uint32(a.n))
				}
			}
			return v.Err == nil && d.b.valueString(a) == value
		}
	}
	return c, nil
}

// next advances by one row. If has is not nil, it marks the tags that the span has.
func (w *tagWalk) next(has []bool) {
	d := w.d
	w.shape(&d.cols[colShape], has)
	if w.events {
		for range d.cols[colEvents].Below(len(d.cols[colEventName].Rest) + 1) {
			d.cols[colEventName].Skip(1)
			d.cols[colEventRest].Skip(1)
			w.shape(&d.cols[colEventRest], nil)
		}
		for range d.cols[colLinks].Below(len(d.cols[colLinkRest].Rest) + 1) {
			d.cols[colLinkRest].Skip(3)
			w.shape(&d.cols[colLinkRest], nil)
		}
	}
	w.row++
}

func (w *tagWalk) shape(r *fields.Reader, has []bool) {
	i := r.Below(len(w.byShape))
	if r.Err != nil {
		return
	}
	for _, n := range w.byShape[i] {
		c := &w.columns[n]
		switch {
		case has == nil:
			c.behind++
			continue
		case c.behind > 0:
			skipValues(c.values, c.typ, c.behind)
			c.behind = 0
		}
		if c.is(c.values) {
			has[c.tag] = true
		}
		if c.values.Err != nil {
			r.Err = c.values.Err // where failed sees it
		}
	}
}
