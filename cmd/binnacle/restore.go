package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newRestore(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "restore", Short: "Confirm that a restored manager is the real one"}
	cmd.AddCommand(&cobra.Command{
		Use: "confirm", Short: "Let a restored manager send alerts and heartbeats", Args: noArgs,
		Long: `A restored manager is silent, because it may be a copy beside the original. Run this command if the original
is gone. Otherwise both would page, and the watchdog would not notice the end of one.
binnacle-manager restore reads a backup.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if err := c.ConfirmRestore(ctx); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"confirmed": true}, "The manager sends alerts and heartbeats.\n")
		}),
	})
	return cmd
}

func newBackups(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "backups", Short: "Give up the backups from before a loss of history"}
	cmd.AddCommand(&cobra.Command{
		Use: "drop-kept", Short: "Give up the backups from before a loss of history", Args: noArgs,
		Long: `After the store of traffic has lost history, the last scheduled backup from before that stays, and the status
says how to get the history back. This command lets all managers delete such backups as they do others.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if err := c.DropKeptBackups(ctx); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"dropped": true}, "Dropped the backups that were kept for a loss of history, if there were any.\n")
		}),
	})
	return cmd
}
