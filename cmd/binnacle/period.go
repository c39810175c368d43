package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	_ "time/tzdata" // the image has no time zones

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// periodFlags select a month, and say whether its counts must be final.
type periodFlags struct {
	month, zone  string
	requireFinal bool
}

var errNotFinal = errors.New("the period is not final")

func (o *periodFlags) register(f *pflag.FlagSet) {
	o.registerCalendar(f)
	f.BoolVar(&o.requireFinal, "require-final", false, "exit with 1 unless the period is over, lacks no report and is covered exactly")
}

func (o *periodFlags) registerCalendar(f *pflag.FlagSet) {
	f.StringVar(&o.month, "month", "", "cover this calendar `MONTH`, such as 2026-11")
	f.StringVar(&o.zone, "time-zone", "", "the `ZONE` of the range, such as Europe/Berlin or UTC (default the local one)")
}

func (o *periodFlags) location() (*time.Location, error) {
	zone, err := time.LoadLocation(cmp.Or(o.zone, "Local"))
	if err != nil {
		return nil, usageError{fmt.Errorf("--time-zone %q: want a name such as Europe/Berlin or UTC", o.zone)}
	}
	return zone, nil
}

// applyTo returns a range with the zone, and with the ends of the month if there is one.
func (o *periodFlags) applyTo(within rangeFlags) (_ rangeFlags, err error) {
	if within.zone, err = o.location(); err != nil || o.month == "" {
		return within, err
	}
	if within.given() {
		return within, usageError{errors.New("--month takes no --since or --until")}
	}
	since, until, err := o.times()
	within.since, within.until = since.Format(time.RFC3339), until.Format(time.RFC3339)
	return within, err
}

// times returns the ends of the month in its zone.
func (o *periodFlags) times() (since, until time.Time, err error) {
	zone, err := o.location()
	if err != nil {
		return since, until, err
	}
	first, err := time.Parse("2006-01", o.month)
	if err != nil || first.Year() < 1971 {
		return since, until, usageError{fmt.Errorf("--month %q: want a year and a month, such as 2026-11", o.month)}
	}
	since = timerange.StartOfDay(first.Year(), first.Month(), 1, zone)
	until = timerange.StartOfDay(first.Year(), first.Month()+1, 1, zone)
	if since.After(time.Now()) {
		err = usageError{fmt.Errorf("--month %s has not begun", o.month)}
	}
	return since, until, err
}

// parseStep reads --step. Without one it returns 0.
func parseStep(text string) (time.Duration, error) {
	step, ok := timerange.Duration(cmp.Or(text, "0s"))
	if !ok {
		return 0, fmt.Errorf("--step %q: want a duration such as 5m, 1h or 1d", text)
	}
	return step, nil
}

const exportUsage = "write all rows to standard output in this `FORMAT`: csv or json"

// checkExport checks --export, which may be empty.
func checkExport(f *pflag.FlagSet, format string) error {
	switch {
	case format != "" && format != "csv" && format != "json":
		return fmt.Errorf("--export %q: want csv or json", format)
	case format != "" && f.Changed("watch"):
		return errors.New("--watch is only for lists")
	}
	return nil
}

var gapTexts = map[api.GapCause]string{
	api.GapLate:         "reports are late",
	api.GapUnclosed:     "a worker is gone, and its last reports have not arrived",
	api.GapMissing:      "this manager lacks some reports",
	api.GapUnreplicated: "this manager may lack reports that others have",
	api.GapRestored:     "the restored backup does not have this time",
	api.GapDamaged:      "the store was damaged",
	api.GapRefused:      "the manager has refused exports",
	api.GapUndated:      "requests of unknown times are not counted",
	api.GapClock:        "a clock was wrong, so the requests count at other times",
	api.GapEstimated:    "exports were lost, so the requests are spread evenly",
	api.GapUnstored:     "the manager's disk was full, so only the requests that arrived later are counted",
	api.GapStopped:      "a KrakenD that stops does not report the requests since its last export",
}

// gapLines returns a line for each gap, and one for those that are not listed.
func gapLines(gaps []api.UsageGap, more int, at func(time.Time) string) (all []string) {
	for _, g := range gaps {
		node := "any node"
		if g.Node != "" {
			node = "node " + cmp.Or(g.NodeName, string(g.Node))
		}
		if g.Stops > 0 {
			node = words.Count(g.Stops, "stop")
		}
		all = append(all, fmt.Sprintf("%s to %s, %s: %s", at(g.Since), at(g.Until), node, cmp.Or(gapTexts[g.Cause], string(g.Cause))))
	}
	if more > 0 {
		all = append(all, "and "+words.Count(more, "more gap")+", which a shorter range lists")
	}
	return all
}

// timesIn returns a function that writes times with their zone.
func timesIn(zone *time.Location) func(time.Time) string {
	return func(t time.Time) string { return t.In(zone).Format(time.DateTime + " MST") }
}

// coverage returns a warning if an end of p is not the one that was asked for. A zero end is not compared.
func coverage(p api.Period, since, until time.Time, tolerance time.Duration, at func(time.Time) string) []string {
	moved := func(asked, read time.Time) bool {
		return !asked.IsZero() && !read.IsZero() && asked.Before(time.Now()) && asked.Sub(read).Abs() >= tolerance
	}
	if !moved(since, p.Since) && !moved(until, p.Until) {
		return nil
	}
	return []string{fmt.Sprintf("the counts cover %s to %s, because the stored steps cannot give the exact range", at(p.Since), at(p.Until))}
}

// warnings says how p falls short of the range that was asked for. A zero end is not compared.
func (o *periodFlags) warnings(p api.Period, since, until time.Time) (all []string) {
	at := timesIn(cmp.Or(since, time.Now()).Location())
	tolerance := usage.Step
	if o.requireFinal {
		tolerance = time.Millisecond
	}
	all = coverage(p, since, until, tolerance, at)
	switch {
	case !p.IncompleteSince.IsZero():
		all = append(all, "the counts from "+at(p.IncompleteSince)+" on are incomplete, because reports of some nodes are late or lost")
		all = append(all, gapLines(p.Gaps, p.MoreGaps, at)...)
	case slices.ContainsFunc(p.Gaps, func(g api.UsageGap) bool { return g.Cause == api.GapEstimated }):
		all = append(all, "the counts are not exact, because the period shares estimated time with another")
		all = append(all, gapLines(p.Gaps, p.MoreGaps, at)...)
	case p.Final || o.month == "" && !o.requireFinal:
	case time.Since(cmp.Or(p.Until, until, time.Now())) < time.Minute:
		all = append(all, "the counts may still grow; a period is final 30 seconds after its end at the earliest")
	default:
		all = append(all, "the period begins before the counts that are kept")
	}
	return all
}

// conclude prints each warning once. With --require-final, any of them is an error.
func (o *periodFlags) conclude(stderr io.Writer, warnings []string) error {
	for i, text := range warnings {
		if !slices.Contains(warnings[:i], text) {
			printf(stderr, "warning: %s\n", text)
		}
	}
	if o.requireFinal && len(warnings) > 0 {
		return errNotFinal
	}
	return nil
}
