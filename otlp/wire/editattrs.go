package wire

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// ListValue returns an Array of texts.
func ListValue(texts []string) Value {
	const valuesField = 1
	var list []byte
	for _, text := range texts {
		list = appendMessage(list, valuesField, appendMessage(nil, tagString>>3, []byte(text)))
	}
	return Value{Type: Array, data: view(appendMessage(nil, tagArray>>3, list))}
}

// Replace sets p to a copy in which f has replaced values, and reports whether it has. It allocates nothing otherwise.
// The values of f must come from StrValue, BoolValue or ListValue. See Resource.Edited and ResourceSpans.Edited.
func (p *PointAttrs) Replace(f func(Attr) (v Value, replaces bool)) (hasChanged bool) {
	old := *p
	var edited PointAttrs
	copied := 0 // old[:copied] is in edited
	for start := 0; start < len(old); {
		kv, end := bytesAt(old, start+1) // the tag has one byte
		if end < 0 {
			break
		}
		a, _ := parseAttr(kv)
		if v, replaces := f(a); replaces {
			a = Attr{Key: a.Key, Value: v}
			edited = append(slices.Grow(edited, len(old)-copied), old[copied:start]...)
			edited = appendMessage(edited, old.field(), a.message())
			copied = end
		}
		start = end
	}
	if edited == nil {
		return false
	}
	*p = append(edited, old[copied:]...)
	return true
}

// With returns a copy of p with a further attribute. p must not be empty.
func (p PointAttrs) With(a Attr) PointAttrs {
	return appendMessage(slices.Clip(p), p.field(), a.message())
}

// field returns the number under which the message that p is a part of has its attributes.
func (p PointAttrs) field() protowire.Number { return protowire.Number(p[0] >> 3) }

// appendWithChildren appends a message in which edit has rewritten each message of one field, in their order.
func appendWithChildren(b, message []byte, field protowire.Number, edit func(b, child []byte) []byte) []byte {
	var c checker
	var edited []byte
	b = appendFieldsExcept(b, message, field)
	for w := (walk{b: message}); c.nextMessage(&w, uint64(field)); {
		edited = edit(edited[:0], w.v)
		b = appendMessage(b, field, edited)
	}
	return b
}

// shift removes the first element of a list, and returns it.
func shift[T any](list *[]T) *T {
	first := &(*list)[0]
	*list = (*list)[1:]
	return first
}
