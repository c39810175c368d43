package krakendfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
)

// hint names a common cause of a syntax error in the given line, as a suffix for the
// parser's message. It returns "" if it sees none. Line 0, for unknown, is the first.
func hint(form string, text []byte, line int) string {
	for ; line > 1; line-- {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	text, _, _ = bytes.Cut(text, []byte("\n"))
	rest := bytes.TrimLeft(text, " \t")
	switch {
	case bytes.HasPrefix(rest, []byte("```")):
		return ": remove the Markdown fence"
	case form == formYAML && bytes.ContainsRune(text[:len(text)-len(rest)], '\t'):
		return ": indent with spaces, not tabs"
	case bytes.ContainsRune(text, '\u00a0'):
		return ": the line has a no-break space"
	case bytes.ContainsAny(text, "“”"):
		return ": the line has typographic quotes"
	}
	return ""
}

// jsonHint is hint for JSON, whose parser names the offending byte.
func jsonHint(text []byte, at int) string {
	if at >= 0 && at < len(text) {
		switch c := text[at]; {
		case c == '/' || c == '#':
			return `: JSON has no comments; use a key such as "@comment"`
		case (c == '}' || c == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte(",")):
			return ": remove the comma before it"
		case (c == '"' || c == '{' || c == '[') && takesComma(text[:at]):
			return ": a comma is missing before it"
		}
	}
	line, _ := LineColumn(text, at)
	return hint(formJSON, text, line)
}

// takesComma reports whether a comma can follow the beginning of a JSON text.
func takesComma(beginning []byte) bool {
	dec := json.NewDecoder(bytes.NewReader(slices.Concat(beginning, []byte(","))))
	return errors.Is(dec.Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
}
