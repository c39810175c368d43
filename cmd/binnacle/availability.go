package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newAvailability(conn *connection) *cobra.Command {
	var selected selection
	var period periodFlags
	var within rangeFlags
	cmd := &cobra.Command{
		Use: "availability", Short: "Show each service's share of good requests in a month or any range", Args: noArgs,
		Long: `Availability shows the share of requests that did not fail, and the incidents with the most failures. Requests
that the gateway rejected, and those whose clients gave up, do not count. A dead gateway counts nothing, so
the time in which none reported stands beside the share. The default range is this calendar month.`,
		Example: `  binnacle availability
  binnacle availability --month 2026-11 --time-zone Europe/Berlin
  binnacle availability --service shop --environment production --since 7d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			within, err := period.applyTo(within)
			if err != nil {
				return err
			}
			return conn.call(cmd, func(ctx context.Context, c *api.Client) error {
				since, until, err := within.times()
				if err != nil {
					return err
				}
				exactSince, exactUntil := within.exactTimes()
				if since.IsZero() {
					since = startOfMonth(until, within.location())
					exactSince = since
				}
				read := func(c *api.Client) ([]api.Availability, error) {
					return c.Availability(ctx, api.ObjectiveScope{}, since, until)
				}
				list, err := listSelected(ctx, c, cmd, &selected, read, func(a api.Availability) []binnacle.Group { return only(a.Group) })
				if err != nil {
					return err
				}
				at := timesIn(within.location())
				if err := conn.print(cmd.OutOrStdout(), list, func(w io.Writer) { printAvailability(w, list, at) }); err != nil {
					return err
				}
				warnOfAvailability(cmd.ErrOrStderr(), list, exactSince, exactUntil, at)
				return nil
			})
		},
	}
	selected.register(cmd.Flags())
	period.registerCalendar(cmd.Flags())
	within.register(cmd.Flags(), "the start of the month")
	return conn.watchable(cmd)
}

// startOfMonth returns that of the month in which a range ends. A zero end means now.
func startOfMonth(end time.Time, zone *time.Location) time.Time {
	if end.IsZero() {
		end = time.Now()
	}
	year, month, _ := end.Add(-time.Nanosecond).In(zone).Date()
	return timerange.StartOfDay(year, month, 1, zone)
}

func goodText(requests, bad uint64) string {
	if requests == 0 {
		return dash
	}
	return words.GoodPercent(requests, bad) + "%"
}

func unreportedText(seconds float64, c api.Caveats) string {
	return onlyIf(c.UnreportedEstimated && seconds > 0, "about ") + (time.Duration(seconds) * time.Second).String()
}

func printAvailability(w io.Writer, list []api.Availability, at func(time.Time) string) {
	if len(list) == 0 {
		fmt.Fprintln(w, "No gateway has reported in this range.")
		return
	}
	printf(w, "Availability from %s to %s\n\n", at(list[0].Since), at(list[0].Until))
	fmt.Fprintln(w, "SERVICE\tGOOD\tREQUESTS\tFAILED\tUNREPORTED")
	for _, a := range list {
		printf(w, "%s\t%s\t%d\t%d\t%s\n", a.Service, goodText(a.Requests, a.Failed), a.Requests, a.Failed, unreportedText(a.Unreported, a.Caveats))
	}
	separator := "\n"
	for _, a := range list {
		notes := caveatNotes(a.Caveats, api.ObjectiveCounts{Requests: a.Requests, Failed: a.Failed}, at)
		if a.Unreported > 0 {
			notes = append(notes, "Requests that reached no gateway in the unreported time are in no count.")
		}
		for _, note := range notes {
			printf(w, separator+"%s: %s\n", a.Service, note)
			separator = ""
		}
	}
	if slices.ContainsFunc(list, func(a api.Availability) bool { return len(a.Incidents) > 0 }) {
		fmt.Fprintln(w, "\nINCIDENT\tSERVICE\tSTART\tFAILED\tWHAT")
	}
	for _, a := range list {
		for _, e := range a.Incidents {
			printf(w, "%s\t%s\t%s\t%s\t%s\n", firstOf(e.ID, dash), a.Service, at(e.Since), countText(e.Bad, e.Estimated), e.Title)
		}
	}
}

// warnOfAvailability says what the counts lack. A zero end of the range is not compared.
func warnOfAvailability(w io.Writer, list []api.Availability, since, until time.Time, at func(time.Time) string) {
	const storedStep = 10 * time.Second

	for i, a := range list {
		for _, text := range coverage(a.Period, since, until, storedStep, at) {
			if i == 0 { // All have the same range.
				printf(w, "warning: %s\n", text)
			}
		}
		for _, text := range gapLines(a.Gaps, a.MoreGaps, at) {
			printf(w, "warning: %s: %s\n", a.Service, text)
		}
	}
}

// caveatNotes returns sentences about some counts.
func caveatNotes(c api.Caveats, counts api.ObjectiveCounts, at func(time.Time) string) (notes []string) {
	if c.Lacks != "" {
		notes = append(notes, "It does not cover "+c.Lacks+". Set an objective there with `binnacle objectives set`.")
	}
	if !c.DataSince.IsZero() {
		notes = append(notes, "The counts begin at "+at(c.DataSince)+".")
	}
	if c.UTCDays {
		notes = append(notes, "Only whole UTC days are kept of the start of this range.")
	}
	if c.Backend4xx > 0 {
		notes = append(notes, fmt.Sprintf("Of the failed requests, %s had a backend's 4xx that the gateway turned into 500. If those counted as good, %s would be.",
			countText(c.Backend4xx, c.Backend4xxEstimated), goodText(counts.Requests, counts.Bad()-min(c.Backend4xx, counts.Bad()))))
	}
	if c.Untimed > 0 {
		notes = append(notes, fmt.Sprintf("The latency can be judged only from %s on. Before that, other gateways than a stock KrakenD served %s, which count as quick.",
			at(c.TimedSince), words.Count(c.Untimed, "request")))
	}
	if c.MaybeSlow > 0 {
		notes = append(notes, fmt.Sprintf("Up to %d more can have been slow, because KrakenD does not time incomplete responses apart from others.", c.MaybeSlow))
	}
	return notes
}

func printNotes(w io.Writer, subject string, notes []string) {
	for _, note := range notes {
		printf(w, "note: %s: %s\n", subject, note)
	}
}
