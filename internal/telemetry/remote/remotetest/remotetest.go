// Package remotetest runs a remote metrics engine for tests without building one.
// It is Prometheus's own OTLP receiver, TSDB, PromQL engine and HTTP API, linked
// as libraries, with none of the embedded store's additions.
package remotetest

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage/remote"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics/promapi"
)

// Hang as Engine.Fault leaves requests unanswered.
const Hang = -1

// Engine serves queries at URL/api/v1 and takes OTLP at URL/v1/metrics.
type Engine struct {
	URL string
	// Fault is 0, Hang, or the status with which all requests are answered.
	Fault atomic.Int32
	// Requests counts all requests.
	Requests atomic.Int64
}

// Start runs an engine on loopback until the test ends.
func Start(t testing.TB) *Engine {
	t.Helper()
	log, reg, p := slog.New(slog.DiscardHandler), prometheus.NewRegistry(), parser.NewParser(parser.Options{})
	o := tsdb.DefaultOptions()
	o.OutOfOrderTimeWindow, o.EnableExemplarStorage, o.MaxExemplars = time.Hour.Milliseconds(), true, 10_000
	db, err := tsdb.Open(t.TempDir(), log, reg, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/v1/metrics", remote.NewOTLPWriteHandler(log, reg, db, func() config.Config { return config.DefaultConfig }, remote.OTLPOptions{}))
	mux.Handle("/api/v1/", promapi.Handler("/api/v1", promapi.Options{
		Parser: p, Queryable: db, Exemplars: db, DB: db, Registry: reg, Log: log,
		Engine: promql.NewEngine(promql.EngineOpts{Parser: p, MaxSamples: 5e7, Timeout: time.Minute, EnableAtModifier: true}),
	}))
	e := &Engine{}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e.Requests.Add(1)
		switch fault := int(e.Fault.Load()); fault {
		case 0:
			mux.ServeHTTP(w, r)
		case Hang:
			_, _ = io.Copy(io.Discard, r.Body) // so that the server notices the client leave
			<-r.Context().Done()
		default:
			http.Error(w, "as the test ordered", fault)
		}
	}))
	t.Cleanup(func() {
		srv.Close()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	e.URL = srv.URL
	return e
}
