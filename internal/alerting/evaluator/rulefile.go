package evaluator

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/rules"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/schema/yamlsize"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// ruleFile is a checked rule file. It is the rule engine's rules.GroupLoader.
type ruleFile struct {
	name   string
	groups *rulefmt.RuleGroups
	parser parser.Parser
	// skipped has the faults of the documents that are left out, or is nil.
	skipped error
}

// readRules reads the file at path, or the built-in rules if path is empty.
func readRules(path string) (*ruleFile, error) {
	name := "built-in"
	read := alerting.PrometheusFile
	if path != "" {
		name = path
		read = func() ([]byte, error) { return textfile.Read(path) }
	}
	text, err := read()
	if err != nil {
		return nil, err
	}
	if err := yamlsize.Check(text, textfile.MaxSettingsBytes); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f := &ruleFile{name: name, groups: new(rulefmt.RuleGroups), parser: parser.NewParser(parser.Options{})}
	if err := f.addDocument(text); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	f.addLaterDocuments(text)
	if f.groups.Groups == nil && f.skipped != nil {
		return nil, fmt.Errorf("%s: %w", name, f.skipped)
	}
	if f.groups.Groups == nil {
		return nil, fmt.Errorf("%s has no rules: start from the output of \"binnacle alert rules\", or write \"groups: []\" to evaluate none", name)
	}
	return f, nil
}

// addDocument adds the groups of the first YAML document in text.
func (f *ruleFile) addDocument(text []byte) error {
	parsed, errs := rulefmt.Parse(text, false, model.UTF8Validation, f.parser, slog.New(slog.DiscardHandler))
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	for _, g := range parsed.Groups {
		for _, r := range g.Rules {
			// A recording rule could write the roll-ups that gates take as evidence.
			if r.Record != "" {
				return fmt.Errorf("group %q: %q is a recording rule; the manager evaluates alerting rules only", g.Name, r.Record)
			}
		}
	}
	if f.groups.Groups == nil {
		f.groups = parsed
		return nil
	}
	for _, g := range parsed.Groups {
		written := g.Name
		taken := func(other rulefmt.RuleGroup) bool { return other.Name == g.Name }
		for n := 2; slices.ContainsFunc(f.groups.Groups, taken); n++ { // the engine keeps one group of each name
			g.Name = fmt.Sprintf("%s (%d)", written, n)
		}
		f.groups.Groups = append(f.groups.Groups, g)
	}
	return nil
}

// addLaterDocuments adds the documents after the first. It skips those with a fault, because such a
// file started with versions that read only the first.
func (f *ruleFile) addLaterDocuments(text []byte) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for n := 1; ; n++ {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			f.skipped = errors.Join(f.skipped, fmt.Errorf("document %d and all after it: %w", n, err))
			return
		}
		if n == 1 {
			continue
		}
		own, err := yaml.Marshal(&document)
		if err == nil {
			err = f.addDocument(own)
		}
		if err != nil {
			f.skipped = errors.Join(f.skipped, fmt.Errorf("document %d, which begins on line %d: %w", n, document.Line, err))
		}
	}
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

// copiesSummary matches a template that only repeats the label "summary" of a gauge.
var copiesSummary = regexp.MustCompile(`^{{ with .* query }}{{ \. \| first \| label "summary" }}{{ else }}.*{{ end }}$`)

// incidentRules returns Results.Unchanged and Results.Reworded.
func (f *ruleFile) incidentRules() (unchanged, reworded []string) {
	var isChanged bool
	for _, g := range f.groups.Groups {
		isPlainGroup := reflect.DeepEqual(g, rulefmt.RuleGroup{Name: alerting.ManagerGroup, Rules: g.Rules})
		for _, r := range g.Rules {
			if !alerting.IsIncidentRule(r.Alert) {
				continue
			}
			isAtOnce := r.For == 0 && r.KeepFiringFor == 0
			isChanged = isChanged || !isPlainGroup || !isAtOnce || !alerting.IsBuiltInAs(r.Alert, r.Expr, r.Labels, r.Annotations)
			unchanged = append(unchanged, r.Alert)
			if !copiesSummary.MatchString(r.Annotations["summary"]) {
				reworded = append(reworded, r.Alert)
			}
		}
	}
	if isChanged { // At an escalation, the warning must last until the other rule fires.
		return nil, reworded
	}
	return unchanged, nil
}

func (f *ruleFile) Load(string, bool, model.ValidationScheme) (*rulefmt.RuleGroups, []error) {
	return f.groups, nil
}

func (f *ruleFile) Parse(expr string) (parser.Expr, error) { return f.parser.ParseExpr(expr) }
