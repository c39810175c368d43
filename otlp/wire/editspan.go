package wire

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Fields of a Span, of its events and of its Status.
const (
	spanNameField      = 5
	spanAttrsField     = 9
	spanEventsField    = 11
	spanStatusField    = 15
	eventNameField     = 2
	eventAttrsField    = 3
	statusMessageField = 2
	statusCodeField    = 3
)

// AddAttrs adds attributes to a copy of those of s. See ResourceSpans.Edited.
func (s *Span) AddAttrs(more ...Attr) {
	const overhead = 16 // for the tags and lengths of one
	room := 0
	for _, a := range more {
		room += len(a.Key) + len(a.Value.data) + overhead
	}
	s.Attrs = slices.Grow(slices.Clip(s.Attrs), room)
	for _, a := range more {
		s.Attrs = appendMessage(s.Attrs, spanAttrsField, a.message())
	}
}

// withEditedSpans returns a ResourceSpans message with the names, attributes, events and statuses of the scopes that
// were read from it.
func withEditedSpans(resource []byte, scopes []ScopeSpans) []byte {
	const childrenField = 2 // scope_spans, and spans

	return appendWithChildren(make([]byte, 0, len(resource)), resource, childrenField, func(b, scope []byte) []byte {
		spans := shift(&scopes).Spans
		return appendWithChildren(b, scope, childrenField, func(b, span []byte) []byte {
			return appendEditedSpan(b, span, shift(&spans))
		})
	})
}

func appendEditedSpan(b, raw []byte, s *Span) []byte {
	var c checker
	var event []byte
	events := s.Events
	for w := (walk{b: raw}); c.next(&w); {
		switch w.tag >> 3 {
		case spanNameField, spanAttrsField, spanStatusField:
		case spanEventsField:
			event = appendEditedEvent(event[:0], w.v, shift(&events))
			b = appendMessage(b, spanEventsField, event)
		default:
			b = append(b, w.field()...)
		}
	}
	b = appendMessage(b, spanNameField, []byte(s.Name))
	status := appendMessage(nil, statusMessageField, []byte(s.Message))
	status = protowire.AppendTag(status, statusCodeField, protowire.VarintType)
	status = protowire.AppendVarint(status, uint64(s.Status))
	return appendMessage(append(b, s.Attrs...), spanStatusField, status)
}

func appendEditedEvent(b, raw []byte, e *Event) []byte {
	var c checker
	for w := (walk{b: raw}); c.next(&w); {
		if field := w.tag >> 3; field != eventNameField && field != eventAttrsField {
			b = append(b, w.field()...)
		}
	}
	return append(appendMessage(b, eventNameField, []byte(e.Name)), e.Attrs...)
}
