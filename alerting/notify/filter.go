package notify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// A filter says which conversations a receiver begins. The zero value admits all.
type filter struct {
	severity api.Severity
	groups   []string
}

func (f filter) admits(e *entry) bool {
	concerned := func(g string) bool {
		return g == e.Labels[binnacle.LabelGroup] || slices.Contains(e.Incident.Groups, binnacle.Group(g))
	}
	return !alerting.Worse(f.severity, e.Severity()) && (f.groups == nil || slices.ContainsFunc(f.groups, concerned))
}

func (f filter) hasGroup(g binnacle.Group) bool {
	return f.groups == nil || slices.Contains(f.groups, string(g))
}

// names returns the name of each target, such as slack-1.
func names(targets []target) (list []string) {
	count := map[string]int{}
	for _, t := range targets {
		count[t.format]++
		list = append(list, fmt.Sprintf("%s-%d", t.format, count[t.format]))
	}
	return list
}

// filters returns the filter of each target.
func (s Settings) filters(targets []target) ([]filter, error) {
	filters, names := make([]filter, len(targets)), names(targets)
	var errs []error
	apply := func(flag string, settings []string, set func(*filter, string) error) {
		for _, setting := range settings {
			name, value, _ := strings.Cut(setting, "=")
			err := fmt.Errorf("want a receiver or its format before the \"=\"; the manager has %s", cmp.Or(strings.Join(names, ", "), "none"))
			for i, t := range targets {
				if name == names[i] || name == t.format {
					err = set(&filters[i], value)
				}
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s %q: %w", flag, setting, err))
			}
		}
	}
	apply("--alert-severity", s.Severities, func(f *filter, value string) error {
		if f.severity = api.Severity(value); !alerting.Worse(f.severity, "") {
			return errors.New("want the severity critical, warning or info")
		}
		return nil
	})
	apply("--alert-groups", s.Groups, func(f *filter, value string) error {
		for group := range strings.SplitSeq(value, ",") {
			if err := binnacle.CheckName("group", strings.TrimPrefix(group, dialect.ProxyPrefix)); err != nil {
				return err
			}
			f.groups = append(f.groups, group)
		}
		return nil
	})
	return filters, errors.Join(errs...)
}
