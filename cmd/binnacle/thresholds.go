package main

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newThresholds(conn *connection) *cobra.Command {
	var selected selection
	cmd := &cobra.Command{
		Use: "thresholds", Short: "List the alerts that you have set on traffic, or set one", Args: maxArgs(0),
		Long: `A threshold is an alert on the traffic of one service, such as "under 10 checkouts in five minutes".
It is judged each minute, and needs no restart. The list has the state and the value of each.`,
	}
	cmd.RunE = printing(conn, func(ctx context.Context, c *api.Client, _ []string) ([]api.Threshold, error) {
		return selected.of(c, cmd).Thresholds(ctx)
	}, printThresholds)
	selected.register(cmd.Flags())
	cmd.AddCommand(newThresholdSet(conn), &cobra.Command{
		Use: "remove ID", Short: "Remove a threshold", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			if err := c.DeleteThreshold(ctx, args[0]); err != nil {
				return err
			}
			return conn.done(cmd, map[string]string{"removed": args[0]}, "Removed the threshold %s.\n", args[0])
		}),
	})
	return cmd
}

func printThresholds(w io.Writer, list []api.Threshold) {
	if len(list) == 0 {
		printf(w, "No threshold is set. Run `binnacle thresholds set 'p95 above 1s in 5m'`, or choose Alert me in the view of traffic.\n")
		return
	}
	printf(w, "ID\tSTATE\tVALUE\tSERVICE\tTHRESHOLD\tSEVERITY\tSET BY\tNOTE\n")
	for _, t := range list {
		value := dash
		if t.Value != nil {
			value = onlyIf(t.Condition.Quantile() > 0, "about ") + t.Condition.Round(*t.Value)
		}
		notes := t.Warnings
		if !t.SuspendedSince.IsZero() {
			notes = append(notes, "Counts are missing, so it has had no verdict since "+clock(t.SuspendedSince)+".")
		}
		by := cmp.Or(onlyIf(t.FromFlag, "--alert-threshold"), t.By, dash)
		state := strings.ReplaceAll(string(t.State), "_", " ")
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", t.ID, state, value, t.Service, thresholdText(&t), t.Severity, by, strings.Join(notes, " "))
	}
}

func thresholdText(t *api.Threshold) string {
	text := onlyIf(t.Name != "", t.Name+": ") + t.Text
	if t.Hours != nil {
		text += ", " + t.Hours.String()
	}
	return text
}

// thresholdFlags have all of a setting but its condition.
type thresholdFlags struct {
	setting           api.ThresholdSetting
	selected          filterFlags
	days, hours, zone string
	yes, dryRun       bool
}

func (t *thresholdFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	t.selected = newFilterFlags(f, "CODE", "count the calls to this `BACKEND` instead of requests")
	f.StringVar(&t.setting.ID, "id", "", "make or replace the threshold with this `ID`")
	f.StringVar(&t.setting.Name, "name", "", "`NAME` with which its messages begin")
	f.StringVar((*string)(&t.setting.Severity), "severity", string(api.Warning), "`SEVERITY`: warning or critical")
	f.StringVar(&t.days, "days", "", "hold only on these `WEEKDAYS`, such as mon-fri or sat,sun")
	f.StringVar(&t.hours, "hours", "", "hold only within these `HOURS`, such as 09:00-17:00")
	f.StringVar(&t.zone, "time-zone", "UTC", "`ZONE` of --days and --hours, such as Europe/Berlin")
	f.BoolVarP(&t.yes, "yes", "y", false, "do not ask")
	f.BoolVar(&t.dryRun, "dry-run", false, "show when it would have fired, and save nothing")
}

func newThresholdSet(conn *connection) *cobra.Command {
	var flags thresholdFlags
	cmd := &cobra.Command{
		Use: "set CONDITION", Short: "Try an alert on the last 30 days of traffic, and save it", Args: exactArgs(1),
		Long: `CONDITION is a measure, above or below, a value, and a window from 1m to 24h. The measures are requests, a status
such as 402 or 5xx, a result such as failed, the share of one of those, and p50, p90, p95 or p99.
The filters are those of "binnacle traffic", without consumers, and must select one service.
The command shows when the alert would have fired, asks, and saves it.`,
		Example: `  binnacle thresholds set 'requests below 10 in 5m' --endpoint 'POST /checkout' --hours 08:00-22:00
  binnacle thresholds set 'p95 above 1s in 5m' --route /search --environment production
  binnacle thresholds set '402 above 0 in 5m' --severity critical --yes
  binnacle thresholds set 'share of failed above 2% in 1h' --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) error { return flags.set(cmd, conn, args[0]) },
	}
	flags.register(cmd)
	return cmd
}

func (t *thresholdFlags) set(cmd *cobra.Command, conn *connection, condition string) error {
	params, err := t.selected.params()
	if err != nil {
		return err
	}
	setting := t.setting
	if setting.Condition, err = api.ParseThresholdCondition(condition); err != nil {
		return usageError{err}
	}
	setting.Hours = api.ParseHours(t.days, t.hours, t.zone)
	var trial api.ThresholdTrial
	err = conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
		if setting.Filters, err = resolveNames(ctx, c, params); err != nil {
			return err
		}
		if trial, err = c.TryThreshold(ctx, setting); err != nil {
			return err
		}
		for _, text := range trial.Threshold.Warnings {
			printf(cmd.ErrOrStderr(), "warning: %s\n", text)
		}
		if conn.output != "table" && !t.dryRun {
			return nil
		}
		return conn.print(cmd.OutOrStdout(), trial, func(w io.Writer) { printThresholdTrial(w, &trial) })
	})
	if err == nil && !t.yes && !t.dryRun {
		err = confirm(cmd, "Save this threshold?")
	}
	if err != nil || t.dryRun {
		return err
	}
	return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		saved, err := c.IfMatch(trial.Threshold.Version).SetThreshold(ctx, setting)
		if err != nil {
			return err
		}
		return conn.done(cmd, saved, "\nSaved as %s.\n", saved.ID)
	})
}

func printThresholdTrial(w io.Writer, t *api.ThresholdTrial) {
	const mostListed = 10

	printf(w, "Threshold: %s, in %s.\n%s\n", thresholdText(&t.Threshold), t.Threshold.Service, t.Summary)
	if len(t.Fired) > 0 {
		printf(w, "\nFROM\tUNTIL\n")
	}
	for _, p := range t.Fired[max(len(t.Fired)-mostListed, 0):] {
		printf(w, "%s\t%s\n", clock(p.Since), cmp.Or(onlyIf(p.Until.IsZero(), "now"), clock(p.Until)))
	}
}
