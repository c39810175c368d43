package krakendfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file bounds what a small text can cost. Aliases multiply the size of YAML, indentation multiplies that of
// nested values, and the parser of TOML takes stack for each level.

const (
	// MaxBytes bounds a file, and the JSON that YAML or TOML stands for.
	MaxBytes = 16 << 20
	// maxValues bounds the values of a configuration that is checked. Each takes up to 200 bytes while it is decoded.
	maxValues = 1_000_000
	// maxEndpoints bounds its endpoints. So many take some seconds and half a gigabyte to check.
	maxEndpoints = 20_000
	// maxBackends bounds those of all endpoints, for the same reason.
	maxBackends = 50_000
	// The time for an endpoint grows with the square of its backends, and that for a path with the square of its parameters.
	maxEndpointBackends, maxParameters = 200, 200
	// maxNesting bounds the levels of a configuration that is checked. An embedded JSON schema has a few dozen.
	maxNesting = 200
	// maxDecodedNesting is what encoding/json decodes, so no deeper file has ever started.
	maxDecodedNesting = 10_000
)

var (
	errTooLarge = fmt.Errorf("the file stands for more than %d MiB of JSON: use fewer aliases or less nesting", MaxBytes>>20)
	errTooDeep  = fmt.Errorf("the file nests values more than %d levels deep: flatten it", maxNesting)

	errManyValues    = fmt.Errorf("the file has more than %s values: divide it among groups of gateways", words.Exact(maxValues))
	errManyEndpoints = fmt.Errorf("the file has more than %s endpoints: divide them among groups of gateways", words.Exact(maxEndpoints))
	errManyBackends  = fmt.Errorf("the file has more than %s backends: divide its endpoints among groups of gateways", words.Exact(maxBackends))
)

// IsTooLarge reports whether an error of NewSource is about the size that a file stands for.
func IsTooLarge(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Faults[0].Message == errTooLarge.Error()
}

// hasTooManyValues counts the characters that can begin a value in a form, so that it needs no valid text.
func hasTooManyValues(text []byte, form string) bool {
	marks := []string{",", "[", "{"}
	if form != formJSON {
		marks = append(marks, "\n", "- ")
	}
	count := 0
	for _, mark := range marks {
		count += bytes.Count(text, []byte(mark))
	}
	return count > maxValues
}

// beyondLimits returns why a decoded document is not checked, or nil.
func beyondLimits(document map[string]any) error {
	if nestsDeeper(document, maxNesting) {
		return errTooDeep
	}
	endpoints := slices.Concat(membersOf[[]any](document, "endpoints")...)
	if len(endpoints) > maxEndpoints {
		return errManyEndpoints
	}
	all := 0
	for i, endpoint := range endpoints {
		backends := slices.Concat(membersOf[[]any](endpoint, "backend")...)
		if len(backends) > maxEndpointBackends {
			return fmt.Errorf("/endpoints/%d has more than %d backends: divide them among endpoints", i, maxEndpointBackends)
		}
		all += len(backends)
		paths := membersOf[string](endpoint, "endpoint")
		for _, backend := range backends {
			paths = append(paths, membersOf[string](backend, "url_pattern")...)
		}
		if slices.ContainsFunc(paths, hasTooManyParameters) {
			return fmt.Errorf("/endpoints/%d has a path with more than %d parameters: shorten it", i, maxParameters)
		}
	}
	if all > maxBackends {
		return errManyBackends
	}
	return nil
}

func hasTooManyParameters(path string) bool { return strings.Count(path, "{") > maxParameters }

// membersOf returns the values of type T that an object has under a name, in any case, as the decoder takes them.
func membersOf[T any](object any, name string) (found []T) {
	members, _ := object.(map[string]any)
	for key, value := range members {
		if v, ok := value.(T); ok && strings.EqualFold(key, name) {
			found = append(found, v)
		}
	}
	return found
}

// indentedBytes estimates the size of a decoded value as indented JSON.
func indentedBytes(v any, depth int) int {
	const indent, punctuation = 2, 2

	size := indent*depth + punctuation
	switch v := v.(type) {
	case string:
		size += quotedBytes(v)
	case []any:
		for _, inner := range v {
			size += indentedBytes(inner, depth+1)
		}
	case map[string]any:
		for key, inner := range v {
			size += quotedBytes(key) + indentedBytes(inner, depth+1)
		}
	}
	return size
}

// quotedBytes returns at most the size of a text in JSON, which writes some characters as \u003c.
func quotedBytes(text string) int {
	const quotes, longerEscaped = 2, 5

	size := len(text) + quotes
	for _, r := range text {
		isControl := r < ' ' && r != '\n' && r != '\r' && r != '\t' && r != '\b' && r != '\f'
		if isControl || r == '<' || r == '>' || r == '&' {
			size += longerEscaped
		}
	}
	return size
}

// nestsDeeper reports whether a decoded value has more than some levels of objects and arrays.
func nestsDeeper(v any, levels int) bool {
	switch v := v.(type) {
	case []any:
		for _, inner := range v {
			if levels > 0 && nestsDeeper(inner, levels-1) {
				return true
			}
		}
	case map[string]any:
		for _, inner := range v {
			if levels > 0 && nestsDeeper(inner, levels-1) {
				return true
			}
		}
	default:
		return false
	}
	return levels == 0
}

// tomlNestsDeeper reports whether brackets, braces and dotted keys nest more than some levels. It needs no valid text.
func tomlNestsDeeper(text []byte, levels int) bool {
	// open has the depth within each open bracket. dots counts those of the current key.
	open := []int{0}
	dots := 0
	for len(text) > 0 {
		length := 1
		switch text[0] {
		case '#':
			comment, _, _ := bytes.Cut(text, []byte("\n"))
			length = len(comment)
		case '"', '\'':
			length = tomlStringLength(text)
		case '.':
			dots++
		case ',', '\n':
			dots = 0
		case '[', '{':
			open = append(open, open[len(open)-1]+dots+1)
			dots = 0
		case ']', '}':
			open = open[:max(1, len(open)-1)]
			dots = 0
		}
		if open[len(open)-1]+dots > levels {
			return true
		}
		text = text[length:]
	}
	return false
}

// tomlStringLength returns the length of the string with which a text begins.
func tomlStringLength(text []byte) int {
	quote := text[:1]
	if triple := bytes.Repeat(quote, 3); bytes.HasPrefix(text, triple) {
		quote = triple
	}
	for i := len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote[0] == '"':
			i++
		case bytes.HasPrefix(text[i:], quote):
			return i + len(quote)
		}
	}
	return len(text)
}
