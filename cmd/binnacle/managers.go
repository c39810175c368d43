package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newManagers(conn *connection) *cobra.Command {
	// show makes a call that answers with the group, and prints that.
	show := func(call func(*api.Client, context.Context, string) (api.ManagerGroup, error)) runFunc {
		return printing(conn, func(ctx context.Context, c *api.Client, args []string) (api.ManagerGroup, error) {
			return call(c, ctx, strings.Join(args, ""))
		}, printManagers)
	}
	cmd := &cobra.Command{
		Use: "managers", Short: "Show the managers, the leader, and how many failures the group tolerates", Args: noArgs,
		RunE: show(func(c *api.Client, ctx context.Context, _ string) (api.ManagerGroup, error) { return c.Managers(ctx) }),
	}
	cmd.AddCommand(newInvite(conn), &cobra.Command{
		Use: "lead NAME", Short: "Transfer leadership to another manager", Args: exactArgs(1), RunE: show((*api.Client).MoveLead),
	}, &cobra.Command{
		Use: "remove NAME", Short: "Remove a manager from the group", Args: exactArgs(1), RunE: show((*api.Client).RemoveManager),
		Long: "Remove takes a manager out of the group. If it still runs, it stops. Its disk keeps the cluster key, so erase it, or run `binnacle cluster-key rotate`.",
	})
	return cmd
}

func newInvite(conn *connection) *cobra.Command {
	var expires time.Duration
	cmd := &cobra.Command{
		Use: "invite", Short: "Print an invitation for a new manager; it grants access to the cluster key", Args: noArgs,
		Example: "  binnacle managers invite > manager.token",
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			inv, err := c.InviteManager(ctx, api.NewInvitation{ExpiresIn: expires.Seconds()})
			if err != nil {
				return err
			}
			return conn.print(cmd.OutOrStdout(), inv, func(w io.Writer) {
				printf(w, "%s\n", inv.Token)
				printf(cmd.ErrOrStderr(), "The invitation works once, until %s. On the new machine:\n  binnacle-manager run --join %s --invitation-file FILE\n", inv.Expires.Local().Format(time.DateTime), inv.Join)
			})
		}),
	}
	cmd.Flags().DurationVar(&expires, "expires-in", time.Hour, "`DURATION` until the invitation expires")
	return cmd
}

func printManagers(w io.Writer, g api.ManagerGroup) {
	fmt.Fprintln(w, "NAME\tROLE\tNODES\tHISTORY\tLAG\tCLOCK\tVERSION\tADDRESS")
	for _, m := range g.Managers {
		if !m.SilentSince.IsZero() {
			printf(w, "%s\tsilent\t%d\t-\t-\t-\t%s\t%s\n", m.Name, m.Nodes, cmp.Or(m.Version, "-"), m.NodeAddress)
			continue
		}
		printf(w, "%s\t%s\t%d\t%s\t%.1f s\t%+.1f s\t%s\t%s\n", m.Name, m.Role, m.Nodes, historyText(m.History), m.History.Lag, m.Clock, m.Version, m.NodeAddress)
	}
	printf(w, "%s\n", g.Summary)
	for _, t := range g.Attention {
		if t.Severity != api.Critical { // the summary has said it
			printf(w, "%s %s.\n", t.Subject, t.Text)
		}
	}
}

func historyText(h api.ManagerHistory) string {
	var missing time.Duration
	for _, hole := range h.Holes {
		missing += hole.To.Sub(hole.From)
	}
	switch {
	case h.CatchingUp:
		return "catching up"
	case missing > 0:
		return "missing " + missing.Round(time.Second).String()
	}
	return "complete"
}
