package wire

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file removes the excess from a request, so that one bad span or point does not
// cost the others. The reader marks the fields to cut. The copy then goes by their
// offsets alone, and knows nothing of the schema.
//
// Source: OpenTelemetry specification, "Attribute Limits"; opentelemetry-proto v1,
// partial success.

// Omitted counts what Decode left out of a request.
type Omitted struct {
	// Items are spans and points. One is rejected whole if trimming it would change
	// its identity.
	Items int
	// Reason says why the first item was rejected.
	Reason string
	// Parts are attributes, IDs, events and links.
	Parts int
}

// These errors travel up to the nearest message that can be cut as a whole. They are
// never wrapped and never leave the package.
var (
	errBadID      = errors.New("a trace id must have 16 bytes and a span id 8")
	errTooDeep    = errors.New("a value is nested too deeply")
	errPointAttrs = errors.New("a data point has too many attributes")
)

// exceed records the first limit that the request exceeds.
func (c *checker) exceed(what string, limit int) {
	if c.exceeded == nil {
		c.exceeded = &LimitError{what, limit}
	}
}

func (c *checker) exceedAttributes(parent string) {
	if c.exceeded == nil { // builds the text only once
		c.exceed("attributes of one "+parent, c.lim.Attributes)
	}
}

// reject cuts the span or point in field if err concerns it alone. It returns any
// other error.
func (c *checker) reject(field []byte, err error) error {
	if err != errBadID && err != errTooDeep && err != errPointAttrs {
		return err
	}
	if c.omitted.Items++; c.omitted.Items == 1 {
		switch err {
		case errTooDeep:
			c.omitted.Reason = fmt.Sprintf("the value of an attribute has more than %d levels", c.lim.Depth)
		case errPointAttrs:
			c.omitted.Reason = fmt.Sprintf("a data point has more than %d attributes", c.lim.Attributes)
		default:
			c.omitted.Reason = err.Error()
		}
	}
	return c.cut(field)
}

// omit cuts a field that its message can do without.
func (c *checker) omit(field []byte) error {
	c.omitted.Parts++
	return c.cut(field)
}

// cut marks a field for removal.
func (c *checker) cut(field []byte) error {
	if c.cuts == nil {
		if err := c.reserve(int64(len(c.body))); err != nil {
			return err
		}
		c.cuts = make([]bool, len(c.body))
		c.counts = map[int][]byte{}
	}
	c.cuts[c.offset(field)] = true
	return nil
}

// offset returns the position of part, a non-empty view, in the request.
func (c *checker) offset(part []byte) int {
	return int(uintptr(unsafe.Pointer(&part[0])) - uintptr(unsafe.Pointer(&c.body[0])))
}

// countBytes bounds the memory of one entry of checker.counts, and its size in the copy.
const countBytes = 128

// countDropped raises the dropped count in field num of a message by the parts that
// were cut from it. The new field is appended, because the last occurrence counts.
func (c *checker) countDropped(message []byte, num protowire.Number, bySender uint32, cut int) error {
	if cut == 0 {
		return nil
	}
	at := c.offset(message)
	c.counts[at] = protowire.AppendVarint(protowire.AppendTag(c.counts[at], num, protowire.VarintType), uint64(bySender)+uint64(cut))
	return c.reserve(countBytes)
}

// trimmed returns a copy of the request without the marked fields.
func (c *checker) trimmed() ([]byte, error) {
	size := len(c.body) + len(c.counts)*countBytes
	if err := c.reserve(int64(size)); err != nil {
		return nil, err
	}
	return c.appendTrimmed(make([]byte, 0, size), c.body), nil
}

// appendTrimmed copies a message. It descends only into fields that contain a mark,
// so it goes no deeper than the reader did.
func (c *checker) appendTrimmed(out, message []byte) []byte {
	base := c.offset(message)
	w := walk{b: message}
	for c.next(&w) {
		switch cuts := c.cuts[base+w.from : base+w.at]; {
		case cuts[0]:
		case slices.Contains(cuts, true):
			out = protowire.AppendVarint(out, w.tag)
			start := len(out)
			out = c.appendTrimmed(out, w.v)
			length := protowire.AppendVarint(make([]byte, 0, 10), uint64(len(out)-start))
			out = slices.Insert(out, start, length...)
		default:
			out = append(out, w.field()...)
		}
	}
	return append(out, c.counts[base]...)
}
