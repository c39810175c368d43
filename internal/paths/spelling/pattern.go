package spelling

import (
	"slices"
	"strings"
	"unicode"
)

// Pattern is the path of a route, without what backends may ignore.
type Pattern struct {
	segments []segment
	// head has the leading literals, each with a slash. It tells most patterns apart at once.
	head string
}

type segment struct {
	kind kind
	// text is all of a literal, and what precedes a parameter. suffix follows a parameter.
	text, suffix string
}

type kind uint8

const (
	literal kind = iota
	parameter
	remainder
)

// Parse reads a path such as /users/{id}/*.
func Parse(path string) (p Pattern) {
	path, wild := strings.CutSuffix(path, "/*")
	for text := range strings.SplitSeq(path, "/") {
		text = fold(text)
		if from, to := strings.IndexByte(text, '{'), strings.LastIndexByte(text, '}'); from >= 0 && to > from {
			p.segments = append(p.segments, segment{parameter, text[:from], text[to+1:]})
			continue
		}
		for part := range strings.SplitSeq(text, "/") {
			if name := nameOf(part); name != "" {
				p.segments = append(p.segments, segment{literal, name, ""})
			}
		}
	}
	if wild {
		p.segments = append(p.segments, segment{kind: remainder})
	}
	for _, s := range p.segments {
		if s.kind != literal {
			break
		}
		p.head += s.text + "/"
	}
	return p
}

// Equal reports whether both patterns match the same paths.
func (p Pattern) Equal(q Pattern) bool {
	return p.head == q.head && slices.Equal(p.segments, q.segments)
}

// Compare reports whether one request could match both patterns, and if so whether p is
// narrower: whether it has a literal at the first place where only one of them does.
func (p Pattern) Compare(q Pattern) (overlap, narrower bool) {
	if n := min(len(p.head), len(q.head)); p.head[:n] != q.head[:n] {
		return false, false
	}
	return compare(p.segments, q.segments)
}

// Meets reports whether a path without hidden separators can match both patterns.
func (p Pattern) Meets(q Pattern) bool {
	fits := func(a, b segment) bool {
		return a.kind != literal || a == b || b.kind == parameter && strings.HasPrefix(a.text, b.text) && strings.HasSuffix(a.text, b.suffix)
	}
	for i := range min(len(p.segments), len(q.segments)) {
		switch a, b := p.segments[i], q.segments[i]; {
		case a.kind == remainder || b.kind == remainder:
			return true
		case !fits(a, b) || !fits(b, a):
			return false
		}
	}
	return len(p.segments) == len(q.segments)
}

func compare(p, q []segment) (overlap, narrower bool) {
	decided, fixed := false, !slices.ContainsFunc(q, func(s segment) bool { return s.kind != literal })
	for len(p) > 0 && len(q) > 0 && p[0].kind != remainder && q[0].kind != remainder {
		switch a, b := p[0], q[0]; {
		case a.kind == literal && b.kind == literal && a.text != b.text:
			return false, false
		case a.kind != b.kind && !decided:
			decided, narrower = true, a.kind == literal
		}
		p, q = p[1:], q[1:]
	}
	if len(p) == 0 && hasLiteral(q) || fixed && len(q) == 0 && hasLiteral(p) {
		return false, false
	}
	// A longer p overlaps too, because a parameter of q can hide a separator.
	return true, narrower || !decided && hasLiteral(p)
}

func hasLiteral(p []segment) bool {
	return slices.ContainsFunc(p, func(s segment) bool { return s.kind == literal })
}

// fold decodes text as often as any backend does, and removes its case. A backslash becomes
// a slash.
func fold(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r == '%' || r == '\\' || r > unicode.MaxASCII }) {
		return strings.ToLower(text)
	}
	for range maxDecodings {
		text = decode(text)
	}
	return strings.ReplaceAll(strings.ToLower(strings.ToUpper(text)), `\`, "/")
}

// endOfName has the characters at which a backend may stop reading a segment.
const endOfName = ";?#\x00"

// nameOf returns a folded segment without its parameters, and without what backends trim.
func nameOf(text string) string {
	if i := strings.IndexAny(text, endOfName); i >= 0 {
		text = text[:i]
	}
	blank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.TrimRightFunc(strings.TrimLeftFunc(text, blank), func(r rune) bool { return r == '.' || blank(r) })
}

// withoutFormat removes a suffix with which Rails and others select the format of a route.
func withoutFormat(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(name, ".json"), ".xml")
}
