package forward

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// A field is one field of a protobuf message. It shares the message's memory.
type field struct {
	number protowire.Number
	whole  []byte // with its tag
	value  []byte // of a string or a message, and otherwise nil
}

// fieldsOf yields the fields of a message. It stops at a malformed one, which the receiver lets into no queue.
func fieldsOf(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for rest := message; len(rest) > 0; {
			f, ok := firstField(rest)
			if !ok || !yield(f) {
				return
			}
			rest = rest[len(f.whole):]
		}
	}
}

func firstField(message []byte) (f field, ok bool) {
	number, wireType, tagBytes := protowire.ConsumeTag(message)
	if tagBytes < 0 {
		return field{}, false
	}
	var valueBytes int
	if wireType == protowire.BytesType {
		f.value, valueBytes = protowire.ConsumeBytes(message[tagBytes:])
	} else {
		valueBytes = protowire.ConsumeFieldValue(number, wireType, message[tagBytes:])
	}
	if valueBytes < 0 {
		return field{}, false
	}
	f.number = number
	f.whole = message[:tagBytes+valueBytes]
	return f, true
}

// valuesOf yields the values of a repeated field.
func valuesOf(message []byte, n protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range fieldsOf(message) {
			if f.number == n && !yield(f.value) {
				return
			}
		}
	}
}

// valueOf returns the first value of a field, or nil.
func valueOf(message []byte, n protowire.Number) []byte {
	for value := range valuesOf(message, n) {
		return value
	}
	return nil
}

func appendField(message []byte, n protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, n, protowire.BytesType), value)
}
