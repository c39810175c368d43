package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newSetup(conn *connection) *cobra.Command {
	cmd := &cobra.Command{
		Use: "setup", Short: "List the settings that are missing until an outage reaches a person", Args: noArgs,
		RunE: printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.SetupStep, error) {
			return c.SetupSteps(ctx)
		}, printSetupSteps),
	}
	cmd.AddCommand(&cobra.Command{
		Use: "dismiss STEP", Short: "Take a setup step off the overview", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.DismissSetupStep(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"id": args[0], "dismissed": true}, "The step %s is dismissed.\n", args[0])
		}),
	}, &cobra.Command{
		Use: "restore STEP", Short: "Show a dismissed setup step again", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.RestoreSetupStep(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"id": args[0], "dismissed": false}, "The step %s is no longer dismissed.\n", args[0])
		}),
	})
	return cmd
}

func printSetupSteps(w io.Writer, steps []api.SetupStep) {
	fmt.Fprintln(w, "STEP\tSTATE\tSETTING")
	for _, step := range steps {
		state, setting := "missing", step.Setting
		if step.Done {
			state, setting = "done", dash
		} else if step.Dismissed {
			state = "dismissed"
		}
		printf(w, "%s\t%s\t%s\n", step.ID, state, setting)
	}
	for _, step := range steps {
		if !step.Done && !step.Dismissed {
			printf(w, "\n%s. %s\n", step.Title, step.Text)
		}
	}
}
