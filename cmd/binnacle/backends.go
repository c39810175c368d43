package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
)

func newBackends(conn *connection) *cobra.Command {
	var within rangeFlags
	var selected selection
	cmd := &cobra.Command{
		Use:   "backends",
		Short: "List the backends that gateways call; show or name one",
		Long: "Backends lists the backends with their calls. A service with several hosts has a row for their sum, and\n" +
			"theirs below it. `binnacle incidents --backend NAME` says how often one was down.",
		Args: noArgs,
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, _ []string) error {
			return conn.showLive(ctx, cmd, c, &selected, api.ByBackend, within, func(selecting *api.Client) error {
				bs, err := selecting.Backends(ctx)
				if err != nil {
					return err
				}
				return conn.print(cmd.OutOrStdout(), bs, func(w io.Writer) { printBackends(w, bs) })
			})
		}),
	}
	within.register(cmd.Flags(), "")
	selected.register(cmd.Flags())
	cmd.AddCommand(newBackendsShow(conn), newBackendNames(conn), newBackendsName(conn), newBackendsUnname(conn))
	return conn.watchable(cmd)
}

func printBackends(w io.Writer, bs []api.Backend) {
	head := "BACKEND\tREQUESTS\tERRORS\tP50\tP99\tTOTAL\tCALLERS"
	named := slices.ContainsFunc(bs, func(b api.Backend) bool { return b.Service != "" })
	if named {
		head += "\tSERVICE"
	}
	fmt.Fprintln(w, head)
	for _, b := range underNames(bs) {
		printf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%d", b.ID, rate(b.Activity), ratio(b.Activity), quantile(b.Activity, 50), p99(b.Activity), total(b.Activity), b.Callers)
		if named {
			printf(w, "\t%s", cmp.Or(b.Service, dash))
		}
		fmt.Fprintln(w)
	}
}

func newBackendsShow(conn *connection) *cobra.Command {
	var within rangeFlags
	var selected selection
	cmd := &cobra.Command{
		Use: "show BACKEND", Short: "Show a backend's traffic by host, or by node and endpoint, and why calls fail", Args: exactArgs(1),
		RunE: conn.calling(func(ctx context.Context, c *api.Client, cmd *cobra.Command, args []string) error {
			id, isCounted, err := backendOrName(ctx, c, args[0])
			if err != nil {
				return err
			}
			if !isCounted {
				return conn.showHosts(ctx, cmd, c, api.TrafficQuery{Backend: id, Filters: selected.filters()}, within)
			}
			b, err := c.Selecting(selected.filters(), reportOnce(io.Discard)).Backend(ctx, id) // The traffic has the notices too.
			if err != nil {
				return err
			}
			traffic, err := readReasons(ctx, cmd, c, api.TrafficQuery{By: api.ByBackend, Backend: id, Filters: selected.filters()}, within)
			if err != nil {
				return err
			}
			if done, err := conn.encode(cmd.OutOrStdout(), struct {
				api.Backend
				Traffic *api.TrafficList `json:"traffic,omitempty"`
			}{b, traffic}); done {
				return err
			}
			var byNode *api.TrafficList
			if within.given() {
				if byNode, err = readReasons(ctx, cmd, c, api.TrafficQuery{By: api.ByNodeBackend, Backend: id, Filters: selected.filters()}, within); err != nil {
					return err
				}
			}
			names := namesOfNodes(ctx, c)
			return conn.table(cmd.OutOrStdout(), func(w io.Writer) {
				printBackend(w, b, byNode, names)
				printReasons(w, traffic, names)
			})
		}),
	}
	within.register(cmd.Flags(), trafficDefault)
	selected.register(cmd.Flags())
	return conn.watchable(cmd)
}

// printBackend prints the calls of each node: those in past if it is not nil, or else the current ones.
func printBackend(w io.Writer, b api.Backend, past *api.TrafficList, names nodeNames) {
	printf(w, "backend\t%s\n", b.ID)
	if b.Service != "" {
		printf(w, "service\t%s\n", b.Service)
	}
	if past == nil {
		printf(w, "activity\t%s, %s errors, p50 %s, p99 %s, %s in total\n", rate(b.Activity), ratio(b.Activity), quantile(b.Activity, 50), p99(b.Activity), total(b.Activity))
	}
	printf(w, "endpoints\t%s\n\n", cmp.Or(strings.Join(b.Endpoints, ", "), dash))
	if past != nil {
		printTraffic(w, *past, names)
		return
	}
	fmt.Fprintln(w, "FROM NODE\tREQUESTS\tERRORS\tP50\tP99")
	for _, r := range b.Nodes {
		printf(w, "%s\t%s\t%s\t%s\t%s\n", names.of(r.Node), rate(r.Activity), ratio(r.Activity), quantile(r.Activity, 50), p99(r.Activity))
	}
}
