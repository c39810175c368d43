package querylimit

import (
	"fmt"
	"regexp/syntax"
	"strings"
)

// A class is a table of runes, of which runesPerPart count as one part. One such as \pL has about unicodeClassParts.
const runesPerPart, unicodeClassParts = 16, 100

// PatternExceeds reports whether a regular expression has more than limit parts with its counted repetitions
// written out. A compiled part takes about 100 bytes. An invalid pattern is left to the compiler.
func PatternExceeds(text string, limit int) bool { return patternParts(text, limit) > limit }

// Explain adds the limit and a remedy to an error about the count of a repetition, which the parser only calls invalid.
func Explain(err error) error {
	if err == nil || !strings.Contains(err.Error(), string(syntax.ErrInvalidRepeatSize)) { // PromQL's parser keeps only the text.
		return err
	}
	return fmt.Errorf("%w: a count, times the counts around it, may be 1,000 at most; use * or + in its place", err)
}

// patternParts may stop counting beyond limit.
func patternParts(text string, limit int) int {
	classes := unicodeClassParts * (strings.Count(text, `\p`) + strings.Count(text, `\P`))
	if classes > limit { // The parser would make all their tables.
		return classes
	}
	pattern, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return 0
	}
	return partsOf(pattern)
}

// partsOf estimates the instructions that a pattern is compiled to. The parser has bounded the product of its counts.
func partsOf(pattern *syntax.Regexp) int {
	if pattern.Op == syntax.OpLiteral {
		return len(pattern.Rune)
	}
	inner := len(pattern.Rune) / runesPerPart
	for _, sub := range pattern.Sub {
		inner += partsOf(sub)
	}
	if pattern.Op == syntax.OpRepeat {
		return inner * max(1, pattern.Min, pattern.Max)
	}
	return inner + 1
}
