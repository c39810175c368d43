package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newWeekly(conn *connection) *cobra.Command {
	var receiver, zone string
	var selected selection
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use: "weekly", Short: "Print the weekly message for the last seven days", Args: noArgs,
		Long: `Weekly prints each service's requests, availability and latency beside the week before, with its objectives,
incidents and deploys, the endpoints that got worse, and the silences in force. It sends nothing. The manager's
flag --alert-weekly sends this message to chats and mailboxes.`,
		Example: `  binnacle weekly
  binnacle weekly --receiver slack-1`,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) (api.WeeklyMessage, error) {
			c = c.Selecting(selected.filters(), reportOnce(cmd.ErrOrStderr()))
			if receiver == "" && zone == "" {
				return c.WeeklyMessage(ctx, "", time.Now().Format("Z07:00"))
			}
			return c.WeeklyMessage(ctx, receiver, zone)
		}, func(w io.Writer, m api.WeeklyMessage) {
			for _, line := range m.Lines {
				printf(w, "%s\n", line)
			}
		}),
	}
	cmd.Flags().StringVar(&receiver, "receiver", "", "cover only what the filter of this `RECEIVER` admits, in its time zone")
	cmd.Flags().StringVar(&zone, "time-zone", "", "the `ZONE` of the times, such as Europe/Berlin or UTC (default the local offset)")
	selected.register(cmd.Flags())
	return cmd
}
