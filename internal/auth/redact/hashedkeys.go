package redact

import (
	"net/url"
	"strings"
)

// A key of which only a hash is known cannot be searched for. The text is split into ever smaller
// parts instead, and each is hashed. The number of hashes is linear in the length of the text.

// keyLevels are the separators, from those that no key has to those that many have.
var keyLevels = []struct {
	separators string
	// joins is how many adjacent parts are also tried together, because a key may have dots, or
	// the slashes of base64.
	joins int
}{
	{" \t\r\n\"'", 1},
	{`/.?&#;,:()[]{}<>@|\!*$^`, 4},
	{"=", 1},
	{"-_+~", 1},
}

const (
	// minJoined is the length from which adjacent parts are tried together.
	minJoined = 12
	// maxKey is the length of the longest text that is tried.
	maxKey = 1 << 10
	// maxSearched bounds the work that a client can cause with one value. The rest of it is cut off.
	maxSearched = 8 << 10
)

// hashedKeys masks the keys that m.isKey recognizes.
func (m Masker) hashedKeys(text string) string {
	if len(text) > maxSearched { // between words, because half of a key is not recognized
		return m.hashedKeys(text[:max(0, strings.LastIndexAny(text[:maxSearched], " /&"))]) + "…"
	}
	if m.isEscapedKey(text) {
		return Redacted
	}
	e := edit{text: text}
	m.maskParts(&e, 0, len(text), 0)
	return e.String()
}

// maskParts masks the keys within e.text[from:to], which is no key itself.
func (m Masker) maskParts(e *edit, from, to, level int) {
	if level == len(keyLevels) || to-from <= minPart {
		return
	}
	endOfPart := func(start int) int {
		if n := strings.IndexAny(e.text[start:to], keyLevels[level].separators); n >= 0 {
			return start + n
		}
		return to
	}
parts:
	for start := from; start < to; {
		first := endOfPart(start)
		for n, end := 1, first; ; n, end = n+1, endOfPart(end+1) {
			if end-start < to-from && (n == 1 || end-start >= minJoined) && m.isEscapedKey(e.text[start:end]) {
				e.replace(start, end, Redacted)
				start = end + 1
				continue parts
			}
			if n == keyLevels[level].joins || end == to {
				break
			}
		}
		m.maskParts(e, start, first, level+1)
		start = first + 1
	}
}

// isEscapedKey reports whether text is a key, with or without percent-encoding.
func (m Masker) isEscapedKey(text string) bool {
	if len(text) < minPart || len(text) > maxKey {
		return false
	}
	plain, err := url.PathUnescape(text)
	return m.isKey(text) || err == nil && plain != text && m.isKey(plain)
}
