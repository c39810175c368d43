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

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newObjectives(conn *connection) *cobra.Command {
	var selected selection
	var consumer string
	var period periodFlags
	cmd := &cobra.Command{
		Use:   "objectives [service | latency | [METHOD] ROUTE]",
		Short: "Show the error budgets that are left, and what has spent them",
		Long: `Objectives lists the objectives that are set in the manager, and those that nodes have as @objective. For one of
them, it shows the incidents and rollouts that spent its budget, and the budget of each consumer.
At a burn rate of 1, a budget lasts exactly for its window. With --month, it shows the budgets of that month.`,
		Example: `  binnacle objectives
  binnacle objectives set --service shop --target 99.9 --latency 500ms
  binnacle objectives service --group edge
  binnacle objectives --month 2026-11 --time-zone Asia/Kolkata
  binnacle objectives GET '/orders/{id}' --consumer acme`,
		Args: maxArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := objectiveName(args)
			if name == "" && consumer != "" {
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
					return showMonthBudgets(ctx, cmd, conn, c, &selected, name, period)
				}
				if name != "" {
					r, err := readBudget(ctx, c, &selected, name, consumer)
					if err != nil {
						return err
					}
					defer warnOfGaps(cmd.ErrOrStderr(), r.Objective)
					return conn.print(cmd.OutOrStdout(), r, func(w io.Writer) { printBudget(w, &r, consumer) })
				}
				list, err := selected.of(c, cmd).Objectives(ctx)
				if err != nil {
					return err
				}
				defer warnOfGaps(cmd.ErrOrStderr(), list...)
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printObjectives(w, list...) })
			})
		},
	}
	selected.registerForObjectives(cmd.Flags())
	cmd.Flags().StringVar(&consumer, "consumer", "", "list only the consumer with this `NAME`")
	period.register(cmd.Flags())
	cmd.AddCommand(newObjectiveTry(conn), newObjectiveSet(conn), newObjectiveDelete(conn))
	return conn.watchable(cmd)
}

// objectiveName returns the name that some arguments give, or "". A route without a method is that of GET.
func objectiveName(args []string) string {
	name := strings.Join(args, " ")
	if strings.HasPrefix(name, "/") {
		return "GET " + name
	}
	if method, route, ok := strings.Cut(name, " "); ok {
		return strings.ToUpper(method) + " " + route
	}
	return name
}

// readBudget returns the report of the one objective that the flags select.
func readBudget(ctx context.Context, c *api.Client, selected *selection, name, consumer string) (r api.BudgetReport, _ error) {
	for flag, values := range selected.params {
		if len(values) > 1 {
			return r, usageError{fmt.Errorf("an objective belongs to one service, so --%s takes one value here", flag)}
		}
	}
	get := selected.params.Get
	scope := api.ObjectiveScope{Service: get(filter.Service), Environment: get(filter.Environment), Group: binnacle.Group(get(filter.Group))}
	return c.BudgetReportOf(ctx, scope, name, consumer)
}

func showMonthBudgets(ctx context.Context, cmd *cobra.Command, conn *connection, c *api.Client, selected *selection, name string, period periodFlags) error {
	since, until, err := period.times()
	if err != nil {
		return err
	}
	list, err := selected.of(c, cmd).PeriodBudgets(ctx, since, until)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(b api.PeriodBudget) bool { return name != "" && b.Name != name })
	var warnings []string
	if len(list) == 0 {
		warnings = append(warnings, "no matching objective has counts of "+period.month)
	}
	if len(list) > 0 {
		printf(cmd.ErrOrStderr(), "note: the counts are those %s\n", periodText(list[0].Period, since.Location()))
	}
	for _, b := range list {
		for _, text := range period.warnings(b.Period, since, until) {
			warnings = append(warnings, cmp.Or(b.Service, string(b.Group))+": "+text)
		}
		defer printNotes(cmd.ErrOrStderr(), cmp.Or(b.Service, string(b.Group))+", "+b.Name, caveatNotes(b.Caveats, b.Budget.ObjectiveCounts, timesIn(since.Location())))
	}
	if err := conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
		hasOwn := slices.ContainsFunc(list, func(b api.PeriodBudget) bool { return b.InManager })
		last := lastColumns{hasOwn, slices.ContainsFunc(list, func(b api.PeriodBudget) bool { return b.Outage.Seconds > 0 })}
		fmt.Fprintln(w, "GROUP\tOBJECTIVE\tTARGET\tSTATE\tFINAL\tUNREPORTED\t"+budgetColumns+last.heading())
		for _, b := range list {
			printf(w, "%s\t%s\t%s\t%s\t%t\t%v\t", cmp.Or(string(b.Group), dash), b.Name, targetText(b.Target, b.Latency), b.State, b.Final, time.Duration(b.Unreported)*time.Second)
			printBudgetColumns(w, b.Budget)
			last.endRow(w, b.Service, b.InManager, b.Outage)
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
		fmt.Fprintln(w, `There is no objective. Try one on the last 30 days, and set it:
  binnacle objectives set --service NAME --target 99.9
For nodes, you can also add one to the extra_config of the service or an endpoint:
  "@objective": {"target": 99.9, "latency": "800ms", "window": "30d"}`)
		return
	}
	hasOwn := slices.ContainsFunc(list, func(o api.Objective) bool { return o.InManager })
	last := lastColumns{hasOwn, slices.ContainsFunc(list, func(o api.Objective) bool { return o.Outage.Seconds > 0 })}
	fmt.Fprintln(w, "GROUP\tOBJECTIVE\tTARGET\tWINDOW\tSTATE\tBURN RATE\t"+budgetColumns+last.heading())
	for _, o := range list {
		target, window, burn := targetText(o.Target, o.Latency), fmt.Sprintf("%vh", o.Window/3600), dash
		if math.Mod(o.Window, 86400) == 0 {
			window = fmt.Sprintf("%vd", o.Window/86400)
		}
		if o.LastHour.Rate != nil {
			burn = words.Number(*o.LastHour.Rate, 3)
		}
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t", cmp.Or(string(o.Group), dash), o.Name, target, window, o.State, burn)
		printBudgetColumns(w, o.Budget)
		last.endRow(w, o.Service, o.InManager, o.Outage)
	}
}

const budgetColumns = "REQUESTS\tFAILED\tSLOW\tBUDGET LEFT"

func onlyIf(applies bool, text string) string {
	if !applies {
		return ""
	}
	return text
}

// lastColumns follow the others if an objective is set in the manager, or has had an outage.
type lastColumns struct{ hasSource, hasOutage bool }

func (c lastColumns) heading() string {
	return onlyIf(c.hasSource, "\tSERVICE\tSET IN") + onlyIf(c.hasOutage, "\tOUTAGE")
}

func (c lastColumns) endRow(w io.Writer, service string, inManager bool, outage api.Outage) {
	switch {
	case !c.hasSource:
	case inManager:
		printf(w, "\t%s\tmanager", service)
	default:
		printf(w, "\t%s\tconfiguration", service)
	}
	fmt.Fprintln(w, onlyIf(c.hasOutage, "\t"+outage.String()))
}

func printBudgetColumns(w io.Writer, b api.Budget) {
	left := dash
	if b.Left != nil {
		left = fmt.Sprintf("%.1f%%", 100**b.Left)
	}
	printf(w, "%d\t%d\t%d\t%s", b.Requests, b.Failed, b.Slow, left)
}

func printBudget(w io.Writer, r *api.BudgetReport, consumer string) {
	printObjectives(w, r.Objective)
	printf(w, "\nSince %s: %s, %d outside incidents and rollouts. The budget allows %d.\n", clock(r.Since), words.Count(r.Bad(), "bad request"), r.Unexplained, uint64(r.Allowed))
	printExpenses(w, "INCIDENT", r.Incidents)
	printExpenses(w, "ROLLOUT", r.Rollouts)
	if len(r.Consumers) > 0 {
		fmt.Fprintln(w, "\nCONSUMER\t"+budgetColumns)
	} else if consumer != "" {
		printf(w, "\n%s has no requests in this window.\n", consumer)
	}
	for _, c := range r.Consumers {
		printf(w, "%s\t", cmp.Or(c.Consumer, "(others)"))
		printBudgetColumns(w, c.Budget)
		fmt.Fprintln(w)
	}
}

func printExpenses(w io.Writer, heading string, list []api.BudgetExpense) {
	if len(list) > 0 {
		fmt.Fprintln(w, "\n"+heading+"\tSTART\tBAD\tOF BUDGET\tWHAT")
	}
	for _, e := range list {
		printf(w, "%s\t%s\t%s\t%.1f%%\t%s\n", e.ID, clock(e.Since), countText(e.Bad, e.Estimated, false), 100*e.Spent, e.Title)
	}
}

// warnOfGaps says what the counts lack. The objectives of a group mostly lack the same.
func warnOfGaps(w io.Writer, list ...api.Objective) {
	said := map[string]bool{}
	for _, o := range list {
		warn := func(applies bool, text string) {
			if text = cmp.Or(o.Service, string(o.Group)) + ": " + text; applies && !said[text] {
				said[text] = true
				printf(w, "warning: %s\n", text)
			}
		}
		reporter := "node"
		if o.InManager {
			reporter = "gateway"
		}
		hasStopped := o.State == api.ObjectiveUnreported && !o.LastReport.IsZero()
		warn(hasStopped, "its objectives have covered no traffic since "+clock(o.LastReport))
		warn(o.Unreported > 0, fmt.Sprintf("no %s reported for %s, which does not count as served", reporter, unreportedText(o.Unreported, o.Caveats)))
		warn(o.Overrides, "nodes have the objective "+o.Name+" in their configuration, so the one in the manager has no effect")
		printNotes(w, cmp.Or(o.Service, string(o.Group))+", "+o.Name, caveatNotes(o.Caveats, o.ObjectiveCounts, clock))
		warn(!o.IncompleteSince.IsZero(), "the counts from "+clock(o.IncompleteSince)+" on are incomplete, because reports are late or lost")
		warn(o.UncountedNodes > 0, "the requests of "+words.Count(o.UncountedNodes, "node")+" with another program or another file are not counted")
	}
}
