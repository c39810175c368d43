package spelling

import (
	"net/url"
	"path"
	"strings"
)

// Normal returns a path as the router reads it, which is the form that checks judge. It has no
// needless escapes, no repeated slashes and no dot segments. An escaped slash is a slash. A
// query after the path stays as it is.
func Normal(target string) string {
	p, _, _ := strings.Cut(target, "?")
	if !strings.HasPrefix(p, "/") || !strings.Contains(p, "%") && !strings.Contains(p, "//") && !strings.Contains(p, "/.") {
		return target
	}
	var b strings.Builder
	for i := 0; i < len(p); i++ {
		c, escaped := escapeAt(p[i:], "%", 2)
		switch {
		case !escaped:
			b.WriteByte(p[i])
			continue
		case c <= ' ' || c > '~' || strings.IndexByte("\"#%<>?[\\]^`{|}", byte(c)) >= 0:
			b.WriteString(strings.ToUpper(p[i : i+3]))
		default:
			b.WriteByte(byte(c))
		}
		i += 2
	}
	decoded := b.String()
	clean := path.Clean(decoded)
	if _, last := path.Split(decoded); clean != "/" && (last == "" || last == "." || last == "..") {
		clean += "/"
	}
	return clean + target[len(p):]
}

// Served returns u if its path is Normal, and else a copy with such a path.
func Served(u *url.URL) *url.URL {
	written := u.EscapedPath()
	if normal := Normal(written); normal != written {
		u = new(*u)
		u.RawPath = normal
		u.Path, _ = url.PathUnescape(normal) // it is validly escaped
	}
	return u
}
