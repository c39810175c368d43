// Package jsonedit changes JSON text in place. What a change does not touch stays
// byte for byte: order, spacing, line ends, and the spelling of numbers and
// strings. New values are laid out like their neighbors. A file that is kept in
// git therefore shows a change in its own lines only.
//
// The package implements JSON Patch (RFC 6902) and JSON Merge Patch (RFC 7396),
// and knows nothing of gateways. Libraries for these either encode the whole
// document again or leave new values without indentation.
package jsonedit

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// These limits bound the time and the memory of one change. A configuration of
// 5,000 endpoints has about 2 MB and 100,000 values, and is ten levels deep.
const (
	maxBytes      = 16 << 20
	maxValues     = 1_000_000
	maxDepth      = 100
	maxOperations = 1000
)

// Errors of this package never quote the document or the patch.
var (
	// ErrMissing means that a pointer leads to no value.
	ErrMissing = errors.New("the document has no such value")
	// ErrTestFailed means that a "test" operation found another value.
	ErrTestFailed = errors.New("the document has a different value at this path")
	// ErrTooLarge means that the document, the patch or the result is over a limit.
	ErrTooLarge = fmt.Errorf("a document may have at most %d MiB, %d values and %d levels", maxBytes>>20, maxValues, maxDepth)

	errSyntax = errors.New("the text is not valid UTF-8 JSON")
)

const whitespace = " \t\r\n"

// Get returns the text of the value at a JSON pointer (RFC 6901), without the
// indentation that it has in the document.
func Get(doc []byte, pointer string) ([]byte, error) {
	v, err := root(doc)
	if err == nil {
		v, err = v.at(pointer)
	}
	if err != nil {
		return nil, err
	}
	return []byte(strings.ReplaceAll(v.text, "\n"+v.indent, "\n")), nil
}

// root checks doc and returns its top value.
func root(doc []byte) (value, error) {
	if !json.Valid(doc) || !utf8.Valid(doc) {
		return value{}, errSyntax
	}
	text := strings.Trim(string(doc), whitespace)
	return value{text: text, layout: layoutOf(text)}, checkSize(text)
}

// withRoot returns doc with another top value, and the same space around it.
func withRoot(doc []byte, text string) []byte {
	old := string(doc)
	before := old[:len(old)-len(strings.TrimLeft(old, whitespace))]
	return []byte(before + text + old[len(strings.TrimRight(old, whitespace)):])
}

func checkSize(text string) error {
	if len(text) > maxBytes {
		return ErrTooLarge
	}
	for i, depth, values := 0, 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = stringEnd(text, i) - 1
		case '}', ']':
			depth--
		case '{', '[':
			depth++
			fallthrough
		case ',':
			if values++; values > maxValues || depth > maxDepth {
				return ErrTooLarge
			}
		}
	}
	return nil
}

// canonical returns one spelling for all valid texts of the same value.
func canonical(text string) string {
	var v any
	_ = exactjson.Unmarshal([]byte(text), &v) // the text is valid
	v = exactjson.ReplaceNumbers(v, canonicalNumber)
	b, _ := json.Marshal(v) // what was decoded encodes
	return string(b)
}

// canonicalNumber writes 1.0 and 1e0 as 1. Integers keep all their digits.
func canonicalNumber(n json.Number) any {
	if f, err := n.Float64(); err == nil && strings.ContainsAny(string(n), ".eE") {
		return f
	}
	return n
}
