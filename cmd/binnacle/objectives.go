package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newObjectives(conn *connection) *cobra.Command {
	var id api.ObjectiveID
	var consumer string
	var period periodFlags
	cmd := &cobra.Command{
		Use:   "objectives [service | [METHOD] ROUTE]",
		Short: "Show the error budgets that are left, and what has spent them",
		Long: `Objectives lists the objectives that configurations set with @objective. For one of them, it shows the
incidents and rollouts that spent its budget, and the budget of each consumer.
At a burn rate of 1, a budget lasts exactly for its window. With --month, it shows the budgets of that month.`,
		Example: `  binnacle objectives
  binnacle objectives service --group edge
  binnacle objectives --month 2026-11 --time-zone Asia/Kolkata
  binnacle objectives GET '/orders/{id}' --consumer acme`,
		Args: maxArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if id.Name = strings.Join(args, " "); strings.HasPrefix(id.Name, "/") {
				id.Name = "GET " + id.Name
			} else if method, route, ok := strings.Cut(id.Name, " "); ok {
				id.Name = strings.ToUpper(method) + " " + route
			} else if id.Name == "" && consumer != "" {
				return usageError{errors.New("--consumer needs an objective, such as service or GET /orders")}
			}
			switch {
			case period.month == "" && period != (periodFlags{}):
				return usageError{errors.New("--time-zone and --require-final need --month")}
			case period.month != "" && consumer != "":
				return usageError{errors.New("a month has no budgets by consumer; `binnacle consumers NAME --month` shows its failures")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				if period.month != "" {
					return showMonthBudgets(ctx, cmd, conn, c, id, period)
				}
				if id.Name != "" {
					r, err := c.BudgetReport(ctx, id, consumer)
					if err != nil {
						return err
					}
					defer warnOfGaps(cmd.ErrOrStderr(), r.Objective)
					return conn.print(cmd.OutOrStdout(), r, func(w io.Writer) { printBudget(w, &r, consumer) })
				}
				list, err := c.Objectives(ctx)
				if err != nil {
					return err
				}
				list = slices.DeleteFunc(list, func(o api.Objective) bool { return id.Group != "" && o.Group != id.Group })
				defer warnOfGaps(cmd.ErrOrStderr(), list...)
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printObjectives(w, list...) })
			})
		},
	}
	cmd.Flags().StringVar((*string)(&id.Group), "group", "", "only this `GROUP`; for one objective, the default is the group default")
	cmd.Flags().StringVar(&consumer, "consumer", "", "list only the consumer with this `NAME`")
	period.register(cmd.Flags())
	return conn.watchable(cmd)
}

func showMonthBudgets(ctx context.Context, cmd *cobra.Command, conn *connection, c *api.Client, id api.ObjectiveID, period periodFlags) error {
	since, until, err := period.times()
	if err != nil {
		return err
	}
	list, err := c.PeriodBudgets(ctx, since, until)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(b api.PeriodBudget) bool {
		return id.Group != "" && b.Group != id.Group || id.Name != "" && b.Name != id.Name
	})
	var warnings []string
	if len(list) == 0 {
		warnings = append(warnings, "no matching objective has counts of "+period.month)
	}
	for _, b := range list {
		for _, text := range period.warnings(b.Period, since, until) {
			warnings = append(warnings, "group "+string(b.Group)+": "+text)
		}
	}
	if err := conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
		fmt.Fprintln(w, "GROUP\tOBJECTIVE\tTARGET\tSTATE\tFINAL\tUNREPORTED\t"+budgetColumns)
		for _, b := range list {
			printf(w, "%s\t%s\t%s\t%s\t%t\t%v\t", b.Group, b.Name, targetText(b.Target, b.Latency), b.State, b.Final, time.Duration(b.Unreported)*time.Second)
			printBudgetColumns(w, b.Budget)
		}
	}); err != nil {
		return err
	}
	return period.conclude(cmd.ErrOrStderr(), warnings)
}

func targetText(target, latency float64) string {
	if latency > 0 {
		return fmt.Sprintf("%v%% in %s", target, duration(latency))
	}
	return fmt.Sprintf("%v%%", target)
}

func printObjectives(w io.Writer, list ...api.Objective) {
	if len(list) == 0 {
		fmt.Fprintln(w, `No node reports an objective. Add one to the extra_config of the service or an endpoint:
  "@objective": {"target": 99.9, "latency": "800ms", "window": "30d"}`)
		return
	}
	fmt.Fprintln(w, "GROUP\tOBJECTIVE\tTARGET\tWINDOW\tSTATE\tBURN RATE\t"+budgetColumns)
	for _, o := range list {
		target, window, burn := targetText(o.Target, o.Latency), fmt.Sprintf("%vh", o.Window/3600), dash
		if math.Mod(o.Window, 86400) == 0 {
			window = fmt.Sprintf("%vd", o.Window/86400)
		}
		if o.LastHour.Rate != nil {
			burn = words.Number(*o.LastHour.Rate, 3)
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t", o.Group, o.Name, target, window, o.State, burn)
		printBudgetColumns(w, o.Budget)
	}
}

const budgetColumns = "REQUESTS\tFAILED\tSLOW\tBUDGET LEFT"

func printBudgetColumns(w io.Writer, b api.Budget) {
	left := dash
	if b.Left != nil {
		left = fmt.Sprintf("%.1f%%", 100**b.Left)
	}
	printf(w, "%d\t%d\t%d\t%s\n", b.Requests, b.Failed, b.Slow, left)
}

func printBudget(w io.Writer, r *api.BudgetReport, consumer string) {
	printObjectives(w, r.Objective)
	printf(w, "\nSince %s: %s, %d outside incidents and rollouts. The budget allows %d.\n", clock(r.Since), words.Count(r.Bad(), "bad request"), r.Unexplained, uint64(r.Allowed))
	expenses := func(heading string, list []api.BudgetExpense) {
		if len(list) > 0 {
			fmt.Fprintln(w, "\n"+heading+"\tSTART\tBAD\tOF BUDGET\tWHAT")
		}
		for _, e := range list {
			printf(w, "%s\t%s\t%s\t%.1f%%\t%s\n", e.ID, clock(e.Since), countText(e.Bad, e.Estimated), 100*e.Spent, e.Title)
		}
	}
	expenses("INCIDENT", r.Incidents)
	expenses("ROLLOUT", r.Rollouts)
	if len(r.Consumers) > 0 {
		fmt.Fprintln(w, "\nCONSUMER\t"+budgetColumns)
	} else if consumer != "" {
		printf(w, "\n%s has no requests in this window.\n", consumer)
	}
	for _, c := range r.Consumers {
		printf(w, "%s\t", cmp.Or(c.Consumer, "(others)"))
		printBudgetColumns(w, c.Budget)
	}
}

// warnOfGaps says what the counts lack. The objectives of a group mostly lack the same.
func warnOfGaps(w io.Writer, list ...api.Objective) {
	said := map[string]bool{}
	for _, o := range list {
		warn := func(applies bool, text string) {
			if text = "group " + string(o.Group) + ": " + text; applies && !said[text] {
				said[text] = true
				printf(w, "warning: %s\n", text)
			}
		}
		warn(o.Unreported > 0, fmt.Sprintf("no node reported for %v, which does not count as served", time.Duration(o.Unreported)*time.Second))
		warn(!o.IncompleteSince.IsZero(), "the counts from "+clock(o.IncompleteSince)+" on are incomplete, because reports are late or lost")
		warn(o.UncountedNodes > 0, "the requests of "+words.Count(o.UncountedNodes, "node")+" with an older version or manager, another program or another file are not counted")
	}
}
