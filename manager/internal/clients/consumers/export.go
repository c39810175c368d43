package consumers

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/sheet"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// Export is all rows of a query.
type Export struct {
	plan
	store *Store
	query tally.UsageQuery
}

// Export checks a query like List.
func (s *Store) Export(q api.ConsumerQuery, groups filter.Groups, endpoints ...filter.Endpoint) (*Export, error) {
	uq, p, err := s.planList(q, groups, endpoints)
	return &Export{p, s, uq}, err
}

func (e *Export) each(ctx context.Context, f func(api.ConsumerRow) error) error {
	return e.store.scan(ctx, e.query, e.plan, func(row tally.UsageRow) error { return f(rowOf(row, e.query.By, e.Since)) })
}

// WriteJSON writes an api.ConsumerExport.
func (e *Export) WriteJSON(ctx context.Context, to io.Writer) error {
	empty, err := json.Marshal(api.ConsumerExport{Since: e.Since, Until: e.Until, Step: e.Every.Seconds(), IncompleteSince: e.IncompleteSince, Finality: e.Finality, Rows: []api.ConsumerRow{}})
	if err != nil {
		return err
	}
	w, separator := bufio.NewWriter(to), ""
	fmt.Fprintln(w, strings.TrimSuffix(string(empty), "]}"))
	if err := e.each(ctx, func(row api.ConsumerRow) error {
		fmt.Fprint(w, separator)
		separator = ","
		return json.NewEncoder(w).Encode(row)
	}); err != nil {
		return err
	}
	fmt.Fprintln(w, "]}")
	return w.Flush()
}

// WriteCSV writes a line of column names, and a line for each row.
func (e *Export) WriteCSV(ctx context.Context, to io.Writer) error {
	w := bufio.NewWriter(to)
	fmt.Fprint(w, sheet.Line("since,until,consumer,others,group,method,route,node,revision", sheet.FigureColumns, "final,incomplete_since"))
	if err := e.each(ctx, func(row api.ConsumerRow) error {
		_, err := w.WriteString(sheet.Line(e.record(row)...))
		return err
	}); err != nil {
		return err
	}
	return w.Flush()
}

func (e *Export) record(r api.ConsumerRow) []string {
	since, until, revision := e.Since, e.Until, ""
	if e.Every > 0 {
		since, until = timerange.Later(since, r.Time), timerange.EarlierSet(r.Time.Add(e.Every), timerange.Later(until, r.Time))
	}
	if e.query.By&tally.ByRevision != 0 {
		revision = r.Revision.String()
	}
	kinds := map[reason.Kind]uint64{}
	for _, c := range r.Reasons {
		kinds[reason.Kind(c.Kind)] += c.Count
	}
	return slices.Concat(
		[]string{sheet.Time(since), sheet.Time(until), sheet.Text(r.Consumer), strconv.FormatBool(r.Others), sheet.Text(string(r.Group))},
		sheet.Endpoint(r.Method, r.Route),
		[]string{string(r.Node), revision},
		sheet.Figures(r.Requests, kinds, r.Latency),
		[]string{strconv.FormatBool(e.Final), sheet.Time(e.IncompleteSince)},
	)
}
