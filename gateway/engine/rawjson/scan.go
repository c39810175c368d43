package rawjson

import "unicode/utf8"

// The functions in this file find their way through an object or array that jsontext
// has validated, so they check nothing. Each takes the index where something begins.

// separators may stand between two tokens.
var separators = [256]bool{' ': true, '\t': true, '\r': true, '\n': true, ',': true, ':': true}

// nextToken returns the index of the first token at or after i.
func nextToken(doc []byte, i int) int {
	for separators[doc[i]] {
		i++
	}
	return i
}

// endOfLiteral returns the index after a number, true, false or null.
func endOfLiteral(doc []byte, i int) int {
	for !separators[doc[i]] && doc[i] != '}' && doc[i] != ']' {
		i++
	}
	return i
}

// spelling says how a string in a document relates to what encoding/json writes for it.
type spelling int

const (
	verbatim  spelling = iota // the same, and without escapes
	canonical                 // the same
	foreign                   // possibly different
)

// endOfString returns the index after a string, and how the string is spelled.
func endOfString(doc []byte, i int) (end int, s spelling) {
	for i++; ; {
		for safe[doc[i]] {
			i++
		}
		switch doc[i] {
		case '"':
			return i + 1, s
		case '\\':
			s = max(s, canonical)
			if e := doc[i+1]; e != '"' && e != '\\' && e != 'n' && e != 'r' && e != 't' {
				s = foreign
			}
			i += 2
		default:
			r, size := utf8.DecodeRune(doc[i:])
			if size == 1 || r == '\u2028' || r == '\u2029' {
				s = foreign
			}
			i += size
		}
	}
}

// endOfValue returns the index after any value.
func endOfValue(doc []byte, i int) int {
	for depth := 0; ; i = nextToken(doc, i) {
		switch doc[i] {
		case '{', '[':
			i, depth = i+1, depth+1
		case '}', ']':
			i, depth = i+1, depth-1
		case '"':
			i, _ = endOfString(doc, i)
		default:
			i = endOfLiteral(doc, i)
		}
		if depth == 0 {
			return i
		}
	}
}
