package views

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

func matches(matchers []*labels.Matcher, ls labels.Labels) bool {
	for _, m := range matchers {
		if !m.Matches(ls.Get(m.Name)) {
			return false
		}
	}
	return true
}

// join returns the labels of all parts, which have different names.
func join(parts ...labels.Labels) labels.Labels {
	all := labels.NewScratchBuilder(16)
	for _, ls := range parts {
		ls.Range(func(l labels.Label) { all.Add(l.Name, l.Value) })
	}
	all.Sort()
	return all.Labels()
}

// splitMatchers returns the matchers of some labels, and the others. It drops those that match anything.
func splitMatchers(all []*labels.Matcher, names ...string) (named, others []*labels.Matcher) {
	for _, m := range all {
		switch {
		case m.Type == labels.MatchRegexp && m.Value == ".*":
		case slices.Contains(names, m.Name):
			named = append(named, m)
		default:
			others = append(others, m)
		}
	}
	return named, others
}

func matchesSeries(matchers []*labels.Matcher, sender *rowstore.Sender, s *rowstore.AttrSet) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool {
		return !m.Matches(cmp.Or(s.Labels.Get(m.Name), sender.Labels.Get(m.Name)))
	})
}

// matchesName reports whether the matchers can select a metric. A name with a space is only counted.
func matchesName(matchers []*labels.Matcher, name string) bool {
	excludes := func(m *labels.Matcher) bool { return m.Name == rowstore.NameLabel && !m.Matches(name) }
	return !strings.Contains(name, " ") && !slices.ContainsFunc(matchers, excludes)
}

// matchingNames returns the keys of names that the matchers can select.
func matchingNames[T any](names map[string]T, matchers []*labels.Matcher) (found []string) {
	for name := range names {
		if matchesName(matchers, name) {
			found = append(found, name)
		}
	}
	return found
}
