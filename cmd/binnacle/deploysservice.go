package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// serviceFlags choose the unmanaged gateways that are deployed.
type serviceFlags struct {
	typed api.ObjectiveScope
	// service and group are those that were chosen.
	service string
	name    string // for people
	group   binnacle.Group
}

func (o *serviceFlags) register(f *pflag.FlagSet) {
	registerOneService(f, &o.typed, "`NAME` of its group")
}

// choice returns what the flags name. Here an empty value is a name too, so that a script with an unset
// variable cannot choose all.
func (o *serviceFlags) choice(flags *pflag.FlagSet) (c services.Choice) {
	if flags.Changed(filter.Service) {
		c.Services.Only = []string{o.typed.Service}
	}
	if flags.Changed(filter.Environment) {
		c.Environments.Only = []string{services.ParseEnvironment(o.typed.Environment)}
	}
	if flags.Changed(filter.Group) {
		c.Groups = filter.OfGroup(filter.ParseGroup(string(o.typed.Group)))
	}
	return c
}

// directoryOf returns the services of the unmanaged gateways among some senders.
func directoryOf(senders []api.Sender) (d services.Directory) {
	for _, s := range senders {
		if s.Role == string(dialect.Gateway) {
			d = append(d, services.Member{Service: s.Service, Qualified: s.QualifiedService, Environment: s.Environment, Group: s.Group})
		}
	}
	return d
}

// chooseService sets the service and the group. The flags must leave only one, or staging could answer for production.
func (o *serviceFlags) chooseService(senders []api.Sender, flags *pflag.FlagSet) error {
	d := directoryOf(senders)
	found := d.Select(o.choice(flags)).Members
	isOther := func(m services.Member) bool { return m.Service != found[0].Service || m.Group != found[0].Group }
	list := strings.Join(d.Flags(), "\n  ")
	switch {
	case len(d) == 0:
		return fmt.Errorf("%w, because no unmanaged gateway has reported; `binnacle senders` lists who has", errNoDeploy)
	case len(found) == 0:
		return usageError{fmt.Errorf("no unmanaged gateway matches the flags; choose one of:\n  %s", list)}
	case slices.ContainsFunc(found, isOther):
		list = strings.Join(services.Directory(found).Flags(), "\n  ")
		return usageError{fmt.Errorf("there are several services or environments; choose one of:\n  %s", list)}
	}
	o.service = found[0].Service
	o.group = found[0].Group
	o.name = d.NameIn(o.group, o.service)
	return nil
}
