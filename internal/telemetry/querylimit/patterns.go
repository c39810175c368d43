package querylimit

import (
	"regexp/syntax"
	"strings"
)

// unicodeClassParts is what a class such as \pL counts as. The parser makes a table of some kilobytes for each.
const unicodeClassParts = 100

// PatternExceeds reports whether a regular expression has more than limit parts with its counted repetitions
// written out. A compiled part takes about 100 bytes. An invalid pattern is left to the compiler.
func PatternExceeds(text string, limit int) bool { return patternParts(text, limit) > limit }

// patternParts may stop counting beyond limit.
func patternParts(text string, limit int) int {
	classes := unicodeClassParts * (strings.Count(text, `\p`) + strings.Count(text, `\P`))
	if classes > limit {
		return classes
	}
	pattern, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return 0
	}
	return classes + partsOf(pattern)
}

// partsOf estimates the instructions that a pattern is compiled to. The parser has bounded the product of its counts.
func partsOf(pattern *syntax.Regexp) int {
	if pattern.Op == syntax.OpLiteral {
		return len(pattern.Rune)
	}
	inner := 0
	for _, sub := range pattern.Sub {
		inner += partsOf(sub)
	}
	if pattern.Op == syntax.OpRepeat {
		return inner * max(1, pattern.Min, pattern.Max)
	}
	return inner + 1
}
