package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// showPeaks prints traffic with --peak.
func (conn *connection) showPeaks(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags) error {
	q, err := withRange(q, within)
	if err != nil {
		return err
	}
	p, err := c.TrafficPeaks(ctx, q)
	if err != nil {
		return err
	}
	list := api.TrafficList{Since: p.Since, Until: p.Until, IncompleteSince: p.IncompleteSince, Gaps: p.Gaps, MoreGaps: p.MoreGaps, Notices: p.Notices}
	list.Rows = make([]api.TrafficRow, len(p.Peaks))
	printLimits(cmd.ErrOrStderr(), q, list, within)
	at := func(t time.Time) string { return t.In(within.location()).Format(time.DateTime) }
	if !p.DataSince.IsZero() {
		printf(cmd.ErrOrStderr(), "note: the counts begin at %s\n", at(p.DataSince))
	}
	if !p.MinutesSince.IsZero() {
		printf(cmd.ErrOrStderr(), "note: only hours or days are kept before %s, and a short peak can hide in those\n", at(p.MinutesSince))
	}
	if slices.ContainsFunc(p.Gaps, func(g api.UsageGap) bool { return g.Cause == api.GapEstimated }) {
		printf(cmd.ErrOrStderr(), "note: the peaks leave out the time whose requests are spread, and the means include it\n")
	}
	return conn.print(cmd.OutOrStdout(), p, func(w io.Writer) {
		if len(p.Peaks) == 0 {
			printf(w, "No requests %s.\n", rangeText(list, within.location()))
			return
		}
		printf(w, "Peak rates %s\n\n", rangeText(list, within.location()))
		printPeaks(w, p, namesOfNodes(ctx, c), at)
	})
}

func printPeaks(w io.Writer, all api.TrafficPeaks, names nodeNames, at func(time.Time) string) {
	const rateDigits = 3

	columns := keyColumns(all.By)
	if i := slices.Index(columns, "GROUP"); i >= 0 {
		columns[i] = "SERVICE"
		columns = slices.Compact(columns)
	}
	for _, column := range columns {
		printf(w, "%s\t", column)
	}
	fmt.Fprintln(w, "PEAK\tAT\tREQUESTS\tMEAN")
	for _, p := range all.Peaks {
		key := trafficKey{service: p.Service, node: p.Node, backend: p.Backend, method: p.Method, route: p.Route}
		for _, column := range columns {
			printf(w, "%s\t", key.cell(column, names))
		}
		printf(w, "%s/s\t%s\t%d in %v\t%s/s\n", words.Number(p.RequestsPerSecond, rateDigits), at(p.Time),
			p.Requests, time.Duration(p.Step)*time.Second, words.Number(p.MeanPerSecond, rateDigits))
	}
}
