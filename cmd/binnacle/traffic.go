package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// trafficDefault describes the range of GET /v1/traffic without since.
const trafficDefault = "5m before --until"

func newTraffic(conn *connection) *cobra.Command {
	var q api.TrafficQuery
	var within rangeFlags
	cmd := &cobra.Command{
		Use:   "traffic [endpoint [METHOD ROUTE] | cluster | group | node | backend | node,backend]",
		Short: "Show requests, failures and their reasons in any time range; show one endpoint",
		Long: `Traffic lists traffic by endpoint, or by the dimension that you name, busiest first. FAILURES counts all
requests that were not served in full, and ERRORS those with a 5xx status. For one endpoint it also
shows status codes, where the time went, the revisions that changed it, and recent failed requests.`,
		Example: `  binnacle traffic --since 10:20 --until 10:40
  binnacle traffic endpoint GET '/users/{id}' --since 2d
  binnacle traffic backend --node gw-1`,
		ValidArgs: []string{"endpoint", "cluster", "group", "node", "backend", "node,backend"},
		Args:      maxArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0:
				q.By = api.ActivityBy(args[0])
			case q.Backend != "":
				q.By = api.ByBackend
			default:
				q.By = api.ByEndpoint
			}
			if !slices.Contains(cmd.ValidArgs, string(q.By)) {
				return usageError{fmt.Errorf("traffic by %q: want one of %s", q.By, strings.Join(cmd.ValidArgs, ", "))}
			}
			if len(args) > 1 {
				if q.Method, q.Route = endpointOf(args[1:]); q.By != api.ByEndpoint || route.Template(q.Route) == "" {
					return usageError{errors.New("want one key, or an endpoint such as: binnacle traffic endpoint GET '/users/{id}'")}
				}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) (err error) {
				q := q
				if q.Node, q.Backend, err = resolveNames(ctx, c, q.Node, q.Backend); err != nil {
					return err
				}
				if len(args) > 1 {
					return conn.showEndpointTraffic(ctx, cmd, c, q, within)
				}
				return conn.listTraffic(ctx, cmd, c, q, within)
			})
		},
	}
	f := cmd.Flags()
	within.register(f, trafficDefault)
	f.StringVar((*string)(&q.Group), "group", "", "only this `GROUP`")
	f.StringVar((*string)(&q.Node), "node", "", "only this `NODE`, by name or id")
	f.StringVar((*string)(&q.Backend), "backend", "", "count the calls to this `BACKEND` instead of requests")
	f.StringVar(&q.Method, "method", "", "only requests with this `METHOD`")
	f.StringVar(&q.Route, "route", "", "only this `ROUTE`, such as /users/{id}")
	cmd.AddCommand(newReasons(conn))
	return conn.watchable(cmd)
}

func newReasons(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use: "reasons", Short: "List the possible reasons for failed requests", Args: noArgs,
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
	if list, err = c.Traffic(ctx, q); err == nil && !list.IncompleteSince.IsZero() {
		printf(cmd.ErrOrStderr(), "warning: the counts from %s on are incomplete, because nodes have yet to deliver that telemetry\n",
			list.IncompleteSince.Local().Format(time.DateTime))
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
	if heading := activityBy[list.By]; heading != "" {
		fmt.Fprint(w, heading+"\t")
	}
	fmt.Fprintln(w, "REQUESTS\tRATE\tFAILURES\tERRORS\tP50\tP99\tREASONS")
	for _, r := range list.Rows {
		switch list.By {
		case api.ByGroup:
			printf(w, "%s\t", firstOf(string(r.Group), dash))
		case api.ByNode:
			printf(w, "%s\t", names.of(r.Node))
		case api.ByBackend:
			printf(w, "%s\t", r.Backend)
		case api.ByNodeBackend:
			printf(w, "%s\t%s\t", names.of(r.Node), r.Backend)
		case api.ByEndpoint:
			printf(w, "%s\t%s\t%s\t", firstOf(string(r.Group), dash), r.Method, firstOf(r.Route, "(no route)"))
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
