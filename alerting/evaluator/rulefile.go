package evaluator

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

// ruleFile is a checked rule file. It is the rule engine's rules.GroupLoader.
type ruleFile struct {
	name   string
	groups *rulefmt.RuleGroups
	parser parser.Parser
}

// readRules reads the file at path, or the built-in rules if path is empty.
func readRules(path string) (*ruleFile, error) {
	name := "built-in"
	text, err := alerting.Files.ReadFile("rules/prometheus.yaml")
	if path != "" {
		name = path
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, err
	}
	p := parser.NewParser(parser.Options{})
	groups, errs := rulefmt.Parse(text, false, model.UTF8Validation, p, slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		return nil, fmt.Errorf("%s: %w", name, errors.Join(errs...))
	}
	if groups.Groups == nil {
		return nil, fmt.Errorf("%s has no rules: start from the output of \"binnacle alert rules\", or write \"groups: []\" to evaluate none", name)
	}
	for _, g := range groups.Groups {
		for _, r := range g.Rules {
			// A recording rule could write the roll-ups that gates take as evidence.
			if r.Record != "" {
				return nil, fmt.Errorf("%s: group %q: %q is a recording rule; the manager evaluates alerting rules only", name, g.Name, r.Record)
			}
		}
	}
	return &ruleFile{name: name, groups: groups, parser: p}, nil
}

// warnOfSeverities names the rules whose severity is not known, because they may be meant to call somebody.
func (f *ruleFile) warnOfSeverities(log *slog.Logger) {
	for _, g := range f.groups.Groups {
		for _, r := range g.Rules {
			word := cmp.Or(r.Labels["severity"], g.Labels["severity"], "warning")
			counts := api.Alert{Labels: map[string]string{"severity": word}}.Severity()
			if counts == api.Warning && !strings.HasPrefix(strings.ToLower(word), "warn") && !strings.Contains(word, "{{") {
				log.Warn("an unknown severity counts as warning; write critical, warning or info", "rule", r.Alert, "severity", word)
			}
		}
	}
}

// redundant reports whether a rule is a redundant built-in one, in a file that has the rule for
// incidents. A rule with another expression is the user's own, whatever its name.
func (f *ruleFile) redundant(rule *rules.AlertingRule) bool {
	isIncidentRule := func(r rulefmt.Rule) bool { return r.Alert == alerting.IncidentRule }
	for _, r := range alerting.Rules() {
		if r.Redundant && r.Name == rule.Name() {
			expr, err := f.Parse(r.Expr)
			return err == nil && expr.String() == rule.Query().String() &&
				slices.ContainsFunc(f.groups.Groups, func(g rulefmt.RuleGroup) bool { return slices.ContainsFunc(g.Rules, isIncidentRule) })
		}
	}
	return false
}

func (f *ruleFile) Load(string, bool, model.ValidationScheme) (*rulefmt.RuleGroups, []error) {
	return f.groups, nil
}

func (f *ruleFile) Parse(expr string) (parser.Expr, error) { return f.parser.ParseExpr(expr) }
