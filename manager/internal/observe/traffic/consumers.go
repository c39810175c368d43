package traffic

import (
	"cmp"
	"context"
	"fmt"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

var (
	onlyConsumers      = api.Unsplit{What: "consumer", Text: "Only requests with a verified consumer are counted."}
	noLatencyByStatus  = api.Unsplit{What: "latency", Text: "The latency of a consumer is not kept by status or reason."}
	noConsumerBackends = api.Unsplit{What: "backend", Text: "Consumers are not counted by backend, so these rows are requests to all backends."}
)

// readConsumers answers from the rows of consumers.
func (r Reader) readConsumers(ctx context.Context, q api.TrafficQuery, asked tally.Query) (api.TrafficList, error) {
	consumers, ok := r.Metrics.(tally.Consumers)
	if !ok {
		return api.TrafficList{}, fmt.Errorf("%w: this manager does not count consumers", ErrQuery)
	}
	if q.Backend != "" {
		return api.TrafficList{}, fmt.Errorf("%w: consumers are not counted by backend; select the endpoints that call it instead", ErrQuery)
	}
	asked.Calls = false
	u, err := consumers.Usage(ctx, tally.UsageQuery{
		Scope: asked.Scope, Groups: r.ConsumerGroups, Consumer: q.Consumer, By: asked.By &^ (tally.ByBackend | tally.ByStatus | tally.ByReason),
		Every: q.Step, Since: q.Since, Until: q.Until,
	})
	list := api.TrafficList{Since: u.Since, Until: u.Until, Step: u.Every.Seconds(), IncompleteSince: u.IncompleteSince, Rows: []api.TrafficRow{}}
	if q.Consumer == "" {
		note(&list, onlyConsumers)
	}
	if asked.By&tally.ByBackend != 0 {
		note(&list, noConsumerBackends)
	}
	for _, used := range u.Rows {
		for k, counted := range splitUsage(used, asked) {
			row := rowOf(k, counted, false, cmp.Or(u.Every, u.Until.Sub(u.Since)))
			if row.Consumer, row.Time = used.Consumer, used.Time.UTC(); row.Requests < used.Requests() {
				note(&list, noLatencyByStatus)
			} else if p50 := used.Quantile(0.5); p50 > 0 {
				row.Latency = &api.Latency{P50: p50, P95: used.Quantile(0.95), P99: used.Quantile(0.99)}
			}
			list.Rows = append(list.Rows, row)
		}
	}
	return list, err
}

// splitUsage selects and groups a row's requests by status and reason.
func splitUsage(used tally.UsageRow, asked tally.Query) map[tally.Key]*tally.Row {
	rows := map[tally.Key]*tally.Row{}
	for _, result := range used.Results {
		if asked.Status != 0 && result.Status != asked.Status || asked.Reason != "" && result.Reason != asked.Reason {
			continue
		}
		k := tally.Key{Group: used.Group, Node: used.Node, Revision: used.Revision, Method: used.Method, Route: used.Route}
		if asked.By&tally.ByStatus != 0 {
			k.Status = result.Status
		}
		if asked.By&tally.ByReason != 0 {
			k.Reason = result.Reason
		}
		if rows[k] == nil {
			rows[k] = &tally.Row{Statuses: map[int]float64{}}
		}
		row, n := rows[k], float64(result.N)
		row.Outcomes[binnacle.OutcomeOf(result.Status, "")] += n
		if row.Statuses[result.Status] += n; result.Reason != "" {
			row.Failures = append(row.Failures, tally.Count{Key: tally.Key{Node: used.Node, Status: result.Status, Reason: result.Reason}, N: n})
		}
	}
	return rows
}
