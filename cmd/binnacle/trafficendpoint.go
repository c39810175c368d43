package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// recentItems is how many failed requests and revisions are shown of an endpoint.
const recentItems = 5

// endpointTraffic is all that is shown of one endpoint in one group.
type endpointTraffic struct {
	api.TrafficRow
	Changes        []api.EndpointChange `json:"changes,omitempty"`
	FailedRequests []api.KeptRequest    `json:"failed_requests,omitempty"`
}

// showEndpointTraffic shows the endpoint that q names, once for each group that served it.
func (conn *connection) showEndpointTraffic(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) error {
	list, err := readTraffic(ctx, cmd, c, q, within)
	if err != nil {
		return err
	}
	out := struct {
		api.TrafficList
		Rows []endpointTraffic `json:"rows"`
	}{list, []endpointTraffic{}}
	params, err := q.FilterParams()
	if err != nil {
		return err
	}
	ofNodes := api.Filters("").With(filter.Node, params[filter.Node]...).With(filter.Not+filter.Node, params[filter.Not+filter.Node]...)
	for _, row := range list.Rows {
		e := endpointTraffic{TrafficRow: row}
		if row.Group != "" && !dialect.IsProxy(row.Group) && strings.HasPrefix(row.Route, "/") { // others have no revisions
			changes, err := c.EndpointChanges(ctx, row.Group, row.Method, row.Route)
			noteLeftOut(cmd, "revisions", err)
			e.Changes = changes.Items[:min(recentItems, len(changes.Items))]
		}
		if row.Failures > 0 {
			failed, err := c.Requests(ctx, api.RequestQuery{
				Since: list.Since, Until: list.Until, Group: row.Group, Filters: ofNodes, Method: row.Method, Route: row.Route, Failed: true, Limit: recentItems,
			})
			noteLeftOut(cmd, "failed requests", err)
			e.FailedRequests = failed.Items
		}
		out.Rows = append(out.Rows, e)
	}
	return conn.print(cmd.OutOrStdout(), out, func(w io.Writer) {
		if len(out.Rows) == 0 {
			printf(w, "No requests to %s %s %s. `binnacle traffic` lists the endpoints that had some.\n", params.Get(filter.Method), params.Get(filter.Route), rangeText(list, within.location()))
		}
		names := namesOfNodes(ctx, c)
		for i, e := range out.Rows {
			if i > 0 {
				fmt.Fprintln(w)
			}
			printEndpointTraffic(w, e, rangeText(list, within.location()), names)
		}
	})
}

// noteLeftOut warns that a part of the output is missing because of err, which may be nil.
func noteLeftOut(cmd *cobra.Command, what string, err error) {
	if p, ok := errors.AsType[*api.Problem](err); ok && (p.Status == http.StatusUnauthorized || p.Status == http.StatusForbidden) {
		printf(cmd.ErrOrStderr(), "warning: %s are shown only to operators of the group\n", what)
	} else if err != nil {
		printf(cmd.ErrOrStderr(), "warning: the %s could not be read: %v\n", what, err)
	}
}

func printEndpointTraffic(w io.Writer, e endpointTraffic, during string, names nodeNames) {
	printf(w, "endpoint\t%s %s\ngroup\t%s\n", e.Method, e.Route, cmp.Or(string(e.Group), dash))
	doubt := doubtMark(e.Certainty)
	printf(w, "requests\t%s%d %s, %s\n", doubt, e.Requests, during, doubt+perSecondText(e.RequestsPerSecond))
	printf(w, "failures\t%s%d, %s\nstatus codes\t%s\n", doubt, e.Failures, shareOf(e.Failures, e.Requests), statusesText(e.Statuses))
	printf(w, "results\t%s\n", resultsText(e.Reasons))
	if l := e.Latency; l != nil {
		printf(w, "latency\tp50 %s, p95 %s, p99 %s\n", p50Text(l), p95Text(l), p99Text(l))
	}
	if s := e.Split; s != nil {
		printf(w, "mean\t%s in the gateway, %s waiting for backends\n", duration(s.Gateway), duration(s.Backends))
	}
	printReasonTable(w, e.TrafficRow, names)
	if len(e.FailedRequests) > 0 {
		fmt.Fprintln(w)
		printRequests(w, e.FailedRequests, names)
	}
	if len(e.Changes) > 0 {
		fmt.Fprintln(w, "\nREVISION\tCREATED\tBY\tCHANGE\tMESSAGE")
	}
	for _, c := range e.Changes {
		change := []string{c.Change}
		for _, f := range c.Fields[:min(3, len(c.Fields))] {
			change = append(change, f.Path)
		}
		if len(c.Fields) > 3 {
			change = append(change, "…")
		}
		printf(w, "%d\t%s\t%s\t%s\t%s\n", c.Revision, clock(c.Created), c.Author, strings.Join(change, " "), c.Message)
	}
}
