package urlpattern

import (
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// A pathSlot is a part of the path, with the rules for its value.
type pathSlot struct {
	part
	asPath bool // the file says that the value is a path
	link   bool // the value can bring a query
	// These hold for a parameter, which is otherwise inserted as it is, as in KrakenD.
	mustNotEnd, mustNotClimb bool
}

func (b *Builder) newPathSlot(p part) pathSlot {
	s := pathSlot{part: p}
	if p.Placeholder == nil {
		return s
	}
	s.asPath = p.In(b.options.AsPath)
	s.link = s.asPath || p.NamesLink() || b.pattern.IsOnlyPlaceholder()

	all := b.pattern.Placeholders
	later := all[slices.Index(all, p.Placeholder)+1:]
	verifiedInPath := func(p *Placeholder) bool { return p.Source != Parameter && p.Place == InPath }
	mustArrive := func(p *Placeholder) bool { return verifiedInPath(p) || p.Place == InQuery }
	s.mustNotEnd = b.options.ConfineParameters || slices.ContainsFunc(later, mustArrive)
	s.mustNotClimb = b.options.ConfineParameters || slices.ContainsFunc(all, verifiedInPath)
	return s
}

func (b *Builder) appendPath(target []byte, v Values, call *Call) ([]byte, error) {
	for _, s := range b.path {
		if s.Placeholder == nil {
			target = append(target, s.text...)
			continue
		}
		text, k := v.of(s.Placeholder, b.options.Scripted)
		if emptySuffix := k == empty && s.asPath && s.Joined; emptySuffix {
			continue
		}
		if k == plain && s.Source != Parameter && !s.asPath && isBlank(text) {
			k = empty
		}
		if k != plain {
			target = b.leaveUnfilled(target, s.part, k, call)
			continue
		}
		path, query := s.splitLink(text)
		path, stays := s.encode(path)
		if wholeLink := s.Source == Response && b.pattern.IsOnlyPlaceholder(); !stays && !wholeLink {
			return nil, &Error{s.part, "is in the path, and its value has ?, #, a dot segment or another placeholder"}
		}
		target = append(append(target, path...), query...)
		if query != "" {
			if !b.reserve(query[1:], Response).removeFromQuery(call) {
				return nil, conflictWith(s.Placeholder)
			}
		}
	}
	return target, nil
}

// splitLink splits a link before its query or fragment, and returns any other value as path.
// An identifier is no link, because clients often choose those.
func (s pathSlot) splitLink(text string) (path, query string) {
	end := strings.IndexAny(text, "?#")
	if end < 0 || s.Source != Response || !s.Last {
		return text, ""
	}
	continuesPrefix := s.Joined && (end == 0 || text[0] == '/')
	if s.link || continuesPrefix {
		return text[:end], text[end:]
	}
	return text, ""
}

// pathEnds escapes the characters that end a path.
var pathEnds = strings.NewReplacer("?", "%3F", "#", "%23")

// encode returns a value as the path has it, and reports whether it stays in its place.
func (s pathSlot) encode(text string) (_ string, stays bool) {
	if s.Source == Parameter {
		if s.mustNotEnd {
			text = pathEnds.Replace(text)
		}
		return text, !s.mustNotClimb || !hasDotSegment(text)
	}
	// Unescaped, the user a%64min would be admin to the backend.
	if s.Source == Claim && !s.asPath && strings.ContainsFunc(text, isSpecialInPath) {
		text = url.PathEscape(text)
	}
	return text, !LeavesPlace(text)
}

func isSpecialInPath(r rune) bool { return strings.ContainsRune("/%?#;{", r) || unicode.IsControl(r) }

// LeavesPlace reports whether a value in a path would end the path, climb out of its place, or look
// like an unfilled placeholder.
func LeavesPlace(value string) bool {
	return strings.ContainsAny(value, "?#") || hasDotSegment(value) || strings.Contains(value, "{{.Resp") || strings.Contains(value, "{{.JWT.")
}

func hasDotSegment(value string) bool {
	for segment := range strings.SplitSeq(pathDecoded(value), "/") {
		if segment == "." {
			return true
		}
	}
	return spelling.Climbs(value)
}

// isBlank reports whether a backend could read a value as an empty segment. Backends merge slashes,
// trim spaces, and drop what follows a semicolon.
func isBlank(value string) bool {
	name, _, _ := strings.Cut(pathDecoded(value), ";")
	return strings.TrimFunc(name, func(r rune) bool { return r == '/' || r == '\\' || unicode.IsSpace(r) || unicode.IsControl(r) }) == ""
}

func pathDecoded(value string) string {
	if decoded, err := url.PathUnescape(value); err == nil {
		return decoded
	}
	return value
}
