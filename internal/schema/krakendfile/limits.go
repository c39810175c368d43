package krakendfile

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// This file bounds what a small text can cost. Aliases multiply the size of YAML, indentation multiplies that of
// nested values, and the parser of TOML takes stack for each level.

const (
	// maxConvertedBytes bounds the JSON that YAML or TOML stands for. No file of JSON may be larger.
	maxConvertedBytes = 16 << 20
	// maxNesting bounds the levels of a configuration that is checked. An embedded JSON schema has a few dozen.
	maxNesting = 200
	// maxDecodedNesting is what encoding/json decodes, so no deeper file has ever started.
	maxDecodedNesting = 10_000
)

var (
	errTooLarge = fmt.Errorf("the file stands for more than %d MiB of JSON: use fewer aliases or less nesting", maxConvertedBytes>>20)
	errTooDeep  = fmt.Errorf("the file nests values more than %d levels deep: flatten it", maxNesting)
)

// expandedBytes returns the text that a node of YAML has with its aliases written out, or limit+1 if that is more.
// known has the results for anchors, so that each node is visited once.
func expandedBytes(n *yaml.Node, limit int, known map[*yaml.Node]int) int {
	if n.Kind == yaml.AliasNode {
		return known[n.Alias] // An anchor precedes its aliases. The decoder refuses one that contains itself.
	}
	size := len(n.Value) + 1
	for _, inner := range n.Content {
		size = min(size+expandedBytes(inner, limit, known), limit+1)
	}
	if n.Anchor != "" {
		known[n] = size
	}
	return size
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
