package traffic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file serves those who judge the traffic of one group step by step.

// A TimedRow is a row that can tell how many of its requests took longer than some seconds.
type TimedRow struct {
	api.TrafficRow
	// Slower is nil for a row without latency.
	Slower func(seconds float64) float64
}

// ReadTimed is Read for a query with steps. The list has no rows, and the rows are in no order.
func (a API) ReadTimed(ctx context.Context, q api.TrafficQuery) (api.TrafficList, []TimedRow, error) {
	t, err := a.callersReader().read(ctx, q)
	rows := make([]TimedRow, len(t.rows))
	for i, row := range t.rows {
		rows[i].TrafficRow = row.TrafficRow
		if row.Latency != nil {
			rows[i].Slower = row.slower
		}
	}
	return t.TrafficList, rows, err
}

// History returns the store of traffic.
func (a API) History() (tally.History, error) {
	store, isHistory := tally.Reader{Metrics: a.Reader.Metrics}.Store().(tally.History)
	if !isHistory {
		return nil, errors.New("this manager has no store of traffic")
	}
	return store, nil
}

// Unseen returns all gaps of a group in a range, none joined. The times for which no gateway of it has exported
// are among them, as missing.
func (a API) Unseen(ctx context.Context, g binnacle.Group, since, until time.Time) ([]api.UsageGap, error) {
	store, err := a.History()
	if err != nil {
		return nil, err
	}
	since = since.Truncate(store.Resolution(since))
	list := api.TrafficList{Since: since, Until: until, Step: step.Seconds()}
	late := store.IncompleteSinceFunc(func(own binnacle.Group) bool { return own == g })
	if late.Before(until) {
		list.IncompleteSince = late
	}
	var asked tally.Query
	asked.Group = filter.OfGroup(g)
	reader := a.Reader
	reader.forCaller = true
	gaps := reader.addGaps(&list, tally.Reader{Metrics: reader.Metrics}, &asked)

	coverage, err := store.Coverage(ctx, []binnacle.Group{g}, since, until)
	if err != nil {
		return nil, err
	}
	explained := spansOf(coverage[g].Spans)
	for _, gap := range gaps {
		explained = append(explained, timerange.Span{Since: gap.Since, Until: gap.Until})
	}
	absences := timerange.Union(spansOf(store.Absences(since, until))...)
	for _, hole := range timerange.Union(timerange.Span{Since: since, Until: until}).Without(explained...) {
		gap := api.UsageGap{Since: hole.Since, Until: hole.Until, Cause: api.GapMissing, Group: g}
		// The store spreads the first export after a short absence of the manager, and notes no gap.
		isShort := hole.Until.Before(until) && hole.Until.Sub(hole.Since) <= tally.LongAbsence
		if isShort && absences.Within(hole).Length() > 0 {
			gap.Cause = api.GapEstimated
		}
		gaps = append(gaps, gap)
	}
	return slices.DeleteFunc(gaps, func(gap api.UsageGap) bool { return gap.Cause == api.GapUnstored }), nil
}

func spansOf(pairs [][2]time.Time) (spans []timerange.Span) {
	for _, p := range pairs {
		spans = append(spans, timerange.Span{Since: p[0], Until: p[1]})
	}
	return spans
}

// HasStock reports whether a stock KrakenD has counted for a group in the last day.
func (a API) HasStock(g binnacle.Group) bool {
	fleet := a.callersReader().countedBy(tally.Reader{Metrics: a.Reader.Metrics}, time.Now().Add(-24*time.Hour), time.Now())
	some, _ := fleet.Stock(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
	return some
}
