package notify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	namefilter "github.com/binnacle-project/binnacle/internal/counts/filter"
)

// Names limit a receiver to some services and environments. An alert must fit both.
type Names struct {
	Services, Environments namefilter.Set[string]
}

func (n Names) narrows() bool { return n.Services.Narrows() || n.Environments.Narrows() }

// exclusion marks a name that a receiver is spared.
const exclusion = "!"

// A filter says which conversations a receiver begins. The zero value admits all.
type filter struct {
	severity api.Severity
	groups   []string
	names    Names
	// admitsAlert and leftOut are Options.Admits and Options.LeftOut. They are set only if names narrows.
	admitsAlert func(Names, api.Alert, api.Incident) bool
	leftOut     func(Names) []binnacle.Group
}

// admits reports whether a receiver gets an alert. in is its incident, or zero.
func (f filter) admits(a api.Alert, in api.Incident) bool {
	concerned := func(g string) bool {
		return g == a.Labels[binnacle.LabelGroup] || slices.Contains(in.Groups, binnacle.Group(g))
	}
	if alerting.Worse(f.severity, a.Severity()) || (f.groups != nil && !slices.ContainsFunc(f.groups, concerned)) {
		return false
	}
	return f.admitsAlert == nil || f.admitsAlert(f.names, a, in)
}

func (f filter) hasGroup(g binnacle.Group) bool {
	isListed := f.groups == nil || slices.Contains(f.groups, string(g))
	return isListed && !slices.Contains(f.groupsLeftOut(), g)
}

// groupsLeftOut returns the known groups that the names of a filter do not select.
func (f filter) groupsLeftOut() []binnacle.Group {
	if f.leftOut == nil {
		return nil
	}
	return f.leftOut(f.names)
}

// groupsText returns groups with commas between them, and a hyphen for the one without a name.
func groupsText(groups []binnacle.Group) string {
	var texts []string
	for _, g := range groups {
		texts = append(texts, namefilter.GroupText(g))
	}
	return strings.Join(texts, ",")
}

func (f *filter) setSeverity(text string) error {
	f.severity = api.Severity(text)
	if !alerting.Worse(f.severity, "") {
		return errors.New("want the severity critical, warning or info")
	}
	return nil
}

// addNames adds a list with commas to a set.
func addNames(set *namefilter.Set[string], list string) error {
	return addEach(set, strings.Split(list, ","))
}

// addEach adds names to a set.
func addEach(set *namefilter.Set[string], names []string) error {
	for _, text := range names {
		name, isExcluded := strings.CutPrefix(strings.TrimSpace(text), exclusion)
		switch {
		case name == "":
			return errors.New("want names with commas between them, such as production or " + exclusion + "staging")
		case isExcluded:
			set.Not = append(set.Not, name)
		default:
			set.Only = append(set.Only, name)
		}
	}
	return nil
}

// namesText is the reverse of addNames.
func namesText(set namefilter.Set[string]) string {
	names := slices.Clone(set.Only)
	for _, name := range set.Not {
		names = append(names, exclusion+name)
	}
	return strings.Join(names, ",")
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
		for _, setting := range splitSettings(settings) {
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
	apply("--alert-severity", s.Severities, (*filter).setSeverity)
	apply("--alert-groups", s.Groups, func(f *filter, value string) error {
		for group := range strings.SplitSeq(value, ",") {
			if err := binnacle.CheckName("group", strings.TrimPrefix(group, dialect.ProxyPrefix)); err != nil {
				return err
			}
			f.groups = append(f.groups, group)
		}
		return nil
	})
	apply("--alert-services", s.Services, func(f *filter, value string) error { return addNames(&f.names.Services, value) })
	apply("--alert-environments", s.Environments, func(f *filter, value string) error { return addNames(&f.names.Environments, value) })
	return filters, errors.Join(errs...)
}
