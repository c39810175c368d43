package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/sheet"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

const (
	// maxReportSteps is the manager's limit on the steps of one query.
	maxReportSteps = 2000
	// maxReportRows bounds the memory of a report, at about a gigabyte.
	maxReportRows = 1_000_000
)

// A report is traffic in steps that follow the clocks of a zone. The time of each row is the start of
// what it covers, in that zone.
type report struct {
	breakdown
	// ends has the end of each step, by the Unix time of its start.
	ends map[int64]time.Time
	// misfit says that the stored steps could not give the steps that were asked for.
	misfit bool
}

// showReport prints traffic with --step or --export.
func (conn *connection) showReport(ctx context.Context, cmd *cobra.Command, c *api.Client, q api.TrafficQuery, within rangeFlags, order measure, format string) error {
	q, err := withRange(q, within)
	if err != nil {
		return err
	}
	if q.Step%usage.Step != 0 {
		q.Step = q.Step.Truncate(usage.Step) + usage.Step
		printf(cmd.ErrOrStderr(), "warning: traffic is stored in steps of %v, so --step was rounded up to %v\n", usage.Step, q.Step)
	}
	q.Brief = format == "csv" || format == "" && conn.output == "table" // Neither names the nodes of a reason.
	names := namesOfNodes(ctx, c)
	r := report{breakdown: breakdown{ofCalls: filterOf(q).Backend.Narrows(), zone: within.location()}, ends: map[int64]time.Time{}}
	if err := r.read(cmd.Context(), c, q); err != nil { // Many steps may take longer than ctx allows.
		return err
	}
	printLimits(cmd.ErrOrStderr(), q, r.TrafficList, within)
	if r.misfit {
		printf(cmd.ErrOrStderr(), "warning: the stored steps do not fit --step in this time zone, so rows have the times that they really cover\n")
	}
	if err := checkReasons(ctx, c, q, r.TrafficList); err != nil {
		return err
	}
	switch format {
	case "csv":
		return r.writeCSV(cmd.OutOrStdout(), names)
	case "json":
		exporting := connection{output: format}
		_, err := exporting.encode(cmd.OutOrStdout(), r.TrafficList)
		return err
	}
	return conn.print(cmd.OutOrStdout(), r.TrafficList, func(w io.Writer) { r.print(w, order, names) })
}

// read makes one query if the steps are those of the manager, which follow UTC. Otherwise it makes one for
// each step. Each begins where the last answer has ended, so no request is lost or counted twice, however
// the manager moves their ends.
func (r *report) read(ctx context.Context, c *api.Client, q api.TrafficQuery) error {
	ask := func(q api.TrafficQuery) (api.TrafficList, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return c.Traffic(ctx, q)
	}
	step := q.Step
	edges, err := r.edges(q)
	if err != nil {
		return err
	}
	if step == 0 || areStepsOfUTC(edges, step) {
		r.TrafficList, err = ask(q)
		r.misfit = r.Step != step.Seconds()
		r.placeRows()
		return err
	}
	q.Since = edges[0]
	q.Step, q.Last = 0, 0
	for i, edge := range edges[1:] {
		if !edge.After(q.Since) {
			continue
		}
		q.Until = edge
		list, err := ask(q)
		if err != nil {
			return err
		}
		// The manager widens a range within one stored step, and repeats its newest step for a later range.
		isRepeated := list.Since.Before(r.Until)
		isOfNextReport := i > 0 && list.Until.Sub(edges[len(edges)-1]) > usage.Step
		if isRepeated || isOfNextReport {
			break
		}
		r.addStep(list)
		if len(r.Rows) > maxReportRows {
			return usageError{fmt.Errorf("the report has more than %d rows; add a filter, group by less, or use a longer step", maxReportRows)}
		}
		isLast := i == len(edges)-2
		r.misfit = r.misfit || !isLast && list.Until.Sub(edge).Abs() > usage.Step
		q.Since = list.Until
	}
	r.Step = step.Seconds()
	return nil
}

// edges returns the start of the range, and the end of each step up to the present.
func (r *report) edges(q api.TrafficQuery) ([]time.Time, error) {
	const defaultRange = 5 * time.Minute
	until := time.Now()
	if !q.Until.IsZero() && q.Until.Before(until) {
		until = q.Until
	}
	edges := []time.Time{cmp.Or(q.Since, until.Add(-defaultRange)).In(r.zone)}
	for q.Step > 0 {
		end := timerange.EndOfStep(edges[len(edges)-1], q.Step)
		if !end.Before(until) {
			break
		}
		if edges = append(edges, end); len(edges) > maxReportSteps {
			return nil, usageError{fmt.Errorf("the range has more than %d steps; use a longer --step", maxReportSteps)}
		}
	}
	if !edges[0].Before(until) {
		return nil, usageError{errors.New("--since is not in the past")}
	}
	return append(edges, until), nil
}

// areStepsOfUTC reports whether the manager would divide the range at the same edges.
func areStepsOfUTC(edges []time.Time, step time.Duration) bool {
	last := len(edges) - 1
	endInUTC := func(i int) time.Time { return edges[i-1].Truncate(step).Add(step) }
	for i := 1; i < last; i++ {
		if !edges[i].Equal(endInUTC(i)) {
			return false
		}
	}
	return 24*time.Hour%step == 0 && !edges[last].After(endInUTC(last))
}

// placeRows cuts the steps of one answer to its range.
func (r *report) placeRows() {
	step := time.Duration(r.Step * float64(time.Second))
	for i := 0; step > 0 && i < len(r.Rows); i++ {
		row := &r.Rows[i]
		end := timerange.Earlier(row.Time.Truncate(step).Add(step), r.Until)
		row.Time = timerange.Later(row.Time, r.Since).In(r.zone)
		r.ends[row.Time.Unix()] = end
	}
}

// addStep appends the answer for one step.
func (r *report) addStep(list api.TrafficList) {
	if r.Since.IsZero() {
		r.TrafficList = api.TrafficList{By: list.By, Since: list.Since, Notices: list.Notices, Rows: []api.TrafficRow{}}
	}
	r.Until = list.Until
	r.ends[list.Since.Unix()] = list.Until
	r.IncompleteSince = cmp.Or(r.IncompleteSince, list.IncompleteSince)
	r.ReportedUntil = cmp.Or(r.ReportedUntil, list.ReportedUntil)
	for _, row := range list.Rows {
		row.Time = list.Since.In(r.zone)
		r.Rows = append(r.Rows, row)
	}
	for _, u := range list.Unsplit {
		if !slices.Contains(r.Unsplit, u) {
			r.Unsplit = append(r.Unsplit, u)
		}
	}
	r.addNotices(list.Notices)
	r.MoreGaps += list.MoreGaps
	for _, g := range list.Gaps {
		continued := slices.IndexFunc(r.Gaps, func(before api.UsageGap) bool {
			return before.Until.Equal(g.Since) && before.Cause == g.Cause && before.Group == g.Group && before.Node == g.Node
		})
		if continued < 0 {
			r.Gaps = append(r.Gaps, g)
		} else {
			r.Gaps[continued].Until = g.Until
		}
	}
}

// addNotices merges the notices of a further step. A remote engine is asked only for the names of each step,
// so a value is unknown only if all steps say so.
func (r *report) addNotices(more []api.QueryNotice) {
	has := func(all []api.QueryNotice, n api.QueryNotice) bool {
		return slices.ContainsFunc(all, func(m api.QueryNotice) bool {
			return m.Kind == n.Kind && m.Parameter == n.Parameter && m.Value == n.Value
		})
	}
	r.Notices = slices.DeleteFunc(r.Notices, func(n api.QueryNotice) bool { return n.Kind == api.NoticeUnknownValue && !has(more, n) })
	for _, n := range more {
		if n.Kind != api.NoticeUnknownValue && !has(r.Notices, n) {
			r.Notices = append(r.Notices, n)
		}
	}
}

// writeCSV writes a line of column names, and a line for each row. Keys that tell no rows apart are empty.
func (r *report) writeCSV(to io.Writer, names nodeNames) error {
	columns := keyColumns(r.By)
	ifGrouped := func(column, text string) string {
		if !slices.Contains(columns, column) {
			return ""
		}
		return text
	}
	w := bufio.NewWriter(to)
	fmt.Fprint(w, sheet.Line("since,until,consumer,group,method,route,node,node_name,revision,backend,status,reason", sheet.FigureColumns, "incomplete_since,service", doubtColumns))
	for _, row := range r.Rows {
		kinds := map[reason.Kind]uint64{}
		for _, c := range row.Reasons {
			kinds[reason.Kind(c.Kind)] += c.Count
		}
		since := cmp.Or(row.Time, r.Since).In(r.zone)
		until := cmp.Or(r.ends[since.Unix()], r.Until).In(r.zone)
		fmt.Fprint(w, sheet.Line(slices.Concat(
			[]string{sheet.Time(since), sheet.Time(until), sheet.Text(row.Consumer), sheet.Text(string(row.Group))},
			sheet.Endpoint(row.Method, row.Route),
			[]string{sheet.Text(string(row.Node)), sheet.Text(ifGrouped("NODE", names.of(row.Node))), ifGrouped("REVISION", row.Revision.String())},
			[]string{sheet.Text(string(row.Backend)), ifGrouped("STATUS", strconv.Itoa(row.Status)), sheet.Text(row.Reason)},
			sheet.Figures(r.withUnfinishedCalls(row).Requests, kinds, row.Latency),
			[]string{sheet.Time(r.IncompleteSince.In(r.zone)), sheet.Text(row.DisplayName)},
			doubtCells(row),
		)...))
	}
	return w.Flush()
}

// doubtColumns names the cells of doubtCells.
const doubtColumns = "certainty,p50_min_seconds,p50_max_seconds,p95_min_seconds,p95_max_seconds,p99_min_seconds,p99_max_seconds"

// doubtCells returns the certainty of a row's counts, and the bounds of the quantiles that are known only as ranges.
func doubtCells(row api.TrafficRow) []string {
	cells := []string{cmp.Or(string(row.Certainty), "exact")}
	l := cmp.Or(row.Latency, new(api.Latency))
	for _, within := range []api.DurationRange{l.P50Range, l.P95Range, l.P99Range} {
		for _, bound := range []float64{within.Min, within.Max} {
			cell := ""
			if bound > 0 {
				cell = fmt.Sprintf("%.6f", bound)
			}
			cells = append(cells, cell)
		}
	}
	return cells
}
