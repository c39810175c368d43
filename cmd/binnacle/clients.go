package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newClients(conn *connection) *cobra.Command {
	var node string
	var limit int
	var selected selection
	cmd := &cobra.Command{
		Use:   "clients",
		Short: "List the busiest and the most rejected clients of the last five minutes",
		Long: `Clients ranks clients by their requests, and by the requests that the gateway rejected.
A client is the name of its API key, or else its address.
Counts are estimated in bounded memory. A single number is exact, and a range holds the true count.
Only nodes count their clients. Those of other gateways come from traced requests, as with binnacle requests --summary.`,
		Example: `  binnacle clients
  binnacle clients --node gw-1 --limit 50`,
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) (err error) {
			filter := api.ClientFilter{Limit: limit}
			if node != "" {
				if filter.Node, err = nodeID(ctx, c, node); err != nil {
					return err
				}
			}
			clients, err := readClients(ctx, selected.of(c, cmd), filter)
			if err != nil {
				return err
			}
			warnUnreachable(cmd.ErrOrStderr(), clients.Unreachable)
			err = conn.print(cmd.OutOrStdout(), clients, clients.print)
			printWarnings(cmd.ErrOrStderr(), clients.warnings)
			return err
		}),
	}
	f := cmd.Flags()
	f.StringVar(&node, "node", "", "only the clients of this `NODE`, by name or id")
	f.IntVar(&limit, "limit", 10, "list at most this `NUMBER` of clients in each table")
	selected.register(f)
	return conn.watchable(cmd)
}

// topClients are those that nodes have counted, or else those of the traced requests of other gateways.
type topClients struct {
	api.Clients
	Traced *api.RequestSummary `json:"traced,omitempty"`

	warnings []string
}

func readClients(ctx context.Context, c *api.Client, filter api.ClientFilter) (top topClients, err error) {
	const period = 5 * time.Minute

	nodes, _ := c.Nodes(ctx) // A caller who may not list them gets only the clients of nodes.
	hasUnmanaged := slices.ContainsFunc(nodes, func(n api.Node) bool {
		return !n.Managed && (filter.Node == "" || n.ID == filter.Node)
	})
	if !hasUnmanaged || filter.Node == "" {
		top.Clients, err = c.Clients(ctx, filter)
	}
	if err != nil || !hasUnmanaged {
		return top, err
	}
	if top.Busiest.Total > 0 {
		top.warnings = []string{"These are only the clients of nodes. For those of an unmanaged gateway, name its --service, --group or --node."}
		return top, nil
	}
	traced, err := c.RequestSummary(ctx, api.RequestQuery{Since: time.Now().Add(-period), Node: filter.Node, Limit: filter.Limit})
	top.Traced = &traced
	top.warnings = traced.Warnings
	return top, err
}

func (top topClients) print(w io.Writer) {
	if top.Traced != nil {
		printRequestSummary(w, *top.Traced)
		return
	}
	printf(w, "%s since %s, %d of them rejected\n", words.Count(top.Busiest.Total, "request"), clock(top.Since), top.Rejected.Total)
	printRanking(w, "BUSIEST", top.Busiest)
	printRanking(w, "MOST REJECTED", top.Rejected)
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
