package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

func newServices(conn *connection) *cobra.Command {
	var names nameFlags
	cmd := &cobra.Command{
		Use: "services", Short: "List the services and environments, with their groups", Args: noArgs,
		Long: `Services lists the names that --service, --environment, silences and the filters of receivers take.
The group is the label of a service's series and alerts. That of the first service is empty.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			list, err := names.services(ctx, c, cmd)
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), list.Items, func(w io.Writer) { printServices(w, list.Items) })
		}),
	}
	names.register(cmd.Flags())
	return conn.watchable(cmd)
}

func printServices(w io.Writer, list []api.ServiceMember) {
	if len(list) == 0 {
		fmt.Fprintln(w, "No service was found. `binnacle senders` lists who has sent telemetry.")
		return
	}
	fmt.Fprintln(w, "SERVICE\tENVIRONMENT\tGROUP\tLAST REPORT")
	for _, m := range list {
		last := "within a day"
		if m.Gone {
			last = "over a day ago"
		}
		printf(w, "%s\t%s\t%s\t%s\n", m.Service, firstOf(m.Environment, dash), firstOf(string(m.Group), dash), last)
	}
}

// nameFlags limit a list to some services and environments. The manager says which groups those are.
type nameFlags struct {
	serviceNames, environmentNames []string
}

func (n *nameFlags) register(f *pflag.FlagSet) {
	f.StringArrayVar(&n.serviceNames, filter.Service, nil, "only this `SERVICE` (binnacle services lists them); may be repeated")
	f.StringArrayVar(&n.environmentNames, filter.Environment, nil, "only this `ENVIRONMENT`, such as production; may be repeated")
}

func (n *nameFlags) filters() api.Filters {
	return api.Filters("").With(filter.Service, n.serviceNames...).With(filter.Environment, n.environmentNames...)
}

// services returns those that the flags select, and warns of unknown names.
func (n *nameFlags) services(ctx context.Context, c *api.Client, cmd *cobra.Command) (api.ServiceList, error) {
	list, err := c.Services(ctx, n.filters())
	if lacksRoute(err) {
		return list, errors.New("the manager is too old to know services by name: upgrade it")
	}
	printNotices(cmd.ErrOrStderr(), list.Notices, false)
	return list, err
}

// keepNamed returns the items that concern a group which the flags select. Without the flags, it returns all.
func keepNamed[T any](ctx context.Context, c *api.Client, cmd *cobra.Command, n *nameFlags, items []T, groupsOf func(T) []binnacle.Group) ([]T, error) {
	if n.filters() == "" {
		return items, nil
	}
	list, err := n.services(ctx, c, cmd)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(items, func(item T) bool {
		groups := groupsOf(item)
		return !slices.ContainsFunc(list.Items, func(m api.ServiceMember) bool { return slices.Contains(groups, m.Group) })
	}), nil
}

func groupsOfDeploy(d api.Deploy) []binnacle.Group { return []binnacle.Group{d.Group} }

func groupsOfNode(n api.Node) []binnacle.Group { return []binnacle.Group{n.Group} }

func groupsOfIncident(in api.Incident) []binnacle.Group {
	// The history names no group for a problem of the first service's gateways.
	if len(in.Groups) == 0 && alerting.IsOfGateways(in.Key) {
		return []binnacle.Group{""}
	}
	return in.Groups
}

// oneGroup returns the group of the service that the flags select, for a command that takes only one.
func (n *nameFlags) oneGroup(ctx context.Context, c *api.Client, cmd *cobra.Command) (binnacle.Group, error) {
	list, err := n.services(ctx, c, cmd)
	if err != nil {
		return "", err
	}
	if len(list.Items) == 0 || slices.ContainsFunc(list.Items, func(m api.ServiceMember) bool { return m.Group != list.Items[0].Group }) {
		return "", usageError{errors.New("--service and --environment must select exactly one group; `binnacle services` lists the names")}
	}
	return list.Items[0].Group, nil
}
