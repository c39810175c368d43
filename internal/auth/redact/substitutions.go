package redact

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/textproto"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// maxValueLines is the size of the largest value whose lines are also masked one by one.
const maxValueLines = 64 << 10

// Substitutions returns the texts that would reveal the values of a configuration's references,
// each with what to show in its place. values holds the values by reference, such as ${env:NAME}.
// written is the configuration before they are filled in, and need not be JSON.
//
// An endpoint, url_pattern or host that the file spells out is mapped to itself if it has such a
// value in it. Masking it would reveal the value to those who can read the file.
func Substitutions(written []byte, values map[string]string) map[string]string {
	if len(values) == 0 {
		return nil
	}
	t := table{}
	for _, ref := range slices.Sorted(maps.Keys(values)) {
		t[ref] = ref // so that masking twice does no harm
		for _, part := range partsOf(values[ref]) {
			t.add(part, ref)
		}
	}
	for _, ref := range slices.Sorted(maps.Keys(values)) { // the name of a header changes its case
		if name := values[ref]; len(name) >= minPart && httpguts.ValidHeaderFieldName(name) {
			t.add(textproto.CanonicalMIMEHeaderKey(name), ref)
			t.add(strings.ToLower(name), ref)
		}
	}
	fill := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(ref string) string {
			if value, ok := values[ref]; ok {
				return value
			}
			return "$" + strings.TrimLeft(ref, "$") // it is escaped, or has no value, as in an example
		})
	}
	// A short value is masked only as a whole word, so add the words that it is a part of.
	text := string(written)
	for _, at := range reference.FindAllStringIndex(text, -1) {
		start, end := len(strings.TrimRightFunc(text[:at[0]], isAlphanumeric)), len(text)-len(strings.TrimLeftFunc(text[at[1]:], isAlphanumeric))
		word := text[start:end]
		if values[text[at[0]:at[1]]] != "" {
			t.add(fill(word), word)
		}
	}
	var doc any
	_ = json.Unmarshal(written, &doc) // other formats have no strings to tell apart
	var public []string
	eachString(doc, "", func(key, text string) {
		isName := key == "endpoint" || key == "url_pattern"
		if isName && !strings.HasPrefix(fill(text), "/") && !strings.HasPrefix(text, "/") {
			text = "/" + text // as Lura does
		}
		filled := fill(text)
		if filled == text {
			if key == "host" {
				name, port := splitHost(text)
				public = append(public, text, name, net.JoinHostPort(name, port))
			} else if isName {
				public = append(append(public, text), piecesOf(text)...)
			}
			return
		}
		// The text around a reference makes a short value recognizable.
		for _, piece := range append(piecesOf(text), text) {
			if fill(piece) != piece && (!onlyReferences(piece) || isName) {
				t.add(fill(piece), piece)
			}
		}
		if key == "host" {
			name, port := splitHost(filled)
			shown := hostAsWritten(name, text, values)
			t[net.JoinHostPort(name, port)] = shown + ":" + port
			if shown != name {
				t.add(name, shown)
			}
		}
	})
	masks := newReplacer(maps.Clone(t))
	for _, text := range public {
		if masks.replace(text) != text {
			t[text] = text
		}
	}
	return t
}

type table map[string]string

// add keeps the first substitution of a text.
func (t table) add(from, to string) {
	if _, ok := t[from]; !ok && strings.Trim(from, "/ ") != "" {
		t[from] = to
	}
}

// partsOf lists what an error or a span can show of a value: all of it, a line, or a part of a URL.
func partsOf(value string) []string {
	parts := []string{value, strings.TrimRight(value, "/")}
	var inner []string
	if len(value) <= maxValueLines {
		for line := range strings.Lines(value) {
			inner = append(inner, strings.TrimSpace(line))
		}
	}
	if _, rest, ok := strings.Cut(value, "://"); ok && !strings.ContainsAny(value, " \n") {
		authority, path, _ := strings.Cut(rest, "/")
		at := strings.LastIndexByte(authority, '@')
		_, password, _ := strings.Cut(authority[:max(at, 0)], ":")
		host, _ := splitHost(value)
		inner = append(append(inner, authority, authority[:max(at, 0)], password, host), piecesOf("/"+path)...)
	} else if !strings.ContainsAny(value, " \n") {
		inner = append(inner, piecesOf(value)...)
		// The file may have the scheme. Errors show such a URL without its password.
		authority, _, _ := strings.Cut(value, "/")
		if at := strings.LastIndexByte(authority, '@'); at > 0 && strings.Contains(authority[:at], ":") {
			_, password, _ := strings.Cut(authority[:at], ":")
			inner = append(append(inner, password), partsOf(value[at+1:])...)
		}
	}
	return append(parts, slices.DeleteFunc(inner, func(part string) bool { return len(part) < minPart })...)
}

// separator matches what splits a URL pattern into the pieces that stay together in a call. It
// also matches references, so that their braces are not taken for those of a placeholder.
var separator = regexp.MustCompile(reference.String() + `|\{[\w.-]*\}|[?&#]`)

// piecesOf splits a URL pattern at its placeholders and query parameters.
func piecesOf(pattern string) (pieces []string) {
	start := 0
	for _, at := range separator.FindAllStringIndex(pattern, -1) {
		if pattern[at[0]] != '$' {
			pieces, start = append(pieces, pattern[start:at[0]]), at[1]
		}
	}
	return append(pieces, pattern[start:])
}

// splitHost returns the name and port in a URL, whose scheme is optional.
func splitHost(address string) (name, port string) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return "", ""
	}
	if u.Scheme == "https" || u.Scheme == "wss" {
		return u.Hostname(), cmp.Or(u.Port(), "443")
	}
	return u.Hostname(), cmp.Or(u.Port(), "80")
}

// hostAsWritten returns a host's name with the references of the text that it came from.
func hostAsWritten(name, text string, values map[string]string) string {
	if strings.Contains(reference.ReplaceAllString(text, " "), name) { // only the port or a password is a reference
		return name
	}
	var pairs []string
	for _, ref := range reference.FindAllString(text, -1) {
		value := values[ref]
		if strings.Contains(value, name) {
			return ref
		}
		if part, _ := splitHost(value); part != "" {
			pairs = append(pairs, part, ref)
		}
	}
	return strings.NewReplacer(pairs...).Replace(name)
}

// eachString calls f for each string in a decoded JSON value, in a fixed order. key is the name
// of the member that has the string, or the list with it.
func eachString(v any, key string, f func(key, text string)) {
	switch v := v.(type) {
	case string:
		f(key, v)
	case []any:
		for _, item := range v {
			eachString(item, key, f)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			eachString(v[name], strings.ToLower(name), f)
		}
	}
}
