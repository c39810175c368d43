package urlpattern

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// A name in the query is reserved if the gateway fills it from a verified source. Many backends read
// the last value of a name, so this file keeps less trusted sources from repeating a reserved one.

// reservedNames returns the names that encoded pairs reserve if source has filled them.
func (b *Builder) reservedNames(pairs string, source Source) []string {
	if source == Parameter && !b.options.JudgedParameters {
		return nil
	}
	return slices.DeleteFunc(namesOf(pairs), func(name string) bool {
		return slices.Contains(b.options.Repeatable, name)
	})
}

// Reserves reports whether the pattern itself reserves a name.
func (b *Builder) Reserves(name string) bool {
	return slices.ContainsFunc(b.pattern.query, func(p pair) bool {
		return p.trusted != nil && p.namedBy == nil && repeats(name, b.reservedNames(p.name, p.trusted.Source))
	})
}

// Links returns the placeholders whose values bring names that they reserve, such as a link with a query.
func (b *Builder) Links() (links []*Placeholder) {
	for _, s := range b.path {
		if s.link && s.Source == Response && s.Last {
			links = append(links, s.Placeholder)
		}
	}
	for _, p := range b.pattern.query {
		if len(p.parts) == 1 && p.namedBy != nil && p.namedBy.Source == Response {
			links = append(links, p.namedBy)
		}
	}
	return links
}

// A reservation has the encoded pairs that one source has filled, and the names that they reserve.
type reservation struct {
	pairs string
	names []string
}

func (b *Builder) reserve(pairs string, source Source) reservation {
	return reservation{pairs, b.reservedNames(pairs, source)}
}

// has reports whether a repeat of a name adds nothing. That holds if each of its values is empty, or is
// one that the reserved pairs have for any spelling of the name.
func (r reservation) has(name string, values []string) bool {
	harmless := []string{""}
	for ownName, ownValues := range spelling.Query(r.pairs) {
		if spelling.EqualQueryName(name, ownName) {
			harmless = append(harmless, ownValues...)
		}
	}
	return !slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(harmless, value) })
}

// removeRepeats removes exact repeats of reserved pairs from the client's query, and from the pairs
// whose names come from values. Any other pair with a reserved name is an error.
func (b *Builder) removeRepeats(pairs []filledPair, call *Call) error {
	for i, owner := range pairs {
		if owner.trusted == nil {
			continue
		}
		reserved := b.reserve(owner.text, owner.trusted.Source)
		if !reserved.removeFromQuery(call) {
			return conflictWith(owner.trusted)
		}
		for j := range pairs {
			if j != i && pairs[j].yieldsTo(owner.pair) && !reserved.removeFromPair(&pairs[j]) {
				return conflictWith(owner.trusted)
			}
		}
	}
	return nil
}

// yieldsTo reports whether p must not have the names that owner reserves.
func (p *pair) yieldsTo(owner *pair) bool {
	if p.namedBy == nil || p.trusted.Source > owner.trusted.Source {
		return false
	}
	return p.namedBy.Source == Parameter && owner.namedBy == nil || p.trusted.Source < owner.trusted.Source
}

// removeFromPair removes exact repeats from p. It returns false for a conflict.
func (r reservation) removeFromPair(p *filledPair) bool {
	var kept []string
	for pair := range strings.SplitSeq(p.text, "&") {
		if !slices.ContainsFunc(namesOf(pair), func(name string) bool { return repeats(name, r.names) }) {
			kept = append(kept, pair)
			continue
		}
		for name, values := range spelling.Query(pair) {
			if !r.has(name, values) {
				return false
			}
		}
	}
	p.text = strings.Join(kept, "&")
	p.omitted = p.omitted || len(kept) == 0
	return true
}

// repeatsUnreservedName reports whether pairs could replace a pair of the pattern that
// removeRepeats does not protect, such as a constant.
func (b *Builder) repeatsUnreservedName(pairs string) bool {
	return slices.ContainsFunc(namesOf(pairs), func(name string) bool {
		return !b.Reserves(name) && slices.ContainsFunc(b.pattern.query, func(p pair) bool {
			return p.namedBy == nil && repeats(name, namesOf(p.name))
		})
	})
}

// removeFromQuery is removeFromPair for the client's query.
func (r reservation) removeFromQuery(call *Call) bool {
	for name, values := range call.Query {
		if !repeats(name, r.names) {
			continue
		}
		if !r.has(name, values) {
			return false
		}
		call.Query = maps.Clone(call.Query) // the backends of an endpoint share it
		delete(call.Query, name)
	}
	return true
}

func repeats(name string, reserved []string) bool {
	return slices.ContainsFunc(reserved, func(own string) bool { return spelling.SameQueryName(name, own) })
}

// namesOf returns the decoded names of encoded pairs. Some backends also split at a semicolon.
func namesOf(pairs string) (names []string) {
	for pair := range strings.FieldsFuncSeq(pairs, func(r rune) bool { return r == '&' || r == ';' }) {
		name, _, _ := strings.Cut(pair, "=")
		if decoded, err := url.QueryUnescape(name); err == nil {
			name = decoded
		}
		names = append(names, name)
	}
	return names
}
