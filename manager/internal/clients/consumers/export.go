package consumers

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Export is all rows of a query.
type Export struct {
	plan
	store *Store
	query tally.UsageQuery
}

// Export checks a query like List.
func (s *Store) Export(q api.ConsumerQuery, groups []binnacle.Group) (*Export, error) {
	uq, p, err := s.planList(q, groups)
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
	fmt.Fprint(w, "since,until,consumer,others,group,method,route,node,revision,requests,served,failed,rejected,abandoned,p50_seconds,p95_seconds,p99_seconds,final,incomplete_since\r\n")
	if err := e.each(ctx, func(row api.ConsumerRow) error {
		_, err := w.WriteString(strings.Join(e.record(row), ",") + "\r\n")
		return err
	}); err != nil {
		return err
	}
	return w.Flush()
}

func (e *Export) record(r api.ConsumerRow) []string {
	since, until, revision := e.Since, e.Until, ""
	if e.Every > 0 {
		since, until = later(since, r.Time), earlier(r.Time.Add(e.Every), later(until, r.Time))
	}
	if e.query.By&tally.ByRevision != 0 {
		revision = r.Revision.String()
	}
	kinds := map[reason.Kind]uint64{}
	for _, c := range r.Reasons {
		kinds[reason.Kind(c.Kind)] += c.Count
	}
	fields := []string{
		since.Format(time.RFC3339), until.Format(time.RFC3339), asText(r.Consumer), strconv.FormatBool(r.Others),
		asText(string(r.Group)), quoted(r.Method), quoted(r.Route), string(r.Node), revision,
	}
	for _, n := range []uint64{r.Requests, r.Requests - r.Failures, kinds[reason.Failed], kinds[reason.Rejected], kinds[reason.Abandoned]} {
		fields = append(fields, strconv.FormatUint(n, 10))
	}
	if l := r.Latency; l != nil {
		fields = append(fields, fmt.Sprintf("%.6f", l.P50), fmt.Sprintf("%.6f", l.P95), fmt.Sprintf("%.6f", l.P99))
	} else {
		fields = append(fields, "", "", "")
	}
	incomplete := ""
	if !e.IncompleteSince.IsZero() {
		incomplete = e.IncompleteSince.Format(time.RFC3339)
	}
	return append(fields, strconv.FormatBool(e.Final), incomplete)
}

// converted matches what a spreadsheet may take for a formula, a number, a date or a truth value.
var converted = regexp.MustCompile(`(?i)^(\PL|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/., ]*\d)`)

// asText puts an apostrophe before a name that would be converted. That includes names that begin
// with one, so removing the first apostrophe always gives the name.
func asText(name string) string {
	if converted.MatchString(name) {
		name = "'" + name
	}
	return quoted(name)
}

// quoted quotes every text. Package csv leaves out the quotes around a semicolon, at which some
// locales begin a new cell.
func quoted(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }
