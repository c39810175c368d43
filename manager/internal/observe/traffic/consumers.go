package traffic

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

var (
	onlyConsumers      = api.Unsplit{What: "consumer", Text: "Only requests with a verified consumer are counted."}
	onlyOwnGroups      = api.Unsplit{What: "consumer", Text: "Only the groups that you operate are counted, because you may not see the consumers of others."}
	noLatencyByStatus  = api.Unsplit{What: "latency", Text: "The latency of a consumer is not kept by status or reason."}
	noConsumerBackends = api.Unsplit{What: "backend", Text: "Consumers are not counted by backend, so these rows are requests to all backends."}
)

var errNoConsumers = fmt.Errorf("%w: this manager does not count consumers", ErrQuery)

// readConsumers answers from the rows of consumers.
func (r Reader) readConsumers(ctx context.Context, q api.TrafficQuery, asked tally.Query) (table, error) {
	consumers, ok := r.Metrics.(tally.Consumers)
	if !ok {
		return table{}, errNoConsumers
	}
	if asked.Backend.Narrows() || q.Calls {
		return table{}, fmt.Errorf("%w: consumers are not counted by backend; select the endpoints that call it instead", ErrQuery)
	}
	asked.Calls = false
	uq := tally.UsageQuery{
		Scope: asked.Scope, Groups: r.ConsumerGroups, By: asked.By &^ (tally.ByBackend | tally.ByStatus | tally.ByReason),
		Every: q.Step, Since: q.Since, Until: q.Until,
	}
	if q.Top != 0 {
		uq.Every = 0 // The whole range decides the ranks.
	}
	u, err := readUsage(ctx, consumers, &uq)
	list := table{TrafficList: api.TrafficList{Since: u.Since, Until: u.Until, Step: u.Every.Seconds(), IncompleteSince: u.IncompleteSince}}
	if asked.Consumer.Only == nil {
		note(&list, onlyConsumers)
	}
	if asked.By&tally.ByBackend != 0 {
		note(&list, noConsumerBackends)
	}
	var total tally.UsageRow
	for _, used := range u.Rows {
		list.rows = append(list.rows, list.usageRows(used, asked, cmp.Or(u.Every, u.Until.Sub(u.Since)))...)
		total.Add(used.Counts)
	}
	if q.Step != 0 && asked.By == 0 {
		list.Total = new(rowOf(tally.Key{}, new(tally.Row), false, step))
		for _, row := range list.usageRows(total, asked, u.Until.Sub(u.Since)) {
			list.Total = &row.TrafficRow
		}
	}
	if err == nil && q.Top != 0 {
		err = list.keepTopUsage(ctx, consumers, q, asked, uq)
	}
	if err == nil && q.Idle {
		err = list.addQuiet(ctx, consumers, uq)
	}
	return list, err
}

// readUsage reads q. Both ends move back, so a range within one stored step would be empty. It is extended to that step.
func readUsage(ctx context.Context, consumers tally.Consumers, q *tally.UsageQuery) (tally.Usage, error) {
	u, err := consumers.Usage(ctx, *q)
	for _, length := range []time.Duration{5 * time.Minute, time.Hour, 24 * time.Hour} {
		if err == nil && !u.Since.Before(u.Until) {
			q.Until = u.Since.Add(length)
			u, err = consumers.Usage(ctx, *q)
		}
	}
	return u, err
}

// usageRows returns the rows of one key in a time of some length.
func (t *table) usageRows(used tally.UsageRow, asked tally.Query, length time.Duration) (rows []timedRow) {
	for k, counted := range splitUsage(used, asked) {
		row := rowOf(k, counted, false, length)
		row.Consumer, row.Time, row.New = used.Consumer, used.Time.UTC(), used.Consumer != "" && !used.FirstSeen.Before(t.Since)
		if row.Requests < used.Requests() {
			note(t, noLatencyByStatus)
		} else {
			row.LastRequest = used.Last.UTC()
			if used.Quantile(0.5) > 0 {
				row.Latency = &api.Latency{P50: used.Quantile(0.5), P95: used.Quantile(0.95), P99: used.Quantile(0.99)}
			}
		}
		rows = append(rows, timedRow{row, func(seconds float64) float64 { return float64(used.Above(seconds)) }})
	}
	return rows
}

// addQuiet adds the consumers that have no row, but called in the week before the range.
func (t *table) addQuiet(ctx context.Context, consumers tally.Consumers, q tally.UsageQuery) error {
	listed := map[string]bool{"": true}
	for _, row := range t.rows {
		listed[row.Consumer] = true
	}
	q.Since, q.Until = t.Since.AddDate(0, 0, -7), t.Since
	before, err := consumers.Usage(ctx, q)
	for _, used := range before.Rows {
		if !listed[used.Consumer] {
			t.rows = append(t.rows, idleRow(tally.Key{}, used.Consumer, used.Last))
		}
	}
	return err
}

// splitUsage selects and groups a row's requests by status and reason.
func splitUsage(used tally.UsageRow, asked tally.Query) map[tally.Key]*tally.Row {
	rows := map[tally.Key]*tally.Row{}
	for _, result := range used.Results {
		if !asked.Status.Has(result.Status) || !asked.Reason.Has(result.Reason) {
			continue
		}
		k := keyOfResult(used, result, asked.By)
		if rows[k] == nil {
			rows[k] = &tally.Row{Statuses: map[int]float64{}}
		}
		row, n := rows[k], float64(result.N)
		row.Outcomes[binnacle.OutcomeOf(result.Status, "")] += n
		row.Statuses[result.Status] += n
		if result.Reason != "" {
			row.Failures = append(row.Failures, tally.Count{Key: tally.Key{Node: used.Node, Status: result.Status, Reason: result.Reason}, N: n})
		}
	}
	return rows
}

// keyOfResult returns the key of the row that a part of a stored row belongs to.
func keyOfResult(used tally.UsageRow, result usage.Result, by tally.By) tally.Key {
	k := tally.Key{Group: used.Group, Node: used.Node, Revision: used.Revision, Method: used.Method, Route: used.Route}
	if by&tally.ByStatus != 0 {
		k.Status = result.Status
	}
	if by&tally.ByReason != 0 {
		k.Reason = result.Reason
	}
	return k
}
