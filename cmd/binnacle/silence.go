package main

import (
	"cmp"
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
		Use: "silence", Short: "List, add, edit and end silences of alerts and incidents", Args: noArgs,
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
	cmd.AddCommand(newSilenceAdd(conn), newSilenceEdit(conn), newSilenceEnd(conn))
	return conn.watchable(cmd)
}

func printSilences(w io.Writer, list []api.Silence) {
	if len(list) == 0 {
		fmt.Fprintln(w, "Nothing is silenced.")
		return
	}
	fmt.Fprintln(w, "ID\tSTATE\tSTART\tEND\tMATCHERS\tAUTHOR\tREASON\tREPEATS\tPLANNED")
	for _, s := range list {
		repeats := dash
		if s.Repeat != nil {
			repeats = s.Repeat.String()
		}
		printf(w, "%s\t%s\t%s\t%s\t", s.ID, s.State, clock(s.StartsAt), clock(s.EndsAt))
		printf(w, "%s\t%s\t%s\t%s\t%s\n", s.Selector(), s.Author, s.Reason, repeats, cmp.Or(onlyIf(s.Planned, "yes"), "no"))
	}
}

func newSilenceEnd(conn *connection) *cobra.Command {
	var isSure bool
	cmd := &cobra.Command{
		Use: "end ID", Aliases: []string{"expire"}, Short: "End a silence now", Args: exactArgs(1),
		Long: "End ends a silence. On a terminal, it first asks if the silence repeats, because all later windows end too.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !isSure && hasTerminal(cmd) && !runsInPipeline() {
				if err := confirmEnd(conn, cmd, args[0]); err != nil {
					return err
				}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if err := c.EndSilence(ctx, args[0]); err != nil {
					return err
				}
				return conn.done(cmd, map[string]any{"id": args[0], "state": api.SilenceExpired}, "Silence %s has ended.\n", args[0])
			})
		},
	}
	cmd.Flags().BoolVarP(&isSure, "yes", "y", false, "do not ask")
	return cmd
}

// confirmEnd asks before a silence that repeats is ended. The manager answers for one that cannot be found.
func confirmEnd(conn *connection, cmd *cobra.Command, id string) error {
	s, err := findSilence(conn, cmd, id)
	if err == nil && s.Repeat != nil && s.State != api.SilenceExpired {
		return confirm(cmd, fmt.Sprintf("Silence %s repeats %s until %s. End all its windows?", id, s.Repeat, clock(s.EndsAt)))
	}
	return nil
}

func findSilence(conn *connection, cmd *cobra.Command, id string) (found api.Silence, _ error) {
	err := conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		list, err := c.Silences(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(list, func(s api.Silence) bool { return s.ID == id })
		if i < 0 {
			return fmt.Errorf("there is no silence %.40q: run `binnacle silence` to list them", id)
		}
		found = list[i]
		return nil
	})
	return found, err
}
