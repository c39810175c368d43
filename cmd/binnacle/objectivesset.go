package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const objectiveGroupUsage = "its `GROUP`"

// settingFlags describe an objective in the manager.
type settingFlags struct {
	scope                   api.ObjectiveScope
	target, latency, window string
	withoutPlanned          bool
	period                  periodFlags
}

func (o *settingFlags) register(f *pflag.FlagSet) {
	registerOneService(f, &o.scope, objectiveGroupUsage)
	f.StringVar(&o.target, "target", "", "the `PERCENTAGE` of requests that should be good, such as 99.9 (required)")
	f.StringVar(&o.latency, "latency", "", "the longest `DURATION` of a good request; it must be a bound of KrakenD's buckets, such as 500ms")
	f.StringVar(&o.window, "window", "30d", "the `DURATION` that the budget is for, from 1h to 90d")
	f.BoolVar(&o.withoutPlanned, "without-planned", false, "leave out harm within a silence of at most a day that was saved before it")
	f.StringVar(&o.period.zone, "time-zone", "", "the `ZONE` of the days, such as Europe/Berlin or UTC (default the local offset)")
}

func (o *settingFlags) setting(args []string) (s api.ObjectiveSetting, err error) {
	s = api.ObjectiveSetting{ObjectiveScope: o.scope, Name: objectiveName(args), WithoutPlanned: o.withoutPlanned}
	if o.target == "" {
		return s, usageError{errors.New("--target is required: the percentage of requests that should be good, such as 99.9")}
	}
	s.Target, err = strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(o.target, "%")), 64)
	if err != nil {
		return s, usageError{fmt.Errorf("--target %q: want a percentage such as 99.9", o.target)}
	}
	window, isDuration := timerange.Duration(o.window)
	if !isDuration || window <= 0 {
		return s, usageError{fmt.Errorf("--window %q: want a duration such as 30d", o.window)}
	}
	s.Window = window.Seconds()
	if o.latency != "" {
		latency, isDuration := timerange.Duration(o.latency)
		if !isDuration || latency <= 0 {
			return s, usageError{fmt.Errorf("--latency %q: want a duration such as 500ms", o.latency)}
		}
		s.Latency = latency.Seconds()
	}
	_, err = o.period.location()
	return s, err
}

const howToKeepBoth = " A service can keep one for failures, and have another for latency: `binnacle objectives set latency`."

// try makes the trial. The local zone has no name that the manager would know, so its offset stands for it.
func (o *settingFlags) try(ctx context.Context, cmd *cobra.Command, c *api.Client, s api.ObjectiveSetting) (api.ObjectiveTrial, error) {
	trial, err := c.TryObjective(ctx, s, cmp.Or(o.period.zone, time.Now().Format("Z07:00")))
	if trial.Replaces != "" {
		printf(cmd.ErrOrStderr(), "note: this replaces the objective of %s.%s\n", trial.Replaces, onlyIf(trial.Name == api.ServiceObjective, howToKeepBoth))
	}
	for _, n := range trial.Notices {
		printf(cmd.ErrOrStderr(), "note: %s\n", n.Text)
	}
	for _, text := range gapLines(trial.Gaps, trial.MoreGaps, clock) {
		printf(cmd.ErrOrStderr(), "warning: %s\n", text)
	}
	return trial, err
}

func newObjectiveTry(conn *connection) *cobra.Command {
	var flags settingFlags
	cmd := &cobra.Command{
		Use: "try [latency | [METHOD] ROUTE]", Short: "Show what an objective would have spent in the last 30 days, and save nothing", Args: maxArgs(2),
		Example: "  binnacle objectives try --service shop --target 99.9 --latency 500ms",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := flags.setting(args)
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				trial, err := flags.try(ctx, cmd, c, s)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), trial, func(w io.Writer) { printTrial(w, &trial) })
			})
		},
	}
	flags.register(cmd.Flags())
	return cmd
}

func newObjectiveSet(conn *connection) *cobra.Command {
	var flags settingFlags
	var yes bool
	cmd := &cobra.Command{
		Use: "set [latency | [METHOD] ROUTE]", Short: "Try an objective on the last 30 days, and save it in the manager", Args: maxArgs(2),
		Long: `Set shows what an objective for a service or one of its endpoints would have spent in the last 30 days, asks,
and saves it. It replaces an objective of the same name, and says so. The name latency gives a service a second
objective beside the one for failures. From then on, a fast burn of its budget is a critical incident.
Only stock KrakenDs can have a latency. With one service in one environment, you need not name it.`,
		Example: `  binnacle objectives set --service shop --environment production --target 99.9
  binnacle objectives set latency --service shop --environment production \
    --target 99 --latency 500ms
  binnacle objectives set POST /checkout --service shop --target 99.5 --latency 750ms --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := flags.setting(args)
			if err != nil {
				return err
			}
			var trial api.ObjectiveTrial
			err = conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				trial, err = flags.try(ctx, cmd, c, s)
				if err != nil || conn.output != "table" {
					return err
				}
				return conn.print(cmd.OutOrStdout(), trial, func(w io.Writer) { printTrial(w, &trial) })
			})
			if err == nil && !yes {
				err = confirm(cmd, "Save this objective?")
			}
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				o, err := c.IfMatch(trial.Version).SetObjective(ctx, s)
				if err != nil {
					return err
				}
				return conn.done(cmd, o, "\nSaved the objective for %s. A fast burn of its budget is now a critical incident.\n", objectiveText(o.Name, o.Service))
			})
		},
	}
	flags.register(cmd.Flags())
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	return cmd
}

func newObjectiveDelete(conn *connection) *cobra.Command {
	var scope api.ObjectiveScope
	cmd := &cobra.Command{
		Use: "delete service | latency | [METHOD] ROUTE", Short: "Delete an objective that is set in the manager", Args: maxArgs(2),
		Example: "  binnacle objectives delete POST /checkout --service shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			name := objectiveName(args)
			if name == "" {
				return usageError{errors.New("name the objective: service, or an endpoint such as GET /orders")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if err := c.DeleteObjective(ctx, scope, name); err != nil {
					return err
				}
				return conn.done(cmd, map[string]string{"deleted": name}, "Deleted the objective %q. The counts stay.\n", name)
			})
		},
	}
	registerOneService(cmd.Flags(), &scope, objectiveGroupUsage)
	return cmd
}

func objectiveText(name, service string) string {
	if name == api.LatencyObjective {
		name = "the latency"
	}
	return onlyIf(name != api.ServiceObjective, name+" of ") + "service " + service
}

func printTrial(w io.Writer, t *api.ObjectiveTrial) {
	printf(w, "Objective: %s for %s\n", targetText(t.Target, t.Latency), objectiveText(t.Name, t.Service))
	if t.Left == nil {
		fmt.Fprintln(w, "It had no requests in the last 30 days.")
	} else {
		printf(w, "The last 30 days would have spent %.1f%% of its budget, so it would be %s.\n", 100*(1-*t.Left), t.State)
		printf(w, "Of %s, %s were good; %d failed and %d were slow. The budget allows %d.\n",
			words.Count(t.Requests, "request"), goodText(t.Requests, t.Bad()), t.Failed, t.Slow, uint64(t.Allowed))
	}
	if t.Outage.Seconds > 0 {
		printf(w, "It was in outage for %s. The budget can lack requests that were abandoned, refused or missing then.\n", t.Outage.String())
	}
	for _, note := range caveatNotes(t.Caveats, t.ObjectiveCounts, clock) {
		printf(w, "%s\n", note)
	}
	if t.Unreported > 0 {
		printf(w, "No gateway reported for %s, which does not count as served.\n", unreportedText(t.Unreported, t.Caveats))
	}
	if t.Burning {
		fmt.Fprintln(w, "Its budget burns fast now, so saving it raises a critical alert, unless an incident has told of that harm.")
	}
	if t.Bad() > 0 {
		fmt.Fprintln(w, "\nDAY\tREQUESTS\tFAILED\tSLOW\tOF BUDGET")
	}
	for _, d := range t.Days {
		if d.Bad() > 0 {
			printf(w, "%s\t%d\t%d\t%d\t%.1f%%\n", d.Date, d.Requests, d.Failed, d.Slow, 100*d.Spent)
		}
	}
	printExpenses(w, "INCIDENT", t.Incidents)
}
