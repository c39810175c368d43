package main

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newClients(conn *connection) *cobra.Command {
	var group, node string
	var limit int
	cmd := &cobra.Command{
		Use:   "clients",
		Short: "List the busiest and the most rejected clients of the last five minutes",
		Long: `Clients ranks clients by their requests, and by the requests that the gateway rejected.
A client is the name of its API key, or else its address.
Counts are estimated in bounded memory. A single number is exact, and a range holds the true count.`,
		Example: `  binnacle clients
  binnacle clients --node gw-1 --limit 50`,
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) (err error) {
			filter := api.ClientFilter{Group: binnacle.Group(group), Limit: limit}
			if node != "" {
				if filter.Node, err = nodeID(ctx, c, node); err != nil {
					return err
				}
			}
			clients, err := c.Clients(ctx, filter)
			if err != nil {
				return err
			}
			warnUnreachable(cmd.ErrOrStderr(), clients.Unreachable)
			return conn.print(cmd.OutOrStdout(), clients, func(w io.Writer) {
				printf(w, "%s since %s, %d of them rejected\n", words.Count(clients.Busiest.Total, "request"), clock(clients.Since), clients.Rejected.Total)
				printRanking(w, "BUSIEST", clients.Busiest)
				printRanking(w, "MOST REJECTED", clients.Rejected)
			})
		}),
	}
	f := cmd.Flags()
	f.StringVar(&group, "group", "", "only the clients of this `GROUP`")
	f.StringVar(&node, "node", "", "only the clients of this `NODE`, by name or id")
	f.IntVar(&limit, "limit", 10, "list at most this `NUMBER` of clients in each table")
	return conn.watchable(cmd)
}

func printRanking(w io.Writer, title string, r api.ClientRanking) {
	if r.Total == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\tREQUESTS\tSHARE\n", title)
	for _, c := range r.Items {
		count := strconv.FormatUint(c.Count, 10)
		if c.Error > 0 {
			count += fmt.Sprintf(" to %d", c.Count+c.Error)
		}
		client := c.Address.String()
		if c.Key != "" {
			client = "key " + c.Key
		}
		printf(w, "%s\t%s\t%.1f %%\n", client, count, 100*float64(c.Count)/float64(r.Total))
	}
	if r.MaxUnlisted > 0 {
		printf(w, "any other\tat most %d\n", r.MaxUnlisted)
	}
}
