package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

const (
	// defaultLimit is the number of traces of a search that names none.
	defaultLimit = 20
	// defaultRange is how far a search without a start looks back at the engine.
	defaultRange = 48 * time.Hour
	// fanOut is how many requests one call has under way, and maxSpans how many
	// spans they may bring together.
	fanOut   = 4
	maxSpans = 200_000
)

// TracesOptions configure Traces.
type TracesOptions struct {
	Endpoint
	// Tempo says that the engine has Tempo's API instead of Jaeger's.
	Tempo bool
	// Local is the embedded store, and Window how long it keeps spans.
	Local  jaegerapi.Store
	Window time.Duration
	// Gateways returns the service names of the gateways that can have a span with the attributes from a time on,
	// the most important first. If it is nil, any service may be a gateway.
	Gateways func(attributes map[string]string, since time.Time) []string
}

// traceEngine is one dialect of trace queries.
type traceEngine interface {
	probe(ctx context.Context) error
	services(ctx context.Context) ([]string, error)
	operations(ctx context.Context, service string) ([]jaegerapi.Operation, error)
	dependencies(ctx context.Context, start, end time.Time) ([]jaegerapi.Dependency, error)
	// find gets a query with Start, End and Limit set.
	find(ctx context.Context, q jaegerapi.Query) (jaegerapi.Answer, error)
	// trace returns one trace or none.
	trace(ctx context.Context, id pcommon.TraceID) ([]ptrace.Traces, error)
}

// Traces is a jaegerapi.Store over the embedded store and an engine.
type Traces struct {
	o       TracesOptions
	client  *client
	engine  traceEngine
	started time.Time
}

// NewTraces does not contact the engine, which may be away.
func NewTraces(o TracesOptions) *Traces {
	o.URL = strings.TrimSuffix(strings.TrimSuffix(o.URL, "/"), "/api")
	t := &Traces{o: o, client: newClient(o.Endpoint, "traces"), started: time.Now()}
	t.engine = &jaeger{client: t.client, gateways: o.Gateways}
	if o.Tempo {
		t.engine = tempo{t.client}
	}
	return t
}

// Run watches whether the engine answers, until ctx ends.
func (t *Traces) Run(ctx context.Context) {
	t.client.watch(ctx, t.engine.probe)
}

// Status says whether the engine answers.
func (t *Traces) Status() *api.RemoteRead { return t.client.status(t.o.Window) }

// retains reports whether the window reaches back to a time, and holds whether the
// embedded store has also been written since then for certain.
func (t *Traces) retains(from time.Time) bool { return t.o.Window > 0 && time.Since(from) < t.o.Window }
func (t *Traces) holds(from time.Time) bool   { return t.retains(from) && from.After(t.started) }

// failure returns the error for the API, or nil if the embedded store's answer will do.
func failure(err error, localWillDo bool) error {
	if err == nil || localWillDo {
		return nil
	}
	if errors.Is(err, ErrUnavailable) {
		return jaegerapi.WithStatus(http.StatusServiceUnavailable, err)
	}
	return jaegerapi.WithStatus(http.StatusBadGateway, err)
}

// Services implements jaegerapi.Store.
func (t *Traces) Services(ctx context.Context) ([]string, error) {
	here, err := t.o.Local.Services(ctx)
	if err != nil {
		return nil, err
	}
	there, err := t.engine.services(ctx)
	all := slices.Concat(here, there)
	slices.Sort(all)
	return slices.Compact(all), failure(err, t.o.Window > 0)
}

// Operations implements jaegerapi.Store.
func (t *Traces) Operations(ctx context.Context, service string) ([]jaegerapi.Operation, error) {
	here, err := t.o.Local.Operations(ctx, service)
	if err != nil {
		return nil, err
	}
	there, err := t.engine.operations(ctx, service)
	all := slices.Concat(here, there)
	slices.SortFunc(all, func(a, b jaegerapi.Operation) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Kind, a.Kind))
	})
	// Not every engine tells the kind.
	all = slices.CompactFunc(all, func(a, b jaegerapi.Operation) bool {
		return a.Name == b.Name && (a.Kind == b.Kind || a.Kind == "" || b.Kind == "")
	})
	return all, failure(err, t.o.Window > 0)
}

// Dependencies implements jaegerapi.Store. Many engines compute none; the embedded
// store's are returned then.
func (t *Traces) Dependencies(ctx context.Context, start, end time.Time) ([]jaegerapi.Dependency, error) {
	if !t.holds(start) {
		there, err := t.engine.dependencies(ctx, start, end)
		if err = failure(err, t.retains(end)); err != nil || len(there) > 0 {
			return there, err
		}
	}
	return t.o.Local.Dependencies(ctx, start, end)
}

// Find implements jaegerapi.Store. The engine is asked if the embedded store has
// too few traces and the search reaches back further than it does.
func (t *Traces) Find(ctx context.Context, q jaegerapi.Query) (a jaegerapi.Answer, err error) {
	q.Limit = min(cmp.Or(q.Limit, defaultLimit), jaegerapi.MaxTraces)
	if t.o.Window > 0 {
		if a, err = t.o.Local.Find(ctx, q); err == nil && (len(a.Traces) >= q.Limit || t.holds(q.Start)) {
			return a, nil
		}
	}
	if slices.Index(q.Among, q.Service) >= maxServices {
		a.Warnings = append(a.Warnings, leftOut(q.Among, "Name a group."))
		return a, err
	}
	localWillDo := len(a.Traces) > 0 || err == nil && t.retains(q.Start)
	if q.End.IsZero() {
		q.End = time.Now()
	}
	if q.Start.IsZero() {
		q.Start = q.End.Add(-defaultRange)
	}
	ctx, cancel := t.client.bound(ctx)
	defer cancel()
	there, err := t.engine.find(ctx, q)
	a = merged(a, there.Traces, err)
	a.Warnings = append(a.Warnings, there.Warnings...)
	a.Traces = a.Traces[:min(len(a.Traces), q.Limit)]
	return a, failure(err, localWillDo)
}

// ByID implements jaegerapi.Store.
func (t *Traces) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	a, err := t.o.Local.ByID(ctx, ids, start, end)
	if err != nil {
		return a, err
	}
	whole := map[pcommon.TraceID]bool{}
	for _, td := range a.Traces {
		id, began := identify(td)
		whole[id] = t.retains(began.AsTime())
	}
	ctx, cancel := t.client.bound(ctx)
	defer cancel()
	there, err := gather(ctx, slices.DeleteFunc(slices.Clone(ids), func(id pcommon.TraceID) bool { return whole[id] }), t.engine.trace)
	return merged(a, there, err), failure(err, len(a.Traces) > 0)
}

// gather calls get for each key, a few at a time.
func gather[K any](ctx context.Context, keys []K, get func(context.Context, K) ([]ptrace.Traces, error)) ([]ptrace.Traces, error) {
	found := make([][]ptrace.Traces, len(keys))
	var spans atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(fanOut)
	for i, key := range keys {
		g.Go(func() (err error) {
			if spans.Load() > maxSpans {
				return fmt.Errorf("the traces have more than %d spans: request fewer traces", maxSpans)
			}
			found[i], err = get(ctx, key)
			for _, td := range found[i] {
				spans.Add(int64(td.SpanCount()))
			}
			return err
		})
	}
	err := g.Wait()
	return slices.Concat(found...), err
}

// merged adds the engine's traces to an answer, the newest first. Of a trace that
// both have, the copy with more spans counts.
func merged(a jaegerapi.Answer, there []ptrace.Traces, failed error) jaegerapi.Answer {
	if failed != nil {
		a.Warnings = append(a.Warnings, "older traces may be missing: "+failed.Error())
	}
	type dated struct {
		ptrace.Traces
		began pcommon.Timestamp
	}
	for _, td := range there {
		dropRepeats(td)
	}
	var all []dated
	index := map[pcommon.TraceID]int{}
	for _, td := range slices.Concat(a.Traces, there) {
		id, began := identify(td)
		if i, ok := index[id]; !ok && td.SpanCount() > 0 {
			index[id], all = len(all), append(all, dated{td, began})
		} else if ok && td.SpanCount() > all[i].SpanCount() {
			all[i] = dated{td, began}
		}
	}
	slices.SortStableFunc(all, func(x, y dated) int { return cmp.Compare(y.began, x.began) })
	a.Traces = nil
	for _, d := range all {
		a.Traces = append(a.Traces, d.Traces)
	}
	return a
}

// dropRepeats removes the spans that were delivered twice.
func dropRepeats(td ptrace.Traces) {
	type key struct {
		id   pcommon.SpanID
		kind ptrace.SpanKind
	}
	seen := map[key]bool{}
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			ss.Spans().RemoveIf(func(s ptrace.Span) bool {
				k := key{s.SpanID(), s.Kind()}
				repeated := seen[k]
				seen[k] = true
				return repeated
			})
		}
	}
}

// identify returns the id of a trace and the start of its first span.
func identify(td ptrace.Traces) (id pcommon.TraceID, began pcommon.Timestamp) {
	began = math.MaxInt64
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				id, began = s.TraceID(), min(began, s.StartTimestamp())
			}
		}
	}
	return id, began
}
