package remote

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/dialect"
)

// MetricsOptions configure Metrics.
type MetricsOptions struct {
	Endpoint
	// Victoria says that the engine is VictoriaMetrics, written to by a Writer with
	// Classic set.
	Victoria bool
	// Store is the embedded store, and Window how long it keeps the fleet's
	// series; 0 is not at all. OwnWindow is the same for the manager's own.
	Store             *metrics.Store
	Window, OwnWindow time.Duration
	// File records since when each store has been written.
	File string
	// BehindSince returns when the backlog of the queue to the engine begins, or the
	// zero time without a backlog.
	BehindSince func() time.Time
}

// Metrics answers PromQL from the embedded store and an engine with the
// Prometheus HTTP API. It is safe for concurrent use.
type Metrics struct {
	o       MetricsOptions
	client  *client
	local   metrics.View
	covered coverage
	parser  parser.Parser
	dialect dialect.Dialect
}

// NewMetrics does not contact the engine, which may be away.
func NewMetrics(o MetricsOptions) *Metrics {
	o.URL = strings.TrimSuffix(strings.TrimSuffix(o.URL, "/"), "/api/v1")
	c := newClient(o.Endpoint, "metrics")
	return &Metrics{
		o: o, client: c, local: o.Store.Local(), parser: querylimit.NewParser(),
		covered: openCoverage(o.File, o.Window > 0, o.Store.Oldest(), c.Log),
		dialect: dialect.Dialect{
			Classic: o.Victoria, Bounds: metrics.ClassicBounds,
			IsHistogram: func(name string) bool { is, _ := o.Store.Kind(name); return is },
		},
	}
}

// View returns both stores as one, for Store.SetView.
func (m *Metrics) View() metrics.View {
	return metrics.View{Engine: router{m}, Queryable: catalog{m.local.Queryable, m}, Exemplars: exemplars{m: m}}
}

// Run watches whether the engine answers, until ctx ends.
func (m *Metrics) Run(ctx context.Context) {
	m.client.watch(ctx, func(ctx context.Context) error {
		// A selector makes the engine ask its storage; a constant would not.
		body, err := m.client.send(ctx, http.MethodGet, "api/v1/query", url.Values{"query": {"count(" + sentUntil + ")"}})
		if err == nil {
			_, _, err = decodeResult(body)
		}
		return err
	})
}

// Status says whether the engine answers.
func (m *Metrics) Status() *api.RemoteRead { return m.client.status(m.o.Window) }

// RollupsSentUntil returns the time of the newest roll-ups at the engine, if it
// tells within a second: the caller's next tick is due in two. The time is zero if it has none.
func (m *Metrics) RollupsSentUntil() (time.Time, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	v, err := m.fetch(ctx, "max(max_over_time("+sentUntil+"[5m]))", instant(time.Now())).Vector()
	if err != nil || len(v) != 1 {
		return time.Time{}, err == nil
	}
	return time.Unix(int64(v[0].F), 0), true
}

// Source returns instant queries that all go to one store, which has the data
// from a time on. It is for callers that subtract counts of different queries:
// the two stores agree on increases, but not always on counts.
func (m *Metrics) Source(from time.Time) func(context.Context, string, time.Time) (promql.Vector, error) {
	local := m.o.Window > 0 && !from.Before(m.fleetWindow(time.Now()).from)
	return func(ctx context.Context, text string, at time.Time) (promql.Vector, error) {
		q, err := m.newQuery(text, nil, instant(at))
		if err != nil {
			return nil, err
		}
		if local {
			return q.here(ctx, q.steps).Vector()
		}
		return metrics.Complete(q.there(ctx, q.steps)).Vector()
	}
}

// fetch has the engine evaluate a query as it is.
func (m *Metrics) fetch(ctx context.Context, query string, s steps) *promql.Result {
	path, form := "api/v1/query", url.Values{"query": {query}}
	if s.every == 0 {
		form.Set("time", seconds(s.start.UnixMilli()))
	} else {
		path = "api/v1/query_range"
		form.Set("start", seconds(s.start.UnixMilli()))
		form.Set("end", seconds(s.end().UnixMilli()))
		form.Set("step", seconds(s.every.Milliseconds()))
	}
	if m.o.Victoria {
		// By default it hides the last 30 s, moves the steps to suit its cache, and
		// answers with the storage nodes that it reaches.
		form.Set("latency_offset", "1ms")
		form.Set("nocache", "1")
		form.Set("deny_partial_response", "1")
	} else {
		form.Set("partial_response", "false") // Thanos
	}
	body, err := m.client.call(ctx, http.MethodPost, path, form)
	if err != nil {
		return &promql.Result{Err: err}
	}
	v, warnings, err := decodeResult(body)
	if err != nil {
		return &promql.Result{Err: fmt.Errorf("%w: %w", ErrUnavailable, err)}
	}
	m.mask(v)
	return &promql.Result{Value: v, Warnings: warnings}
}

// mask masks the labels that earlier versions have forwarded.
func (m *Metrics) mask(v parser.Value) {
	switch v := v.(type) {
	case promql.Vector:
		for i := range v {
			v[i].Metric = m.o.Store.Masked(v[i].Metric)
		}
	case promql.Matrix:
		for i := range v {
			v[i].Metric = m.o.Store.Masked(v[i].Metric)
		}
	}
}

func seconds(ms int64) string { return strconv.FormatFloat(float64(ms)/1e3, 'f', -1, 64) }
