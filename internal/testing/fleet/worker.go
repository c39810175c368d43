package fleet

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// worker stands for one worker process. It has the real instruments and exporter, and no engine.
type worker struct {
	telemetry *telemetry.Telemetry
	requests  sync.WaitGroup
	stopped   atomic.Bool
}

// ExportDelay is how long an export waits unless it is periodic. In virtual time, two exports could
// otherwise have the same timestamp, which the store refuses.
const ExportDelay = time.Millisecond

// awaitExport waits for ExportDelay, and again if that ends in the millisecond of a periodic export.
func awaitExport() {
	time.Sleep(ExportDelay)
	if time.Duration(time.Now().Nanosecond()) < ExportDelay {
		time.Sleep(ExportDelay)
	}
}

func (w *worker) flush(ctx context.Context, export func(*telemetry.Telemetry, context.Context) error) error {
	if w.stopped.Load() {
		return nil
	}
	awaitExport()
	return export(w.telemetry, ctx)
}

func (w *worker) stop(ctx context.Context) error {
	if w.stopped.Swap(true) {
		return nil
	}
	awaitExport()
	return w.telemetry.Shutdown(ctx)
}

// generation measures the requests of one revision.
type generation struct {
	revision binnacle.Revision
	scope    *telemetry.Scope
	routes   sync.Map // *Endpoint to *route
}

// route holds the instruments of an endpoint.
type route struct {
	*telemetry.Route
	backends []*telemetry.Backend
}

func (w *worker) newGeneration(revision binnacle.Revision) *generation {
	scope := w.telemetry.NewScope(telemetry.ScopeOptions{Revision: revision})
	scope.Serve()
	return &generation{revision: revision, scope: scope}
}

// route makes the instruments of e at its first request, which keeps a wide fleet small.
func (g *generation) route(e *Endpoint) *route {
	known, ok := g.routes.Load(e)
	if !ok {
		rt := &route{Route: g.scope.NewRoute(e.Method, e.Route, telemetry.StaticAttributes{})}
		rt.Merges = len(e.Backends) > 1
		for i := range e.Backends {
			rt.backends = append(rt.backends, g.scope.NewBackend(rt.Route, backendPath(i), telemetry.BackendOptions{}, plannedCalls{}))
		}
		known, _ = g.routes.LoadOrStore(e, rt)
	}
	return known.(*route)
}

// serve measures r, and takes as long as r does.
func (g *generation) serve(r *Request) {
	req := r.http("http://api.test")
	req.RemoteAddr = netip.AddrPortFrom(r.Caller.Address, 50000).String()
	g.scope.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { g.respond(w, r) })).ServeHTTP(&httptest.ResponseRecorder{}, req)
}

// respond tells the instruments what an engine does.
func (g *generation) respond(w http.ResponseWriter, r *Request) {
	// This is the engine's failure.Failure, which is internal to it.
	var failure struct {
		Reason  reason.Reason
		Err     error
		Backend string
	}
	outcome, body := r.Outcome(), ""
	if r.Endpoint != nil {
		g.route(r.Endpoint).Enter(w)
		if r.Endpoint.Protected && r.Caller.Name != "" {
			telemetry.SetAPIKey(w, r.Caller.Name)
			telemetry.SetConsumer(w, r.Caller.Name)
		}
	}
	if r.Refusal == (Outcome{}) {
		g.callBackends(w, r)
		for i, c := range r.Calls {
			if c.Failure() != "" {
				failure.Backend = r.Endpoint.Backends[i].Host
			}
			if c.Failure() == "" || r.Endpoint.Proxies && c.Fault == "" {
				body += c.body()
			}
		}
	}
	if failure.Reason = outcome.Reason; failure.Reason != "" {
		telemetry.SetFailure(w, failure)
	}
	w.Header().Set("X-Krakend-Completed", strconv.FormatBool(outcome.Reason == ""))
	w.WriteHeader(outcome.Status)
	_, _ = io.WriteString(w, body) // A recorder never fails.
}

func (g *generation) callBackends(w http.ResponseWriter, r *Request) {
	ctx := telemetry.Detach(context.Background(), context.Background(), w)
	call := func(i int) {
		u := &url.URL{Scheme: "http", Host: r.Endpoint.Backends[i].Host, Path: "/" + strconv.Itoa(i) + "/7"}
		req := &http.Request{Method: r.Endpoint.Method, URL: u, Header: http.Header{}}
		resp, err := g.route(r.Endpoint).backends[i].RoundTrip(req.WithContext(context.WithValue(ctx, plannedCalls{}, r.Calls[i])))
		if err == nil {
			_, _ = io.Copy(io.Discard, resp.Body) // It is in memory.
			resp.Body.Close()
		}
	}
	var others sync.WaitGroup
	for i := 1; i < len(r.Calls); i++ {
		others.Go(func() { call(i) })
	}
	call(0)
	others.Wait()
}

// plannedCalls is the network. It is also the key of the Call in a request's context.
type plannedCalls struct{}

// RoundTrip does what the Call says.
func (key plannedCalls) RoundTrip(req *http.Request) (*http.Response, error) {
	c := req.Context().Value(key).(Call)
	if c.Fault == reason.BackendTimeout {
		time.Sleep(Timeout)
		return nil, os.ErrDeadlineExceeded
	}
	time.Sleep(c.Latency)
	switch c.Fault {
	case "":
	case reason.ConnectionRefused:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	default:
		return nil, io.EOF
	}
	body := c.body()
	return &http.Response{StatusCode: c.Status, ProtoMajor: 1, ProtoMinor: 1, ContentLength: int64(len(body)), Body: io.NopCloser(strings.NewReader(body))}, nil
}
