package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// trafficDefault describes the range of GET /v1/traffic without since.
const trafficDefault = "5m before --until"

// trafficFlags are the flags of binnacle traffic.
type trafficFlags struct {
	peak           bool
	selected       filterFlags
	period         periodFlags
	within         rangeFlags
	by             []string
	step, export   string
	order, compare string
}

// Scripts read the table with FAILURES and ERRORS. It stays for the commands that have always
// printed it: those with one of sharesBy, and none of breakdownFlags.
var (
	sharesBy       = []api.ActivityBy{api.ByEndpoint, api.ByCluster, api.ByGroup, api.ByNode, api.ByBackend, api.ByNodeBackend}
	breakdownFlags = []string{"by", "compare", "sort", "endpoint", "revision", "consumer", "status", "reason", "not-endpoint", "not-revision", "not-consumer", "not-status", "not-reason"}
)

func newTraffic(conn *connection) *cobra.Command {
	var flags trafficFlags
	cmd := &cobra.Command{
		Use:   "traffic [KEYS | endpoint METHOD ROUTE]",
		Short: "Count, filter, group and compare requests by outcome; find the peak rate",
		Long: `Traffic counts the requests that meet all filters, grouped as --by says. A request is served, a
client error if its client got a backend's 4xx, rejected on purpose, or failed because the gateway or a
backend could not do its work. With --compare, each figure is followed by its change, and the largest
change comes first.

With only a range, --group, --node, --backend, --method or --route, the table has shares instead: FAILURES
are all requests that were not served, and ERRORS those with a 5xx status. For one endpoint it then also
shows status codes, where the time went, the revisions that changed it, and recent failed requests.

` + filtersHelp,
		Example: `  binnacle traffic --by endpoint --node gw-1 --sort failed
  binnacle traffic --by consumer,status --endpoint 'GET /account' --since 10:20 --until 10:40
  binnacle traffic --by backend --since 1h --compare yesterday
  binnacle traffic --route-prefix /orders/ --status 5xx --not-node gw-3 --since today
  binnacle traffic --by cluster --month 2026-11 --step 1d --time-zone Europe/Berlin --export csv
  binnacle traffic --peak --since 30d
  binnacle traffic endpoint GET '/users/{id}' --since 2d`,
		ValidArgs: append(slices.Clone(trafficDimensions), string(api.ByNodeBackend)),
		Args:      maxArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			q, params, err := flags.query(cmd.Flags(), args)
			if err != nil {
				return err
			}
			within, err := flags.period.applyTo(flags.within)
			if err != nil {
				return err
			}
			options, err := parseBreakdown(flags.order, flags.compare)
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				q := q
				if q.Filters, err = resolveNames(ctx, c, params); err != nil {
					return err
				}
				switch {
				case flags.peak:
					return conn.showPeaks(ctx, cmd, c, q, within)
				case q.Step != 0 || flags.export != "":
					return conn.showReport(ctx, cmd, c, q, within, options.order, flags.export)
				case slices.ContainsFunc(breakdownFlags, cmd.Flags().Changed) || !slices.Contains(sharesBy, q.By):
					return conn.showBreakdown(ctx, cmd, c, q, within, options)
				case len(args) > 1:
					return conn.showEndpointTraffic(ctx, cmd, c, q, within)
				}
				return conn.listTraffic(ctx, cmd, c, q, within)
			})
		},
	}
	flags.register(cmd.Flags())
	cmd.AddCommand(newReasons(conn))
	return conn.watchable(cmd)
}

func (t *trafficFlags) register(f *pflag.FlagSet) {
	t.period.registerCalendar(f)
	t.within.register(f, trafficDefault)
	f.StringSliceVar(&t.by, "by", nil, "group by one or more `KEYS`: "+strings.Join(trafficDimensions, ", "))
	f.StringVar(&t.compare, "compare", "", "compare with an earlier `PERIOD`: before, yesterday, last-week, or a duration to go back")
	f.StringVar(&t.order, "sort", "requests", "sort the table by this `COLUMN`, or by its change: requests, served, client_errors, rejected, failed, p50 or p99")
	f.StringVar(&t.step, "step", "", "also tell rows apart by steps of this `DURATION`, such as 1h or 1d, by the clocks of --time-zone")
	f.BoolVar(&t.peak, "peak", false, "show the peak rate and its minute, by service unless --by is given (default range 7d)")
	f.StringVar(&t.export, "export", "", exportUsage)
	t.selected = newFilterFlags(f, "CODE", "count the calls to this `BACKEND` instead of requests")
}

func (t *trafficFlags) check(f *pflag.FlagSet, args []string) error {
	for _, name := range []string{filter.StatusCode, filter.Revision} {
		if f.Changed(name) && !t.selected.has(name) {
			return fmt.Errorf("--%s is empty: want a number", name)
		}
	}
	switch {
	case len(args) == 1 && len(t.by) > 0:
		return fmt.Errorf("name all keys in one list: --by %s,%s", args[0], strings.Join(t.by, ","))
	case len(args) > 1 && singularKeys(args[0]) != "endpoint":
		return errors.New("want one key, or an endpoint such as: binnacle traffic endpoint GET '/users/{id}'")
	case t.peak && slices.ContainsFunc([]string{"compare", "sort", "step", "export"}, f.Changed):
		return errors.New("--peak takes no --compare, --sort, --step or --export")
	case t.compare != "" && (t.step != "" || t.export != ""):
		return errors.New("--compare takes no --step or --export")
	}
	return checkExport(f, t.export)
}

// query returns what flags and arguments ask for, without the range. The filters are in params, because
// their names have yet to be resolved.
func (t *trafficFlags) query(f *pflag.FlagSet, args []string) (q api.TrafficQuery, params url.Values, err error) {
	q.Step, err = parseStep(t.step)
	if err = cmp.Or(err, t.check(f, args)); err != nil {
		return q, nil, usageError{err}
	}
	var endpoints []string
	if len(args) > 1 {
		endpoints = []string{strings.Join(args[1:], " ")}
	}
	if params, err = t.selected.params(endpoints...); err != nil {
		return q, nil, err
	}
	selected, err := filter.Parse(params)
	if err != nil {
		return q, nil, usageError{err}
	}
	switch {
	case len(t.by) > 0:
		q.By, err = parseBy(strings.Join(t.by, ","))
	case len(args) > 0:
		q.By, err = parseBy(args[0])
	case selected.Backend.Narrows():
		q.By = api.ByBackend
	case t.peak:
		q.By = api.ByGroup
	default:
		q.By = api.ByEndpoint
	}
	return q, params, err
}

// filterOf returns the filters of a query that trafficFlags.query has checked.
func filterOf(q api.TrafficQuery) filter.Filter {
	params, _ := q.FilterParams()
	selected, _ := filter.Parse(params)
	return selected
}

func newReasons(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "reasons", Short: "List the reasons for which a request is rejected or fails", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				list, err := c.Reasons(ctx)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
					fmt.Fprintln(w, "REASON\tKIND\tTEXT")
					for _, r := range list {
						printf(w, "%s\t%s\t%s\n", r.Reason, r.Kind, r.Text)
					}
				})
			})
		},
	}
}

// readTraffic asks for q within a range, and says what the answer lacks.
func readTraffic(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) (list api.TrafficList, err error) {
	if q, err = withRange(q, within); err != nil {
		return list, err
	}
	if list, err = c.Traffic(ctx, q); err == nil {
		printLimits(cmd.ErrOrStderr(), q, list, within)
		printTracedOnly(ctx, cmd, c, q, list)
	}
	return list, err
}

// printTracedOnly lists some of the requests that a query selects, if only spans know them. They go to
// the standard error, because they are no part of the counts.
func printTracedOnly(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, list api.TrafficList) {
	const shown = 5

	if !slices.ContainsFunc(list.Notices, func(n api.QueryNotice) bool { return n.Kind == api.NoticeTracedOnly }) {
		return
	}
	params, _ := q.FilterParams() // The manager has accepted them.
	found, err := c.Requests(ctx, api.RequestQuery{Since: list.Since, Until: q.Until, Filters: api.Filters(params.Encode()), Limit: shown})
	noteLeftOut(cmd, "traced requests", err)
	if len(found.Items) == 0 {
		printWarnings(cmd.ErrOrStderr(), found.Warnings)
		return
	}
	w := tabwriter.NewWriter(cmd.ErrOrStderr(), 0, 0, 2, ' ', 0)
	printf(w, "These are the newest traced requests; `binnacle requests` with the same filters lists more.\n")
	printRequests(w, found.Items, namesOfNodes(ctx, c))
	printf(w, "\n")
	_ = w.Flush() // Nothing can be done if the standard error fails.
}

func withRange(q api.TrafficQuery, within rangeFlags) (_ api.TrafficQuery, err error) {
	q.Since, q.Until, err = within.times()
	if length, ok := timerange.Duration(within.since); ok && within.until == "" {
		q.Last = length
	}
	return q, err
}

// printLimits says how an answer differs from what was asked for, and whether its counts are whole.
func printLimits(stderr io.Writer, q api.TrafficQuery, list api.TrafficList, within rangeFlags) {
	printNotices(stderr, list.Notices)
	at := func(t time.Time) string { return t.In(within.location()).Format(time.DateTime) }
	since, until := within.exactTimes()
	warnings := coverage(api.Period{Since: list.Since, Until: list.Until}, since, until, usage.Step, timesIn(within.location()))
	if until.After(time.Now()) {
		warnings = append(warnings, "the range is not over, so the counts end at "+at(list.Until))
	}
	if !list.DataSince.IsZero() && (within.since != "" || within.until != "") {
		warnings = append(warnings, "the range begins before the first data, which is the export of "+at(list.DataSince))
	}
	if !list.IncompleteSince.IsZero() {
		warnings = append(warnings, "the counts from "+at(list.IncompleteSince)+" on are incomplete")
	}
	for _, line := range append(warnings, gapLines(list.Gaps, list.MoreGaps, at)...) {
		printf(stderr, "warning: %s\n", line)
	}
	if !list.ReportedUntil.IsZero() {
		printf(stderr, "note: the next exports of some gateways will add to the counts from %s on\n", at(list.ReportedUntil))
	}
	for _, u := range list.Unsplit {
		printf(stderr, "note: %s\n", u.Text)
	}
}

// readReasons is readTraffic for a command that shows more than traffic. Unless the user named a
// range, a failure is only a warning and gives nil: the manager's remote engine may be away.
func readReasons(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) (*api.TrafficList, error) {
	list, err := readTraffic(ctx, cmd, c, q, within)
	if err != nil && !within.given() {
		printf(cmd.ErrOrStderr(), "warning: the reasons of failures could not be read: %v\n", err)
		return nil, nil
	}
	return &list, err
}

func (conn *connection) listTraffic(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) error {
	list, err := readTraffic(ctx, cmd, c, q, within)
	if err != nil {
		return err
	}
	return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
		if len(list.Rows) == 0 {
			printf(w, "No requests %s.\n", rangeText(list, within.location()))
			return
		}
		printf(w, "Traffic %s\n\n", rangeText(list, within.location()))
		printTraffic(w, list, namesOfNodes(ctx, c))
	})
}

// rangeText is "from 10:20:00 to 10:25:00", with the dates unless that is today.
func rangeText(list api.TrafficList, zone *time.Location) string {
	layout := time.TimeOnly
	if list.Since.In(zone).Format(time.DateOnly) != time.Now().In(zone).Format(time.DateOnly) {
		layout = time.DateTime
	}
	return "from " + list.Since.In(zone).Format(layout) + " to " + list.Until.In(zone).Format(layout)
}

func printTraffic(w io.Writer, list api.TrafficList, names nodeNames) {
	columns := keyColumns(list.By)
	for _, column := range columns {
		printf(w, "%s\t", column)
	}
	last := trafficServiceColumn(columns, list.Rows)
	fmt.Fprintln(w, "REQUESTS\tRATE\tFAILURES\tERRORS\tP50\tP99\tREASONS"+last.heading())
	for _, r := range list.Rows {
		for _, column := range columns {
			printf(w, "%s\t", keyOfRow(r).cell(column, names))
		}
		latency := &api.Activity{Latency: r.Latency}
		doubt := doubtMark(r.Certainty)
		printf(w, "%s%d\t%s\t%s\t%s\t%s\t%s\t%s", doubt, r.Requests, doubt+perSecondText(r.RequestsPerSecond), shareOf(r.Failures, r.Requests), shareOf(r.Errors, r.Requests),
			quantile(latency, 50), p99(latency), topReasons(r.Reasons))
		last.endRow(w, r.DisplayName)
	}
}

// doubtMark stands before a count that is not exact. It has no space, so that a table keeps its columns.
func doubtMark(c api.Certainty) string {
	return map[api.Certainty]string{api.AtLeast: "≥", api.About: "~"}[c]
}

// shareOf prints n as a percentage of all. A backend's failures include calls that were not made; see api.TrafficRow.
func shareOf(n, all uint64) string {
	if all = max(all, n); all == 0 {
		return dash
	}
	return fmt.Sprintf("%.2f %%", 100*float64(n)/float64(all))
}

// topReasons names the two most frequent reasons, and counts the others.
func topReasons(reasons []api.ReasonCount) string {
	const most = 2
	var parts []string
	reasons = withClientErrorsApart(reasons)
	for _, r := range reasons[:min(most, len(reasons))] {
		parts = append(parts, fmt.Sprintf("%d %s", r.Count, reasonText(r.Text, r.Derived)))
	}
	if len(reasons) > most {
		parts = append(parts, words.Count(len(reasons)-most, "more reason"))
	}
	return cmp.Or(strings.Join(parts, ", "), dash)
}

// withClientErrorsApart gives the client errors of each reason an entry of their own. The most frequent come first.
func withClientErrorsApart(reasons []api.ReasonCount) (parts []api.ReasonCount) {
	for _, r := range reasons {
		passedOn := r
		passedOn.Count = r.PassedOn
		passedOn.Text = clientErrorText(r.Reason.Reason, r.Text)
		r.Count -= r.PassedOn
		if passedOn.Count > 0 {
			parts = append(parts, passedOn)
		}
		if r.Count > 0 || passedOn.Count == 0 {
			parts = append(parts, r)
		}
	}
	slices.SortStableFunc(parts, func(a, b api.ReasonCount) int { return cmp.Compare(b.Count, a.Count) })
	return parts
}

// clientErrorText returns the text of a reason whose requests are client errors.
func clientErrorText(id, text string) string {
	if id == string(reason.BackendStatus) {
		return "client error from the backend"
	}
	return "client error, " + text
}

func reasonText(text string, derived bool) string {
	if derived {
		return text + " (derived)"
	}
	return text
}

// printReasons prints the failures of a list's first row. list may be nil.
func printReasons(w io.Writer, list *api.TrafficList, names nodeNames) {
	if list == nil {
		return
	}
	var row api.TrafficRow
	if len(list.Rows) > 0 {
		row = list.Rows[0]
	}
	printf(w, "\n%s %s: %s\n", words.Count(row.Requests, "request"), rangeText(*list, time.Local), resultsText(row.Reasons))
	printReasonTable(w, row, names)
}

// resultsText is "9 client errors, 2 rejected, 0 failed".
func resultsText(reasons []api.ReasonCount) string {
	clientErrors := words.Count(results.Count(reasons, reason.ClientError), "client error")
	text := fmt.Sprintf("%s, %d rejected, %d failed", clientErrors, results.Count(reasons, reason.Rejected), results.Count(reasons, reason.Failed))
	if abandoned := results.Count(reasons, reason.Abandoned); abandoned > 0 {
		text += fmt.Sprintf(", %d abandoned", abandoned)
	}
	return text
}

func printReasonTable(w io.Writer, row api.TrafficRow, names nodeNames) {
	if len(row.Reasons) == 0 {
		return
	}
	fmt.Fprintln(w, "\nREASON\tID\tCOUNT\tSHARE\tNODES\tBACKENDS")
	for _, r := range withClientErrorsApart(row.Reasons) {
		nodes := names.list(r.Nodes)
		if r.NodeCount > len(r.Nodes) {
			nodes = fmt.Sprintf("%d nodes", r.NodeCount)
		}
		backends := make([]string, len(r.Backends))
		for i, b := range r.Backends {
			backends[i] = string(b)
		}
		printf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", reasonText(r.Text, r.Derived), r.Reason.Reason, r.Count, shareOf(r.Count, row.Requests), nodes, cmp.Or(strings.Join(backends, ", "), dash))
	}
}

// statusesText is "200: 950, 401: 50".
func statusesText(statuses map[int]uint64) string {
	var parts []string
	for _, code := range slices.Sorted(maps.Keys(statuses)) {
		parts = append(parts, fmt.Sprintf("%d: %d", code, statuses[code]))
	}
	return cmp.Or(strings.Join(parts, ", "), dash)
}
