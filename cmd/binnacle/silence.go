package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newSilence(conn *connection) *cobra.Command {
	var all bool
	var selected selection
	cmd := &cobra.Command{
		Use: "silence", Short: "List, add and end silences of alerts and incidents", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			list, err := c.Selecting(selected.filters(), reportOnce(cmd.ErrOrStderr())).Silences(ctx)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(s api.Silence) bool { return !all && s.State == api.SilenceExpired })
			err = conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printSilences(w, list) })
			for _, s := range list {
				for _, warning := range s.Warnings {
					printf(cmd.ErrOrStderr(), "warning: silence %s: %s\n", s.ID, warning)
				}
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list the silences that have expired")
	selected.register(cmd.Flags())
	cmd.AddCommand(newSilenceAdd(conn), newSilenceEnd(conn))
	return conn.watchable(cmd)
}

func printSilences(w io.Writer, list []api.Silence) {
	if len(list) == 0 {
		fmt.Fprintln(w, "Nothing is silenced.")
		return
	}
	fmt.Fprintln(w, "ID\tSTATE\tSTART\tEND\tMATCHERS\tAUTHOR\tREASON\tREPEATS")
	for _, s := range list {
		repeats := dash
		if s.Repeat != nil {
			repeats = s.Repeat.String()
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", s.ID, s.State, clock(s.StartsAt), clock(s.EndsAt), s.Selector(), s.Author, s.Reason, repeats)
	}
}

func newSilenceEnd(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "end ID", Aliases: []string{"expire"}, Short: "End a silence now", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.EndSilence(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]any{"id": args[0], "state": api.SilenceExpired}, "Silence %s has ended.\n", args[0])
		}),
	}
}
