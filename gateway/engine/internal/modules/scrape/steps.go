package scrape

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

var knownMethods = strings.Fields("GET POST PUT PATCH DELETE HEAD OPTIONS CONNECT TRACE")

// response notes what the server's metrics need.
type response struct {
	request.Writer
	meter        *meter
	route        string
	status, size int
}

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *response) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.size += n
	return n, err
}

func (w *response) record(method string, started time.Time) {
	status := strconv.Itoa(w.status)
	if !slices.Contains(knownMethods, method) {
		method = "_OTHER"
	}
	if w.route == "" { // as in KrakenD
		w.route = status + " " + http.StatusText(w.status)
	}
	values := varying{method, w.route, status}
	w.meter.record(serverDuration, values, time.Since(started).Seconds())
	w.meter.record(serverSize, values, float64(w.size))
}

func (x *exporter) serverMeter(route string, own attributes) *meter {
	return x.newMeter(varying{labelMethod, labelRoute, labelStatus}, x.Global.Static, own, attributes{{labelRoute, route}, {"url_scheme", "http"}})
}

func measureServer(env *module.Env) func(http.Handler) http.Handler {
	x := exporterOf(env)
	if x == nil || x.Global.Disabled {
		return nil
	}
	unrouted, skipped := x.serverMeter("", nil), otel.Service(env).SkipPaths
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !slices.Contains(skipped, r.URL.Path) && r.RemoteAddr != request.ProbeAddr {
				measured := &response{Writer: request.Writer{ResponseWriter: w}, meter: unrouted, status: http.StatusSwitchingProtocols} // gin writes any other
				defer measured.record(r.Method, time.Now())
				w = measured
			}
			next.ServeHTTP(w, r)
		})
	}
}

// exporterFor is exporterOf for an endpoint, which skip_paths may name.
func exporterFor(env *module.Env, endpoint string) *exporter {
	if slices.Contains(otel.Service(env).SkipPaths, endpoint) {
		return nil
	}
	return exporterOf(env)
}

func enter(env *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	x := exporterOf(env)
	if x == nil {
		return nil
	}
	label := x.endpointLabel(e.Endpoint)
	m := x.serverMeter(label, x.layersOf(e).Global.Static)
	return func(c *gin.Context) {
		if w, ok := request.FindWriter[*response](c.Writer); ok {
			w.meter, w.route = m, label
		}
	}
}

func measureProxy(env *module.Env, e *config.EndpointConfig, next proxy.Proxy) proxy.Proxy {
	x := exporterFor(env, e.Endpoint)
	if x == nil || x.Proxy.Disabled || x.layersOf(e).Proxy.Disabled {
		return next
	}
	return x.stage(proxyDuration, next, x.Proxy.Static, x.layersOf(e).Proxy.Static, attributes{{labelMethod, e.Method}, {labelRoute, x.endpointLabel(e.Endpoint)}})
}

func measureBackend(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	x := exporterFor(env, remote.ParentEndpoint)
	if x == nil || x.backendLayer(remote).DisableStage {
		return next
	}
	return x.stage(backendDuration, next, x.backendLayer(remote).Static, x.backendLabels(remote))
}

func (x *exporter) stage(f *family, next proxy.Proxy, labels ...attributes) proxy.Proxy {
	m := x.newMeter(varying{"canceled", "complete", "error"}, labels...)
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		started := time.Now()
		resp, err := next(ctx, r)
		canceled, text := err != nil && errors.Is(ctx.Err(), context.Canceled), strconv.FormatBool
		m.record(f, varying{text(canceled), text(resp != nil && resp.IsComplete), text(err != nil && !canceled)}, time.Since(started).Seconds())
		return resp, err
	}
}

func measureCalls(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	x := exporterFor(env, remote.ParentEndpoint)
	if x == nil || !x.backendLayer(remote).RoundTrip {
		return next
	}
	l := x.backendLayer(remote)
	m := x.newMeter(varying{"server_address", "server_port", labelStatus}, l.Static, x.backendLabels(remote), attributes{{"clientname", x.routeOf(remote)}})
	return &transport{m, env.Mask, l.Connection, next}
}

type transport struct {
	*meter
	mask     redact.Masker
	detailed bool
	next     http.RoundTripper
}

// stopwatch times a part of a dial, which may outlive its call.
type stopwatch struct{ started, took atomic.Int64 }

func (s *stopwatch) start()           { s.started.Store(time.Now().UnixNano()) }
func (s *stopwatch) stop()            { s.took.Store(time.Now().UnixNano() - s.started.Load()) }
func (s *stopwatch) seconds() float64 { return time.Duration(s.took.Load()).Seconds() }

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	host, number, _ := net.SplitHostPort(telemetry.BackendName(req.URL)) // it has joined them
	port, _ := strconv.Atoi(number)
	values, started := varying{t.mask.Address(host, port), number, "0"}, time.Now()
	var conn, lookup, handshake stopwatch
	conn.start()
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { conn.stop() }}
	if t.detailed { // package direct leaves a call with these hooks to net/http
		trace.DNSStart, trace.DNSDone = func(httptrace.DNSStartInfo) { lookup.start() }, func(httptrace.DNSDoneInfo) { lookup.stop() }
		trace.TLSHandshakeStart, trace.TLSHandshakeDone = handshake.start, func(tls.ConnectionState, error) { handshake.stop() }
	}
	resp, err := t.next.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	switch {
	case errors.Is(err, context.Canceled):
		t.record(callsCanceled, values, 1)
	case errors.Is(err, context.DeadlineExceeded):
		t.record(callsTimedOut, values, 1)
		fallthrough
	case err != nil:
		t.record(callsFailed, values, 1)
	default:
		values[2] = strconv.Itoa(resp.StatusCode)
		if resp.ContentLength < 0 {
			t.record(callsUnsized, values, 1)
		} else {
			t.record(callSize, values, float64(resp.ContentLength))
		}
	}
	t.record(callsStarted, values, 1)
	t.record(sentBytes, values, float64(max(req.ContentLength, 0)))
	t.record(callDuration, values, time.Since(started).Seconds())
	t.record(connDuration, values, conn.seconds())
	if t.detailed {
		t.record(dnsDuration, values, lookup.seconds())
		t.record(tlsDuration, values, handshake.seconds())
	}
	return resp, err
}
