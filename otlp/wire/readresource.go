package wire

import "strings"

// spareAttrs is how many attributes the receiver adds to a resource.
const spareAttrs = 4

// resource reads a Resource message and appends its attributes to list.
func (c *checker) resource(list *[]Attr, b []byte) (attrs Attrs, dropped uint32, err error) {
	from := len(*list)
	setAside := c.roomForIdentity(b)
	run := attrRun{n: setAside}
	w := walk{b: b}
	for err == nil && c.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType:
			if setAside > 0 && c.isIdentifying(w.v) {
				setAside--
				run.n--
			}
			if _, err = run.admit(c, "resource", w.v, w.field()); err == nil && run.cut == 0 {
				err = c.appendAttr(list, w.v)
			}
		case 2<<3 | varintType:
			dropped = uint32(w.n)
		case 3<<3 | bytesType:
			err = c.entityRef(w.v)
		default:
			c.unusual = true
		}
	}
	if err != nil {
		return nil, 0, err
	}
	if err := c.countDropped(b, 2, dropped, run.cut); err != nil {
		return nil, 0, err
	}
	if err := grow(c, list, spareAttrs, attrBytes); err != nil {
		return nil, 0, err
	}
	to := len(*list)
	*list = (*list)[:to+spareAttrs]
	return Attrs((*list)[from : to : to+spareAttrs]), dropped, w.err("resource")
}

func (c *checker) appendAttr(list *[]Attr, kv []byte) error {
	if err := grow(c, list, 1, attrBytes); err != nil {
		return err
	}
	a, ok := parseAttr(kv)
	c.unusual = c.unusual || !ok
	*list = append(*list, a)
	return nil
}

// roomForIdentity returns how much of the attribute limit to set aside for a
// resource's service.* attributes, which are kept in preference to others.
func (c *checker) roomForIdentity(resource []byte) int {
	fields, identifying := 0, 0
	for w := (walk{b: resource}); c.next(&w); {
		fields++
	}
	if fields <= c.lim.Attributes {
		return 0
	}
	for w := (walk{b: resource}); c.next(&w); {
		if w.tag == 1<<3|bytesType && c.isIdentifying(w.v) {
			identifying++
		}
	}
	return min(identifying, c.lim.Attributes)
}

// isIdentifying reports whether a KeyValue is a service.* attribute.
func (c *checker) isIdentifying(kv []byte) bool {
	for w := (walk{b: kv}); c.next(&w); {
		if w.tag == tagKey {
			return strings.HasPrefix(view(w.v), "service.") && len(w.v) < 32
		}
	}
	return false
}

// entityRef checks an EntityRef message, which has only strings.
func (c *checker) entityRef(b []byte) error {
	if err := c.element(); err != nil {
		return err
	}
	w := walk{b: b}
	for c.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType, 2<<3 | bytesType:
		case 3<<3 | bytesType, 4<<3 | bytesType:
			c.pdataCost += stringCost
		default:
			c.unusual = true
		}
	}
	return w.err("entity reference")
}

// scope is an InstrumentationScope message.
type scope struct {
	name, version string
	attrs         PointAttrs
	dropped       uint32
}

func (c *checker) scope(b []byte) (sc scope, err error) {
	var attrs attrRun
	w := walk{b: b}
	for c.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType:
			sc.name = view(w.v)
		case 2<<3 | bytesType:
			sc.version = view(w.v)
		case 3<<3 | bytesType:
			if err := attrs.add(c, "scope", &w); err != nil {
				return sc, err
			}
		case 4<<3 | varintType:
			sc.dropped = uint32(w.n)
		default:
			c.unusual = true
		}
	}
	if err := w.err("scope"); err != nil {
		return sc, err
	}
	sc.attrs = attrs.of(b)
	return sc, c.countDropped(b, 4, sc.dropped, attrs.cut)
}
