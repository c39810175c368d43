package spelling

import (
	"net/url"
	"slices"
	"strings"
)

// Kept says which spellings a backend takes literally.
type Kept struct {
	// EscapedSlashes says that %2F is a part of its segment, and no separator.
	EscapedSlashes bool
	// EmptySegments says that repeated slashes are not merged.
	EmptySegments bool
}

// Readings returns the distinct ways in which a backend may split an escaped path into segments,
// given what it is known to keep. The first reading is that of Normal, and the last has the segments
// as they are written. None has needless escapes. A query after the path stays as it is.
func Readings(target string, known Kept) []string {
	path, _, _ := strings.Cut(target, "?")
	if isPlain(path) {
		return []string{target}
	}
	split, written := withoutNeedlessEscapes(path, known.EscapedSlashes), withoutNeedlessEscapes(path, true)
	readings := []string{clean(split, known)}
	for _, reading := range []string{clean(written, known), split} {
		if reading != written && !slices.Contains(readings, reading) {
			readings = append(readings, reading)
		}
	}
	if written != readings[0] {
		readings = append(readings, written)
	}
	for i := range readings {
		readings[i] += target[len(path):]
	}
	return readings
}

// Normal returns a path without needless escapes and dot segments. Unless the backend is known to keep
// them, an escaped slash is a slash, and repeated slashes are one. A query stays as it is.
func Normal(target string, known Kept) string {
	path, _, _ := strings.Cut(target, "?")
	if isPlain(path) {
		return target
	}
	return clean(withoutNeedlessEscapes(path, known.EscapedSlashes), known) + target[len(path):]
}

// isPlain reports whether a path plainly has only one reading.
func isPlain(path string) bool {
	return !strings.HasPrefix(path, "/") || !strings.Contains(path, "%") && !strings.Contains(path, "//") && !strings.Contains(path, "/.")
}

func withoutNeedlessEscapes(path string, keepSlashes bool) string {
	var b strings.Builder
	for i := 0; i < len(path); i++ {
		c, escaped := escapeAt(path[i:], "%", 2)
		switch {
		case !escaped:
			b.WriteByte(path[i])
			continue
		case needsEscape(byte(c)), c == '/' && keepSlashes:
			b.WriteString(strings.ToUpper(path[i : i+3]))
		default:
			b.WriteByte(byte(c))
		}
		i += 2
	}
	return b.String()
}

func needsEscape(c byte) bool {
	return c <= ' ' || c > '~' || strings.IndexByte("\"#%<>?[\\]^`{|}", c) >= 0
}

// clean resolves the dot segments of a path that begins with a slash, and removes its empty segments.
// A trailing slash stays.
func clean(path string, known Kept) string {
	var kept []string
	segments := strings.Split(path[1:], "/")
	for i, segment := range segments {
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		dropped := segment == "." || segment == ".." || segment == "" && !known.EmptySegments
		if !dropped {
			kept = append(kept, segment)
		} else if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

// WithPath returns a copy of u with another escaped path.
func WithPath(u *url.URL, escaped string) *url.URL {
	u = new(*u)
	u.Path, u.RawPath = escaped, ""
	if decoded, err := url.PathUnescape(escaped); err == nil {
		u.Path, u.RawPath = decoded, escaped
		u.RawPath = Path(u)
	}
	return u
}
