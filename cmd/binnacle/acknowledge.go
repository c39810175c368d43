package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newAcknowledge(conn *connection) *cobra.Command {
	var note string
	cmd := &cobra.Command{
		Use: "ack ID", Aliases: []string{"acknowledge"}, Short: "Acknowledge an incident, which stops repeats until it ends, gets worse or has another cause", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			ack, err := c.Acknowledge(ctx, args[0], note)
			if err != nil {
				return err
			}
			return conn.done(cmd, ack, "Incident %s is acknowledged. Receivers hear of it again when it ends, gets worse or returns.\n", args[0])
		}),
	}
	cmd.Flags().StringVar(&note, "note", "", "`TEXT` for the incident's timeline")
	return cmd
}

func newUnacknowledge(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "unack ID", Aliases: []string{"unacknowledge"}, Short: "Withdraw the acknowledgement of an incident", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			err := c.Unacknowledge(ctx, args[0])
			if err == nil {
				err = conn.done(cmd, map[string]any{"id": args[0], "acknowledged": false}, "Incident %s is not acknowledged.\n", args[0])
			}
			return err
		}),
	}
}
