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
	"github.com/binnacle-project/binnacle/internal/counts/filter"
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

const byGroupAndBackend = "group,backend"

// isOfOtherProgram reports whether the groups of an incident call the hosts of a name, which are something else there.
func isOfOtherProgram(in api.Incident, all, named []api.TrafficRow) bool {
	isOfIncident := func(row api.TrafficRow) bool { return slices.Contains(in.Groups, row.Group) }
	callsHost := func(row api.TrafficRow) bool {
		return isOfIncident(row) && slices.ContainsFunc(named, func(own api.TrafficRow) bool { return own.Backend == row.Backend })
	}
	return slices.ContainsFunc(all, callsHost) && !slices.ContainsFunc(named, isOfIncident)
}

// showOutages prints those of some incidents that name a backend. A name without a port stands for all ports.
func (conn *connection) showOutages(ctx context.Context, cmd *cobra.Command, c *api.Client, typed string, of api.Filters, list []api.Incident, since, until time.Time) error {
	calls, err := c.Traffic(ctx, api.TrafficQuery{By: byGroupAndBackend, Since: since, Until: until, Brief: true, Filters: of})
	if err != nil {
		return err
	}
	b := askedBackend{typed: typed}
	var known []string
	for _, row := range calls.Rows {
		if !slices.Contains(known, string(row.Backend)) {
			known = append(known, string(row.Backend))
		}
		if b.isMeant(row.Backend) || row.Service == typed {
			b.rows = append(b.rows, row)
		}
	}
	if !slices.ContainsFunc(b.rows, func(row api.TrafficRow) bool { return b.isMeant(row.Backend) }) {
		resolved, err := c.Traffic(ctx, api.TrafficQuery{By: byGroupAndBackend, Backend: binnacle.BackendID(typed), Since: since, Until: until, Brief: true, Filters: of})
		if err != nil {
			return err
		}
		b.take(resolved)
		list = slices.DeleteFunc(list, func(in api.Incident) bool { return isOfOtherProgram(in, calls.Rows, resolved.Rows) })
	}
	var undecided int
	list = slices.DeleteFunc(list, func(in api.Incident) bool {
		isOwn := len(b.episodesIn([]api.Incident{in})) > 0
		if !isOwn && b.mayBeIn(in) {
			undecided++
		}
		return !isOwn
	})
	if undecided > 0 {
		const text = "warning: this leaves out %s of its host, in which spans blame no single port; `binnacle incidents --backend %s` lists all\n"
		printf(cmd.ErrOrStderr(), text, words.Count(undecided, "incident"), b.shared[0])
	}
	if len(list) == 0 && len(b.rows) == 0 && len(b.shared) == 0 { // No incidents would look like good news.
		const mostNames = 10
		return usageError{fmt.Errorf("no gateway has called the backend %q in this range; the busiest are: %s", typed, cmp.Or(words.And(known[:min(len(known), mostNames)]), "none"))}
	}
	end := cmp.Or(until, time.Now())
	return conn.print(cmd.OutOrStdout(), list, func(w io.Writer) {
		if calls.DataSince.After(since) {
			since = calls.DataSince
		}
		printf(w, "From %s to %s, the backend %s %s\n", clock(since), clock(end), typed, outagesOf(b.episodesIn(list), since, end))
		if len(b.shared) == 0 {
			printFailedCalls(w, b.rows)
		} else {
			printf(w, "A stock KrakenD counts its calls together with those to other ports of %s.\n", b.shared[0])
		}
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
			o.lasted += max(end.Sub(start)-time.Duration(in.Card.Paused*float64(time.Second)), 0)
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

// An askedBackend is a name, a host or a port, with what the manager knows of it.
type askedBackend struct {
	typed string
	// rows has the calls of the hosts that are wholly its own, and addresses has its ports.
	rows      []api.TrafficRow
	addresses []string
	// shared has the hosts whose counts have other ports too.
	shared []binnacle.BackendID
}

// take reads the traffic of a filter with the typed value.
func (b *askedBackend) take(list api.TrafficList) {
	var isMerged bool
	for _, n := range list.Notices {
		if n.Parameter == filter.Backend {
			b.addresses = append(b.addresses, n.Matches...)
			isMerged = isMerged || n.Kind == api.NoticeMergedPorts
		}
	}
	b.rows = nil
	for _, row := range list.Rows {
		if isMerged && !slices.Contains(b.addresses, string(row.Backend)) {
			b.shared = append(b.shared, row.Backend)
		} else {
			b.rows = append(b.rows, row)
		}
	}
}

func (b *askedBackend) isMeant(id binnacle.BackendID) bool {
	host, _ := id.Split()
	return string(id) == b.typed || host == b.typed
}

func (b *askedBackend) has(id binnacle.BackendID) bool {
	isCounted := slices.ContainsFunc(b.rows, func(row api.TrafficRow) bool { return row.Backend == id })
	return isCounted || b.isMeant(id) || slices.Contains(b.addresses, string(id))
}

func (b *askedBackend) isBlamed(backends []binnacle.BackendID, address binnacle.BackendID) bool {
	return slices.ContainsFunc(backends, b.has) || b.has(address)
}

// mayBeIn reports whether an incident blames a shared host without naming a port.
func (b *askedBackend) mayBeIn(in api.Incident) bool {
	isShared := func(id binnacle.BackendID) bool { return slices.Contains(b.shared, id) }
	return slices.ContainsFunc(in.Episodes, func(e api.IncidentEpisode) bool {
		return e.BackendAddress == "" && slices.ContainsFunc(e.Backends, isShared)
	})
}

// episodesIn returns the episodes of some incidents in the form of incidents, apart from those of other backends.
func (b *askedBackend) episodesIn(list []api.Incident) (own []api.Incident) {
	for _, in := range list {
		if len(in.Episodes) <= 1 {
			if b.isBlamed(in.AllBackends(), in.BackendAddress) {
				own = append(own, in)
			}
			continue
		}
		for _, e := range in.Episodes {
			if b.isBlamed(e.Backends, e.BackendAddress) {
				one := api.Incident{Kind: e.Kind, Reason: e.Reason, Since: e.Since, Until: e.Until, Returns: e.Returns}
				one.Card.Paused = e.Paused
				own = append(own, one)
			}
		}
	}
	return own
}
