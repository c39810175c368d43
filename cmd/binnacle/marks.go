package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newMarks(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use: "marks", Short: "List the endpoints that are vital or optional, or mark one", Args: maxArgs(0),
		Long: `Marks say which harm should wake somebody. They hold for one service in one environment, and need no restart.
A route such as /orders stands for all methods, and /offers/* for /offers and all below it. The longest match wins.`,
	}
	cmd.RunE = printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Mark, error) {
		return selected.of(c, cmd).Marks(ctx)
	}, printMarks)
	selected.register(cmd.Flags())

	vital := newMarkSet(conn, api.MarkVital)
	vital.Short = "Mark an endpoint as vital, so that even slow or denied requests wake somebody"
	vital.Long = `An incident is critical at the latest once a tenth of the requests to a vital endpoint have been harmed for a minute.
The command shows which incidents of the last 30 days that would have changed, asks, and saves the mark.`
	vital.Example = "  binnacle marks vital POST /orders --service shop --environment production"

	optional := newMarkSet(conn, api.MarkOptional)
	optional.Short = "Mark an endpoint, or a backend at it, as optional, so that its harm is only a warning"
	optional.Long = `An incident that harms only optional endpoints is at most a warning. With --backend, the mark covers only the responses
that lack that backend's part. The command shows which incidents of the last 30 days that would have changed, asks, and saves the mark.`
	optional.Example = `  binnacle marks optional '/offers/*' --service shop --environment production
  binnacle marks optional GET /home --backend offers --yes`

	cmd.AddCommand(vital, optional, newMarkRemove(conn))
	return cmd
}

func printMarks(w io.Writer, marks []api.Mark) {
	if len(marks) == 0 {
		printf(w, "No endpoint is marked. Run `binnacle marks vital ROUTE` or `binnacle marks optional ROUTE`.\n")
		return
	}
	printf(w, "SERVICE\tLEVEL\tROUTE\tBACKEND\tENDPOINTS\tSET BY\tNOTE\n")
	for _, m := range marks {
		by := cmp.Or(onlyIf(m.FromFlag, "--mark"), m.By, dash)
		printf(w, "%s\t%s\t%s\t%s\t%d\t%s\t%s\n",
			cmp.Or(m.Service, dash), m.Level, m.Route, cmp.Or(m.Backend, dash), m.EndpointCount, by, strings.Join(m.Warnings, " "))
	}
}

// targetFlags say what a mark is about, beside its route.
type targetFlags struct {
	scope   api.ObjectiveScope
	backend string
}

func (o *targetFlags) register(cmd *cobra.Command, hasBackend bool) {
	registerOneService(cmd.Flags(), &o.scope, objectiveGroupUsage)
	if hasBackend {
		cmd.Flags().StringVar(&o.backend, "backend", "", "`NAME` or host of the backend whose part the responses may lack")
	}
}

func (o *targetFlags) target(args []string) (api.MarkTarget, error) {
	t := api.MarkTarget{Service: o.scope.Service, Environment: o.scope.Environment, Group: o.scope.Group, Backend: o.backend}
	t.Route = strings.Join(args, " ")
	if t.Route == "" {
		return t, usageError{errors.New("name an endpoint such as POST /orders, or a prefix such as '/offers/*'")}
	}
	return t, nil
}

func newMarkSet(conn *connection, level api.MarkLevel) *cobra.Command {
	var flags targetFlags
	var yes, dryRun bool
	cmd := &cobra.Command{Use: string(level) + " [METHOD] ROUTE", Args: maxArgs(2)}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		target, err := flags.target(args)
		if err != nil {
			return err
		}
		setting := api.MarkSetting{MarkTarget: target, Level: level}
		var trial api.MarkTrial
		err = conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
			if trial, err = c.TryMark(ctx, setting); err != nil {
				return err
			}
			for _, text := range trial.Mark.Warnings {
				printf(cmd.ErrOrStderr(), "warning: %s\n", text)
			}
			if conn.output != "table" && !dryRun {
				return nil
			}
			return conn.print(cmd.OutOrStdout(), trial, func(w io.Writer) { printMarkTrial(w, &trial) })
		})
		if err == nil && !yes && !dryRun {
			err = confirm(cmd, "Save this mark?")
		}
		if err != nil || dryRun {
			return err
		}
		return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
			m, err := c.IfMatch(trial.Mark.Version).SetMark(ctx, setting)
			if err != nil {
				return err
			}
			return conn.done(cmd, m, "\nSaved: %s.\n", markText(&m))
		})
	}
	flags.register(cmd, level == api.MarkOptional)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what the mark would have changed, and save nothing")
	return cmd
}

func markSubject(route, backend string) string {
	return onlyIf(backend != "", "backend "+backend+" at ") + route
}

func markText(m *api.Mark) string {
	return markSubject(m.Route, m.Backend) + " is " + string(m.Level) + " in " + m.Service
}

func printMarkTrial(w io.Writer, t *api.MarkTrial) {
	m := &t.Mark
	printf(w, "Mark: %s%s.\n", markText(m), onlyIf(t.Replaces != "" && t.Replaces != m.Level, ", and no longer "+string(t.Replaces)))
	if len(m.Warnings) == 0 {
		more := onlyIf(m.EndpointCount > len(m.Endpoints), " and more")
		printf(w, "It fits %s: %s%s.\n", words.Plural(m.EndpointCount, "endpoint"), strings.Join(m.Endpoints, ", "), more)
	}
	printf(w, "%s\n", t.Summary)
	if len(t.Incidents) > 0 {
		printf(w, "\nID\tSINCE\tWAS\tWOULD BE\tINCIDENT\n")
	}
	for _, in := range t.Incidents {
		printf(w, "%s\t%s\t%s\t%s\t%s\n", cmp.Or(in.ID, dash), clock(in.Since), in.Severity, in.Becomes, in.Title)
	}
}

func newMarkRemove(conn *connection) *cobra.Command {
	var flags targetFlags
	cmd := &cobra.Command{
		Use: "remove [METHOD] ROUTE", Short: "Remove a mark", Args: maxArgs(2),
		Example: "  binnacle marks remove POST /orders --service shop --environment production",
		RunE: func(cmd *cobra.Command, args []string) error {
			target, err := flags.target(args)
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if err := c.DeleteMark(ctx, target); err != nil {
					return err
				}
				subject := markSubject(target.Route, target.Backend)
				return conn.done(cmd, map[string]string{"removed": subject}, "Removed the mark of %s.\n", subject)
			})
		},
	}
	flags.register(cmd, true)
	return cmd
}
