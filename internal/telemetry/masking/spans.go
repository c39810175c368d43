package masking

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Spans masks arriving spans. It leaves the attribute except as it is, which may be "".
func Spans(res *wire.ResourceSpans, except string) {
	p := pass{except: except}
	p.resource(res.Attrs)
	for _, scope := range res.Scopes {
		if masksItself(scope.Name) {
			continue
		}
		for i := range scope.Spans {
			if p.span(&scope.Spans[i]) {
				res.Edited = true
			}
		}
	}
}

// span reports whether it has changed s.
func (p *pass) span(s *wire.Span) (hasChanged bool) {
	set := func(text *string, masked string) {
		hasChanged = hasChanged || masked != *text
		*text = masked
	}
	isCall := s.Kind == int32(ptrace.SpanKindClient)
	hasChanged = p.wireAttrs(&s.Attrs, isCall)
	set(&s.Name, redact.SpanName(s.Name))
	set(&s.Message, p.mask(freeText, isCall, s.Message))
	for i := range s.Events {
		e := &s.Events[i]
		set(&e.Name, p.eventName(e.Name))
		if p.wireAttrs(&e.Attrs, isCall) {
			hasChanged = true
		}
	}
	return hasChanged
}

// eventName masks the name of an event. Some libraries make that a log line.
func (p *pass) eventName(name string) string {
	if !strings.ContainsAny(name, " =/") {
		return name
	}
	return p.mask(freeText, false, name)
}

// StoredSpans masks spans that have been read, as Spans does.
func StoredSpans(td ptrace.Traces) {
	var p pass
	for _, res := range td.ResourceSpans().All() {
		p.attributes(res.Resource().Attributes(), redact.PlaceOf, false)
		for _, scope := range res.ScopeSpans().All() {
			if masksItself(scope.Scope().Name()) {
				continue
			}
			for _, s := range scope.Spans().All() {
				p.storedSpan(s)
			}
		}
	}
}

func (p *pass) storedSpan(s ptrace.Span) {
	isCall := s.Kind() == ptrace.SpanKindClient
	p.attributes(s.Attributes(), redact.PlaceOf, isCall)
	s.SetName(redact.SpanName(s.Name()))
	s.Status().SetMessage(p.mask(freeText, isCall, s.Status().Message()))
	for _, e := range s.Events().All() {
		e.SetName(p.eventName(e.Name()))
		p.attributes(e.Attributes(), redact.PlaceOf, isCall)
	}
}

func (p *pass) attributes(all pcommon.Map, placeOf func(string) redact.Place, isCall bool) {
	for key, v := range all.All() {
		p.value(v, placeOf(key), placeOf, isCall)
	}
}

func (p *pass) value(v pcommon.Value, place redact.Place, placeOf func(string) redact.Place, isCall bool) {
	switch v.Type() {
	case pcommon.ValueTypeStr:
		if masked := p.mask(place, isCall, v.Str()); masked != v.Str() {
			v.SetStr(masked)
		}
	case pcommon.ValueTypeSlice:
		for _, item := range v.Slice().All() {
			p.value(item, place, placeOf, isCall)
		}
	case pcommon.ValueTypeMap:
		p.attributes(v.Map(), placeOf, isCall)
	}
}
