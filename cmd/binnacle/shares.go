package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func newShares(conn *connection) *cobra.Command {
	var group binnacle.Group
	cmd := &cobra.Command{
		Use:   "shares",
		Short: "List each node's share of the rate limits of its group",
		Long: `Shares lists the rate limits with "@scope": "group", and how the manager divides them. Demand is a
node's requests, including those that the limit refused. A new limit is listed after about 15 seconds.`,
		Example: `  binnacle shares
  binnacle shares --group shop --watch`,
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			shares, err := c.GroupShares(ctx, group)
			if err != nil {
				return err
			}
			warnUnreachable(cmd.ErrOrStderr(), shares.Unreachable)
			return conn.print(cmd.OutOrStdout(), shares, func(w io.Writer) { printShares(w, group, shares.Items) })
		}),
	}
	groupFlag(cmd, &group)
	return conn.watchable(cmd)
}

func printShares(w io.Writer, group binnacle.Group, shares []api.NodeShare) {
	if len(shares) == 0 {
		printf(w, "No node of group %s has a share of a rate limit.\n", group)
		return
	}
	fmt.Fprintln(w, "ENDPOINT\tLIMIT\tNODE\tDEMAND\tSHARE\tALLOWS")
	for _, s := range shares {
		name, demand := strings.TrimSpace(s.Method+" "+s.Path), dash
		if s.Backend > 0 {
			name += fmt.Sprintf(", backend %d", s.Backend)
		}
		if s.Demand != nil {
			demand = perSecondText(*s.Demand)
		}
		printf(w, "%s\t%s\t%s\t%s\t%.1f %%\t%s\n", name, perSecondText(s.Rate), s.Name, demand, 100*s.Fraction, perSecondText(s.Rate*s.Fraction))
	}
}
