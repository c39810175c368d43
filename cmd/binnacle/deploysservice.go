package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// serviceFlags choose the unmanaged gateways that are deployed.
type serviceFlags struct {
	service, environment string
	group                binnacle.Group
}

func (o *serviceFlags) register(f *pflag.FlagSet) {
	f.StringVar(&o.service, "service", "", "`NAME` of the gateways' service, if there are several")
	f.StringVar(&o.environment, "environment", "", "`NAME` of their environment, if there are several")
	f.StringVar((*string)(&o.group), "group", "", "`NAME` of their group, in place of service and environment")
}

// chooseService sets the service and the group. The flags must leave only one, or staging could answer for production.
func (o *serviceFlags) chooseService(senders []api.Sender, flags *pflag.FlagSet) error {
	fits := func(flag, wanted, value string) bool { return !flags.Changed(flag) || wanted == value }
	choices := map[string]bool{}
	var found []api.Sender
	for _, s := range senders {
		if s.Role != string(dialect.Gateway) {
			continue
		}
		choices[fmt.Sprintf("--service %q --environment %q", s.Service, s.Environment)] = true
		if fits("service", o.service, s.Service) && fits("environment", o.environment, s.Environment) && fits("group", string(o.group), string(s.Group)) {
			found = append(found, s)
		}
	}
	list := strings.Join(slices.Sorted(maps.Keys(choices)), "\n  ")
	switch {
	case len(choices) == 0:
		return fmt.Errorf("%w, because no unmanaged gateway has reported; `binnacle senders` lists who has", errNoDeploy)
	case len(found) == 0:
		return usageError{fmt.Errorf("no unmanaged gateway matches the flags; choose one of:\n  %s", list)}
	case slices.ContainsFunc(found, func(s api.Sender) bool { return s.Service != found[0].Service || s.Group != found[0].Group }):
		return usageError{fmt.Errorf("there are several services or environments; choose one of:\n  %s", list)}
	}
	o.service = found[0].Service
	o.group = found[0].Group
	return nil
}
