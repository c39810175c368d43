package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// This file has the flags that choose services, for all commands.

// selectionUsage has the help of those flags.
var selectionUsage = map[string]string{
	filter.Service:     "only this `SERVICE` (binnacle services lists them)",
	filter.Environment: "only this `ENVIRONMENT`, such as production; - stands for none",
	filter.Group:       "only this `GROUP`; - stands for the one without a name",
}

// A selection limits a list to some services. The manager says what the names mean.
type selection struct {
	params url.Values
}

func (s *selection) register(f *pflag.FlagSet) {
	s.params = url.Values{}
	for name, usage := range selectionUsage {
		f.Var(repeatedFlag{s.params, name}, name, usage+"; may be repeated")
	}
}

// registerForObjectives is register with the help of the commands about objectives, which refuse unknown names.
func (s *selection) registerForObjectives(f *pflag.FlagSet) {
	s.register(f)
	f.Lookup(filter.Service).Usage = "only the service with this `NAME`, which must be known; may be repeated"
	f.Lookup(filter.Environment).Usage = "only the environment with this `NAME`, which must be known; - stands for none; may be repeated"
}

// A repeatedFlag adds its values to a parameter. It skips empty ones.
type repeatedFlag struct {
	params url.Values
	name   string
}

func (r repeatedFlag) String() string { return strings.Join(r.params[r.name], ",") }
func (r repeatedFlag) Type() string   { return "stringArray" }

func (r repeatedFlag) Set(value string) error {
	values := []string{value}
	if r.name == filter.Group { // No group has a comma in its name.
		values = strings.Split(value, ",")
	}
	for _, v := range values {
		if v != "" {
			r.params.Add(r.name, v)
		}
	}
	return nil
}

func (s *selection) filters() api.Filters { return api.Filters(s.params.Encode()) }

// of returns a client like c, whose answers have only the selected services. It prints the manager's notices about them.
func (s *selection) of(c *api.Client, cmd *cobra.Command) *api.Client {
	return c.Selecting(s.filters(), reportOnce(cmd.ErrOrStderr()))
}

// reportOnce returns a function that prints the notices which it has not printed yet.
func reportOnce(stderr io.Writer) func([]api.QueryNotice) {
	printed := map[string]bool{}
	return func(notices []api.QueryNotice) {
		for _, n := range notices {
			if !printed[n.Text] {
				printNotices(stderr, []api.QueryNotice{n})
			}
			printed[n.Text] = true
		}
	}
}

// registerOneService declares the flags of a command that acts on one service.
func registerOneService(f *pflag.FlagSet, scope *api.ObjectiveScope, groupUsage string) {
	f.StringVar(&scope.Service, filter.Service, "", "`NAME` of the service, if there are several")
	f.StringVar(&scope.Environment, filter.Environment, "", "`NAME` of its environment, if there are several; - stands for none")
	f.StringVar((*string)(&scope.Group), filter.Group, "", groupUsage+", in place of service and environment")
}

// refuseSeveral makes the commands below parent that act on one service refuse a second name. They would
// act on the last one otherwise.
func refuseSeveral(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		refuseSeveral(cmd)
		for name := range selectionUsage {
			f := cmp.Or(cmd.Flags().Lookup(name), cmd.PersistentFlags().Lookup(name))
			if f != nil && f.Value.Type() == "string" {
				f.Value = &singleFlag{Value: f.Value, name: name}
			}
		}
	}
}

// A singleFlag takes one value, however often it is given.
type singleFlag struct {
	pflag.Value
	name  string
	isSet bool
}

func (f *singleFlag) Set(value string) error {
	if f.isSet && value != f.String() {
		return fmt.Errorf("this command acts on one %s, and already has %q: run it once for each", f.name, f.String())
	}
	f.isSet = true
	return f.Value.Set(value)
}

// A serviceColumn ends a table with the names of its services. It is false if those only repeat their groups,
// as for most nodes.
type serviceColumn bool

func serviceColumnOf[T any](rows []T, namesOf func(T) (binnacle.Group, string)) serviceColumn {
	return serviceColumn(slices.ContainsFunc(rows, func(row T) bool {
		g, name := namesOf(row)
		return name != "" && name != string(g)
	}))
}

func (has serviceColumn) heading() string { return onlyIf(bool(has), "\tSERVICE") }

// endRow writes the last cell of a row, if the table has that column, and ends the line.
func (has serviceColumn) endRow(w io.Writer, name string) {
	if has {
		printf(w, "\t%s", cmp.Or(name, dash))
	}
	fmt.Fprintln(w)
}
