package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// consumersFlags are those of binnacle consumers.
type consumersFlags struct {
	query        api.ConsumerQuery
	selected     selection
	within       rangeFlags
	period       periodFlags
	step, export string
	erase, yes   bool
}

func newConsumers(conn *connection) *cobra.Command {
	var o consumersFlags
	cmd := &cobra.Command{
		Use:   "consumers [NAME]",
		Short: "Show who calls what, and who is failing, new or quiet; export or erase usage",
		Long: `Consumers lists the exact usage of verified callers, busiest first. With a NAME it lists the endpoints
of that consumer. A consumer is the name of an API key, a Basic user, or the client of a JWT.
A month is exact in any time zone. The ends of other ranges move back to the steps that are kept, so
adjacent ranges share no request. The days of --step are those of UTC.`,
		Example: `  binnacle consumers --show failing --since 15m
  binnacle consumers acme --by total --step 1h
  binnacle consumers --route '/users/{id}' --since 7d
  binnacle consumers --month 2026-11 --time-zone Europe/Berlin --require-final --export csv`,
		Args: maxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.query.By = singularKeys(o.query.By)
			if len(args) == 1 {
				o.query.Consumer, o.query.By = args[0], cmp.Or(o.query.By, "consumer,endpoint")
			}
			if err := o.check(cmd, args); err != nil {
				return usageError{err}
			}
			if o.erase {
				return eraseConsumer(cmd, conn, o)
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error { return showConsumers(ctx, cmd, conn, c, o) })
		},
	}
	f, q := cmd.Flags(), &o.query
	o.within.register(f, "24h before --until")
	o.period.register(f)
	f.StringVar(&q.Show, "show", "", "only `WHICH` consumers: failing, new, or quiet after calls in the 7 days before")
	f.StringVar(&q.Search, "search", "", "only consumers whose name contains this `TEXT`")
	f.StringVar(&q.By, "by", "", "tell rows apart by these `KEYS`: total, or some of consumer,group,endpoint,node,revision")
	f.StringVar(&o.step, "step", "", "also tell rows apart by steps of this `DURATION`, such as 1h or 1d")
	o.selected.register(f)
	f.StringVar((*string)(&q.Node), "node", "", "only this `NODE`, by name or id, within the last three hours")
	f.StringVar(&q.Method, "method", "", "only requests with this `METHOD`")
	f.StringVar(&q.Route, "route", "", "only this `ROUTE`, such as /users/{id}")
	f.IntVar(&q.Limit, "limit", 50, "show at most this `NUMBER` of rows")
	f.StringVar(&o.export, "export", "", exportUsage)
	f.BoolVar(&o.erase, "erase", false, "erase NAME for good; its requests then count as others")
	f.BoolVarP(&o.yes, "yes", "y", false, "erase without asking")
	return conn.watchable(cmd)
}

func (o *consumersFlags) check(cmd *cobra.Command, args []string) error {
	var err error
	if o.query.Step, err = parseStep(o.step); err != nil {
		return err
	}
	switch {
	case (o.erase || len(args) == 1) && o.query.Consumer == "":
		return errors.New("want the name of a consumer")
	case o.period.zone != "" && o.period.month == "" && !o.within.given():
		return errors.New("--time-zone needs --month, --since or --until")
	case o.erase && (o.within.given() || o.period != (periodFlags{}) || o.selected.filters() != "" || o.query.Node != "" || o.query.Route != "" || o.query.Method != "" || o.export != ""):
		return errors.New("--erase erases all requests of a consumer, so it takes no range, filter or --export")
	case o.export != "" && (o.query.Show != "" || o.query.Search != "" || cmd.Flags().Changed("limit")):
		return errors.New("--export writes all rows, so it takes no --show, --search or --limit")
	case o.erase && cmd.Flags().Changed("watch"):
		return errors.New("--watch is only for lists")
	}
	return checkExport(cmd.Flags(), o.export)
}

func eraseConsumer(cmd *cobra.Command, conn *connection, o consumersFlags) error {
	name := o.query.Consumer
	if !o.yes {
		if err := confirm(cmd, fmt.Sprintf("Erase %q? Its usage can never be told apart again.", name)); err != nil {
			return err
		}
	}
	return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
		before, err := c.Consumers(ctx, api.ConsumerQuery{Consumer: name, Since: time.Unix(0, 0)})
		// A reported user has no usage. The erasure goes on if the search fails.
		traced, _ := c.Requests(ctx, api.RequestQuery{Consumer: name, Since: time.Unix(0, 0), Limit: 1})
		if err == nil {
			err = c.EraseConsumer(ctx, name)
		}
		if err != nil {
			return err
		}
		isOnlyTraced := before.Total.Requests == 0 && len(traced.Items) > 0
		if before.Total.Requests == 0 && !isOnlyTraced {
			printf(cmd.ErrOrStderr(), "warning: no usage was stored under this name; check its spelling\n")
		}
		return conn.print(cmd.OutOrStdout(), api.ConsumerErasure{Consumer: name}, func(w io.Writer) {
			if isOnlyTraced {
				printf(w, "Erased %s from the traced requests. It had no usage. If it calls again, those requests have its name.\n", name)
				return
			}
			printf(w, "Erased %s, with %s. If it calls again, it is counted as a new consumer.\n", name, words.Count(before.Total.Requests, "request"))
		})
	})
}

func showConsumers(ctx context.Context, cmd *cobra.Command, conn *connection, c *api.Client, o consumersFlags) (err error) {
	q, list := o.query, api.ConsumerList{}
	if o.within, err = o.period.applyTo(o.within); err == nil {
		q.Since, q.Until, err = o.within.times()
	}
	if err != nil {
		return err
	}
	if q.Node != "" {
		if q.Node, err = pastNodeID(ctx, c, string(q.Node)); err != nil {
			return err
		}
	}
	var p api.Period
	from := o.selected.of(c, cmd)
	if o.export != "" { // It may take longer than ctx allows.
		p, err = from.ExportPeriod(cmd.Context(), q, o.export, cmd.OutOrStdout())
	} else {
		list, err = from.Consumers(ctx, q)
	}
	if from == c { // Another client has printed the notices.
		printNotices(cmd.ErrOrStderr(), list.Notices)
	}
	if err == nil && o.export == "" {
		p = api.Period{Since: list.Since, Until: list.Until, IncompleteSince: list.IncompleteSince, Finality: list.Finality}
		err = conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printConsumers(w, q, list, namesOfNodes(ctx, c)) })
	}
	if err != nil {
		return err
	}
	since, until := o.within.exactTimes()
	return o.period.conclude(cmd.ErrOrStderr(), o.period.warnings(p, since, until))
}

// reasonCountsOf returns the reasons of some usage as a row of traffic has them.
func reasonCountsOf(u api.ConsumerUsage) (counts []api.ReasonCount) {
	for _, r := range u.Reasons {
		c := api.ReasonCount{Reason: r.Reason, Status: r.Status, Count: r.Count}
		if r.Result == string(reason.ClientError) {
			c.PassedOn = r.Count
		}
		counts = append(counts, c)
	}
	return counts
}

func printConsumers(w io.Writer, q api.ConsumerQuery, list api.ConsumerList, names nodeNames) {
	by := func(key string) bool { return strings.Contains(cmp.Or(q.By, "consumer"), key) }
	listed := by("consumer") && q.Consumer == ""
	printf(w, "%s from %s to %s: %s", words.Count(list.Total.Requests, "request"), clock(list.Since), clock(list.Until), resultsText(reasonCountsOf(list.Total)))
	if listed {
		printf(w, "; %s, %d not always served, %d new", words.Count(list.Consumers, "consumer"), list.Failing, list.New)
	} else if len(list.Rows) > 0 && !list.Rows[0].FirstSeen.IsZero() {
		printf(w, "; first seen %s, last seen %s", clock(list.Rows[0].FirstSeen), clock(list.Rows[0].LastSeen))
	}
	fmt.Fprintln(w)
	if len(list.Rows) == 0 {
		fmt.Fprintln(w, "No consumer matches. Only requests with a verified caller are counted, and only at nodes.")
		fmt.Fprintln(w, "For the callers of a stock KrakenD, run `binnacle requests --summary`.")
		return
	} else if q.Show == api.ShowQuiet {
		fmt.Fprintln(w, "These have not called in that time. The counts are those of the seven days before.")
	}
	line := func(time, consumer, group, endpoint, node, revision string) {
		for i, show := range []bool{list.Step > 0, listed, by("group") || by("endpoint") || by("revision"), by("endpoint"), by("node"), by("revision")} {
			if show {
				printf(w, "%s\t", []string{time, consumer, group, endpoint, node, revision}[i])
			}
		}
	}
	fmt.Fprintln(w)
	line("TIME", "CONSUMER", "GROUP", "ENDPOINT", "NODE", "REVISION")
	fmt.Fprintln(w, "REQUESTS\tCLIENT_ERRORS\tREJECTED\tFAILED\tP50\tP99\tLAST\tTOP REASON")
	for _, r := range list.Rows {
		name, endpoint, p50, p99, why := cmp.Or(r.Consumer, "(others)"), "(no route)", dash, dash, dash
		if r.New {
			name += " (new)"
		}
		if r.Route != "" {
			endpoint = r.Method + " " + r.Route
		}
		if r.Latency != nil {
			p50, p99 = duration(r.Latency.P50), duration(r.Latency.P99)
		}
		reasons := reasonCountsOf(r.ConsumerUsage)
		if len(reasons) > 0 {
			top := withClientErrorsApart(reasons)[0]
			why = fmt.Sprintf("%s (%d)", top.Text, top.Status)
		}
		line(r.Time.Local().Format(time.DateTime), name, string(r.Group), endpoint, names.of(r.Node), r.Revision.String())
		printf(w, "%d\t", r.Requests)
		for _, result := range []reason.Kind{reason.ClientError, reason.Rejected, reason.Failed} {
			printf(w, "%d\t", results.Count(reasons, result))
		}
		printf(w, "%s\t%s\t%s\t%s\n", p50, p99, clock(r.LastRequest), why)
	}
	if list.More > 0 {
		printf(w, "\nand %d more; see --limit and --export\n", list.More)
	}
}
