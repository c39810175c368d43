package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// activityBy are the keys of the listing, with the headings of their columns.
var activityBy = map[api.ActivityBy]string{
	api.ByCluster: "", api.ByGroup: "GROUP", api.ByNode: "NODE", api.ByBackend: "BACKEND",
	api.ByNodeBackend: "NODE\tBACKEND", api.ByEndpoint: "GROUP\tMETHOD\tENDPOINT", api.ByRevision: "GROUP\tREVISION",
}

func newActivity(conn *connection) *cobra.Command {
	var window time.Duration
	var within rangeFlags
	var selected selection
	cmd := &cobra.Command{
		Use:   "activity [cluster | group | node | backend | node,backend | endpoint | revision]",
		Short: "Show live request rates, 5xx responses and latency, busiest first",
		Long: `Activity lists requests, 5xx responses (ERRORS) and latency of a sliding window. "node,backend" is the matrix that
distinguishes a broken backend (all nodes fail) from a network problem (one node fails). With --since or
--until it shows that range as binnacle traffic does, with the reasons of rejected and failed requests.`,
		Example:   "  binnacle activity endpoint --window 5m\n  binnacle activity node,backend --watch",
		ValidArgs: []string{"cluster", "group", "node", "backend", "node,backend", "endpoint", "revision"},
		Args:      maxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			by := api.ByCluster
			if len(args) == 1 {
				by = api.ActivityBy(singularKeys(args[0]))
			}
			heading, ok := activityBy[by]
			if !ok {
				return usageError{fmt.Errorf("activity cannot be grouped by %q: want one of %s", by, strings.Join(cmd.ValidArgs, " | "))}
			}
			if within.given() && (by == api.ByRevision || cmd.Flags().Changed("window")) {
				return usageError{errors.New("--since and --until cannot be combined with --window or with revision")}
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				return conn.showLive(ctx, cmd, c, &selected, by, within, func(selecting *api.Client) error {
					list, err := selecting.Activity(ctx, by, window)
					if err != nil {
						return err
					}
					return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
						var names nodeNames
						if by == api.ByNode || by == api.ByNodeBackend {
							names = namesOfNodes(ctx, c)
						}
						printActivity(w, list, heading, names)
					})
				})
			})
		},
	}
	cmd.Flags().DurationVar(&window, "window", time.Minute, "sliding window: 30s, 1m, 5m or 1h (`DURATION`)")
	within.register(cmd.Flags(), "")
	selected.register(cmd.Flags())
	return conn.watchable(cmd)
}

// showLive runs show, which prints a sliding window. It prints the traffic instead for a range.
func (conn *connection) showLive(ctx context.Context, cmd *cobra.Command, c *api.Client, selected *selection, by api.ActivityBy, within rangeFlags, show func(*api.Client) error) error {
	if within.given() {
		return conn.listTraffic(ctx, cmd, c, api.TrafficQuery{By: by, Filters: selected.filters()}, within)
	}
	return show(selected.of(c, cmd))
}

func printActivity(w io.Writer, list api.ActivityList, heading string, names nodeNames) {
	rows := slices.Clone(list.Rows)
	slices.SortStableFunc(rows, func(a, b api.ActivityRow) int {
		switch x, y := perSecond(a.Activity), perSecond(b.Activity); {
		case x > y:
			return -1
		case x < y:
			return 1
		}
		return 0
	})
	if heading != "" {
		heading += "\t"
	}
	column := serviceColumnOf(rows, func(r api.ActivityRow) (binnacle.Group, string) { return r.Group, r.DisplayName })
	fmt.Fprintln(w, heading+"REQUESTS\tERRORS\tCLIENT ERRORS\tLIMITED\tP50\tP95\tP99\tTOTAL"+column.heading())
	for _, r := range rows {
		switch list.By {
		case api.ByGroup:
			printf(w, "%s\t", r.Group)
		case api.ByNode:
			printf(w, "%s\t", names.of(r.Node))
		case api.ByBackend:
			printf(w, "%s\t", r.Backend)
		case api.ByNodeBackend:
			printf(w, "%s\t%s\t", names.of(r.Node), r.Backend)
		case api.ByEndpoint:
			printf(w, "%s\t%s\t%s\t", r.Group, r.Method, cmp.Or(r.Route, "(no route)"))
		case api.ByRevision:
			number := dash
			if r.Revision != nil {
				number = r.Revision.String()
			}
			printf(w, "%s\t%s\t", r.Group, number)
		}
		a := r.Activity
		if a == nil {
			a = &api.Activity{}
		}
		printf(w, "%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s", rate(r.Activity), ratio(r.Activity), a.ClientErrors, a.Limited,
			quantile(r.Activity, 50), quantile(r.Activity, 95), p99(r.Activity), total(r.Activity))
		column.endRow(w, r.DisplayName)
	}
	if list.By == api.ByNodeBackend && list.Window > 60 {
		printf(w, "\nThis window advances in steps, and ends at %s.\n", list.Time.Local().Format(time.TimeOnly))
	}
}
