package silences

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

// maxPatternSize bounds a new pattern with its repetitions written out. Each unit takes about 100 bytes once it has
// been used. Only counted repetitions, as in x{1000}, and classes of Unicode can make a pattern of maxText bytes that large.
const maxPatternSize = 2 * maxText

// compileNew is compile for a silence that is not stored yet. A stored one must open, whatever its patterns.
func (s *silence) compileNew() error {
	for i, m := range s.Matchers[:min(len(s.Matchers), maxMatchers)] {
		isPattern := strings.HasSuffix(m.Op, "~") && len(m.Value) <= maxText // compile refuses a longer one.
		if isPattern && querylimit.PatternExceeds(m.Value, maxPatternSize) {
			return fmt.Errorf("matcher %d: the pattern has more than %s parts with its repetitions written out: use * or + in place of a count", i+1, words.Exact(maxPatternSize))
		}
	}
	if err := s.compile(); err != nil {
		return err
	}
	if s.fitsAnyLabels() && !slices.ContainsFunc(s.matchers, (*matcher).isOfService) {
		return errors.New("the matchers also match every alert that lacks their labels: name a service or an environment, " +
			"or add alertname=~.+ to include the manager's own alerts")
	}
	return nil
}

// namerOf returns a function that reports whether a value or a pattern names a text. A pattern is compiled when it
// is first used, which that of an ended silence rarely is.
func namerOf(value string, isPattern bool) (func(string) bool, error) {
	if !isPattern {
		return func(text string) bool { return text == value }, nil
	}
	if _, err := syntax.Parse(value, syntax.Perl|syntax.DotNL); err != nil {
		return nil, querylimit.Explain(err)
	}
	compiled := sync.OnceValues(func() (*labels.FastRegexMatcher, error) { return labels.NewFastRegexMatcher(value) })
	return func(text string) bool {
		pattern, err := compiled()
		return err == nil && pattern.MatchString(text)
	}, nil
}
