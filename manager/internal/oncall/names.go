package oncall

import (
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/alerting/notify"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/manager/internal/observe/services"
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

// leftOut is notify.Options.LeftOut. In doubt a receiver gets an alert: also that of a group which holds other
// services too, or whose service is not known.
func (s *Service) leftOut(names notify.Names) (groups []binnacle.Group) {
	d := s.directory.get()
	selected := d.Select(services.Choice(names)).Groups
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
	choice := services.Choice(names)
	sentences := d.Unknown(choice)
	if shared := d.Select(choice).Shared(); shared != "" {
		sentences = append(sentences, shared+", whose alerts it gets too.")
	}
	for _, g := range groups {
		if len(d.Of(binnacle.Group(g))) == 0 {
			sentences = append(sentences, "No gateway is in the group "+g+"; --alert-services and --alert-environments take names."+
				services.Offer("service", d.Strings()))
		}
	}
	return sentences
}
