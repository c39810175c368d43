// Package wildcard takes the part of a request's path that a wildcard matched, and appends it to
// the URL of a backend. It keeps the client's percent-encoding, and refuses a part with which
// a backend could be led out of its prefix.
package wildcard

import (
	"errors"
	"net/url"
	"strings"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// ErrDotSegment is returned for a path that has a .. segment in any encoding.
var ErrDotSegment = errors.New("the path has a .. segment")

// Rest returns the escaped form of matched, which begins with a slash and is the decoded end of
// the path of u.
func Rest(u *url.URL, matched string) (string, error) {
	if spelling.Climbs(matched) {
		return "", ErrDotSegment
	}
	if !strings.HasSuffix(u.Path, matched) { // the router has cleaned the path
		return (&url.URL{Path: matched}).EscapedPath(), nil
	}
	escaped := spelling.Path(u)
	before := len(u.Path) - len(matched) + 1 // the first slash may be encoded too
	return "/" + escaped[escapedLength(escaped, before):], nil
}

// escapedLength returns how many bytes of an escaped path stand for its first n decoded ones.
func escapedLength(escaped string, n int) (length int) {
	for range n {
		if escaped[length] == '%' {
			length += 2
		}
		length++
	}
	return length
}

// Append adds a result of Rest to the path of u.
func Append(u *url.URL, rest string) {
	u.RawPath = strings.TrimSuffix(spelling.Path(u), "/") + rest
	u.Path, _ = url.PathUnescape(u.RawPath) // both parts are validly escaped
}
