// Package urlpattern parses the url_pattern of a backend, and builds the path and the query of each
// call from typed values. Package engine adds the host, and makes the call.
// docs/reference/calls.md has the rules for operators.
package urlpattern

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// A Source is where the value of a placeholder comes from. A later source is trusted more.
type Source uint8

// The sources.
const (
	Parameter Source = iota // of the request's path, or of a script
	Response                // a field of an earlier response in a sequence
	Claim                   // of a verified token
)

// A Place is a component of a URL.
type Place uint8

// The places. A fragment is never sent, but its placeholders become parameters for scripts.
const (
	InPath Place = iota
	InQuery
	InFragment
)

// A Placeholder is one occurrence of a name in braces.
type Placeholder struct {
	// Key is its name among the parameters of Lura's request, such as Id, JWT.sub or Resp0_user.id.
	Key    string
	Source Source
	// Field is the name of the parameter or the claim, or the dotted path within a response.
	Field string
	// Backend is the index of the backend that gives a Response.
	Backend int
	Place   Place
	// Joined reports whether other text precedes it within its segment of the path.
	Joined bool
	// Last reports whether it ends a pattern that has only a path.
	Last bool
}

// String returns the name as a file has it. Lura has turned its first letter into a capital.
func (p *Placeholder) String() string {
	if p.Source == Claim || p.Key == "" {
		return p.Key
	}
	return strings.ToLower(p.Key[:1]) + p.Key[1:]
}

// In reports whether a list of names, with or without braces, has the placeholder.
func (p *Placeholder) In(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(strings.Trim(name, "{}"), p.Key) })
}

// linkField matches the names of fields that hold links, such as next_page and links.self.href.
var linkField = regexp.MustCompile(`(?i)[._](next|prev|previous|link|href|location|path|url|uri)(_?(page|link|url|uri))?$`)

// NamesLink reports whether the name of the placeholder suggests that its value is a link.
func (p *Placeholder) NamesLink() bool { return linkField.MatchString(p.Key) }

// A part is literal text, or a placeholder with the text by which Lura writes it.
type part struct {
	text string
	*Placeholder
}

// A pair is the text between two ampersands of a query.
type pair struct {
	parts []part
	// name is the literal text before the first equals sign or placeholder.
	name string
	// namedBy is the placeholder that can choose the name, or nil.
	namedBy *Placeholder
	// trusted is the placeholder with the most trusted source, or nil.
	trusted *Placeholder
}

// A Pattern is a parsed url_pattern. It is immutable.
type Pattern struct {
	// Placeholders are in the order of the text.
	Placeholders []*Placeholder

	path  []part
	query []pair // nil without a question mark
}

// Parse parses a url_pattern that Lura has initialized, such as /users/{{.Id}}. Whatever is not a
// placeholder is literal text, so every text is a pattern.
func Parse(text string) *Pattern {
	target, fragment, hasFragment := strings.Cut(text, "#")
	path, query, hasQuery := strings.Cut(target, "?")

	p := new(Pattern)
	p.path = p.parseParts(path, InPath)
	for i, part := range p.path {
		if part.Placeholder != nil {
			part.Joined = i > 0 && !strings.HasSuffix(p.path[i-1].text, "/")
			part.Last = i == len(p.path)-1 && !hasQuery && !hasFragment
		}
	}
	if hasQuery {
		for text := range strings.SplitSeq(query, "&") {
			p.query = append(p.query, newPair(p.parseParts(text, InQuery)))
		}
	}
	p.parseParts(fragment, InFragment)
	return p
}

// parseParts splits text at its placeholders, and adds those to p.
func (p *Pattern) parseParts(text string, place Place) (parts []part) {
	done := 0
	for _, match := range routing.Param.FindAllStringSubmatchIndex(text, -1) {
		placeholder := newPlaceholder(text[match[2]:match[3]], place)
		p.Placeholders = append(p.Placeholders, placeholder)
		parts = append(parts, part{text: text[done:match[0]]}, part{text[match[0]:match[1]], placeholder})
		done = match[1]
	}
	parts = append(parts, part{text: text[done:]})
	return slices.DeleteFunc(parts, func(p part) bool { return p.text == "" })
}

var responseKey = regexp.MustCompile(`^Resp(\d+)_(.+)$`)

func newPlaceholder(key string, place Place) *Placeholder {
	p := &Placeholder{Key: key, Field: key, Place: place}
	if claim, ok := strings.CutPrefix(key, "JWT."); ok {
		p.Source, p.Field = Claim, claim
	} else if match := responseKey.FindStringSubmatch(key); match != nil {
		p.Source, p.Field = Response, match[2]
		p.Backend, _ = strconv.Atoi(match[1]) // an overflow gives the largest index, which no backend has
	}
	return p
}

func newPair(parts []part) pair {
	p, inName := pair{parts: parts}, true
	for i, part := range parts {
		if part.Placeholder == nil {
			name, _, endsName := strings.Cut(part.text, "=")
			if i == 0 {
				p.name = name
			}
			inName = inName && !endsName
			continue
		}
		if inName && (p.namedBy == nil || part.Source < p.namedBy.Source) {
			p.namedBy = part.Placeholder
		}
		if p.trusted == nil || part.Source > p.trusted.Source {
			p.trusted = part.Placeholder
		}
	}
	return p
}

// IsOnlyPlaceholder reports whether one placeholder stands for the whole target of the call.
func (p *Pattern) IsOnlyPlaceholder() bool {
	return len(p.path) == 2 && p.path[0].text == "/" && p.path[1].Last
}

// Uses reports whether a placeholder takes its value from source.
func (p *Pattern) Uses(source Source) bool {
	return slices.ContainsFunc(p.Placeholders, func(p *Placeholder) bool { return p.Source == source })
}

// HasQuery reports whether the pattern has a question mark.
func (p *Pattern) HasQuery() bool { return p.query != nil }

// QueryNames returns the names that the query spells out: those with a constant value, and those
// that a placeholder fills.
func (p *Pattern) QueryNames() (constant, filled []string) {
	for _, pair := range p.query {
		if pair.trusted == nil {
			constant = append(constant, namesOf(pair.name)...)
		} else if pair.namedBy == nil {
			filled = append(filled, namesOf(pair.name)...)
		}
	}
	return constant, filled
}

// ClaimedNames returns the names in the query whose pairs have a claim.
func (p *Pattern) ClaimedNames() (names []string) {
	for _, pair := range p.query {
		if pair.trusted == nil || pair.trusted.Source != Claim {
			continue
		}
		var text strings.Builder
		for _, part := range pair.parts {
			text.WriteString(part.text)
		}
		names = append(names, namesOf(text.String())...)
	}
	return names
}

// Literals returns the texts of the path before, between and after its placeholders.
func (p *Pattern) Literals() []string {
	literals := []string{""}
	for _, part := range p.path {
		if part.Placeholder == nil {
			literals[len(literals)-1] = part.text
		} else {
			literals = append(literals, "")
		}
	}
	return literals
}
