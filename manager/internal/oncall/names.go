package oncall

import (
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
)

// This file says what a receiver that is limited to some services or environments gets.

// directoryLasts is how long a directory is reused. Each alert asks for it, for each silence and each receiver.
const directoryLasts = time.Second

type recentDirectory struct {
	read func() services.Directory

	mu      sync.Mutex // guards the rest
	members services.Directory
	readAt  time.Time
}

func (d *recentDirectory) get() services.Directory {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.readAt) >= directoryLasts {
		d.members = d.read()
		d.readAt = time.Now()
	}
	return d.members
}

// nameSeries has the name of each group's service, for the summaries of alert rules.
const nameSeries = "binnacle_service_name_info"

// writeNames serves the rules that run outside the manager.
func (s *Service) writeNames(w io.Writer) {
	d := s.directory.get()
	for _, g := range d.Select(services.Choice{}).Groups {
		fmt.Fprintf(w, "binnacle_service_name_info{group=%q,name=\"%s\"} 1\n", g, exposition.Escape(d.Describe(g)))
	}
}

// queryName answers the query for one name, and returns nil for any other. The store would lack the name of a new
// service, and have two after a rename.
func (s *Service) queryName(expr string, at time.Time) promql.Vector {
	quoted, isNameQuery := strings.CutPrefix(expr, nameSeries+"{group=")
	group, err := strconv.Unquote(strings.TrimSuffix(quoted, "}"))
	if !isNameQuery || err != nil {
		return nil
	}
	name := s.directory.get().Describe(binnacle.Group(group))
	return promql.Vector{{T: at.UnixMilli(), F: 1, Metric: labels.FromStrings(binnacle.LabelGroup, group, "name", name)}}
}

// choiceOf reads the names of a receiver as those of a query are read.
func choiceOf(names notify.Names) services.Choice {
	return services.ChoiceOf(url.Values{
		filter.Service: names.Services.Only, filter.Not + filter.Service: names.Services.Not,
		filter.Environment: names.Environments.Only, filter.Not + filter.Environment: names.Environments.Not,
	})
}

// leftOut is notify.Options.LeftOut. In doubt a receiver gets an alert: also that of a group which holds other
// services too, or whose service is not known.
func (s *Service) leftOut(names notify.Names) (groups []binnacle.Group) {
	d := s.directory.get()
	selected := d.Select(choiceOf(names)).Groups
	for _, m := range d {
		if !slices.Contains(selected, m.Group) && !slices.Contains(groups, m.Group) {
			groups = append(groups, m.Group)
		}
	}
	return groups
}

// admits is notify.Options.Admits.
func (s *Service) admits(names notify.Names, a api.Alert, in api.Incident) bool {
	if groups := s.Silences.Concerned(a, in); len(groups) > 0 {
		leftOut := s.leftOut(names)
		return slices.ContainsFunc(groups, func(g binnacle.Group) bool { return !slices.Contains(leftOut, g) })
	}
	isOwnRule := !alerting.IsBuiltIn(a.Name())
	service, hasService := a.Labels[filter.Service]
	environment, hasEnvironment := a.Labels[filter.Environment]
	hasService = hasService && isOwnRule && names.Services.Narrows()
	hasEnvironment = hasEnvironment && isOwnRule && names.Environments.Narrows()
	if !hasService && !hasEnvironment { // It is a problem of the manager, or could be of any service.
		return a.Severity() == api.Critical
	}
	return (!hasService || names.Services.Has(service)) && (!hasEnvironment || names.Environments.Has(environment))
}

// checkNames is notify.Options.CheckNames.
func (s *Service) checkNames(names notify.Names, groups []string) []string {
	d := s.directory.get()
	choice := choiceOf(names)
	sentences := d.Unknown(choice)
	if selected := d.Select(choice); selected.Others != nil {
		sentences = append(sentences, selected.Shared()+", whose alerts it gets too. "+selected.Remedy())
	}
	for _, g := range groups {
		if len(d.Of(binnacle.Group(g))) == 0 {
			sentences = append(sentences, "No gateway is in the group "+g+"; --alert-services and --alert-environments take names."+
				services.Offer("service", d.Strings()))
		}
	}
	return sentences
}
