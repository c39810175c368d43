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
	p := pass{except: except, ofSpans: true}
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
	var routes spanRoutes
	hasChanged = s.Attrs.Replace(func(a wire.Attr) (wire.Value, bool) {
		if isRouteAttribute(a.Key) {
			routes.note(a.Key, a.Value.View())
		}
		return p.wireValue(a, isCall)
	})
	paths := p.pathMaskOf(routes, s.Name)
	set(&s.Name, redact.SpanName(s.Name))
	set(&s.Message, p.mask(freeText, isCall, s.Message))
	for i := range s.Events {
		e := &s.Events[i]
		set(&e.Name, p.eventName(e.Name))
		if p.wireAttrs(&e.Attrs, isCall) {
			hasChanged = true
		}
	}
	if paths.Route == nil {
		return hasChanged
	}
	paths.span(s)
	return true
}

func (m pathMask) span(s *wire.Span) {
	mask := func(a wire.Attr) (wire.Value, bool) {
		return editTexts(a.Value, func(text string) string { return m.attribute(a.Key, text) })
	}
	s.Attrs.Replace(mask)
	s.Name = m.SpanName(s.Name)
	s.Message = m.Text(s.Message)
	for i := range s.Events {
		s.Events[i].Attrs.Replace(mask)
	}
}

// eventName masks the name of an event. Some libraries make that a log line.
func (p *pass) eventName(name string) string {
	if !strings.ContainsAny(name, " =/") {
		return name
	}
	return p.mask(freeText, false, name)
}

// StoredSpans masks spans that have been read, as Spans does. Nodes of version 0.10 have masked neither their paths
// nor the generated values of headers.
func StoredSpans(td ptrace.Traces) {
	p := pass{ofSpans: true}
	for _, res := range td.ResourceSpans().All() {
		p.attributes(res.Resource().Attributes(), redact.PlaceOf, false)
		for _, scope := range res.ScopeSpans().All() {
			isOfNode := masksItself(scope.Scope().Name())
			for _, s := range scope.Spans().All() {
				if !isOfNode {
					p.storedSpan(s)
				}
				p.storedPaths(s, isOfNode)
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

// storedPaths masks the secrets in the paths of a span, and perhaps those in its headers.
func (p *pass) storedPaths(s ptrace.Span, withHeaders bool) {
	var routes spanRoutes
	for key, v := range s.Attributes().All() {
		switch {
		case isRouteAttribute(key):
			routes.note(key, v.Str())
		case withHeaders && v.Type() == pcommon.ValueTypeSlice && redact.PlaceOf(key).IsHeader():
			for _, item := range v.Slice().All() {
				setText(item, redact.HeaderValue(key, item.Str()))
			}
		}
	}
	m := p.pathMaskOf(routes, s.Name())
	if m.Route == nil {
		return
	}
	mask := func(all pcommon.Map) {
		for key, v := range all.All() {
			setText(v, m.attribute(key, v.Str()))
		}
	}
	mask(s.Attributes())
	s.SetName(m.SpanName(s.Name()))
	s.Status().SetMessage(m.Text(s.Status().Message()))
	for _, e := range s.Events().All() {
		mask(e.Attributes())
	}
}

// setText leaves a value that is no text as it is.
func setText(v pcommon.Value, text string) {
	if text != v.Str() {
		v.SetStr(text)
	}
}

func (p *pass) attributes(all pcommon.Map, placeOf func(string) redact.Place, isCall bool) {
	for key, v := range all.All() {
		p.value(key, v, placeOf(key), placeOf, isCall)
	}
}

func (p *pass) value(key string, v pcommon.Value, place redact.Place, placeOf func(string) redact.Place, isCall bool) {
	switch v.Type() {
	case pcommon.ValueTypeStr:
		setText(v, p.attribute(key, place, isCall, v.Str()))
	case pcommon.ValueTypeSlice:
		for _, item := range v.Slice().All() {
			p.value(key, item, place, placeOf, isCall)
		}
	case pcommon.ValueTypeMap:
		p.attributes(v.Map(), placeOf, isCall)
	}
}
