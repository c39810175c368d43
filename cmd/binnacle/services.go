package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newServices(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use: "services", Short: "List the services and environments, with their groups", Args: noArgs,
		Long: `Services lists the names that --service, --environment, silences and the filters of receivers take.
The environment - stands for gateways that report none.
The group is the label of a service's series and alerts. That of the first service is empty.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			list, err := selected.of(c, cmd).Services(ctx, "")
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), list.Items, func(w io.Writer) { printServices(w, list.Items) })
		}),
	}
	selected.register(cmd.Flags())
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
		if m.RenamedTo != nil {
			last = "before its rename"
		}
		printf(w, "%s\t%s\t%s\t%s\n", m.Service, cmp.Or(m.Environment, dash), cmp.Or(string(m.Group), dash), last)
	}
}
