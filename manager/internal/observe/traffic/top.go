package traffic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// maxTop is the most keys that a query may keep. A chart with more lines cannot be read.
const maxTop = 20

// restKey is the key of the sum of all rows that are not among the top. No other row has a process.
var restKey = tally.Key{Process: "rest"}

const rankRequests, rankFailures, rankLatency = "requests", "failures", "latency"

// ranks has what rows can be ranked by.
var ranks = map[string]func(*api.TrafficRow) float64{
	rankRequests: func(r *api.TrafficRow) float64 { return float64(r.Requests) },
	rankFailures: func(r *api.TrafficRow) float64 { return float64(r.Failures) },
	rankLatency: func(r *api.TrafficRow) float64 {
		if r.Latency == nil {
			return 0
		}
		return r.Latency.P95
	},
}

func checkTop(q api.TrafficQuery, by tally.By) error {
	switch {
	case q.Rank != "" && ranks[q.Rank] == nil:
		return fmt.Errorf("%w: rank=%.80q: want requests, failures or latency", ErrQuery, q.Rank)
	case q.Rank != "" && q.Top == 0:
		return fmt.Errorf("%w: rank needs top", ErrQuery)
	case q.Top != 0 && (by == 0 || q.Idle):
		return fmt.Errorf("%w: top needs keys in by, such as by=node, and cannot list idle ones", ErrQuery)
	}
	return nil
}

// largest returns the rows that q keeps.
func largest(q api.TrafficQuery, rows []*api.TrafficRow) (top []*api.TrafficRow) {
	size := ranks[cmp.Or(q.Rank, rankRequests)]
	compare := func(a, b *api.TrafficRow) int {
		if order := cmp.Compare(size(b), size(a)); order != 0 {
			return order
		}
		return compareRows(*a, *b)
	}
	for _, row := range rows {
		if i, _ := slices.BinarySearchFunc(top, row, compare); i < q.Top {
			top = slices.Insert(top[:min(len(top), q.Top-1)], i, row)
		}
	}
	return top
}

func keyOfRow(r *api.TrafficRow) tally.Key {
	return tally.Key{
		Group: r.Group, Node: r.Node, Revision: r.Revision, Method: r.Method, Route: r.Route,
		Backend: r.Backend, Status: r.Status, Reason: reason.Reason(r.Reason),
	}
}

// readTop ranks the keys of the whole range, and then reads the steps of the largest and of the rest.
// It also returns the number of keys in the rest.
func readTop(q api.TrafficQuery, asked tally.Query, edges []time.Time, read func(tally.Query, []time.Time) ([]tally.Tally, error)) ([]tally.Tally, int, error) {
	ranked := asked
	if q.Step != 0 {
		ranked.Brief = true
		ranked.AllStatuses = false
		ranked.Latency = q.Rank == rankLatency
	}
	steps, err := read(ranked, []time.Time{edges[0], edges[len(edges)-1]})
	if err != nil {
		return nil, 0, err
	}
	var rows []*api.TrafficRow
	for k, counted := range steps[0].Rows {
		rows = append(rows, new(rowOf(k, counted, asked.Calls, step)))
	}
	for _, row := range largest(q, rows) {
		asked.Keep = append(asked.Keep, keyOfRow(row))
	}
	if q.Step != 0 {
		if steps, err = read(asked, edges); err != nil {
			return nil, 0, err
		}
	}
	for _, t := range steps {
		sumRest(t, asked.Keep)
	}
	return steps, len(rows) - len(asked.Keep), nil
}

// sumRest replaces all rows of t but some by their sum.
func sumRest(t tally.Tally, keep []tally.Key) {
	rest := tally.Tally{Rows: map[tally.Key]*tally.Row{}}
	for k, row := range t.Rows {
		if !slices.Contains(keep, k) {
			rest.Rows[k] = row
			rest.NoLatency = rest.NoLatency || t.NoLatency && row.Latency == nil
			delete(t.Rows, k)
		}
	}
	if len(rest.Rows) > 0 {
		t.Rows[restKey] = tally.Total([]tally.Tally{rest})
	}
}

// keepTopUsage replaces the rows of t, which are of the whole range, by those of the largest keys and of
// the rest. It reads them with the steps of q.
func (t *table) keepTopUsage(ctx context.Context, consumers tally.Consumers, q api.TrafficQuery, asked tally.Query, uq tally.UsageQuery) error {
	type key struct {
		tally.Key
		consumer string
	}
	var rows []*api.TrafficRow
	for i := range t.rows {
		rows = append(rows, &t.rows[i].TrafficRow)
	}
	top := map[key]bool{}
	for _, r := range largest(q, rows) {
		top[key{keyOfRow(r), r.Consumer}] = true
		uq.Keep = append(uq.Keep, tally.UsageKey{Consumer: r.Consumer, Group: r.Group, Method: r.Method, Route: r.Route, Node: r.Node, Revision: r.Revision})
	}
	uq.Every = q.Step
	u, err := consumers.Usage(ctx, uq)
	if err != nil {
		return err
	}
	t.rows = nil
	t.RestKeys = len(rows) - len(top)
	t.Until, t.Step = u.Until, u.Every.Seconds()
	length := cmp.Or(u.Every, u.Until.Sub(u.Since))

	rest := map[time.Time]usage.Counts{}
	untimed := map[time.Time]bool{}
	for _, used := range u.Rows {
		isTop := func(k tally.Key) bool { return !used.Rest && top[key{k, used.Consumer}] }
		for _, row := range t.usageRows(used, asked, length) {
			if isTop(keyOfRow(&row.TrafficRow)) {
				t.rows = append(t.rows, row)
			}
		}
		// By status or reason, only a part of a stored row may be in the rest. That part has no latency.
		left := used.Counts
		left.Results = slices.DeleteFunc(slices.Clone(left.Results), func(r usage.Result) bool { return isTop(keyOfResult(used, r, asked.By)) })
		if len(left.Results) > 0 {
			sum := rest[used.Time]
			sum.Add(left)
			rest[used.Time] = sum
			untimed[used.Time] = untimed[used.Time] || len(left.Results) < len(used.Results)
		}
	}
	asked.By = 0
	for at, sum := range rest {
		for _, row := range t.usageRows(tally.UsageRow{UsageKey: tally.UsageKey{Time: at}, Counts: sum}, asked, length) {
			row.Rest = true
			if untimed[at] {
				row.Latency = nil
			}
			t.rows = append(t.rows, row)
		}
	}
	return nil
}
