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
		return source != Claim && slices.Contains(b.options.Repeatable, name)
	})
}

// Reserves reports whether the pattern itself reserves a name.
func (b *Builder) Reserves(name string) bool {
	return slices.ContainsFunc(b.pattern.query, func(p pair) bool {
		return p.trusted != nil && p.namedBy == nil && repeats(name, b.reservedNames(p.name, p.trusted.Source))
	})
}

// removeRepeats removes the repeats of reserved names from the client's query, and from the pairs
// whose names come from values.
func (b *Builder) removeRepeats(pairs []filledPair, call *Call) {
	for i, owner := range pairs {
		if owner.trusted == nil {
			continue
		}
		reserved := b.reservedNames(owner.text, owner.trusted.Source)
		call.Query = withoutNames(call.Query, reserved)
		for j := range pairs {
			if j != i && pairs[j].yieldsTo(owner.pair) {
				pairs[j].removeNames(reserved)
			}
		}
	}
}

// yieldsTo reports whether p must not have the names that owner reserves.
func (p *pair) yieldsTo(owner *pair) bool {
	if p.namedBy == nil || p.trusted.Source > owner.trusted.Source {
		return false
	}
	return p.namedBy.Source == Parameter && owner.namedBy == nil || p.trusted.Source < owner.trusted.Source
}

func (p *filledPair) removeNames(reserved []string) {
	kept := slices.DeleteFunc(strings.Split(p.text, "&"), func(pair string) bool {
		return slices.ContainsFunc(namesOf(pair), func(name string) bool { return repeats(name, reserved) })
	})
	p.text = strings.Join(kept, "&")
	p.omitted = p.omitted || len(kept) == 0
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

// withoutNames returns query without the reserved names. It copies query to change it, because the
// backends of an endpoint share it.
func withoutNames(query url.Values, reserved []string) url.Values {
	for name := range query {
		if repeats(name, reserved) {
			kept := maps.Clone(query)
			maps.DeleteFunc(kept, func(name string, _ []string) bool { return repeats(name, reserved) })
			return kept
		}
	}
	return query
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
