// Package sheet writes the cells of CSV files about traffic, so that spreadsheets read names as text. The
// exports of consumers and of traffic share it, and each chooses its columns.
package sheet

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Line joins cells, which must be quoted already.
func Line(cells ...string) string { return strings.Join(cells, ",") + "\r\n" }

// FigureColumns names the cells of Figures.
const FigureColumns = "requests,served,failed,rejected,abandoned,p50_seconds,p95_seconds,p99_seconds"

// Figures returns the counts and the latency of a row. kinds counts its failures, and latency may be nil.
func Figures(requests uint64, kinds map[reason.Kind]uint64, latency *api.Latency) (cells []string) {
	served := requests
	for _, n := range kinds {
		served -= min(n, served)
	}
	for _, n := range []uint64{requests, served, kinds[reason.Failed], kinds[reason.Rejected], kinds[reason.Abandoned]} {
		cells = append(cells, strconv.FormatUint(n, 10))
	}
	if latency == nil {
		return append(cells, "", "", "")
	}
	return append(cells, fmt.Sprintf("%.6f", latency.P50), fmt.Sprintf("%.6f", latency.P95), fmt.Sprintf("%.6f", latency.P99))
}

// Time returns a time in RFC 3339, or nothing for the zero time.
func Time(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Format(time.RFC3339)
}

// Endpoint returns the cells of a method and a route. Other gateways have routes that are no paths.
func Endpoint(method, route string) []string {
	if strings.HasPrefix(route, "/") {
		return []string{quoted(method), quoted(route)}
	}
	return []string{quoted(method), Text(route)}
}

// converted matches what a spreadsheet may take for a formula, a number, a date or a truth value.
var converted = regexp.MustCompile(`(?i)^(\PL|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/., ]*\d)`)

// Text puts an apostrophe before a name that would be converted. That includes names that begin
// with one, so removing the first apostrophe always gives the name.
func Text(name string) string {
	if converted.MatchString(name) {
		name = "'" + name
	}
	return quoted(name)
}

// quoted quotes every text. Package csv leaves out the quotes around a semicolon, at which some
// locales begin a new cell.
func quoted(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }
