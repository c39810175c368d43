// Package masking applies the rules of package redact to the telemetry of all senders but Binnacle's gateways, which
// apply them themselves. The manager masks an export when it arrives, before anything stores or forwards it. What
// an earlier version has stored is masked when it is read.
//
// Masking can give two series the same attributes. Their cumulative points cannot be added up, because a Collector
// may send them in different requests. So each masked series gets a further attribute, Variant, and stays a series
// of its own. docs/adr/031-masked-series-stay-apart.md has the reasons.
package masking

import (
	"strings"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func masksItself(scope string) bool { return dialect.OfScope(scope) == dialect.Binnacle }

// A pass masks the spans or records of one request.
type pass struct {
	// except is an attribute that stays as it is, or "".
	except string
	// ofSpans adds the rule for the generated values of headers. Series have it in their second step.
	ofSpans bool
	// routes has the last route of an endpoint and of a call, since the spans of a request follow each other.
	routes [2]knownRoute
	// texts has the results of the slow rules. Each layer of a gateway repeats an error, and so does each request.
	texts map[placedText]string
}

type placedText struct {
	place redact.Place
	text  string
}

// freeText is the place of errors and log lines.
var freeText = redact.PlaceOf("message")

// mask masks a text. isCall says that it describes a request which its sender has made.
func (p *pass) mask(place redact.Place, isCall bool, text string) string {
	switch {
	case text == "":
		return ""
	case !place.IsText() && isCall:
		return place.MaskCall(text)
	case !place.IsText():
		return place.Mask(text)
	}
	call, cause := redact.CutCall(text)
	masked, isKnown := p.texts[placedText{place, cause}]
	if !isKnown {
		if p.texts == nil {
			p.texts = map[placedText]string{}
		}
		masked = place.Mask(cause)
		p.texts[placedText{place, cause}] = masked
	}
	if masked == cause && strings.HasPrefix(text, call) {
		return text
	}
	return call + masked
}

// attribute masks a text of an attribute.
func (p *pass) attribute(key string, place redact.Place, isCall bool, text string) string {
	text = p.mask(place, isCall, text)
	if p.ofSpans && place.IsHeader() {
		return redact.HeaderValue(key, text)
	}
	return text
}

// wireValue masks the value of an attribute, and reports whether that has changed it.
func (p *pass) wireValue(a wire.Attr, isCall bool) (wire.Value, bool) {
	if a.Value.Type != wire.Str && a.Value.Type != wire.Array || a.Key == p.except {
		return wire.Value{}, false
	}
	place := redact.PlaceOf(a.Key)
	return editTexts(a.Value, func(text string) string { return p.attribute(a.Key, place, isCall, text) })
}

// editTexts edits a text, or a list of them as headers are. It reports whether that has changed any.
func editTexts(v wire.Value, edit func(string) string) (wire.Value, bool) {
	switch v.Type {
	case wire.Str:
		masked := edit(v.View())
		return wire.StrValue(masked), masked != v.View()
	case wire.Array:
	default:
		return wire.Value{}, false
	}
	var room [4]string
	items := room[:0]
	hasChanged := false
	for _, item := range v.Items() {
		text := item.View()
		masked := edit(text)
		items = append(items, masked)
		hasChanged = hasChanged || masked != text
	}
	if !hasChanged {
		return wire.Value{}, false
	}
	return wire.ListValue(items), true
}

// wireAttrs masks attributes, and reports whether that has changed any.
func (p *pass) wireAttrs(attrs *wire.PointAttrs, isCall bool) bool {
	return attrs.Replace(func(a wire.Attr) (wire.Value, bool) { return p.wireValue(a, isCall) })
}

// resource masks the attributes of a resource. Only URLs with passwords and command lines have a rule among them.
func (p *pass) resource(attrs wire.Attrs) {
	for i, a := range attrs {
		if masked, hasChanged := p.wireValue(a, false); hasChanged {
			attrs[i] = wire.Attr{Key: a.Key, Value: masked}
		}
	}
}
