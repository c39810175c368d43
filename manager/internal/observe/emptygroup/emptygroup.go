// Package emptygroup warns of the rules, silences and queries that select the empty group after its
// gateways have got groups of their own. Package senders decides which gateways have that group.
package emptygroup

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Warning says what is wrong with a selection of the empty group, without its subject.
const Warning = `selects group="", but undeclared gateways now have a group for each service and environment; select the groups that ` +
	"`binnacle senders` lists, or start the managers with --single-unmanaged-group"

// API names the rules and silences.
type API struct {
	// IsLeft reports whether the gateways have left the empty group.
	IsLeft   func() bool
	Rules    func() []*rules.Group
	Silences func() []api.Silence
}

// Feature declares the lines of the status.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "empty group", Attention: a.troubles}
}

func (a API) troubles([]api.Node) (lines []api.Trouble) {
	if !a.IsLeft() {
		return nil
	}
	add := func(kind, name string) {
		line := api.Trouble{Key: "empty-group/" + kind + "/" + name, Severity: api.Warning, Link: "/alerts", Subject: "The " + kind + " " + name, Text: Warning}
		if !slices.Contains(lines, line) { // Several rules can have one name.
			lines = append(lines, line)
		}
	}
	for _, group := range a.Rules() {
		for _, rule := range group.Rules() {
			if inExpr(rule.Query()) {
				add("rule", rule.Name())
			}
		}
	}
	for _, s := range a.Silences() {
		if s.State != api.SilenceExpired && slices.ContainsFunc(s.Matchers, inSilence) {
			add("silence", s.ID)
		}
	}
	return lines
}

// InQuery reports whether a query selects the empty group. An invalid query does not.
func InQuery(query string) bool {
	expr, err := querylimit.NewParser().ParseExpr(query)
	return err == nil && inExpr(expr)
}

func inExpr(expr parser.Expr) bool {
	return slices.ContainsFunc(parser.ExtractSelectors(expr), func(matchers []*labels.Matcher) bool {
		return !slices.ContainsFunc(matchers, namesOwnSeries) && slices.ContainsFunc(matchers, selectsEmptyGroup)
	})
}

// namesOwnSeries reports whether m names a metric that is no roll-up. The own series of undeclared
// gateways have no group, so the empty one still selects them.
func namesOwnSeries(m *labels.Matcher) bool {
	return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual && !strings.Contains(m.Value, ":")
}

// selectsEmptyGroup reports whether m takes the empty group, but not the groups that have replaced it.
func selectsEmptyGroup(m *labels.Matcher) bool {
	const anyGroup = "any-other-group"

	return m.Name == binnacle.LabelGroup && m.Matches("") && !m.Matches(anyGroup)
}

var matchTypes = map[string]labels.MatchType{"!=": labels.MatchNotEqual, "=~": labels.MatchRegexp, "!~": labels.MatchNotRegexp}

func inSilence(m api.Matcher) bool {
	matcher, err := labels.NewMatcher(matchTypes[m.Op], m.Name, m.Value) // The zero type is equality.
	return err == nil && selectsEmptyGroup(matcher)
}
