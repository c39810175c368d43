// Package traffic reads requests, errors, latency and the reasons of failures from the stored
// metrics, for any time range. It also works over remote engines, where it uses only PromQL.
//
// Totals and latency come from the roll-ups where these have the labels needed, and reasons
// and status codes from the gateways' own series. For gateways that report no reasons, it
// derives them. The operator API serves the results, and the incident detector judges them.
package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// step is the interval at which roll-ups are written and nodes export.
	step = 10 * time.Second
	// writeTime is allowed for storing the roll-ups of a step.
	writeTime = time.Second
)

// ErrQuery is wrapped by the errors of queries that make no sense.
var ErrQuery = errors.New("invalid query")

// Reader reads traffic. It is safe for concurrent use.
type Reader struct {
	// Metrics may also implement measure.Sources.
	Metrics measure.Telemetry
	// Recent serves the calls of Read with a zero Until. It may be nil.
	Recent *Recent
	// NoLatency leaves out the quantiles, which take long to read.
	NoLatency bool
}

// Read returns the traffic that q selects. Since must be set, and a zero Until means now.
//
// The range is widened to whole steps of ten seconds, and ends no later than the newest
// roll-ups. So a request counts 1 to 21 seconds after it ended, and adjacent ranges add up.
func (r Reader) Read(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	if !q.Until.IsZero() {
		r.Recent = nil
	}
	q.Since, q.Until = align(q.Since, q.Until, time.Now())
	return r.read(ctx, q, false, nil)
}

// ReadFresh is like Read, but counts from the gateways' own series and does not align the
// range. So a request counts as soon as its node has exported it, within ten seconds. Its cost
// grows with nodes times endpoints, while that of Read grows with the series that have failures.
func (r Reader) ReadFresh(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	return r.ReadNodes(ctx, q, nil)
}

// ReadNodes is like ReadFresh, but reads only some nodes. Nil stands for all.
func (r Reader) ReadNodes(ctx context.Context, q api.TrafficQuery, nodes []binnacle.NodeID) (api.TrafficList, error) {
	if q.Until.IsZero() {
		q.Until = time.Now()
	}
	return r.read(ctx, q, true, nodes)
}

// align returns the range of whole steps that stands for since to until. A range that reaches
// into the present keeps its length if that is a whole number of steps.
func align(since, until, now time.Time) (from, to time.Time) {
	if until.IsZero() || until.After(now) {
		until = now
	}
	from, to = since.Truncate(step), until.Add(step-1).Truncate(step)
	if newest := now.Add(-writeTime).Truncate(step); to.After(newest) {
		to = newest
		if length := until.Sub(since).Round(time.Second); length%step == 0 {
			from = to.Add(-length)
		}
	}
	if !from.Before(to) {
		from = to.Add(-step)
	}
	return from, to
}

// reading is one query while it is being answered.
type reading struct {
	api.TrafficQuery
	metrics measure.Telemetry
	// instant evaluates in one store, because stores agree on increases but not on counts.
	instant   instantQuery
	recent    *Recent // nil unless results are shared
	fresh     bool
	noLatency bool
	nodes     []binnacle.NodeID // nil selects all
	rows      map[key]*row
}

func (r Reader) read(ctx context.Context, q api.TrafficQuery, fresh bool, nodes []binnacle.NodeID) (api.TrafficList, error) {
	q.By = cmp.Or(q.By, api.ByCluster)
	if err := check(q); err != nil {
		return api.TrafficList{}, err
	}
	rd := &reading{TrafficQuery: q, metrics: r.Metrics, instant: r.Metrics.Query, fresh: fresh, noLatency: r.NoLatency, nodes: nodes, rows: map[key]*row{}}
	if several, ok := r.Metrics.(measure.Sources); ok {
		rd.instant = several.Source(q.Since)
	}
	if !fresh {
		rd.recent = r.Recent
	}
	if err := rd.fill(ctx); err != nil {
		return api.TrafficList{}, fmt.Errorf("read the traffic by %s: %w", q.By, err)
	}
	return api.TrafficList{By: q.By, Since: q.Since.UTC(), Until: q.Until.UTC(), Rows: rd.sortedRows()}, nil
}

func check(q api.TrafficQuery) error {
	switch {
	case !slices.Contains([]api.ActivityBy{api.ByCluster, api.ByGroup, api.ByNode, api.ByBackend, api.ByNodeBackend, api.ByEndpoint}, q.By):
		return fmt.Errorf(`%w: by=%q: want cluster, group, node, backend, "node,backend" or endpoint`, ErrQuery, q.By)
	case q.By == api.ByEndpoint && q.Backend != "":
		return fmt.Errorf("%w: a list of endpoints cannot be filtered by backend; list the backends and filter them by route instead", ErrQuery)
	case strings.ContainsRune(fmt.Sprintln(q.Group, q.Node, q.Backend, q.Route), utf8.RuneError):
		return fmt.Errorf("%w: group, node, backend and route must be valid UTF-8", ErrQuery)
	case q.Until.Sub(q.Since) < time.Millisecond:
		return fmt.Errorf("%w: since is not before until", ErrQuery)
	}
	return nil
}

// side returns the side of the gateway that the query is about.
func (r *reading) side() side {
	if r.By == api.ByBackend || r.By == api.ByNodeBackend || r.Backend != "" {
		return client
	}
	return server
}

// fill reads all that the rows hold.
func (r *reading) fill(ctx context.Context) error {
	rollup := r.rollup()
	fromRollup := rollup != "" && !r.fresh
	allStatuses := r.Node != "" || r.Backend != "" || r.Route != ""

	responses, err := r.responses(ctx, r.side(), fromRollup && !allStatuses)
	if err != nil {
		return err
	}
	totals := responses
	if fromRollup {
		if totals, err = r.counts(ctx, r.side(), rollup+"_count"); err != nil {
			return err
		}
	}
	for _, c := range totals {
		if c.n > 0 {
			r.row(c.place).outcomes[c.outcome] += c.n
		}
	}
	for _, c := range responses {
		if c.n > 0 && (allStatuses || c.status == 0 || c.status >= 400) {
			r.row(c.place).statuses[c.status] += c.n
		}
	}
	if err := r.readFailures(ctx, responses); err != nil || len(r.rows) == 0 || r.noLatency {
		return err
	}
	if r.By == api.ByEndpoint && r.Route != "" {
		if err := r.readSplit(ctx); err != nil {
			return err
		}
	}
	return r.readLatency(ctx, rollup)
}
