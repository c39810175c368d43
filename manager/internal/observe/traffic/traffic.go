// Package traffic answers GET /v1/traffic. It aligns the range, has package tally read the
// count, and arranges it in rows. The incident watcher reads the same rows.
package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

// ErrQuery is wrapped by the errors of queries that make no sense.
var ErrQuery = tally.ErrUsageQuery

// Embedded makes the embedded store a tally.Local. That is right only without a remote engine.
type Embedded struct{ *metrics.Store }

// Increases implements tally.Local.
func (e Embedded) Increases(ctx context.Context, selector string, since, until time.Time) ([]tally.Increase, error) {
	all, err := e.Store.Increases(ctx, selector, since, until)
	list := make([]tally.Increase, len(all))
	for i, inc := range all {
		list[i] = tally.Increase(inc)
	}
	return list, err
}

// Reader reads traffic. It is safe for concurrent use.
type Reader struct {
	// Metrics must implement tally.Consumers for a query with consumers.
	Metrics tally.Metrics
	// Recent serves the calls of Read with a zero Until. It may be nil.
	Recent *tally.Recent
	// Settled serves the steps of a remote engine. It may be nil.
	Settled *tally.Settled
	// ConsumerGroups limits the groups whose consumers are read, unless it is nil.
	ConsumerGroups []binnacle.Group
	// Unreplicated returns the times of a range whose traffic only other managers have. It may be nil.
	Unreplicated func(since, until time.Time) []api.TimeRange
	// NodeName returns the name of an enrolled node, or "". It may be nil.
	NodeName func(binnacle.NodeID) string

	services       map[binnacle.NodeID]bool // see API.Services
	fleet          senders.Fleet
	names          *backendnames.Directory
	hidesConsumers bool
	// directory serves the queries by service. It may be nil.
	directory func() services.Directory
	// forCaller is set for the API. The manager's own readers get no lasting gaps, for which they would wait in
	// vain, and their ranges are widened, so that they cover all of an incident.
	forCaller bool
}

// A table is a list whose rows still have their durations.
type table struct {
	api.TrafficList // without Rows
	rows            []timedRow
	// first is the end of the first step that its gateways have counted, or zero.
	first time.Time
	// gaps has all, also those that the list joins or leaves out.
	gaps []api.UsageGap
}

type timedRow struct {
	api.TrafficRow
	// slower counts the requests that took longer than some seconds. It needs a Latency.
	slower func(seconds float64) float64
}

// Read returns the traffic that q selects. Since must be set, and a zero Until means now.
//
// The range has whole steps, and ends no later than the newest one.
func (r Reader) Read(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	t, err := r.read(ctx, q)
	if err != nil {
		return api.TrafficList{}, err
	}
	t.Rows = make([]api.TrafficRow, len(t.rows))
	for i, row := range t.rows {
		t.Rows[i] = row.TrafficRow
	}
	slices.SortFunc(t.Rows, compareRows)
	if r.forCaller {
		qualify(&t.TrafficList, t.gaps, t.first)
	}
	return t.TrafficList, nil
}

func (r Reader) read(ctx context.Context, q api.TrafficQuery) (table, error) {
	q.By = cmp.Or(q.By, api.ByCluster)
	asked, err := queryOf(q)
	if err != nil {
		return table{}, err
	}
	var list table
	switch {
	case onlyExcludesConsumers(&asked):
		list, err = r.readWithoutConsumers(ctx, q, asked)
	case hasConsumers(&asked):
		list, err = r.readConsumers(ctx, q, asked)
	default:
		list, err = r.readRequests(ctx, q, asked, tally.Usage{})
	}
	if _, tooMany := errors.AsType[promql.ErrTooManySamples](err); tooMany && (q.Step != 0 || bits.OnesCount8(uint8(asked.By)) > 2) || len(list.rows) > maxRows {
		err = fmt.Errorf("%w: it has too many rows; add a filter, group by less, or use a longer step", ErrQuery)
	}
	if err != nil {
		return table{}, fmt.Errorf("read the traffic by %s: %w", q.By, err)
	}
	if hasConsumers(&asked) && r.ConsumerGroups != nil && asked.Group.Only == nil {
		note(&list, onlyOwnGroups)
	}
	list.By, list.Since, list.Until, list.IncompleteSince = q.By, list.Since.UTC(), list.Until.UTC(), list.IncompleteSince.UTC()
	return list, nil
}

// maxRows bounds an answer. It is twice the pairs of 10,000 nodes and ten backends.
const maxRows = 200_000

// readRequests answers from the traffic of all clients. It leaves out the requests of excluded, which has the range and the steps of q.
func (r Reader) readRequests(ctx context.Context, q api.TrafficQuery, asked tally.Query, excluded tally.Usage) (list table, err error) {
	reader := tally.Reader{Metrics: r.Metrics, OfService: slices.ContainsFunc(asked.Node.Only, func(id binnacle.NodeID) bool { return r.services[id] })}
	readsAllNodes := asked.Node.Only == nil && (asked.By&tally.ByNode != 0 || asked.Node.Narrows())
	if readsAllNodes { // The roll-ups by node also have the senders that are no gateways.
		asked.Node.Not = slices.Concat(asked.Node.Not, slices.Sorted(maps.Keys(r.services)))
	}
	if q.Until.IsZero() && q.Step == 0 {
		reader.Recent = r.Recent
	}
	edges, err := r.plan(&list.TrafficList, q, reader, asked.Selects)
	if err != nil {
		return list, err
	}
	read := func(asked tally.Query, edges []time.Time) ([]tally.Tally, error) {
		switch {
		case len(excluded.Rows) > 0:
			note(&list, noLatencyWithoutConsumers)
			asked.Latency = false
			steps, err := reader.ReadSteps(ctx, asked, edges)
			if err == nil {
				subtractUsage(steps, edges, excluded.Rows, asked)
			}
			return steps, err
		case q.Blame:
			return reader.ReadBlamed(ctx, asked, edges)
		case q.Step != 0:
			return reader.ReadChart(ctx, asked, edges, r.Settled)
		}
		return reader.ReadSteps(ctx, asked, edges)
	}
	if r.directory != nil && slices.Contains(strings.Split(string(q.By), ","), string(api.ByService)) {
		read = withHeirs(r.directory().Heirs(), read)
	}
	named := newNamedRows(r.names, q.By, asked.Group)
	read = named.merging(read)
	var steps []tally.Tally
	if q.Top == 0 {
		steps, err = read(asked, edges)
	} else {
		steps, list.RestKeys, err = readTop(q, asked, edges, read)
	}
	if err != nil {
		return list, err
	}
	if ignoresMethods(&asked) {
		note(&list, noMethods)
	}
	var splits map[tally.Key]*api.LatencySplit
	if route := splitRoute(q, &asked, steps[0]); route != "" && len(excluded.Rows) == 0 {
		asked.Since, asked.Until = list.Since, list.Until
		splits, err = readSplits(ctx, reader, asked, route)
		if _, tooLong := errors.AsType[promql.ErrTooManySamples](err); tooLong {
			err = nil
			note(&list, noSplit)
		}
	}
	ranges := newRanger(r.countedBy(reader, list.Since, list.Until), &asked)
	for i, t := range steps {
		for k, counted := range t.Rows {
			row := rowOf(k, counted, asked.Calls, edges[i+1].Sub(edges[i]))
			ranges.setRanges(&row, counted)
			named.describe(&row)
			row.Split = splits[k]
			row.Rest = k == restKey
			if q.Step != 0 {
				row.Time = edges[i].UTC()
			} else if !asked.Calls { // Steps must add up.
				coverFailures(&row, list.Until.Sub(list.Since))
			}
			list.rows = append(list.rows, timedRow{row, counted.Slower})
		}
		list.IncompleteSince = t.IncompleteSince
		if t.NoLatency {
			note(&list, noLatencyByReason)
		}
		if t.NoRevisions {
			note(&list, noRevisions)
		}
	}
	list.gaps = r.addGaps(&list.TrafficList, reader, &asked)
	if r.forCaller {
		list.first = reader.FirstExport(asked.Selects)
	}
	if since := excluded.IncompleteSince; !since.IsZero() {
		list.IncompleteSince = timerange.Earlier(cmp.Or(list.IncompleteSince, since), since)
	}
	if q.Step != 0 && asked.By == 0 {
		total := tally.Total(steps)
		list.Total = new(rowOf(tally.Key{}, total, asked.Calls, list.Until.Sub(list.Since)))
		ranges.setRanges(list.Total, total)
	}
	if err == nil && q.Idle {
		asked.Since = list.Since
		var last map[tally.Key]time.Time
		last, err = reader.LastRequests(ctx, asked, steps[0])
		for k, at := range last {
			list.rows = append(list.rows, idleRow(k, "", at))
		}
	}
	return list, err
}

var (
	noLatencyByReason = api.Unsplit{What: "latency", Text: "Gateways measure latency by status, so a reason that shares its status with another has none."}
	noSplit           = api.Unsplit{What: "latency", Text: "The range is too long to divide the latency between gateway and backends."}
	noMethods         = api.Unsplit{What: "method", Text: "Calls to backends are not counted by the method of their endpoint, so all methods of a route count alike."}
	noRevisions       = api.Unsplit{What: "revision", Text: "Part of the range is from before the store of traffic, or in remote storage. These counts include all revisions there."}
)

func note(list *table, u api.Unsplit) {
	if !slices.Contains(list.Unsplit, u) {
		list.Unsplit = append(list.Unsplit, u)
	}
}

var dimensions = map[string]tally.By{
	"cluster": 0, "service": tally.ByGroup, "group": tally.ByGroup,
	"node": tally.ByNode, "revision": tally.ByGroup | tally.ByRevision, "endpoint": tally.ByGroup | tally.ByEndpoint,
	"backend": tally.ByBackend, "backend_name": tally.ByBackend,
	"status": tally.ByStatus, "reason": tally.ByReason, "consumer": tally.ByConsumer,
}

func hasConsumers(q *tally.Query) bool { return q.Consumer.Narrows() || q.By&tally.ByConsumer != 0 }

// ignoresMethods reports whether q counts calls, and relies on methods for more than to name an endpoint.
func ignoresMethods(q *tally.Query) bool {
	excludesByMethod := len(q.Method.Not) > 0 || slices.ContainsFunc(q.Route.Not, func(e filter.Endpoint) bool { return e.Method != "" })
	return q.Calls && (excludesByMethod || q.Method.Narrows() && q.Route.Only == nil)
}

// queryOf checks q, and returns it without its range.
func queryOf(q api.TrafficQuery) (tally.Query, error) {
	asked := tally.Query{Blame: true, Brief: q.Brief, Latency: true}
	params, err := q.FilterParams()
	if err == nil {
		asked.Filter, err = filter.Parse(params)
	}
	if err != nil {
		return asked, fmt.Errorf("%w: %w", ErrQuery, err)
	}
	for name := range strings.SplitSeq(string(q.By), ",") {
		by, known := dimensions[name]
		asked.By |= by
		if !known {
			return asked, fmt.Errorf("%w: by=%q: want cluster, or a list of service, group, node, revision, endpoint, backend, backend_name, status, reason and consumer", ErrQuery, q.By)
		}
	}
	if strings.ContainsRune(fmt.Sprintln(asked.Group, asked.Node, asked.Backend, asked.Route), utf8.RuneError) {
		return asked, fmt.Errorf("%w: group, node, backend and route must be valid UTF-8", ErrQuery)
	}
	listsIdle := q.By == "consumer" || q.By == api.ByEndpoint && !asked.Consumer.Narrows()
	selectsPart := q.Calls || asked.Backend.Narrows() || asked.Node.Narrows() || asked.Revision.Narrows() || asked.Status.Narrows() || asked.Reason.Narrows()
	if q.Idle && (q.Step != 0 || !listsIdle || selectsPart) {
		return asked, fmt.Errorf("%w: idle needs by=endpoint or by=consumer, no step, and no filter but group, method and route", ErrQuery)
	}
	if q.Blame && (asked.Reason.Only == nil || q.Calls) {
		return asked, fmt.Errorf("%w: blame needs a reason, and cannot count calls", ErrQuery)
	}
	asked.Calls = !q.Blame && (q.Calls || asked.By&tally.ByBackend != 0 || asked.Backend.Narrows())
	asked.AllStatuses = asked.Node.Only != nil || asked.Backend.Only != nil || asked.Route.Only != nil || asked.Status.Narrows() || asked.By&tally.ByStatus != 0
	return asked, checkTop(q, asked.By)
}
