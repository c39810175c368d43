package rawjson

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// escapes has what encoding/json writes for each ASCII character that it does not
// write as it is. safe marks the other ASCII characters. Both are taken from
// encoding/json itself, because its choices have changed between Go releases.
var escapes, safe = func() (escapes [utf8.RuneSelf]string, safe [256]bool) {
	for c := range utf8.RuneSelf {
		escapes[c] = escaped(string(rune(c)))
		safe[c] = len(escapes[c]) == 1
	}
	return escapes, safe
}()

func escaped(s string) string {
	quoted, _ := json.Marshal(s) // cannot fail for a string
	return string(quoted[1 : len(quoted)-1])
}

// unquoted returns the value of a valid string. It may share the memory of quoted.
func unquoted(quoted []byte, spelled spelling) []byte {
	if spelled == verbatim {
		return quoted[1 : len(quoted)-1]
	}
	return appendUnquoted(nil, quoted)
}

// appendUnquoted appends the value of a string whose syntax is valid. Invalid
// UTF-8 and lone surrogates become U+FFFD, as in encoding/json.
func appendUnquoted(dst, quoted []byte) []byte {
	dst, _ = jsontext.AppendUnquote(dst, quoted) // the error reports those replacements
	return dst
}

// appendQuoted appends s as encoding/json writes it. jsontext.AppendQuote does not
// escape for HTML and JavaScript.
func appendQuoted(dst, s []byte) []byte {
	dst = append(dst, '"')
	written := 0
	for i := 0; i < len(s); {
		if safe[s[i]] {
			i++
			continue
		}
		r, size := utf8.DecodeRune(s[i:])
		var escape string
		switch {
		case r < utf8.RuneSelf:
			escape = escapes[r]
		case r == '\u2028', r == '\u2029', r == utf8.RuneError && size == 1:
			escape = escaped(string(s[i : i+size]))
		default:
			i += size
			continue
		}
		dst = append(append(dst, s[written:i]...), escape...)
		i += size
		written = i
	}
	return append(append(dst, s[written:]...), '"')
}
