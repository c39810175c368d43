package wire

import "math"

// noRecordedValue is the only flag of a data point.
const noRecordedValue = 1

// fieldsOf gives the numbers of the common fields in each type of point.
var fieldsOf = [...]struct{ attrs, exemplars, flags uint64 }{
	Gauge:       {7, 5, 8},
	Sum:         {7, 5, 8},
	Histogram:   {9, 8, 10},
	Exponential: {1, 11, 10},
	Summary:     {7, 0, 8},
}

// point reads one data point of a type.
func (r *reader) point(of Type, b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	m := r.m
	if err := grow(&r.checker, &m.points, 1, pointBytes); err != nil {
		return err
	}
	m.points = m.points[:len(m.points)+1]
	p := &m.points[len(m.points)-1]
	*p = Point{NoSum: of == Histogram || of == Exponential}

	var (
		f         = &fieldsOf[of]
		attrs     attrRun
		exemplars = len(m.exemplars)
		quantiles = len(m.quantiles)
		seen      uint32 // fields that may come once
	)
	for i := 0; i < len(b); {
		from, tag := i, uint64(b[i])
		i++
		if tag >= 0x80 {
			tag, i = r.longTag(b, from)
		}
		var (
			n   uint64
			v   []byte
			err error
		)
		switch field := tag >> 3; tag & 7 {
		case fixed64Type:
			if n, i = fixed64At(b, i); !p.fixed64(of, field, n) {
				r.unusual = true
			}
		case bytesType:
			switch v, i = bytesAt(b, i); {
			case i < 0:
			case field == f.attrs:
				// With fewer attributes, the point would belong to another series.
				if attrs.n++; attrs.n > r.lim.Attributes {
					r.exceedAttributes("data point")
					return errPointAttrs
				}
				var key string
				if key, err = r.attribute(v); reserved(key) {
					p.Reserved = true
				}
				attrs.extend(&r.checker, from, i)
			case field == f.exemplars && of != Summary:
				err = r.exemplar(b[from:i], v)
			case field == 6 && of == Summary:
				err = r.quantile(v)
			default:
				r.unusual = r.unusual || seen&(1<<field) != 0
				seen |= 1 << field
				err = r.message(p, of, field, v)
			}
		case varintType:
			switch n, i = varint(b, i); {
			case field == f.flags:
				p.NoValue = uint32(n)&noRecordedValue != 0
			case of == Exponential && field == 6:
				p.Scale = zigzag(n)
			default:
				r.unusual = true
			}
		default:
			i = r.skip(b, from)
		}
		if i < 0 {
			return malformed("data point")
		}
		if err != nil {
			return err
		}
	}
	p.Key = attrs.of(b)
	if len(m.exemplars) > exemplars {
		p.Exemplars = m.exemplars[exemplars:len(m.exemplars):len(m.exemplars)]
	}
	if len(m.quantiles) > quantiles {
		p.Quantiles = m.quantiles[quantiles:len(m.quantiles):len(m.quantiles)]
	}
	return nil
}

// fixed64 sets a field of eight bytes.
func (p *Point) fixed64(of Type, field uint64, n uint64) bool {
	switch field {
	case 2:
		p.Start = n
		return true
	case 3:
		p.Time = n
		return true
	}
	if of == Gauge || of == Sum {
		switch field {
		case 4:
			p.Value = math.Float64frombits(n)
		case 6:
			p.Value = float64(int64(n))
		default:
			return false
		}
		return true
	}
	switch field {
	case 4:
		p.Count = n
	case 5:
		p.Sum, p.NoSum = math.Float64frombits(n), false
	case 7:
		if of != Exponential {
			return false
		}
		p.Zero = n
	case 11:
		return of == Histogram // min
	case 12:
		return of == Histogram || of == Exponential // max, min
	case 13:
		return of == Exponential // max
	case 14:
		if of != Exponential {
			return false
		}
		p.ZeroThreshold = math.Float64frombits(n)
	default:
		return false
	}
	return true
}

// message reads a length-delimited field that is specific to the point's type.
func (r *reader) message(p *Point, of Type, field uint64, v []byte) error {
	switch {
	case of == Histogram && field == 6 && len(v)%8 == 0:
		p.Counts = v
	case of == Histogram && field == 7 && len(v)%8 == 0:
		p.Bounds = v
	case of == Exponential && field == 8:
		return r.buckets(&p.Positive, v)
	case of == Exponential && field == 9:
		return r.buckets(&p.Negative, v)
	default:
		r.unusual = true
	}
	return nil
}

// manyBuckets is the encoded size above which buckets count toward the memory limit.
// A bucket may take one byte here, but eight in the stores.
const manyBuckets = 4 << 10

func (r *reader) buckets(u *Buckets, b []byte) error {
	r.pdataCost += bucketCost * int64(len(b))
	if len(b) > manyBuckets {
		if err := r.reserve(8 * int64(len(b))); err != nil {
			return err
		}
	}
	w := walk{b: b}
	for r.next(&w) {
		switch {
		case w.tag == 1<<3|varintType:
			u.Offset = zigzag(w.n)
		case w.tag == 2<<3|bytesType && u.Counts == nil:
			for j := 0; j < len(w.v); {
				if w.v[j] < 0x80 {
					j++
					continue
				}
				if _, j = varint(w.v, j); j < 0 {
					return malformed("buckets")
				}
			}
			u.Counts = w.v
		default:
			r.unusual = true
		}
	}
	return w.err("buckets")
}

// exemplar reads the exemplar b, or cuts its field if the request has too many. An SDK can keep one for each series
// and CPU, and they must not cost the request its points.
func (r *reader) exemplar(field, b []byte) error {
	m := r.m
	if r.exemplars++; r.exemplars > r.lim.Elements/elementsPerExemplar {
		r.exceed("exemplars", r.lim.Elements/elementsPerExemplar)
		return r.cut(field)
	}
	r.pdataCost += elementCost
	if err := grow(&r.checker, &m.exemplars, 1, exemplarBytes); err != nil {
		return err
	}
	var e Exemplar
	var attrs attrRun
	w := walk{b: b}
	for r.next(&w) {
		switch field := w.tag >> 3; {
		case w.tag == 2<<3|fixed64Type:
			e.Time = w.n
		case w.tag == 3<<3|fixed64Type:
			e.Value, e.HasValue = math.Float64frombits(w.n), true
		case w.tag == 6<<3|fixed64Type:
			e.Value, e.HasValue = float64(int64(w.n)), true
		case w.tag&7 != bytesType:
			r.unusual = true
		case field == 4 && (len(w.v) == 0 || len(w.v) == 8):
			e.SpanID = w.v
		case field == 5 && (len(w.v) == 0 || len(w.v) == 16):
			e.TraceID = w.v
		case field == 4 || field == 5: // an ID of the wrong size
			if err := r.omit(w.field()); err != nil {
				return err
			}
		case field == 7:
			if err := attrs.add(&r.checker, "exemplar", &w); err != nil {
				return err
			}
		default:
			r.unusual = true
		}
	}
	if err := w.err("exemplar"); err != nil {
		return err
	}
	e.Attrs = attrs.of(b)
	m.exemplars = append(m.exemplars, e)
	return nil
}

func (r *reader) quantile(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	m := r.m
	if err := grow(&r.checker, &m.quantiles, 1, quantileBytes); err != nil {
		return err
	}
	var q Quantile
	w := walk{b: b}
	for r.next(&w) {
		switch w.tag {
		case 1<<3 | fixed64Type:
			q.Quantile = math.Float64frombits(w.n)
		case 2<<3 | fixed64Type:
			q.Value = math.Float64frombits(w.n)
		default:
			r.unusual = true
		}
	}
	m.quantiles = append(m.quantiles, q)
	return w.err("quantile")
}
