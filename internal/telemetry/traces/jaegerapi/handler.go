package jaegerapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// queryTimeout bounds one call of the API.
const queryTimeout = 30 * time.Second

// Options configures the API. Store is required.
type Options struct {
	Store Store
	// Queries is how many requests run at once. As many again may wait, and the rest
	// are refused as retryable. Default 4.
	Queries int
	// Now is the clock; default time.Now.
	Now func() time.Time

	Log     *slog.Logger
	Metrics *metrics.Set
}

// api answers calls from a store.
type api struct {
	store   Store
	now     func() time.Time
	log     *slog.Logger
	slots   querySlots
	refused *metrics.Counter
}

// New returns the handler of both APIs, under /api/ and /api/v3/. Each has its own
// error format.
func New(o Options) http.Handler {
	a := newAPI(o)
	mux := http.NewServeMux()
	for path, f := range map[string]apiCall{
		"GET /api/services":                      a.getServices,
		"GET /api/services/{service}/operations": a.getOperationNames,
		"GET /api/operations":                    a.getOperations,
		"GET /api/traces":                        a.getTraces,
		"GET /api/traces/{id}":                   a.getTrace,
		"GET /api/dependencies":                  a.getDependencies,
		"/":                                      unknownCall,
	} {
		mux.HandleFunc(path, a.adapt(failure, f))
	}
	for path, f := range map[string]apiCall{
		"GET /api/v3/services":        a.getServicesV3,
		"GET /api/v3/operations":      a.getOperationsV3,
		"GET /api/v3/traces":          a.getTracesV3,
		"GET /api/v3/traces/{id}":     a.getTraceV3,
		"GET /api/v3/trace-summaries": a.getTraceSummariesV3,
		"GET /api/v3/dependencies":    a.getDependenciesV3,
		"/api/v3/":                    unknownCall,
	} {
		mux.HandleFunc(path, a.adapt(failureV3, f))
	}
	return mux
}

func newAPI(o Options) *api {
	if o.Queries <= 0 {
		o.Queries = 4
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	p := newQuerySlots(o.Queries)
	o.Metrics.GetOrCreateGauge("binnacle_traces_query_requests_running", func() float64 { return float64(len(p.running)) })
	o.Metrics.GetOrCreateGauge("binnacle_traces_query_requests_waiting", func() float64 { return float64(max(len(p.all)-len(p.running), 0)) })
	return &api{store: qualifying{o.Store}, now: o.Now, log: o.Log, slots: p, refused: o.Metrics.GetOrCreateCounter("binnacle_traces_query_requests_refused_total")}
}

// apiCall handles a request and returns the value to send as JSON.
type apiCall func(*http.Request) (any, error)

func unknownCall(r *http.Request) (any, error) {
	return nil, &queryError{http.StatusNotFound, fmt.Errorf("%s %s is not part of the Jaeger query API served here", r.Method, r.URL.Path)}
}

// queryError is an error with its status.
type queryError struct {
	status int
	err    error
}

func (e *queryError) Error() string { return e.err.Error() }
func (e *queryError) Unwrap() error { return e.err }

// WithStatus returns an error for a Store whose text the client gets, with an HTTP status.
func WithStatus(status int, err error) error { return &queryError{status, err} }

func badQuery(format string, args ...any) error {
	return &queryError{http.StatusBadRequest, fmt.Errorf(format, args...)}
}

// adapt turns f into a handler with limits and logging. failure formats an error for
// f's API.
func (a *api) adapt(failure func(status int, message string) any, f apiCall) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), queryTimeout)
		defer cancel()
		defer membudget.Keep(ctx)()
		var body any
		var err error
		if a.slots.acquire(ctx) {
			body, err = f(r.WithContext(ctx))
			a.slots.release()
		} else {
			a.refused.Inc()
			w.Header().Set("Retry-After", "1")
			err = &queryError{http.StatusServiceUnavailable, fmt.Errorf("%d queries are running and the queue is full: try again later", cap(a.slots.running))}
		}
		status := http.StatusOK
		if err != nil {
			err = membudget.Cause(ctx, err)
			if membudget.IsBusy(err) {
				w.Header().Set("Retry-After", "1")
				err = WithStatus(http.StatusServiceUnavailable, err)
			} else if r.Context().Err() != nil {
				return // the client has left
			}
			var message string
			status, message = a.statusOf(r, err)
			body = failure(status, message)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(body) // a client that has left is no error
	}
}

// statusOf returns the status and message for an error. It logs internal causes
// instead of revealing them.
func (a *api) statusOf(r *http.Request, err error) (status int, message string) {
	qe, known := errors.AsType[*queryError](err)
	switch {
	case known:
		return qe.status, qe.Error()
	case errors.Is(err, ErrTooMuch):
		return http.StatusUnprocessableEntity, err.Error()
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable, fmt.Sprintf("the query took longer than %v: use a shorter range or request fewer traces", queryTimeout)
	}
	a.log.Error("query failed", "path", r.URL.Path, "err", err)
	return http.StatusInternalServerError, "the trace store failed; see the manager's log"
}
