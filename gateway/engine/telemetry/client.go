package telemetry

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// maxTargets bounds the hosts that one backend is counted under: its own are
// few, but redirects lead anywhere. The rest counts as _OTHER.
const maxTargets = 256

// error.type of exchanges that brought no complete answer. An answer with a
// failing status has the status as its type.
const (
	errTimeout    = "timeout"
	errResolution = "name_resolution_error"
	errRefused    = "connection_error" // refused, reset, unreachable
	errTLS        = "tls_error"
	errBody       = "incomplete_body"
	errCanceled   = "canceled" // spans only
	errOther      = "_OTHER"
)

// Backend is the instrumented way to one backend of one endpoint.
type Backend struct {
	secrets  *redact.Route // in the paths of its calls
	scope    *Scope
	route    *Route
	template string
	base     http.RoundTripper
	o        BackendOptions
	headers  *headerFilter
	span     []byte // attributes of all its spans

	targets atomic.Pointer[map[string]*target]
	mu      sync.Mutex // serializes additions
}

// target is one host:port of a backend.
type target struct {
	address string
	port    int
	table   table
	// sized and unsized hold the sizes of bodies with and without a Content-Length.
	sized, unsized *series
}

// BackendOptions say how one backend is measured.
type BackendOptions struct {
	Static StaticAttributes
	// Headers of requests and answers stand on spans.
	Headers HeaderOptions
	// Connection adds spans for the parts of a call: name resolution, connecting,
	// TLS, waiting for the answer.
	Connection bool
	// Body adds one for the reading of the answer's body.
	Body bool
}

// NewBackend returns a RoundTripper that measures base: one measurement and, if
// no more is asked for, at most one span per exchange, from the request to the
// end of the answer's body. template is the backend's path template, shown on spans.
func (s *Scope) NewBackend(route *Route, template string, o BackendOptions, base http.RoundTripper) *Backend {
	b := &Backend{
		scope: s, route: route, template: s.mask.Template(template), base: base, o: o, headers: s.newHeaderFilter(o.Headers),
		span: append(encodeAttributes(o.Static.Traces), s.revision...),
	}
	b.secrets = redact.CallRoute(b.template)
	b.template = b.secrets.Keys(b.template)
	b.targets.Store(&map[string]*target{})
	return b
}

// RoundTrip sends req with the trace's context. It sets headers of req itself:
// its callers make a new request for each exchange.
func (b *Backend) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	f := flightOf(ctx)
	x := f.exchange()
	x.b, x.target, x.method, x.ctx, x.start = b, b.target(req.URL), knownMethod(req.Method), ctx, time.Now()
	if f != nil {
		x.trace(f, req)
		f.wait.begin(x.start)
	}
	if x.span != nil && b.o.Connection {
		x.span.phases = new(phases)
		req = req.WithContext(x.span.phases.traced(x.ctx))
	}
	resp, err := b.base.RoundTrip(req)
	if err != nil {
		x.finish(err)
		return resp, err
	}
	x.status = resp.StatusCode
	if x.span != nil {
		x.span.answered = time.Now()
		if b.headers != nil {
			x.span.response = resp.Header.Clone() // others may change it
		}
	}
	x.unsized = resp.ContentLength < 0
	x.protocol = [2]int{resp.ProtoMajor, resp.ProtoMinor}
	if resp.Body == nil || resp.Body == http.NoBody || resp.StatusCode == http.StatusSwitchingProtocols {
		x.finish(nil)
		return resp, nil
	}
	x.body = resp.Body
	resp.Body = x
	return resp, nil
}

// target returns the instruments of the host that u names.
func (b *Backend) target(u *url.URL) *target {
	if t, ok := (*b.targets.Load())[u.Host]; ok {
		return t
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	old := *b.targets.Load()
	if t, ok := old[u.Host]; ok {
		return t
	}
	host := u.Host
	t := b.newTarget(b.scope.mask.Address(u.Hostname(), portOf(u)), portOf(u))
	if len(old) >= maxTargets {
		host = "_OTHER"
		if t, ok := old[host]; ok {
			return t
		}
		t = b.newTarget(host, 0)
	}
	next := maps.Clone(old)
	next[host] = t
	b.targets.Store(&next)
	return t
}

func (b *Backend) newTarget(address string, port int) *target {
	fixed := append(slices.Clone(b.o.Static.Metrics), keyServerAddress.String(address))
	if port != 0 {
		fixed = append(fixed, keyServerPort.Int(port))
	}
	if b.route != nil && b.route.Template != "" {
		// Not in the conventions for clients, and bounded, because a backend
		// belongs to one endpoint: it says which endpoints call a backend.
		fixed = append(fixed, keyRoute.String(b.route.Template))
	}
	sizes := func(sized bool) *series {
		return b.scope.t.read.of(attribute.NewSet(keyServerAddress.String(address), keyServerPort.Int(port), keyContentLength.Bool(sized)))
	}
	return &target{address: address, port: port, sized: sizes(true), unsized: sizes(false), table: table{fixed: fixed, in: b.scope.t.client}}
}

func portOf(u *url.URL) int {
	if _, port := splitHostPort(u.Host); port != 0 {
		return port
	}
	if u.Scheme == "https" {
		return 443
	}
	return 80
}

// exchange is one request to a backend. After the header has come it stands
// for the answer's body, and ends with it. The transport allows Close while
// Read runs, hence the atomics.
type exchange struct {
	b        *Backend
	target   *target
	method   string
	start    time.Time
	ctx      context.Context
	status   int // 0 until the header has come
	protocol [2]int
	body     io.ReadCloser
	read     atomic.Int64 // bytes of the body
	ended    atomic.Bool
	unsized  bool // the response has no Content-Length

	// How it ended.
	gaveUp    bool // the gateway canceled it before the response
	took      time.Duration
	err       error
	errorType string
	reason    reason.Reason

	// These serve a request that is not sampled, but may be kept when it has ended.
	flight  *flight
	url     *url.URL
	earlier *exchange

	// span is the exchange's own when the trace is kept. What it says of the
	// request is noted before that is sent: the transport may still read it
	// when the exchange ends.
	span *clientSpan
}

// clientSpan is what a kept exchange needs beyond the others.
type clientSpan struct {
	carried
	url               string      // without the query, which carries secrets
	request, response http.Header // nil unless asked for
	answered          time.Time   // when the answer's header came
	phases            *phases     // nil unless asked for
}

// Read passes on and notices the end of the body.
func (x *exchange) Read(p []byte) (int, error) {
	n, err := x.body.Read(p)
	x.read.Add(int64(n))
	if err == io.EOF {
		x.finish(nil)
	} else if err != nil {
		x.finish(err)
	}
	return n, err
}

// Close ends the exchange. A body that the reader did not want to the end, as
// a JSON decoder does not, is no failure; one that ran out of time is.
func (x *exchange) Close() error {
	err := x.body.Close()
	if x.ctx.Err() == context.DeadlineExceeded {
		x.finish(x.ctx.Err())
	} else {
		x.finish(nil)
	}
	return err
}

// finish records the exchange, once.
func (x *exchange) finish(err error) {
	if !x.ended.CompareAndSwap(false, true) {
		return
	}
	x.took, x.err = time.Since(x.start), err
	if x.flight != nil {
		x.flight.wait.end(x.start.Add(x.took))
	}
	x.judge()
	if x.reason != "" {
		x.b.scope.countFailure(callFailure{x.target.address, x.target.port, x.reason})
	}
	r := x.target.table.row(outcome{method: x.method, status: x.status, errorType: x.errorType})
	if x.gaveUp {
		x.b.scope.t.canceled.Add(context.Background(), 1, r.add...)
	} else {
		var sc trace.SpanContext
		if x.span != nil {
			sc = x.span.sc
		}
		x.b.scope.record(r.series, x.took, sc)
	}
	if x.status != 0 {
		sizes := x.target.sized
		if x.unsized {
			sizes = x.target.unsized
		}
		sizes.record(float64(x.read.Load()), trace.SpanContext{})
	}
	if x.span != nil {
		x.writeSpan(x.span)
	} else if x.flight != nil {
		x.flight.remember(x)
	}
}

// judge settles whether the exchange has failed, and why.
func (x *exchange) judge() {
	if x.status >= http.StatusBadRequest {
		x.errorType, x.reason = statusType(x.status, 400), reason.BackendStatus
	}
	if x.err == nil {
		return
	}
	if cause := context.Cause(x.ctx); errors.Is(cause, os.ErrDeadlineExceeded) { // of this attempt alone
		x.err = cause
	} else if x.canceled(x.err) {
		// With an answer in hand the status stands; without, nothing is known.
		x.gaveUp = x.status == 0
		return
	}
	if x.errorType = errorType(x.ctx, x.err); x.status != 0 && x.errorType == errOther {
		x.errorType = errBody
	}
	switch {
	case x.ctx.Err() == context.DeadlineExceeded:
		x.reason = reason.BackendTimeout
	case x.status != 0:
		x.reason = failure.OfBody(x.err)
	default:
		x.reason = cmp.Or(failure.Of(x.err), reason.ConnectionLost)
	}
	if x.reason == reason.RequestTooLarge { // the client's fault
		x.reason = ""
	}
}

// canceled reports whether the gateway itself ended the exchange.
func (x *exchange) canceled(err error) bool {
	return errors.Is(err, context.Canceled) || x.ctx.Err() == context.Canceled
}

// trace puts the trace of f into req's headers: that of the exchange's own span
// if it is kept, else that of the request.
func (x *exchange) trace(f *flight, req *http.Request) {
	x.flight, x.url = f, req.URL
	span := &f.carried
	if f.sc.IsSampled() {
		x.span = &clientSpan{url: withoutQuery(req.URL)}
		if x.b.headers != nil {
			x.span.request = req.Header.Clone()
		}
		x.span.carry(f.child())
		span = &x.span.carried
	}
	req.Header["Traceparent"] = span.headerValue()
	if ts := span.sc.TraceState().String(); ts != "" {
		req.Header["Tracestate"] = []string{ts}
	} else {
		delete(req.Header, "Tracestate")
	}
}

func withoutQuery(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}

// writeSpan writes the span of an exchange that has ended.
func (x *exchange) writeSpan(span *clientSpan) {
	b, now := x.b, x.start.Add(x.took)
	w := openSpan(span.identity, kindClient, x.method, b.template, x.start, now)
	w.raw(b.span)
	w.text(keyMethod, x.method)
	w.text(keyFull, b.secrets.URL(b.scope.mask.Path(span.url)))
	w.text(keyTemplate, b.template)
	w.text(keyServerAddress, x.target.address)
	if x.target.port != 0 {
		w.number(keyServerPort, x.target.port)
	}
	if b.route != nil && b.route.Template != "" {
		w.text(keyRoute, b.route.Template)
	}
	if x.protocol[0] != 0 {
		w.text(keyProtocolVersion, protocolVersion(x.protocol[0], x.protocol[1]))
	}
	if x.status != 0 {
		w.number(keyStatus, x.status)
	}
	b.headers.write(w, requestHeader, span.request)
	b.headers.write(w, responseHeader, span.response)
	if x.reason != "" {
		w.text(keyReason, string(x.reason))
	}
	failed := x.errorType
	switch {
	case x.gaveUp:
		failed = errCanceled
		w.text(keyErrorType, errCanceled) // no one's error: the status stays unset
	case x.errorType != "":
		w.text(keyErrorType, x.errorType)
		if x.err != nil {
			w.failed(b.secrets.Text(b.scope.errorText(x.err)))
		} else {
			w.failed("")
		}
	}
	t, sc := b.scope.t, span.sc
	t.endSpan(w)
	if span.phases != nil {
		span.phases.write(b.scope, x.target, sc, now, failed)
	}
	if b.o.Body && x.body != nil && !span.answered.IsZero() {
		w := openSpan(newIdentity(sc, true), kindInternal, spanBody, "", span.answered, now)
		if x.err != nil {
			w.text(keyErrorType, failed)
		}
		t.endSpan(w)
	}
}

// errorType classes a transport failure in few words.
func errorType(ctx context.Context, err error) string {
	var (
		netErr  net.Error
		dnsErr  *net.DNSError
		opErr   *net.OpError
		certErr *tls.CertificateVerificationError
		recErr  tls.RecordHeaderError
		alert   tls.AlertError
	)
	switch {
	case errors.Is(err, context.DeadlineExceeded), ctx.Err() == context.DeadlineExceeded,
		errors.As(err, &netErr) && netErr.Timeout():
		return errTimeout
	case errors.As(err, &dnsErr):
		return errResolution
	case errors.As(err, &certErr), errors.As(err, &recErr), errors.As(err, &alert):
		return errTLS
	case errors.As(err, &opErr):
		return errRefused
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return errRefused
	}
	return errOther
}
