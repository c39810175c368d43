// Package urlprefix lets a server be reached below a path, as behind a proxy that serves several
// programs on one host. Handlers see and write their paths without the prefix. They need it only for
// cookies, HTML and absolute URLs, and take it from the request.
package urlprefix

import (
	"bytes"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// A Prefix is a path such as /binnacle, without a slash at its end. The empty Prefix changes nothing.
// Its characters need no escaping in URLs, cookies or HTML.
type Prefix string

var validPrefix = regexp.MustCompile(`^(/[\w~-][\w.~-]*)+$`)

// Parse reads a prefix. The slashes at its ends are optional.
func Parse(text string) (Prefix, error) {
	path := strings.TrimSuffix(text, "/")
	if path == "" {
		return "", nil
	}
	path = "/" + strings.TrimPrefix(path, "/")
	if !validPrefix.MatchString(path) {
		return "", fmt.Errorf("%q is no plain path: want one such as /binnacle, with only letters, digits and -._~ between its slashes", text)
	}
	return Prefix(path), nil
}

// Trim returns a path without the prefix. The path may have a query.
func (p Prefix) Trim(path string) string {
	rest, found := strings.CutPrefix(path, string(p))
	switch {
	case p == "" || !found:
		return path
	case rest == "" || rest[0] == '?' || rest[0] == '#':
		return "/" + rest
	case rest[0] == '/':
		return rest
	}
	return path
}

// Join returns the path at which a browser reaches a path of the server. The result is always below
// the prefix: a path that could lead out of it becomes the root.
func (p Prefix) Join(path string) string {
	if p == "" {
		return path
	}
	path = p.Trim(path)
	if !strings.HasPrefix(path, "/") || MayClimb(path) {
		path = "/"
	}
	return string(p) + path
}

// MayClimb reports whether a browser or a proxy could read a segment of a path as "..". Browsers
// decode dots, drop tabs and line breaks, and take backslashes for slashes. Proxies also decode slashes.
func MayClimb(path string) bool {
	path, _, _ = strings.Cut(path, "?")
	decoded, err := url.PathUnescape(path)
	if err != nil || strings.ContainsAny(path, "\t\r\n") {
		return true
	}
	return strings.Contains(decoded, "/..") || strings.Contains(decoded, `\..`)
}

// Complete adds the prefix to an absolute URL that has no path.
func (p Prefix) Complete(address string) string {
	u, err := url.Parse(address)
	isBare := err == nil && u.Host != "" && u.RequestURI() == "/"
	if p == "" || !isBare {
		return address
	}
	return strings.TrimSuffix(address, "/") + string(p)
}

// HTML adds the prefix to each attribute of a document whose value begins with a slash. The
// document must be the server's own, without text from outside.
func (p Prefix) HTML(document []byte) []byte {
	return bytes.ReplaceAll(document, []byte(`="/`), []byte(`="`+p+`/`))
}
