package filters

import (
	"net/url"
	"regexp"
	"strings"
)

var origin = regexp.MustCompile(`^[A-Za-z]+://[^/]*/?`)

// pathOf returns the decoded path of a URL, or of a path with a query. Other text stays as it is.
func pathOf(text string) string {
	if end := strings.IndexAny(text, "?#"); end >= 0 {
		text = text[:end]
	}
	text = origin.ReplaceAllString(strings.TrimSpace(text), "/")
	if lacksFirstSlash := strings.Index(text, "/") > 0; lacksFirstSlash {
		text = "/" + text
	}
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

// isPlaceholder reports whether a segment stands for any value, as {id}, :id, <id> and * do.
func isPlaceholder(segment string) bool { return strings.IndexAny(segment, "{:<*") == 0 }

// A fit says how a segment of a route matches. The router prefers the higher one, from left to right.
type fit int

const (
	fitsWildcard fit = iota
	fitsParameter
	// fitsPrefixed is a parameter behind some text, as in v{version}.
	fitsPrefixed
	fitsLiteral
)

// sameText compares two literals.
type sameText func(a, b string) bool

func exactly(a, b string) bool { return a == b }

// fitsOf returns how each segment of a route matches a path, or nil if the route does not.
func fitsOf(route string, path []string, same sameText) (fits []fit) {
	for segment := range strings.SplitSeq(route, "/") {
		if len(fits) == len(path) {
			return nil
		}
		typed := path[len(fits)]
		before, _, isParameter := strings.Cut(segment, "{")
		switch {
		case segment == "*":
			return append(fits, fitsWildcard)
		case !isParameter && same(segment, typed):
			fits = append(fits, fitsLiteral)
		case !isParameter || len(typed) <= len(before) || !same(before, typed[:len(before)]):
			return nil
		case before == "":
			fits = append(fits, fitsParameter)
		default:
			fits = append(fits, fitsPrefixed)
		}
	}
	if len(fits) < len(path) {
		return nil
	}
	return fits
}
