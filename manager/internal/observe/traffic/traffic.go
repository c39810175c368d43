// Package traffic answers GET /v1/traffic. It aligns the range, has package tally read the
// count, and arranges it in rows. The incident watcher reads the same rows.
package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
)

const (
	step = tally.Step
	// writeTime is allowed for storing the roll-ups of a step.
	writeTime = time.Second
)

// ErrQuery is wrapped by the errors of queries that make no sense.
var ErrQuery = errors.New("invalid query")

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
	Metrics tally.Metrics
	// Recent serves the calls of Read with a zero Until. It may be nil.
	Recent *tally.Recent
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
	return r.read(ctx, q)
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

var dimensions = map[api.ActivityBy]tally.By{
	api.ByCluster: 0, api.ByGroup: tally.ByGroup, api.ByNode: tally.ByNode, api.ByBackend: tally.ByBackend,
	api.ByNodeBackend: tally.ByNode | tally.ByBackend, api.ByEndpoint: tally.ByGroup | tally.ByEndpoint,
}

func (r Reader) read(ctx context.Context, q api.TrafficQuery) (api.TrafficList, error) {
	q.By = cmp.Or(q.By, api.ByCluster)
	if err := check(q); err != nil {
		return api.TrafficList{}, err
	}
	by := dimensions[q.By]
	asked := tally.Query{
		Scope: tally.Scope{Group: q.Group, Calls: by&tally.ByBackend != 0 || q.Backend != "", Backend: q.Backend, Method: q.Method, Route: q.Route},
		By:    by, Since: q.Since, Until: q.Until,
		Blame: true, AllStatuses: q.Node != "" || q.Backend != "" || q.Route != "", Latency: true,
	}
	if q.Node != "" {
		asked.Nodes = []binnacle.NodeID{q.Node}
	}
	reader := tally.Reader{Metrics: r.Metrics, Recent: r.Recent}
	t, err := reader.Read(ctx, asked)
	var splits map[tally.Key]*api.LatencySplit
	if err == nil && q.By == api.ByEndpoint && q.Route != "" && len(t.Rows) > 0 {
		splits, err = readSplits(ctx, reader, asked)
	}
	if err != nil {
		return api.TrafficList{}, fmt.Errorf("read the traffic by %s: %w", q.By, err)
	}
	return api.TrafficList{
		By: q.By, Since: q.Since.UTC(), Until: q.Until.UTC(), IncompleteSince: t.IncompleteSince.UTC(), Rows: sortedRows(asked, t, splits),
	}, nil
}

func check(q api.TrafficQuery) error {
	switch _, known := dimensions[q.By]; {
	case !known:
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
