package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newClock(conn *connection) *cobra.Command {
	cmd := &cobra.Command{Use: "clock", Short: "Confirm the manager's date"}
	cmd.AddCommand(&cobra.Command{
		Use: "confirm", Short: "Confirm the manager's date, so that old data expires again", Args: noArgs,
		Long: `The manager cannot tell a long stop from a jump of its clock. After either, it deletes old data only as
its running time passes, until its nodes or the other managers confirm the date. Without those, check the
date of the manager's machine and run this command. Data that is too old by that date is then deleted.`,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			if err := c.ConfirmClock(ctx); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"confirmed": true}, "The manager's date is confirmed.\n")
		}),
	})
	return cmd
}
