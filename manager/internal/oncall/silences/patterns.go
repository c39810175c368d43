package silences

import (
	"fmt"
	"regexp/syntax"
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// maxPatternSize bounds a new pattern with its repetitions written out. Each unit takes about 100 bytes for as long as
// the silence is stored. Only counted repetitions, as in x{1000}, can make a pattern of maxText bytes that large.
const maxPatternSize = 2 * maxText

// compileNew is compile for a silence that is not stored yet. A stored one must open, whatever its patterns.
func (s *silence) compileNew() error {
	for i, m := range s.Matchers[:min(len(s.Matchers), maxMatchers)] {
		if isOversized(m) {
			return fmt.Errorf("matcher %d: the pattern has more than %d parts with its repetitions written out: use * or + in place of a count", i+1, maxPatternSize)
		}
	}
	return s.compile()
}

// isOversized leaves a matcher that is invalid or too long to compile, which refuses it.
func isOversized(m api.Matcher) bool {
	if !strings.HasSuffix(m.Op, "~") || len(m.Value) > maxText {
		return false
	}
	pattern, err := syntax.Parse(m.Value, syntax.Perl)
	return err == nil && sizeOf(pattern) > maxPatternSize
}

// sizeOf estimates the instructions that a pattern is compiled to. The parser has bounded the product of its counts.
func sizeOf(pattern *syntax.Regexp) int {
	if pattern.Op == syntax.OpLiteral {
		return len(pattern.Rune)
	}
	inner := 0
	for _, sub := range pattern.Sub {
		inner += sizeOf(sub)
	}
	if pattern.Op == syntax.OpRepeat {
		return inner * max(1, pattern.Min, pattern.Max)
	}
	return inner + 1
}
