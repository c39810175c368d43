package wire

import (
	"cmp"
	"unsafe"
)

const (
	resourceSpansBytes = int64(unsafe.Sizeof(ResourceSpans{}))
	scopeSpansBytes    = int64(unsafe.Sizeof(ScopeSpans{}))
	spanBytes          = int64(unsafe.Sizeof(Span{}))
	eventBytes         = int64(unsafe.Sizeof(Event{}))
	linkBytes          = int64(unsafe.Sizeof(Link{}))
)

// read makes one pass over c.body and returns c with the findings.
func (t *Traces) read(c checker) (checker, error) {
	t.reset()
	c.held += t.Bytes()
	r := spanReader{checker: c, t: t}
	err := r.request(c.body)
	return r.checker, err
}

// spanReader walks one request of spans, as reader does one of metrics.
//
// Source: opentelemetry-proto v1, trace.
type spanReader struct {
	checker
	t *Traces
}

func (r *spanReader) request(b []byte) error {
	w := walk{b: b}
	for r.next(&w) {
		if w.tag != 1<<3|bytesType {
			r.unusual = true
			continue
		}
		if err := r.resourceSpans(w.v); err != nil {
			return err
		}
	}
	return w.err("request")
}

func (r *spanReader) resourceSpans(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	t := r.t
	if err := grow(&r.checker, &t.Resources, 1, resourceSpansBytes); err != nil {
		return err
	}
	res := ResourceSpans{raw: b}
	from := len(t.scopes)
	described := false
	w := walk{b: b}
	for r.next(&w) {
		var err error
		switch w.tag {
		case 1<<3 | bytesType:
			if err := r.once(&described); err != nil {
				return err
			}
			res.desc = w.v
			res.Attrs, res.Dropped, err = r.resource(&t.attrs, w.v)
		case 2<<3 | bytesType:
			err = r.scopeSpans(w.v)
		case tagOldScope:
			r.unusual = true
			err = r.scopeSpans(w.v)
		case 3<<3 | bytesType:
			res.Schema = view(w.v)
		default:
			r.unusual = true
		}
		if err != nil {
			return err
		}
	}
	if err := w.err("resource"); err != nil {
		return err
	}
	if !described { // the receiver may add attributes all the same
		var err error
		if res.Attrs, _, err = r.resource(&t.attrs, nil); err != nil {
			return err
		}
	}
	res.Scopes = t.scopes[from:len(t.scopes):len(t.scopes)]
	t.Resources = append(t.Resources, res)
	return nil
}

func (r *spanReader) scopeSpans(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	t := r.t
	if err := grow(&r.checker, &t.scopes, 1, scopeSpansBytes); err != nil {
		return err
	}
	var sc ScopeSpans
	from := len(t.spans)
	described := false
	w := walk{b: b}
	for r.next(&w) {
		var err error
		switch w.tag {
		case 1<<3 | bytesType:
			if err := r.once(&described); err != nil {
				return err
			}
			var s scope
			s, err = r.scope(w.v)
			sc.Name, sc.Version, sc.Attrs, sc.Dropped = s.name, s.version, s.attrs, s.dropped
		case 2<<3 | bytesType:
			if err = r.span(w.v); err != nil {
				err = r.reject(w.field(), err)
			}
		case 3<<3 | bytesType:
			sc.Schema = view(w.v)
		default:
			r.unusual = true
		}
		if err != nil {
			return err
		}
	}
	sc.Spans = t.spans[from:len(t.spans):len(t.spans)]
	t.scopes = append(t.scopes, sc)
	return w.err("scope")
}

func (r *spanReader) span(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	t := r.t
	if err := grow(&r.checker, &t.spans, 1, spanBytes); err != nil {
		return err
	}
	t.spans = t.spans[:len(t.spans)+1]
	s := &t.spans[len(t.spans)-1]
	*s = Span{}
	var (
		attrs    attrRun
		events   = len(t.events)
		links    = len(t.links)
		status   bool
		children spanChildren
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
		case bytesType:
			if v, i = bytesAt(b, i); i < 0 {
				break
			}
			switch field {
			case 1:
				err = id(s.TraceID[:], v)
			case 2:
				err = id(s.ID[:], v)
			case 3:
				s.State = view(v)
			case 4:
				if id(s.Parent[:], v) != nil {
					err = r.omit(b[from:i])
				}
			case 5:
				s.Name = view(v)
			case 9:
				var key string
				if key, err = attrs.admit(&r.checker, "span", v, b[from:i]); reserved(key) {
					s.Reserved = true
				}
				attrs.extend(&r.checker, from, i)
			case 11, 13:
				err = r.eventOrLink(&children, field == 13, v, b[from:i])
			case 15:
				r.unusual = r.unusual || status
				status, err = true, r.status(s, v)
			default:
				r.unusual = true
			}
		case fixed64Type:
			switch n, i = fixed64At(b, i); field {
			case 7:
				s.Start = n
			case 8:
				s.End = n
			default:
				r.unusual = true
			}
		case varintType:
			switch n, i = varint(b, i); field {
			case 6:
				s.Kind = int32(n)
			case 10:
				s.Dropped[0] = uint32(n)
			case 12:
				s.Dropped[1] = uint32(n)
			case 14:
				s.Dropped[2] = uint32(n)
			default:
				r.unusual = true
			}
		case fixed32Type:
			s.Flags, i = fixed32At(b, i)
			r.unusual = r.unusual || field != 16
		default:
			i = r.skip(b, from)
		}
		if i < 0 {
			return malformed("span")
		}
		if err != nil {
			return err
		}
	}
	s.Attrs = attrs.of(b)
	if len(t.events) > events {
		s.Events = t.events[events:len(t.events):len(t.events)]
	}
	if len(t.links) > links {
		s.Links = t.links[links:len(t.links):len(t.links)]
	}
	if r.cuts == nil {
		return nil
	}
	return cmp.Or(
		r.countDropped(b, 10, s.Dropped[0], attrs.cut),
		r.countDropped(b, 12, s.Dropped[1], children.cutEvents),
		r.countDropped(b, 14, s.Dropped[2], children.cutLinks),
	)
}

// spanChildren counts the events and links of one span.
type spanChildren struct{ n, cutEvents, cutLinks int }

// eventOrLink reads the event or link v. It cuts the field that holds v if it is one
// too many, or a link with a malformed ID.
func (r *spanReader) eventOrLink(children *spanChildren, isLink bool, v, field []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	switch children.n++; {
	case children.n > r.lim.Events:
		r.exceed("events and links of one span", r.lim.Events)
	case isLink:
		if err := r.link(v); err != errBadID {
			return err
		}
	default:
		return r.event(v)
	}
	if isLink {
		children.cutLinks++
	} else {
		children.cutEvents++
	}
	return r.omit(field)
}

// id copies an ID to dst. It returns errBadID unless v is empty or has the size of dst.
func id(dst, v []byte) error {
	switch len(v) {
	case 0:
		clear(dst)
	case len(dst):
		copy(dst, v)
	default:
		return errBadID
	}
	return nil
}

// status reads a Status message.
func (r *spanReader) status(s *Span, b []byte) error {
	w := walk{b: b}
	for r.next(&w) {
		switch w.tag {
		case 2<<3 | bytesType:
			s.Message = view(w.v)
		case 3<<3 | varintType:
			s.Status = int32(w.n)
		default:
			r.unusual = true
		}
	}
	return w.err("status")
}

func (r *spanReader) event(b []byte) error {
	if err := grow(&r.checker, &r.t.events, 1, eventBytes); err != nil {
		return err
	}
	var e Event
	var attrs attrRun
	w := walk{b: b}
	for r.next(&w) {
		switch w.tag {
		case 1<<3 | fixed64Type:
			e.Time = w.n
		case 2<<3 | bytesType:
			e.Name = view(w.v)
		case 3<<3 | bytesType:
			if err := attrs.add(&r.checker, "event", &w); err != nil {
				return err
			}
		case 4<<3 | varintType:
			e.Dropped = uint32(w.n)
		default:
			r.unusual = true
		}
	}
	e.Attrs = attrs.of(b)
	r.t.events = append(r.t.events, e)
	if err := w.err("event"); err != nil {
		return err
	}
	return r.countDropped(b, 4, e.Dropped, attrs.cut)
}

func (r *spanReader) link(b []byte) error {
	if err := grow(&r.checker, &r.t.links, 1, linkBytes); err != nil {
		return err
	}
	var l Link
	var attrs attrRun
	w := walk{b: b}
	for r.next(&w) {
		var err error
		switch w.tag {
		case 1<<3 | bytesType:
			err = id(l.TraceID[:], w.v)
		case 2<<3 | bytesType:
			err = id(l.ID[:], w.v)
		case 3<<3 | bytesType:
			l.State = view(w.v)
		case 4<<3 | bytesType:
			err = attrs.add(&r.checker, "link", &w)
		case 5<<3 | varintType:
			l.Dropped = uint32(w.n)
		case 6<<3 | fixed32Type:
			l.Flags = uint32(w.n)
		default:
			r.unusual = true
		}
		if err != nil {
			return err
		}
	}
	l.Attrs = attrs.of(b)
	r.t.links = append(r.t.links, l)
	if err := w.err("link"); err != nil {
		return err
	}
	return r.countDropped(b, 5, l.Dropped, attrs.cut)
}
