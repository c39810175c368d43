package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

func newAvailability(conn *connection) *cobra.Command {
	var selected selection
	var period periodFlags
	var within rangeFlags
	cmd := &cobra.Command{
		Use: "availability", Short: "Show each service's good requests and time in outage, in a month or any range", Args: noArgs,
		Long: `Availability shows the share of requests that did not fail, the time in outage, and the worst incidents. The share
leaves out the requests that the gateway rejected, those whose clients gave up, and those that never arrived, so
read it together with that time. Harm within a silence of at most a day that was saved before it is planned.
The default range is this calendar month. It ends before --until, so a date there is not in it.`,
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
				list, err := selected.of(c, cmd).AvailabilityList(ctx, api.ObjectiveScope{}, since, until)
				if err != nil {
					return err
				}
				at := timesIn(within.location())
				asked := api.Period{Since: since, Until: cmp.Or(until, time.Now())}
				if err := conn.print(cmd.OutOrStdout(), list.Items, func(w io.Writer) { printAvailability(w, list, asked, within.location()) }); err != nil {
					return err
				}
				warnOfAvailability(cmd.ErrOrStderr(), list, exactSince, exactUntil, at)
				return nil
			})
		},
	}
	selected.registerForObjectives(cmd.Flags())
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
	return onlyIf(c.UnreportedEstimated && seconds > 0, "about ") + secondsText(seconds)
}

// periodText states a range. If that ends at midnight, it also names the last day.
func periodText(p api.Period, zone *time.Location) string {
	at := timesIn(zone)
	text := "from " + at(p.Since) + " to " + at(p.Until)
	end := p.Until.In(zone)
	if year, month, day := end.Date(); end.Equal(timerange.StartOfDay(year, month, day, zone)) {
		text += "; the last day is " + end.Add(-time.Second).Format(time.DateOnly)
	}
	return text
}

func secondsText(seconds float64) string { return (time.Duration(seconds) * time.Second).String() }

func outageText(seconds float64) string { return api.Outage{Seconds: seconds}.String() }

func printAvailability(w io.Writer, all api.AvailabilityList, asked api.Period, zone *time.Location) {
	list := all.Items
	switch {
	case len(list) == 0 && len(all.Lost) > 0:
		printf(w, "This range has no counts, because %s: %s.\n", gapTexts[all.Lost[0].Cause], periodText(asked, zone))
		return
	case len(list) == 0:
		printf(w, "No gateway has reported in this range: %s.\n", periodText(asked, zone))
		return
	}
	at := timesIn(zone)
	knowsOutages := list[0].Outage != nil
	hasPlanned := knowsOutages && slices.ContainsFunc(list, func(a api.Availability) bool { return a.PlannedFailed > 0 || a.Outage.Planned > 0 })
	printf(w, "Availability %s\n\n", periodText(list[0].Period, zone))
	fmt.Fprintln(w, "SERVICE\tGOOD\tREQUESTS\tFAILED\tUNREPORTED"+onlyIf(knowsOutages, "\tOUTAGE")+onlyIf(hasPlanned, "\tUNPLANNED OUTAGE\tGOOD WITHOUT PLANNED"))
	for _, a := range list {
		printf(w, "%s\t%s\t%d\t%d\t%s", a.Service, goodText(a.Requests, a.Failed), a.Requests, a.Failed, unreportedText(a.Unreported, a.Caveats))
		if knowsOutages {
			printf(w, "\t%s", outageText(a.Outage.Seconds))
		}
		if hasPlanned {
			good := onlyIf(a.PlannedEstimated, "about ") + goodText(a.Requests-a.PlannedFailed, a.Failed-a.PlannedFailed)
			printf(w, "\t%s\t%s", outageText(a.Outage.Unplanned()), good)
		}
		fmt.Fprintln(w)
	}
	separator := "\n"
	for _, a := range list {
		for _, note := range availabilityNotes(a, at) {
			printf(w, separator+"%s: %s\n", a.Service, note)
			separator = ""
		}
	}
	printWorstIncidents(w, list, at)
}

func availabilityNotes(a api.Availability, at func(time.Time) string) (notes []string) {
	if a.Outage != nil && a.Outage.Silent > 0 {
		notes = append(notes, "For "+outageText(a.Outage.Silent)+" of the outage no gateway reported, so perhaps only the telemetry was out.")
	}
	if a.Outage != nil && a.Outage.Optional > 0 {
		notes = append(notes, "For "+outageText(a.Outage.Optional)+" of the outage only optional endpoints had harm.")
	}
	if a.Uncounted > 0 {
		notes = append(notes, "Outages harmed "+words.Count(a.Uncounted, "request")+" that the share does not count as failed, such as abandoned, refused or missing ones.")
	}
	for _, u := range a.DeclaredUsual {
		notes = append(notes, u.String())
	}
	notes = append(notes, caveatNotes(a.Caveats, api.ObjectiveCounts{Requests: a.Requests, Failed: a.Failed}, at)...)
	if a.Unreported > 0 {
		notes = append(notes, "Requests that reached no gateway in the unreported time are in no count.")
	}
	if a.MoreIncidents > 0 {
		notes = append(notes, "The list lacks "+words.Count(a.MoreIncidents, "lesser incident")+", which the figures include.")
	}
	return notes
}

func printWorstIncidents(w io.Writer, list []api.Availability, at func(time.Time) string) {
	heading := "\nINCIDENT\tSERVICE\tSTART\tFAILED\tWHAT\tNOT COUNTED\tOUTAGE\tSLOW\n"
	for _, a := range list {
		for _, in := range a.Worst {
			outage := dash + onlyIf(in.IsPlanned(), " (planned)")
			if in.Outage.Seconds > 0 {
				outage = in.Outage.String()
			}
			count := func(n uint64) string { return countText(n, in.Estimated && n > 0, in.AtLeast && n > 0) }
			uncounted := count(in.Uncounted)
			if in.Outage.Silent > 0 {
				uncounted = "unknown"
			}
			printf(w, heading+"%s\t%s\t%s\t", cmp.Or(in.ID, dash), a.Service, at(in.Since))
			printf(w, "%s\t%s\t%s\t%s\t%s\n", count(in.Failed), in.Title, uncounted, outage, count(in.Slow))
			heading = ""
		}
	}
}

// warnOfAvailability says what the counts lack. A zero end of the range is not compared.
func warnOfAvailability(w io.Writer, list api.AvailabilityList, since, until time.Time, at func(time.Time) string) {
	const storedStep = 10 * time.Second

	if len(list.Items) == 0 { // Otherwise each service has these gaps.
		for _, text := range gapLines(list.Lost, 0, at) {
			printf(w, "warning: %s\n", text)
		}
	}
	for i, a := range list.Items {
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
		notes = append(notes, "Only whole UTC days are kept of the start of this range, so its ends have moved to the nearest ones.")
	}
	if c.ManagerAbsent > 0 {
		notes = append(notes, "The manager was absent for "+secondsText(c.ManagerAbsent)+": it was stopped or suspended, and no later export has made up for that.")
	}
	if c.Unstored > 0 {
		notes = append(notes, "The manager's disk was full for "+secondsText(c.Unstored)+", and no later export has made up for that.")
	}
	if c.Lost > 0 {
		notes = append(notes, "A restore or damage has lost the counts of "+secondsText(c.Lost)+".")
	}
	if c.Spread > 0 && counts.Bad() > 0 {
		notes = append(notes, "The requests of "+secondsText(c.Spread)+" without the manager are counted but spread evenly, so the time in outage can lack an outage among them.")
	}
	if c.Planned > 0 {
		notes = append(notes, "It leaves out "+words.Count(c.Planned, "bad request")+" of planned harm.")
	}
	if c.Backend4xx > 0 {
		notes = append(notes, fmt.Sprintf("Of the failed requests, %s had a backend's 4xx that the gateway turned into 500. If those counted as good, %s would be.",
			countText(c.Backend4xx, c.Backend4xxEstimated, false), goodText(counts.Requests, counts.Bad()-min(c.Backend4xx, counts.Bad()))))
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
