package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// trafficDefault describes the range of GET /v1/traffic without since.
const trafficDefault = "5m before --until"

// trafficFlags are the flags of binnacle traffic.
type trafficFlags struct {
	filter           api.TrafficQuery
	within           rangeFlags
	by               []string
	endpoint, status string
	order, compare   string
}

// Scripts read the table with FAILURES and ERRORS. It stays for the commands that have always
// printed it: those with one of sharesBy, and none of breakdownFlags.
var (
	sharesBy       = []api.ActivityBy{api.ByEndpoint, api.ByCluster, api.ByGroup, api.ByNode, api.ByBackend, api.ByNodeBackend}
	breakdownFlags = []string{"by", "compare", "sort", "endpoint", "revision", "consumer", "status", "reason"}
)

func newTraffic(conn *connection) *cobra.Command {
	var flags trafficFlags
	cmd := &cobra.Command{
		Use:   "traffic [KEYS | endpoint METHOD ROUTE]",
		Short: "Count served, rejected and failed requests; filter, group and compare them",
		Long: `Traffic counts the requests that meet all filters, grouped as --by says. A request is served, rejected
on purpose, or failed because the gateway or a backend could not do its work. With --compare, each
figure is followed by its change, and the largest change comes first.

With only a range, --group, --node, --backend, --method or --route, the table has shares instead: FAILURES
are all requests that were not served, and ERRORS those with a 5xx status. For one endpoint it then also
shows status codes, where the time went, the revisions that changed it, and recent failed requests.`,
		Example: `  binnacle traffic --by endpoint --node gw-1 --sort failed
  binnacle traffic --by consumer,status --endpoint 'GET /account' --since 10:20 --until 10:40
  binnacle traffic --by backend --since 1h --compare yesterday
  binnacle traffic endpoint GET '/users/{id}' --since 2d`,
		ValidArgs: append(slices.Clone(trafficDimensions), string(api.ByNodeBackend)),
		Args:      maxArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			q, err := flags.query(cmd.Flags(), args)
			if err != nil {
				return err
			}
			options, err := parseBreakdown(flags.order, flags.compare)
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				q := q
				if q.Node, q.Backend, err = resolveNames(ctx, c, q.Node, q.Backend); err != nil {
					return err
				}
				switch {
				case slices.ContainsFunc(breakdownFlags, cmd.Flags().Changed) || !slices.Contains(sharesBy, q.By):
					return conn.showBreakdown(ctx, cmd, c, q, flags.within, options)
				case len(args) > 1:
					return conn.showEndpointTraffic(ctx, cmd, c, q, flags.within)
				}
				return conn.listTraffic(ctx, cmd, c, q, flags.within)
			})
		},
	}
	flags.register(cmd.Flags())
	cmd.AddCommand(newReasons(conn))
	return conn.watchable(cmd)
}

func (t *trafficFlags) register(f *pflag.FlagSet) {
	q := &t.filter
	t.within.register(f, trafficDefault)
	f.StringSliceVar(&t.by, "by", nil, "group by one or more `KEYS`: "+strings.Join(trafficDimensions, ", "))
	f.StringVar(&t.compare, "compare", "", "compare with an earlier `PERIOD`: before, yesterday, last-week, or a duration to go back")
	f.StringVar(&t.order, "sort", "requests", "sort the table by this `COLUMN`, or by its change: requests, served, rejected, failed, p50 or p99")
	f.StringVar((*string)(&q.Group), "group", "", "only this `GROUP`")
	f.StringVar((*string)(&q.Node), "node", "", "only this `NODE`, by name or id")
	f.Uint64Var((*uint64)(&q.Revision), "revision", 0, "only while nodes ran the revision with this `NUMBER`; 0 is their own file")
	f.StringVar((*string)(&q.Backend), "backend", "", "count the calls to this `BACKEND` instead of requests")
	f.StringVar(&t.endpoint, "endpoint", "", "only this `ENDPOINT`, such as 'POST /users'; a route alone means GET")
	f.StringVar(&q.Method, "method", "", "only requests with this `METHOD`")
	f.StringVar(&q.Route, "route", "", "only this `ROUTE`, such as /users/{id}")
	f.StringVar(&q.Consumer, "consumer", "", "only the consumer with this `NAME`")
	f.StringVar(&t.status, "status", "", "only responses with this status `CODE`, such as 401")
	f.StringVar(&q.Reason, "reason", "", "only requests with this `REASON` (binnacle traffic reasons lists them)")
}

// query returns what flags and arguments ask for, without the range.
func (t *trafficFlags) query(f *pflag.FlagSet, args []string) (q api.TrafficQuery, err error) {
	q = t.filter
	q.OwnFile = f.Changed("revision") && q.Revision == 0
	q.Status, _ = strconv.Atoi(t.status) // other text is out of range
	switch {
	case f.Changed("status") && (q.Status < 100 || q.Status > 999):
		return q, usageError{fmt.Errorf("--status %q: want one code, such as 401; --by status lists them all", t.status)}
	case len(args) == 1 && len(t.by) > 0:
		return q, usageError{fmt.Errorf("name all keys in one list: --by %s,%s", args[0], strings.Join(t.by, ","))}
	case t.endpoint != "" && (len(args) > 1 || q.Method != "" || q.Route != ""):
		return q, usageError{errors.New("--endpoint already names a method and a route; leave out the others")}
	}
	if t.endpoint != "" {
		if q.Method, q.Route = endpointOf([]string{t.endpoint}); route.Template(q.Route) == "" {
			return q, usageError{fmt.Errorf("--endpoint %q: want a method and a route, such as 'GET /users/{id}'", t.endpoint)}
		}
	}
	if len(args) > 1 {
		if q.Method, q.Route = endpointOf(args[1:]); singularKeys(args[0]) != "endpoint" || route.Template(q.Route) == "" {
			return q, usageError{errors.New("want one key, or an endpoint such as: binnacle traffic endpoint GET '/users/{id}'")}
		}
	}
	switch {
	case len(t.by) > 0:
		q.By, err = parseBy(strings.Join(t.by, ","))
	case len(args) > 0:
		q.By, err = parseBy(args[0])
	case q.Backend != "":
		q.By = api.ByBackend
	default:
		q.By = api.ByEndpoint
	}
	return q, err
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

// resolveNames returns the ids of a node and a backend, either of which may be empty. A backend
// with a port is taken as it is, because it may have been called only in the past.
func resolveNames(ctx context.Context, c *api.Client, node binnacle.NodeID, backend binnacle.BackendID) (_ binnacle.NodeID, _ binnacle.BackendID, err error) {
	if node != "" {
		if node, err = pastNodeID(ctx, c, string(node)); err != nil {
			return "", "", err
		}
	}
	if backend != "" && !strings.Contains(string(backend), ":") {
		backend, err = backendID(ctx, c, string(backend))
	}
	return node, backend, err
}

// readTraffic asks for q within a range, and warns if the counts are not whole yet.
func readTraffic(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) (list api.TrafficList, err error) {
	if q.Since, q.Until, err = within.times(); err != nil {
		return list, err
	}
	if length, ok := timerange.Duration(within.since); ok && within.until == "" {
		q.Last = length
	}
	list, err = c.Traffic(ctx, q)
	at := func(t time.Time) string { return t.Local().Format(time.DateTime) }
	if !list.IncompleteSince.IsZero() {
		printf(cmd.ErrOrStderr(), "warning: the counts from %s on are incomplete\n", at(list.IncompleteSince))
	}
	for _, line := range gapLines(list.Gaps, list.MoreGaps, at) {
		printf(cmd.ErrOrStderr(), "warning: %s\n", line)
	}
	if err == nil && !list.ReportedUntil.IsZero() {
		printf(cmd.ErrOrStderr(), "note: the next exports of some gateways will add to the counts from %s on\n", list.ReportedUntil.Local().Format(time.DateTime))
	}
	return list, err
}

// readReasons is readTraffic for a command that shows more than traffic. Unless the user named a
// range, a failure is only a warning and gives nil: the manager may be older, or its remote engine away.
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
			printf(w, "No requests %s.\n", rangeText(list))
			return
		}
		printf(w, "Traffic %s\n\n", rangeText(list))
		printTraffic(w, list, namesOfNodes(ctx, c))
	})
}

// rangeText is "from 10:20:00 to 10:25:00", with the dates unless that is today.
func rangeText(list api.TrafficList) string {
	layout := time.TimeOnly
	if list.Since.Local().Format(time.DateOnly) != time.Now().Format(time.DateOnly) {
		layout = time.DateTime
	}
	return "from " + list.Since.Local().Format(layout) + " to " + list.Until.Local().Format(layout)
}

func printTraffic(w io.Writer, list api.TrafficList, names nodeNames) {
	columns := keyColumns(list.By)
	for _, column := range columns {
		printf(w, "%s\t", column)
	}
	fmt.Fprintln(w, "REQUESTS\tRATE\tFAILURES\tERRORS\tP50\tP99\tREASONS")
	for _, r := range list.Rows {
		for _, column := range columns {
			printf(w, "%s\t", keyOfRow(r).cell(column, names))
		}
		latency := &api.Activity{Latency: r.Latency}
		printf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Requests, perSecondText(r.RequestsPerSecond), shareOf(r.Failures, r.Requests), shareOf(r.Errors, r.Requests),
			quantile(latency, 50), p99(latency), topReasons(r.Reasons))
	}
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
	for _, r := range reasons[:min(most, len(reasons))] {
		parts = append(parts, fmt.Sprintf("%d %s", r.Count, reasonText(r.Text, r.Derived)))
	}
	if len(reasons) > most {
		parts = append(parts, fmt.Sprintf("%d more reasons", len(reasons)-most))
	}
	return firstOf(strings.Join(parts, ", "), dash)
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
	printf(w, "\n%s and %s %s\n", words.Count(row.Requests, "request"), words.Count(row.Failures, "failure"), rangeText(*list))
	printReasonTable(w, row, names)
}

func printReasonTable(w io.Writer, row api.TrafficRow, names nodeNames) {
	if len(row.Reasons) == 0 {
		return
	}
	fmt.Fprintln(w, "\nREASON\tID\tCOUNT\tSHARE\tNODES\tBACKENDS")
	for _, r := range row.Reasons {
		nodes := names.list(r.Nodes)
		if r.NodeCount > len(r.Nodes) {
			nodes = fmt.Sprintf("%d nodes", r.NodeCount)
		}
		backends := make([]string, len(r.Backends))
		for i, b := range r.Backends {
			backends[i] = string(b)
		}
		printf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", reasonText(r.Text, r.Derived), r.Reason.Reason, r.Count, shareOf(r.Count, row.Requests), nodes, firstOf(strings.Join(backends, ", "), dash))
	}
}

// statusesText is "200: 950, 401: 50".
func statusesText(statuses map[int]uint64) string {
	var parts []string
	for _, code := range slices.Sorted(maps.Keys(statuses)) {
		parts = append(parts, fmt.Sprintf("%d: %d", code, statuses[code]))
	}
	return firstOf(strings.Join(parts, ", "), dash)
}
