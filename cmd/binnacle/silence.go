package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

func newSilence(conn *connection) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "silence", Short: "List, add and end silences of alerts and incidents", Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			list, err := c.Silences(ctx)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(s api.Silence) bool { return !all && s.State == api.SilenceExpired })
			return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printSilences(w, list) })
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list the silences that have expired")
	cmd.AddCommand(newSilenceAdd(conn), newSilenceEnd(conn))
	return conn.watchable(cmd)
}

func printSilences(w io.Writer, list []api.Silence) {
	if len(list) == 0 {
		fmt.Fprintln(w, "Nothing is silenced.")
		return
	}
	fmt.Fprintln(w, "ID\tSTATE\tSTART\tEND\tMATCHERS\tAUTHOR\tREASON")
	for _, s := range list {
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", s.ID, s.State, clock(s.StartsAt), clock(s.EndsAt), s.Selector(), s.Author, s.Reason)
	}
}

func newSilenceAdd(conn *connection) *cobra.Command {
	var r api.SilenceRequest
	var from, until string
	cmd := &cobra.Command{
		Use: "add MATCHER...", Short: "Keep receivers from hearing of some alerts and incidents for a time", Args: cobra.ArbitraryArgs,
		Long: `Add silences what all matchers match. A matcher is NAME=VALUE, or has !=, =~ or !~ as in PromQL. NAME is
a label of an alert, such as alertname or severity, or the incident_id, group, backend or node of an
incident. The history goes on, and a receiver that has heard of a start still gets the end.`,
		Example: `  binnacle silence add group=staging --for 2h --reason "load test"
  binnacle silence add backend=billing:8080 --from 22:00 --until 02:00 --reason "database upgrade"`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 0 || r.Reason == "" || (until == "") == (r.Duration == "") {
				return usageError{errors.New("a silence needs a matcher such as group=shop, a --reason, and either --for or --until")}
			}
			if r.Matchers, err = parseMatchers(args); err != nil {
				return usageError{err}
			}
			if r.StartsAt, r.EndsAt, err = timerange.Ahead(from, until, time.Now()); err != nil {
				return usageError{fmt.Errorf("--%w", err)}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				s, err := c.CreateSilence(ctx, r)
				if err != nil {
					return err
				}
				return conn.done(cmd, s, "Silence %s is %s: %s from %s to %s.\n", s.ID, s.State, s.Selector(), clock(s.StartsAt), clock(s.EndsAt))
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "start at this `TIME`: "+timerange.FormsAhead+" (default now)")
	f.StringVar(&until, "until", "", "end at this `TIME`, in the same format as --from")
	f.StringVar(&r.Duration, "for", "", "end this `DURATION` after the start, such as 2h or 1d")
	f.StringVar(&r.Reason, "reason", "", "`TEXT` that tells others why")
	return cmd
}

var matcherForm = regexp.MustCompile(`^(\w+)(=~|!~|!=|=)([^=].*|)$`)

func parseMatchers(args []string) (list []api.Matcher, err error) {
	for _, arg := range args {
		parts := matcherForm.FindStringSubmatch(arg)
		if parts == nil {
			return nil, fmt.Errorf("matcher %q: want NAME=VALUE, such as group=shop or incident_id=ID", arg)
		}
		if unquoted, err := strconv.Unquote(parts[3]); err == nil {
			parts[3] = unquoted
		}
		list = append(list, api.Matcher{Name: parts[1], Op: parts[2], Value: parts[3]})
	}
	return list, nil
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
