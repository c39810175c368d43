package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newLogs(conn *connection) *cobra.Command {
	var period rangeFlags
	cmd := &cobra.Command{
		Use:   "logs NODE",
		Short: "Show a node's recent warnings and errors, newest last",
		Long: `Logs shows the warnings and errors that a node has sent to the manager, with secrets masked.
They arrive within ten seconds. A repeated line is shown once, with its count.`,
		Example: `  binnacle logs gw-1
  binnacle logs gw-1 --since 10:20 --until 10:40`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			since, until, err := period.times()
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				id, err := nodeID(ctx, c, args[0])
				if err != nil {
					return err
				}
				logs, err := c.NodeLogs(ctx, id, since, until)
				if err != nil {
					return err
				}
				warnUnreachable(cmd.ErrOrStderr(), logs.Unreachable)
				return conn.print(cmd.OutOrStdout(), logs, func(w io.Writer) { printLogs(w, logs.Items) })
			})
		},
	}
	period.register(cmd.Flags(), "")
	return conn.watchable(cmd)
}

func printLogs(w io.Writer, lines []api.LogLine) {
	if len(lines) == 0 {
		fmt.Fprintln(w, "No warnings or errors.")
		return
	}
	fmt.Fprintln(w, "TIME\tLEVEL\tSOURCE\tMESSAGE")
	for _, l := range lines {
		if l.Count > 1 {
			l.Message += fmt.Sprintf(" (%d times since %s)", l.Count, clock(l.First))
		}
		printf(w, "%s\t%s\t%s\t%s\n", l.Last.Local().Format(time.DateTime), l.Level, l.Source, l.Message)
	}
}

// warnUnreachable says which managers of a group did not contribute to a response.
func warnUnreachable(w io.Writer, managers []string) {
	if len(managers) > 0 {
		printf(w, "binnacle: this may be incomplete: no response from manager %s\n", strings.Join(managers, ", "))
	}
}
