// Package traffic answers GET /v1/traffic. It aligns the range, has package tally read the
// count, and arranges it in rows. The incident watcher reads the same rows.
package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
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
	hidesConsumers bool
	// forCaller is set for the API. The manager's own readers get no lasting gaps, for which they would wait in
	// vain, and their ranges are widened, so that they cover all of an incident.
	forCaller bool
}

// A table is a list whose rows still have their durations.
type table struct {
	api.TrafficList // without Rows
	rows            []timedRow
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
	return t.TrafficList, nil
}

func (r Reader) read(ctx context.Context, q api.TrafficQuery) (table, error) {
	q.By = cmp.Or(q.By, api.ByCluster)
	asked, err := queryOf(q)
	if err != nil {
		return table{}, err
	}
	read := r.readRequests
	if hasConsumers(q) {
		read = r.readConsumers
	}
	list, err := read(ctx, q, asked)
	if _, tooMany := errors.AsType[promql.ErrTooManySamples](err); tooMany && (q.Step != 0 || bits.OnesCount8(uint8(asked.By)) > 2) || len(list.rows) > maxRows {
		err = fmt.Errorf("%w: it has too many rows; add a filter, group by less, or use a longer step", ErrQuery)
	}
	if err != nil {
		return table{}, fmt.Errorf("read the traffic by %s: %w", q.By, err)
	}
	list.By, list.Since, list.Until, list.IncompleteSince = q.By, list.Since.UTC(), list.Until.UTC(), list.IncompleteSince.UTC()
	return list, nil
}

// maxRows bounds an answer. It is twice the pairs of 10,000 nodes and ten backends.
const maxRows = 200_000

func (r Reader) readRequests(ctx context.Context, q api.TrafficQuery, asked tally.Query) (list table, err error) {
	reader := tally.Reader{Metrics: r.Metrics, OfService: r.services[q.Node]}
	if q.Until.IsZero() && q.Step == 0 {
		reader.Recent = r.Recent
	}
	edges, err := r.plan(&list.TrafficList, q, reader, asked.Selects)
	if err != nil {
		return list, err
	}
	var steps []tally.Tally
	switch {
	case q.Blame:
		steps, err = reader.ReadBlamed(ctx, asked, edges)
	case q.Step != 0:
		steps, err = reader.ReadChart(ctx, asked, edges, r.Settled)
	default:
		steps, err = reader.ReadSteps(ctx, asked, edges)
	}
	var splits map[tally.Key]*api.LatencySplit
	if err == nil && q.By == api.ByEndpoint && q.Route != "" && !asked.Calls && asked.Revision == nil && q.Status == 0 && q.Reason == "" && q.Step == 0 && len(steps[0].Rows) > 0 {
		asked.Since, asked.Until = list.Since, list.Until
		splits, err = readSplits(ctx, reader, asked)
		if _, tooLong := errors.AsType[promql.ErrTooManySamples](err); tooLong {
			err = nil
			note(&list, noSplit)
		}
	}
	for i, t := range steps {
		for k, counted := range t.Rows {
			if q.Node == "" && r.services[k.Node] {
				continue
			}
			row := rowOf(k, counted, asked.Calls, edges[i+1].Sub(edges[i]))
			row.Split = splits[k]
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
	r.addGaps(&list.TrafficList, reader, &asked)
	if q.Step != 0 && asked.By == 0 {
		list.Total = new(rowOf(tally.Key{}, tally.Total(steps), asked.Calls, list.Until.Sub(list.Since)))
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
	noRevisions       = api.Unsplit{What: "revision", Text: "Part of the range is from before the store of traffic, or in a remote engine. These counts include all revisions there."}
)

func note(list *table, u api.Unsplit) {
	if !slices.Contains(list.Unsplit, u) {
		list.Unsplit = append(list.Unsplit, u)
	}
}

var dimensions = map[string]tally.By{
	"cluster": 0, "group": tally.ByGroup, "node": tally.ByNode, "revision": tally.ByGroup | tally.ByRevision, "endpoint": tally.ByGroup | tally.ByEndpoint,
	"backend": tally.ByBackend, "status": tally.ByStatus, "reason": tally.ByReason, "consumer": tally.ByConsumer,
}

func hasConsumers(q api.TrafficQuery) bool {
	return q.Consumer != "" || slices.Contains(strings.Split(string(q.By), ","), "consumer")
}

// queryOf returns q without its range and consumer.
func queryOf(q api.TrafficQuery) (tally.Query, error) {
	asked := tally.Query{
		Scope: tally.Scope{Group: q.Group, Backend: q.Backend, Method: q.Method, Route: q.Route, Status: q.Status, Reason: reason.Reason(q.Reason)},
		Blame: true, Brief: q.Brief, Latency: true,
	}
	for name := range strings.SplitSeq(string(q.By), ",") {
		by, known := dimensions[name]
		asked.By |= by
		if !known {
			return asked, fmt.Errorf("%w: by=%q: want cluster, or a list of group, node, revision, endpoint, backend, status, reason and consumer", ErrQuery, q.By)
		}
	}
	if strings.ContainsRune(fmt.Sprintln(q.Group, q.Node, q.Backend, q.Route), utf8.RuneError) {
		return asked, fmt.Errorf("%w: group, node, backend and route must be valid UTF-8", ErrQuery)
	}
	if q.Idle && (q.Step != 0 || q.By != "consumer" && (q.By != api.ByEndpoint || q.Consumer != "") || q.Calls || q.Backend != "" || q.Node != "" || q.Revision != 0 || q.OwnFile || q.Status != 0 || q.Reason != "") {
		return asked, fmt.Errorf("%w: idle needs by=endpoint or by=consumer, no step, and no filter but group, method and route", ErrQuery)
	}
	if q.Blame && (q.Reason == "" || q.Calls) {
		return asked, fmt.Errorf("%w: blame needs a reason, and cannot count calls", ErrQuery)
	}
	asked.Calls = !q.Blame && (q.Calls || asked.By&tally.ByBackend != 0 || q.Backend != "")
	asked.AllStatuses = q.Node != "" || q.Backend != "" || q.Route != "" || q.Status != 0 || asked.By&tally.ByStatus != 0
	if q.Node != "" {
		asked.Nodes = []binnacle.NodeID{q.Node}
	}
	if q.Revision != 0 || q.OwnFile {
		asked.Revision = &q.Revision
	}
	return asked, nil
}
