package consumers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

const (
	// DefaultLimit and MaxLimit are for api.ConsumerQuery.Limit.
	DefaultLimit, MaxLimit = 100, 30_000
	// quietAfter is how long before a range a quiet consumer has called.
	quietAfter = 7 * day
)

var dimensions = map[string]tally.By{
	"consumer": tally.ByConsumer, "group": tally.ByGroup, "endpoint": tally.ByGroup | tally.ByEndpoint, "node": tally.ByNode,
	"revision": tally.ByGroup | tally.ByRevision, "total": 0,
}

// queryOf returns the query of the count in some groups, which take the place of q.Group.
func queryOf(q api.ConsumerQuery, groups filter.Groups) (tally.UsageQuery, error) {
	u := tally.UsageQuery{
		Scope: tally.OfEndpoint(groups, q.Method, q.Route),
		Every: q.Step, Since: q.Since, Until: q.Until,
	}
	u.Node, u.Consumer = filter.Is(q.Node), filter.Is(q.Consumer)
	for name := range strings.SplitSeq(cmp.Or(q.By, "consumer"), ",") {
		by, ok := dimensions[name]
		u.By |= by
		if !ok {
			return u, fmt.Errorf("%w: by=%q: want total, or a list of consumer, group, endpoint, node and revision", tally.ErrUsageQuery, q.By)
		}
	}
	return u, nil
}

// listing collects the first rows of a list.
type listing struct {
	api.ConsumerQuery
	since   time.Time
	rows    []tally.UsageRow
	matches int
}

// List answers GET /v1/consumers for some groups, which take the place of q.Group.
// The endpoints are selected in addition to q.Route.
func (s *Store) List(ctx context.Context, q api.ConsumerQuery, groups filter.Groups, endpoints ...filter.Endpoint) (api.ConsumerList, error) {
	uq, p, err := s.planList(q, groups, endpoints)
	if err != nil {
		return api.ConsumerList{}, err
	}
	q.Limit, q.Search = cmp.Or(q.Limit, DefaultLimit), strings.ToLower(q.Search)
	l := &listing{ConsumerQuery: q, since: p.Since}
	var total usage.Counts
	all, failing, fresh, active := map[string]bool{}, map[string]bool{}, map[string]bool{}, map[tally.UsageKey]bool{}
	err = s.scan(ctx, uq, p, func(row tally.UsageRow) error {
		total.Add(row.Counts)
		if name := row.Consumer; name != "" {
			all[name] = true
			if row.Failures() > 0 {
				failing[name] = true
			}
			if l.isNew(row) {
				fresh[name] = true
			}
		}
		if q.Show != api.ShowQuiet {
			l.add(row)
		} else {
			active[row.UsageKey] = true
			if len(active) > maxRows {
				return fmt.Errorf("%w: it has more than %d rows; select fewer consumers or endpoints", tally.ErrUsageQuery, maxRows)
			}
		}
		return nil
	})
	if q.Show == api.ShowQuiet && err == nil {
		uq.Since, uq.Until = p.Since.Add(-quietAfter), p.Since
		_, err = s.Scan(ctx, uq, func(row tally.UsageRow) error {
			if !active[row.UsageKey] && (row.Consumer != "" || uq.By&tally.ByConsumer == 0) {
				l.add(row)
			}
			return nil
		})
	}
	l.cut()
	list := api.ConsumerList{
		Since: p.Since, Until: p.Until, Step: p.Every.Seconds(), IncompleteSince: p.IncompleteSince, Finality: p.Finality, Total: usageOf(total),
		Consumers: len(all), Failing: len(failing), New: len(fresh), Rows: make([]api.ConsumerRow, len(l.rows)), More: l.matches - len(l.rows),
	}
	for i, row := range l.rows {
		list.Rows[i] = rowOf(row, uq.By, l.since)
	}
	return list, err
}

func (s *Store) planList(q api.ConsumerQuery, groups filter.Groups, endpoints []filter.Endpoint) (uq tally.UsageQuery, p plan, err error) {
	if uq, err = queryOf(q, groups); err != nil {
		return uq, p, err
	}
	switch {
	case !slices.Contains([]string{"", api.ShowAll, api.ShowFailing, api.ShowNew, api.ShowQuiet}, q.Show):
		return uq, p, fmt.Errorf("%w: show=%q: want all, failing, new or quiet", tally.ErrUsageQuery, q.Show)
	case q.Show == api.ShowQuiet && (q.Step != 0 || q.Node != "" || uq.By&(tally.ByNode|tally.ByRevision) != 0):
		return uq, p, fmt.Errorf("%w: quiet consumers cannot be listed by step, node or revision", tally.ErrUsageQuery)
	case (q.Show == api.ShowNew || q.Search != "") && uq.By&tally.ByConsumer == 0:
		return uq, p, fmt.Errorf("%w: new consumers and searches need a list by consumer", tally.ErrUsageQuery)
	}
	uq.Route.Only = append(uq.Route.Only, endpoints...)
	p, err = s.plan(uq, time.Now())
	return uq, p, err
}

func (l *listing) isNew(row tally.UsageRow) bool { return !row.FirstSeen.Before(l.since) }

func (l *listing) add(row tally.UsageRow) {
	if l.Show == api.ShowFailing && row.Failures() == 0 || l.Show == api.ShowNew && !l.isNew(row) || !strings.Contains(strings.ToLower(row.Consumer), l.Search) {
		return
	}
	l.matches++
	if l.rows = append(l.rows, row); len(l.rows) > 2*l.Limit {
		l.cut()
	}
}

// cut sorts the rows, and drops those beyond the limit.
func (l *listing) cut() {
	slices.SortFunc(l.rows, func(a, b tally.UsageRow) int {
		first := a.Time.Compare(b.Time)
		switch l.Show {
		case api.ShowFailing:
			first = cmp.Compare(b.Failures(), a.Failures())
		case api.ShowNew:
			first = b.FirstSeen.Compare(a.FirstSeen)
		}
		if first = cmp.Or(first, cmp.Compare(b.Requests(), a.Requests())); first != 0 {
			return first
		}
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Route, b.Route),
			cmp.Compare(a.Method, b.Method), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Revision, b.Revision), a.Time.Compare(b.Time))
	})
	l.rows = l.rows[:min(len(l.rows), l.Limit)]
}

func rowOf(r tally.UsageRow, by tally.By, since time.Time) api.ConsumerRow {
	return api.ConsumerRow{
		Consumer: r.Consumer, Others: r.Consumer == "" && by&tally.ByConsumer != 0, Group: r.Group, Method: r.Method, Route: r.Route,
		Node: r.Node, Revision: r.Revision, Time: r.Time, ConsumerUsage: usageOf(r.Counts),
		LastRequest: r.Last, FirstSeen: r.FirstSeen, LastSeen: r.LastSeen, New: !r.FirstSeen.Before(since),
	}
}

func usageOf(c usage.Counts) api.ConsumerUsage {
	u := api.ConsumerUsage{Requests: c.Requests(), Failures: c.Failures(), Reasons: []api.ConsumerReason{}}
	for _, r := range c.Results {
		if r.Reason != "" {
			d := r.Reason.Describe()
			why := api.Reason{Reason: string(d.Reason), Kind: string(d.Kind), Text: d.Text}
			result := r.Reason.Result(r.Status)
			u.Reasons = append(u.Reasons, api.ConsumerReason{Reason: why, Status: r.Status, Count: r.N, Result: string(result)})
		}
	}
	slices.SortStableFunc(u.Reasons, func(a, b api.ConsumerReason) int { return cmp.Compare(b.Count, a.Count) })
	if p50 := c.Quantile(0.5); p50 > 0 {
		u.Latency = &api.Latency{P50: p50, P95: c.Quantile(0.95), P99: c.Quantile(0.99)}
	}
	return u
}
