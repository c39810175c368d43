// Package spelling knows how backends read a request. They differ in how often they decode a
// path, and in whether case, repeated slashes or the parameters of a segment matter. The
// gateway cannot know which kind it calls, so it allows for all of them.
//
// The package decides nothing. Package engine uses it to refuse requests.
package spelling

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// maxDecodings is how many layers of encoding are inspected. A path with more climbs.
const maxDecodings = 4

// Path returns the path of u with the escapes that it was written with. u.EscapedPath forgets
// them if any character lacks its escape, and so turns /a%2Fb|c into another path.
func Path(u *url.URL) string {
	if escaped := u.EscapedPath(); u.RawPath == "" || escaped == u.RawPath {
		return escaped
	}
	var b strings.Builder
	for _, c := range []byte(u.RawPath) {
		if c <= ' ' || c > '~' || strings.IndexByte("!\"#'()*<>?[\\]^`{|}", c) >= 0 { // as package url does
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return (&url.URL{Path: u.Path, RawPath: b.String()}).EscapedPath()
}

// Host returns one spelling for the base URLs that plainly name the same server.
func Host(base string) string {
	u, err := url.Parse(base)
	if err != nil {
		return base
	}
	name, port := strings.TrimSuffix(strings.ToLower(u.Hostname()), "."), u.Port()
	if name == "127.0.0.1" || name == "::1" {
		name = "localhost"
	}
	if port == "80" || port == "443" {
		port = ""
	}
	return name + ":" + port + strings.TrimSuffix(u.Path, "/")
}

// Climbs reports whether any backend could read a decoded path as having a .. segment.
// Backends differ in how often and how leniently they decode.
func Climbs(path string) bool {
	for range maxDecodings {
		if hasDotDot(path) {
			return true
		}
		decoded := decode(path)
		if decoded == path {
			return false
		}
		path = decoded
	}
	return true
}

// hasDotDot also takes a backslash for a slash, ends a segment where its parameters, a query, a
// fragment or a C string would begin, and ignores spaces and control characters.
func hasDotDot(path string) bool {
	dots, other := 0, false
	for _, r := range path {
		switch {
		case r == '/' || r == '\\':
			if dots == 2 && !other {
				return true
			}
			dots, other = 0, false
		case r == ';' || r == '?' || r == '#' || r == 0:
			if dots == 2 && !other {
				return true
			}
			other = true
		case r == '.':
			dots++
		case !unicode.IsSpace(r) && !unicode.IsControl(r):
			other = true
		}
	}
	return dots == 2 && !other
}

// overlong maps invalid UTF-8 that old decoders accept.
var overlong = strings.NewReplacer(
	"\xc0\xae", ".", "\xe0\x80\xae", ".", "\xf0\x80\x80\xae", ".",
	"\xc0\xaf", "/", "\xe0\x80\xaf", "/", "\xf0\x80\x80\xaf", "/",
	"\xc1\x9c", `\`, "\xe0\x81\x9c", `\`, "\xf0\x80\x81\x9c", `\`,
)

// decode removes one layer of %XX and %uXXXX escapes, overlong UTF-8, and compatibility
// characters such as fullwidth dots. It leaves malformed escapes as they are.
func decode(path string) string {
	if !strings.ContainsFunc(path, func(r rune) bool { return r == '%' || r > unicode.MaxASCII }) {
		return path
	}
	var b strings.Builder
	for i := 0; i < len(path); i++ {
		if n, ok := escapeAt(path[i:], "%", 2); ok {
			b.WriteByte(byte(n))
			i += 2
		} else if n, ok := escapeAt(path[i:], "%u", 4); ok {
			b.WriteRune(rune(n))
			i += 5
		} else {
			b.WriteByte(path[i])
		}
	}
	return norm.NFKC.String(overlong.Replace(b.String()))
}

// escapeAt parses a prefix in any case, and the hexadecimal digits after it.
func escapeAt(s, prefix string, digits int) (uint64, bool) {
	if len(s) < len(prefix)+digits || !strings.EqualFold(s[:len(prefix)], prefix) {
		return 0, false
	}
	n, err := strconv.ParseUint(s[len(prefix):len(prefix)+digits], 16, 16)
	return n, err == nil
}
