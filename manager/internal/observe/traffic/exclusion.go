package traffic

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The store of consumers lacks anonymous requests. So the traffic without some consumers is all traffic,
// minus what that store has of them.

var noLatencyWithoutConsumers = api.Unsplit{What: "latency", Text: "The latency of a consumer cannot be taken out of that of all requests. Group by consumer to compare latencies."}

// onlyExcludesConsumers reports whether a query counts all requests but those of some consumers.
func onlyExcludesConsumers(q *tally.Query) bool {
	needsBackends := q.Calls || q.Backend.Narrows() || q.By&tally.ByBackend != 0
	return len(q.Consumer.Not) > 0 && q.Consumer.Only == nil && q.By&tally.ByConsumer == 0 && !needsBackends
}

// readWithoutConsumers answers such a query, in the steps that both stores have.
func (r Reader) readWithoutConsumers(ctx context.Context, q api.TrafficQuery, asked tally.Query) (table, error) {
	const (
		day = 24 * time.Hour
		// maxRoundings is the number of step lengths in the two stores.
		maxRoundings = 5
	)
	consumers, ok := r.Metrics.(tally.Consumers)
	if !ok {
		return table{}, errNoConsumers
	}
	if asked.Group.Only == nil {
		asked.Group.Only = r.ConsumerGroups
	}
	uq := tally.UsageQuery{Scope: asked.Scope, Groups: r.ConsumerGroups, By: asked.By &^ (tally.ByStatus | tally.ByReason)}
	uq.Consumer = filter.Set[string]{Only: asked.Consumer.Not}
	asked.Consumer = filter.Set[string]{}
	if q.Step > day { // The stores begin longer steps on different days, so those of consumers are added up from days.
		q.Step = (q.Step + day - 1).Truncate(day)
	}

	for range maxRoundings {
		var planned api.TrafficList
		if _, err := r.plan(&planned, q, tally.Reader{Metrics: r.Metrics}, asked.Selects); err != nil {
			return table{}, err
		}
		every := time.Duration(planned.Step * float64(time.Second))
		uq.Since, uq.Until = planned.Since, planned.Until
		uq.Every = min(every, day)
		excluded, err := readUsage(ctx, consumers, &uq)
		if err != nil {
			return table{}, err
		}
		q.Since, q.Until = excluded.Since, excluded.Until
		q.Last = 0
		q.Step = max(every, excluded.Every)
		if q.Since.Equal(planned.Since) && q.Until.Equal(planned.Until) && q.Step == every {
			return r.readRequests(ctx, q, asked, excluded)
		}
	}
	return table{}, fmt.Errorf("%w: consumers and traffic have no common steps in this range; use whole days in UTC", ErrQuery)
}

// subtractUsage removes the requests of some consumers from the steps between the edges.
func subtractUsage(steps []tally.Tally, edges []time.Time, excluded []tally.UsageRow, asked tally.Query) {
	if asked.Keep != nil {
		for _, t := range steps {
			sumRest(t, asked.Keep)
		}
	}
	for _, used := range excluded {
		i, isEdge := slices.BinarySearchFunc(edges[1:len(steps)], used.Time, time.Time.Compare)
		if isEdge {
			i++
		}
		for _, result := range used.Results {
			k := keyOfResult(used, result, asked.By)
			if asked.Keep != nil && !slices.Contains(asked.Keep, k) {
				k = restKey
			}
			row := steps[i].Rows[k]
			if row == nil || !asked.Status.Has(result.Status) || !asked.Reason.Has(result.Reason) {
				continue
			}
			row.Subtract(result)
			if row.Requests() == 0 {
				delete(steps[i].Rows, k)
			}
		}
	}
}
