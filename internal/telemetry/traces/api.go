package traces

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// The store's query types are those of the Jaeger API.
type (
	Query      = jaegerapi.Query
	Operation  = jaegerapi.Operation
	Dependency = jaegerapi.Dependency
)

// Handler serves Jaeger's query API from the store.
func (s *Store) Handler() http.Handler {
	return jaegerapi.New(jaegerapi.Options{Store: apiStore{s}, Queries: s.o.Queries, Now: s.o.now, Log: s.log, Metrics: s.o.Metrics})
}

// Reader returns the store as Jaeger's query API reads it.
func (s *Store) Reader() jaegerapi.Store { return apiStore{s} }

// apiStore adapts a Store to jaegerapi.Store.
type apiStore struct{ *Store }

func (r apiStore) Find(ctx context.Context, q Query) (jaegerapi.Answer, error) {
	found, left, err := r.search(ctx, q)
	if err == nil && left.scan && len(found) == 0 {
		err = fmt.Errorf("nothing was found before the search stopped%s, after %d spans: %w", left.where(), maxScan, jaegerapi.ErrTooMuch)
	}
	return jaegerapi.Answer{Traces: found, Warnings: left.warnings(r.o), StoppedAt: left.at}, err
}

func (r apiStore) ByID(ctx context.Context, ids []pcommon.TraceID, start, end time.Time) (jaegerapi.Answer, error) {
	found, left, err := r.byID(ctx, ids, newTimeHint(start, end))
	return jaegerapi.Answer{Traces: found, Warnings: left.warnings(r.o)}, err
}
