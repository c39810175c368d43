package wire

import (
	"strings"

	"github.com/binnacle-project/binnacle"
)

// Tags of KeyValue and AnyValue.
//
// Source: opentelemetry-proto v1, common.
const (
	tagKey      = 1<<3 | bytesType
	tagValue    = 2<<3 | bytesType
	tagKeyIndex = 3<<3 | varintType // used by profiles, ignored here

	tagString = 1<<3 | bytesType
	tagBool   = 2<<3 | varintType
	tagInt    = 3<<3 | varintType
	tagDouble = 4<<3 | fixed64Type
	tagArray  = 5<<3 | bytesType
	tagMap    = 6<<3 | bytesType
	tagBytes  = 7<<3 | bytesType
	tagIndex  = 8<<3 | varintType // of profiles
)

// attrRun is the byte range of a message's attributes. Encoders write them
// consecutively, so one view covers them all. The zero value is empty.
type attrRun struct {
	n, cut      int // attributes that count toward the limit, and those that were cut
	first, last int
}

// admit checks the attribute kv and returns its key. It cuts the field that holds kv
// if it is one too many or nested too deeply. parent names the message in errors.
func (a *attrRun) admit(c *checker, parent string, kv, field []byte) (key string, err error) {
	if a.n < c.lim.Attributes {
		a.n++
		if key, err = c.attribute(kv); err != errTooDeep {
			return key, err
		}
	} else {
		c.exceedAttributes(parent)
	}
	a.cut++
	return "", c.omit(field)
}

// extend adds the field between two offsets to the run.
func (a *attrRun) extend(c *checker, from, to int) {
	if a.last == 0 {
		a.first = from
	} else if a.last != from {
		c.unusual = true
	}
	a.last = to
}

// add admits the current field of w and extends the run by it.
func (a *attrRun) add(c *checker, parent string, w *walk) error {
	a.extend(c, w.from, w.at)
	_, err := a.admit(c, parent, w.v, w.field())
	return err
}

// of returns the attributes of the message b.
func (a *attrRun) of(b []byte) PointAttrs {
	if a.n == 0 {
		return nil
	}
	return PointAttrs(b[a.first:a.last:a.last])
}

// attribute checks a KeyValue message and returns its key.
func (c *checker) attribute(kv []byte) (key string, err error) {
	// Nearly all attributes are a short key with a short string, a bool or a number.
	if key, value, ok := plainParts(kv); ok && plainValue(value) {
		c.pdataCost += attributeCost + valueCost
		return key, nil
	}
	return c.keyValue(kv, 0)
}

// reserved says whether a key is for enrolled nodes only. The keys that explain a request
// say nothing about their sender, and standalone gateways send them too.
func reserved(key string) bool {
	name, ours := strings.CutPrefix(key, binnacle.AttrPrefix)
	return ours && name != "reason" && name != "error" && name != "backend" && name != "slow"
}

// plainParts takes a short KeyValue message apart. pdata writes the value
// first.
func plainParts(b []byte) (key string, value []byte, ok bool) {
	if len(b) < 4 || b[1] >= 0x80 {
		return "", nil, false
	}
	split := 2 + int(b[1])
	if split+2 > len(b) || b[split+1] >= 0x80 || split+2+int(b[split+1]) != len(b) {
		return "", nil, false
	}
	first, second := b[2:split], b[split+2:]
	switch {
	case b[0] == tagKey && b[split] == tagValue:
		return view(first), second, true
	case b[0] == tagValue && b[split] == tagKey:
		return view(second), first, true
	}
	return "", nil, false
}

func plainValue(v []byte) bool {
	if len(v) < 2 {
		return false
	}
	switch v[0] {
	case tagString:
		return v[1] < 0x80 && int(v[1]) == len(v)-2
	case tagBool, tagInt:
		for _, c := range v[1 : len(v)-1] {
			if c < 0x80 {
				return false
			}
		}
		return len(v) <= 10 && v[len(v)-1] < 0x80 // ten bytes could overflow
	case tagDouble:
		return len(v) == 9
	}
	return false
}

// keyValue checks a KeyValue message of any form.
func (c *checker) keyValue(b []byte, depth int) (key string, err error) {
	c.pdataCost += attributeCost
	named, valued := false, false
	w := walk{b: b}
	for c.next(&w) {
		switch w.tag {
		case tagKeyIndex:
		case tagKey:
			c.unusual = c.unusual || named
			key, named = view(w.v), true
		case tagValue:
			c.unusual = c.unusual || valued
			valued = true
			if err := c.anyValue(w.v, depth); err != nil {
				return "", err
			}
		default:
			c.unusual = true
		}
	}
	return key, w.err("attribute")
}

// anyValue checks an AnyValue message, which usually has one field or none.
func (c *checker) anyValue(b []byte, depth int) error {
	w := walk{b: b}
	for c.next(&w) {
		c.pdataCost += valueCost
		c.unusual = c.unusual || w.from > 0
		switch w.tag {
		case tagString, tagBytes, tagBool, tagInt, tagIndex, tagDouble:
		case tagArray, tagMap:
			if err := c.values(w.v, w.tag == tagMap, depth+1); err != nil {
				return err
			}
		default:
			c.unusual = true
		}
	}
	return w.err("value")
}

// manyValues is the encoded size above which the text of an array or a map counts
// toward the memory limit.
const manyValues = 4 << 10

// values checks an ArrayValue or KeyValueList message.
func (c *checker) values(b []byte, isMap bool, depth int) error {
	if depth > c.lim.Depth {
		c.exceed("levels of nested values", c.lim.Depth)
		return errTooDeep
	}
	if depth == 1 && len(b) > manyValues {
		if err := c.reserve(textCost * int64(len(b))); err != nil {
			return err
		}
	}
	c.pdataCost += listCost
	attributes := 0
	w := walk{b: b}
	for c.next(&w) {
		var err error
		switch {
		case w.tag != 1<<3|bytesType:
			c.unusual = true
		case !isMap:
			c.pdataCost += arrayItemCost
			err = c.anyValue(w.v, depth)
		case attributes < c.lim.Attributes:
			attributes++
			_, err = c.keyValue(w.v, depth)
		default:
			c.exceedAttributes("map")
			err = c.omit(w.field())
		}
		if err != nil {
			return err
		}
	}
	return w.err("array or map")
}
