package notify

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	namefilter "github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// Names limit a receiver to some services and environments. An alert must fit both.
type Names struct {
	Services, Environments namefilter.Set[string]
}

func (n Names) narrows() bool { return n.Services.Narrows() || n.Environments.Narrows() }

// choice reads the names as those of a query are read.
func (n Names) choice() services.Choice {
	return services.ChoiceOf(url.Values{
		namefilter.Service: n.Services.Only, namefilter.Not + namefilter.Service: n.Services.Not,
		namefilter.Environment: n.Environments.Only, namefilter.Not + namefilter.Environment: n.Environments.Not,
	})
}

// exclusion marks a name that a receiver is spared.
const exclusion = "!"

// A filter says which conversations a receiver begins. The zero value admits all.
type filter struct {
	severity api.Severity
	groups   []string
	names    Names
	// services is Options.Services. Without it, names admit all.
	services func() services.Directory
}

func (f filter) hasNames() bool { return f.names.narrows() && f.services != nil }

// admits reports whether a receiver gets an alert.
func (f filter) admits(e *entry) bool {
	isConcerned := func(g string) bool {
		return g == e.Labels[binnacle.LabelGroup] || slices.Contains(e.Incident.Groups, binnacle.Group(g))
	}
	if alerting.Worse(f.severity, e.Severity()) || (f.groups != nil && !slices.ContainsFunc(f.groups, isConcerned)) {
		return false
	}
	if !f.hasNames() {
		return true
	}
	if len(e.concerned) > 0 {
		return namefilter.Groups{Not: f.groupsLeftOut()}.HasAny(e.concerned)
	}
	isOwnRule := !alerting.IsBuiltIn(e.Name())
	service, hasService := e.Labels[namefilter.Service]
	environment, hasEnvironment := e.Labels[namefilter.Environment]
	hasService = hasService && isOwnRule && f.names.Services.Narrows()
	hasEnvironment = hasEnvironment && isOwnRule && f.names.Environments.Narrows()
	if !hasService && !hasEnvironment { // It is a problem of the manager, or could be of any service.
		return e.Severity() == api.Critical
	}
	return (!hasService || f.names.Services.Has(service)) && (!hasEnvironment || f.names.Environments.Has(environment))
}

// leavesOutEnvironment reports whether a critical alert names only environments that a filter leaves out.
func (f filter) leavesOutEnvironment(e *entry) bool {
	ofEnvironments := filter{names: Names{Environments: f.names.Environments}, services: f.services}
	if ofEnvironments.admits(e) {
		return false
	}
	hasNone := func(m services.Member) bool { return m.Environment == "" }
	return !slices.ContainsFunc(e.concerned, func(g binnacle.Group) bool { return slices.ContainsFunc(f.services().Of(g), hasNone) })
}

func (f filter) hasGroup(g binnacle.Group) bool { return f.groupSet().Has(g) }

func (f filter) groupSet() namefilter.Groups {
	set := namefilter.Groups{Not: f.groupsLeftOut()}
	for _, g := range f.groups {
		set.Only = append(set.Only, binnacle.Group(g))
	}
	return set
}

// groupsLeftOut returns the known groups that the names of a filter do not select. In doubt a receiver gets an alert:
// also that of a group which holds other services too, or whose service is not known.
func (f filter) groupsLeftOut() (groups []binnacle.Group) {
	if !f.hasNames() {
		return nil
	}
	d := f.services()
	selected := d.Select(f.names.choice()).Groups
	for _, m := range d {
		if !slices.Contains(selected, m.Group) && !slices.Contains(groups, m.Group) {
			groups = append(groups, m.Group)
		}
	}
	return groups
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
