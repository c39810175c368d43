package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// walk is a cursor over the fields of one message:
//
//	w := walk{b: b}
//	for c.next(&w) {
//		switch w.tag { … }
//	}
//	return w.err("message name")
//
// The most frequent messages, points and spans, have their own loops for speed.
type walk struct {
	b  []byte
	at int // offset of the next field; negative after an error

	from int    // offset of the current field
	tag  uint64 // its number and wire type
	v    []byte // its value, if its type is bytesType
	n    uint64 // its value, for the other types
}

// next advances w and reports whether there is a well-formed field.
func (c *checker) next(w *walk) bool {
	if w.at >= len(w.b) || w.at < 0 {
		return false
	}
	w.from, w.tag = w.at, uint64(w.b[w.at])
	w.at++
	if w.tag >= 0x80 {
		w.tag, w.at = c.longTag(w.b, w.from)
	}
	switch w.tag & 7 {
	case bytesType:
		w.v, w.at = bytesAt(w.b, w.at)
	case varintType:
		w.n, w.at = varint(w.b, w.at)
	case fixed64Type:
		w.n, w.at = fixed64At(w.b, w.at)
	case fixed32Type:
		var n uint32
		n, w.at = fixed32At(w.b, w.at)
		w.n = uint64(n)
	default:
		w.at = c.skip(w.b, w.from)
	}
	return w.at >= 0
}

// field returns the current field, including its tag.
func (w *walk) field() []byte { return w.b[w.from:w.at] }

// err returns an error if the walk stopped before the end of the named message.
func (w *walk) err(message string) error {
	if w.at < 0 {
		return malformed(message)
	}
	return nil
}

func malformed(message string) error {
	return fmt.Errorf("%w: %s: a field is truncated or invalid", ErrMalformed, message)
}

// longTag reads a tag of several bytes at b[i:] and returns the offset after it.
// A malformed tag has the wire type invalidType.
func (c *checker) longTag(b []byte, i int) (tag uint64, next int) {
	num, typ, n := protowire.ConsumeTag(b[i:])
	if n < 0 {
		return invalidType, i
	}
	if num < 16 { // padded, while views such as PointAttrs expect tags of one byte
		c.unusual = true
	}
	return protowire.EncodeTag(num, typ), i + n
}

// skip returns the offset after the unknown field at b[i:], or a negative number if
// the field is malformed.
//
// A group counts as malformed. OTLP has none, and pdata skips only a group's first
// field: it would decode the others, which no limit has seen.
func (c *checker) skip(b []byte, i int) (next int) {
	c.unusual = true
	if protowire.Type(b[i]&7) == protowire.StartGroupType {
		return -1
	}
	_, _, n := protowire.ConsumeField(b[i:])
	if n < 0 {
		return -1
	}
	return i + n
}
