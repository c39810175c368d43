package urlpattern

import (
	"net/url"
	"strings"
)

// CanBeOptional reports whether @optional has an effect on the placeholder.
func (p *Placeholder) CanBeOptional() bool { return p.Source != Parameter && p.Place == InQuery }

// excuses reports whether @optional allows a value that is not plain. A claim says whose records a
// call is about, so its pair is never left out.
func (p *Placeholder) excuses(k kind) bool {
	return p.CanBeOptional() && (k == empty || k != object && p.Source == Response)
}

// A filledPair is a pair with its values. Its text can have several pairs.
type filledPair struct {
	*pair
	text    string
	omitted bool
}

func (b *Builder) appendQuery(target []byte, v Values, call *Call) ([]byte, error) {
	const usualPairs = 8 // so many are kept on the stack

	pairs := make([]filledPair, 0, usualPairs)
	for i := range b.pattern.query {
		pairs = append(pairs, b.fillPair(&b.pattern.query[i], v, call))
	}
	if len(call.Query) > 0 || b.variableNames {
		if err := b.removeRepeats(pairs, call); err != nil {
			return nil, err
		}
	}
	separator := byte('?')
	for _, p := range pairs {
		if !p.omitted {
			target = append(append(target, separator), p.text...)
			separator = '&'
		}
	}
	return target, nil
}

func (b *Builder) fillPair(p *pair, v Values, call *Call) filledPair {
	const usualLength = 128 // a pair up to this length is built on the stack

	filled, out := filledPair{pair: p}, make([]byte, 0, usualLength)
	for _, part := range p.parts {
		if part.Placeholder == nil {
			out = append(out, part.text...)
			continue
		}
		switch text, k := v.of(part.Placeholder, b.options.Scripted); {
		case k == plain:
			out = append(out, b.encodeInQuery(text, part.Source, len(p.parts) == 1)...)
		case part.excuses(k) && part.In(b.options.Optional):
			filled.omitted = k != empty && p.hasOnlyPlaceholder()
		default:
			out = b.leaveUnfilled(out, part, k, call)
		}
	}
	filled.text = string(out)
	return filled
}

// hasOnlyPlaceholder reports whether a pair with a placeholder has nothing else, except for a name.
func (p *pair) hasOnlyPlaceholder() bool {
	return len(p.parts) == 1 || len(p.parts) == 2 && p.parts[0].text == p.name+"="
}

// queryEnds escapes the characters that end a query.
var queryEnds = strings.NewReplacer(" ", "%20", "#", "%23")

// encodeInQuery returns a value as the query has it. alone says that the placeholder stands for
// whole pairs, as in /products?{filter}.
func (b *Builder) encodeInQuery(text string, source Source, alone bool) string {
	switch {
	case source == Claim: // two users must stay two
		return escapeQueryValue(text)
	case alone && (source == Response || !b.repeatsUnreservedName(text)):
		return queryEnds.Replace(text)
	case !alone && isEncoded(text):
		return text
	}
	return escapeQueryValue(text)
}

// isEncoded reports whether text is one value that is percent-encoded already.
func isEncoded(text string) bool {
	if !strings.Contains(text, "%") || strings.ContainsAny(text, " &;#") {
		return false
	}
	_, err := url.QueryUnescape(text)
	return err == nil
}

// harmless restores characters that mean nothing in a query, so that backends get
// lists, times and addresses as they do from KrakenD.
var harmless = strings.NewReplacer("+", "%20", "%2C", ",", "%3A", ":", "%40", "@", "%2F", "/")

func escapeQueryValue(value string) string {
	if escaped := url.QueryEscape(value); escaped != value {
		return harmless.Replace(escaped)
	}
	return value
}
