package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file answers how often a backend was down.

func defaultIncidentRange(backend string) time.Duration {
	const day = 24 * time.Hour

	if backend != "" {
		return 30 * day
	}
	return day
}

// outages sums up the incidents of one backend in a range.
type outages struct {
	// down counts the incidents in which its calls failed, and returns how often their cause came back.
	down, returns, slow int
	// lasted is the time in which at least one of those lasted.
	lasted time.Duration
}

// showOutages prints those of some incidents that name a backend. A name without a port stands for all ports.
func (conn *connection) showOutages(ctx context.Context, cmd *cobra.Command, c *api.Client, typed string, of api.Filters, list []api.Incident, since, until time.Time) error {
	calls, err := c.Traffic(ctx, api.TrafficQuery{By: api.ByBackend, Since: since, Until: until, Brief: true, Filters: of})
	if err != nil {
		return err
	}
	isMeant := func(id binnacle.BackendID) bool {
		host, _ := id.Split()
		return string(id) == typed || host == typed
	}
	var known []string
	var ofBackend []api.TrafficRow
	for _, row := range calls.Rows {
		known = append(known, string(row.Backend))
		if isMeant(row.Backend) || row.Service == typed {
			ofBackend = append(ofBackend, row)
		}
	}
	isBackend := func(id binnacle.BackendID) bool {
		return isMeant(id) || slices.ContainsFunc(ofBackend, func(row api.TrafficRow) bool { return row.Backend == id })
	}
	list = slices.DeleteFunc(list, func(in api.Incident) bool { return !slices.ContainsFunc(in.AllBackends(), isBackend) })
	if len(list) == 0 && len(ofBackend) == 0 { // No incidents would look like good news.
		const mostNames = 10
		return usageError{fmt.Errorf("no gateway has called the backend %q in this range; the busiest are: %s", typed, cmp.Or(words.And(known[:min(len(known), mostNames)]), "none"))}
	}
	end := cmp.Or(until, time.Now())
	return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
		if calls.DataSince.After(since) {
			since = calls.DataSince
		}
		printf(w, "From %s to %s, the backend %s %s\n", clock(since), clock(end), typed, outagesOf(episodesAt(list, isBackend), since, end))
		printFailedCalls(w, ofBackend)
		if len(list) > 0 {
			fmt.Fprintln(w)
			printIncidents(w, list, since, until)
		}
	})
}

// outagesOf counts one outage for incidents that overlap, as those of two services do when they share a backend.
func outagesOf(list []api.Incident, since, until time.Time) (o outages) {
	var reached time.Time
	for _, in := range slices.SortedFunc(slices.Values(list), func(a, b api.Incident) int { return a.Since.Compare(b.Since) }) {
		isRejection := in.Reason != "" && reason.Reason(in.Reason).Describe().Kind == reason.Rejected
		if in.Kind == api.IncidentSlow {
			o.slow++
		}
		if in.Kind != api.IncidentFailing || isRejection {
			continue
		}
		if in.Since.After(reached) {
			o.down++
			o.returns += in.Returns
		}
		start := slices.MaxFunc([]time.Time{in.Since, since, reached}, time.Time.Compare)
		end := timerange.Earlier(cmp.Or(in.Until, until), until)
		if end.After(start) {
			o.lasted += end.Sub(start)
			reached = end
		}
	}
	return o
}

func (o outages) String() string {
	text := "had no outage"
	if o.down > 0 {
		text = fmt.Sprintf("was down or failing %s, for about %v in all", words.Agree(o.down, "once", words.Count(o.down, "time")), o.lasted.Round(time.Second))
	}
	if o.returns > 0 {
		text += ", with " + words.Count(o.returns, "pause") + " of under ten minutes"
	}
	if o.slow > 0 {
		text += ", and was slow in " + words.Count(o.slow, "incident")
	}
	return text + "."
}

// printFailedCalls also shows the failures that were too few for an incident.
func printFailedCalls(w io.Writer, rows []api.TrafficRow) {
	var calls, failed uint64
	for _, row := range rows {
		calls += row.Requests
		failed += row.Errors
	}
	if calls > 0 {
		printf(w, "Of its %s, %d got a 5xx status or no response.\n", words.Count(calls, "call"), failed)
	}
}

// episodesAt returns the episodes of some incidents in the form of incidents, apart from those of other backends.
func episodesAt(list []api.Incident, isBackend func(binnacle.BackendID) bool) (own []api.Incident) {
	for _, in := range list {
		if len(in.Episodes) <= 1 {
			own = append(own, in)
			continue
		}
		for _, e := range in.Episodes {
			if slices.ContainsFunc(e.Backends, isBackend) {
				own = append(own, api.Incident{Kind: e.Kind, Reason: e.Reason, Since: e.Since, Until: e.Until, Returns: in.Returns})
				in.Returns = 0
			}
		}
	}
	return own
}
