package telemetry

import (
	"bufio"
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// statusClientGone is recorded for a request whose client left before the response. It
// is not an error of the service. nginx logs the same number.
const statusClientGone = 499

// Scope is what one generation of the engine measures with. It is made at
// build time, and used by all its requests.
type Scope struct {
	t         *Telemetry
	o         ScopeOptions
	unmatched *Route
	sent      *series // sizes of response bodies
	headers   *headerFilter
	mask      redact.Masker
	keepRate  float64
	boostRate float64
	// revision is an attribute of all spans of a managed node.
	revision []byte
	// objectives has all of the configuration, including ofService.
	objectives, ofService Objectives
	hasConsumers          bool // see ExpectConsumers
	waiting               waitingRequests
}

// ScopeOptions say how one configuration is measured.
type ScopeOptions struct {
	Revision binnacle.Revision
	// SkipPaths are neither counted nor traced; a path that ends with / stands
	// for all below it.
	SkipPaths []string
	// Server attributes stand on everything measured on that side.
	Server StaticAttributes
	// Headers of requests and answers stand on server spans.
	Headers HeaderOptions
	// Proxies decide the client.address and url.scheme of server spans.
	Proxies Proxies
	// KeepRate is how many failed or slow requests a second are kept although they are
	// not sampled. 0 is 20, and a negative rate keeps none.
	KeepRate float64
	// BoostRate is how many more requests a second are sampled of endpoints that fail or are slow,
	// so that backends record spans. 0 is 5, or none if Options set a SampleRatio. Negative is none.
	BoostRate float64
	// SecretHeaders and SecretParams name headers and query parameters that carry
	// credentials, beyond those that spans recognize by themselves.
	SecretHeaders, SecretParams []string
	// Secrets are masked in spans and in the attributes of metrics, apart from static attributes.
	Secrets redact.Secrets
}

// StaticAttributes are the same for all requests. None of them outweighs an
// attribute of the conventions.
type StaticAttributes struct{ Metrics, Traces []attribute.KeyValue }

// NewScope returns the scope of a generation.
func (t *Telemetry) NewScope(o ScopeOptions) *Scope {
	o.Proxies = o.Proxies.canonical()
	s := &Scope{t: t, o: o, sent: t.sent.of(attribute.NewSet()), keepRate: cmp.Or(o.KeepRate, defaultKeepRate), boostRate: cmp.Or(o.BoostRate, t.boostRate)}
	o.Secrets.Params = slices.Concat(o.Secrets.Params, o.SecretParams)
	s.mask = redact.New(o.Secrets)
	s.o.Headers.Skip = slices.Concat(o.Headers.Skip, o.SecretHeaders)
	s.headers = s.newHeaderFilter(o.Headers)
	if t.managed {
		var w spanWriter
		w.text(binnacle.AttrRevision, o.Revision.String())
		s.revision = w.b
	}
	s.unmatched = s.newRoute(StaticAttributes{})
	return s
}

// Masker returns what masks the secrets of the configuration. s may be nil.
func (s *Scope) Masker() redact.Masker {
	if s == nil {
		return redact.Masker{}
	}
	return s.mask
}

// Route is an endpoint of the gateway.
type Route struct {
	// Template is the path in KrakenD's form, /users/{id}.
	Template string
	// Merges says that the endpoint has several backends, so a response can be
	// incomplete. Set it before the first request.
	Merges bool

	scope     *Scope
	method    string
	endpoint  *usage.Endpoint
	table     table
	responses *responseCounters // nil for requests without a route
	span      []byte            // attributes of all its server spans
	secrets   *redact.Route     // in the paths of its requests
	queue     queue
}

// NewRoute returns the instruments of one endpoint. template is http.route; the
// endpoint's own attributes outweigh those of the scope.
func (s *Scope) NewRoute(method, template string, own StaticAttributes) *Route {
	rt, template := s.newRoute(own), s.mask.Route(template)
	rt.Template, rt.method, rt.responses = template, method, s.t.responses.of(method, template)
	rt.endpoint.Method, rt.endpoint.Route = method, template
	rt.secrets = redact.EndpointRoute(template)
	rt.table.fixed = append(rt.table.fixed, keyRoute.String(template))
	s.waiting.add(rt)
	return rt
}

func (s *Scope) newRoute(own StaticAttributes) *Route {
	return &Route{
		scope:    s,
		endpoint: &usage.Endpoint{Revision: s.o.Revision},
		table:    table{fixed: slices.Concat(s.o.Server.Metrics, own.Metrics), in: s.t.server},
		span:     append(encodeAttributes(slices.Concat(s.o.Server.Traces, own.Traces)), s.revision...),
	}
}

// Enter says that the request answered through w is for this route. w may be
// wrapped any number of times, if the wrappers have Unwrap.
func (rt *Route) Enter(w http.ResponseWriter) {
	if rec := recorderOf(w); rec != nil {
		rec.route = rt
		if rt.scope.t.managed && rec.status == 0 {
			rec.leaveQueue()
			rec.queue = &rt.queue
			rec.queue.entered.Add(1)
		}
		// A caller's decision stands.
		if !rec.sc.IsSampled() && !rec.parent.remote && rt.scope.boosts(rt) {
			rec.sc = rec.sc.WithTraceFlags(trace.FlagsSampled)
		}
	}
}

// SetErrorType records why the gateway itself refused the request that w answers. It
// replaces the error.type of the status, and marks the span as failed only from 500 on.
func SetErrorType(w http.ResponseWriter, errorType string) {
	if rec := recorderOf(w); rec != nil {
		rec.errorType = errorType
	}
}

// SetAborted records that the response to w failed after its header. It then counts as
// status 502, whatever the header said.
func SetAborted(w http.ResponseWriter, errorType string) {
	if rec := recorderOf(w); rec != nil {
		rec.errorType, rec.aborted = errorType, true
	}
}

// SetTimedOut says that the gateway gave up the request answered through w. The
// server may end the request's context then, as it does when the client leaves.
func SetTimedOut(w http.ResponseWriter) {
	if rec := recorderOf(w); rec != nil {
		rec.timedOut = true
	}
}

// TraceID returns the trace id of the request that w answers, or "" if it is not measured.
func TraceID(w http.ResponseWriter) string {
	if rec := recorderOf(w); rec != nil {
		return rec.sc.TraceID().String()
	}
	return ""
}

// recorderOf finds the recorder under w; nil when the request is not measured.
func recorderOf(w http.ResponseWriter) *recorder {
	for {
		switch v := w.(type) {
		case *recorder:
			return v
		case interface{ Unwrap() http.ResponseWriter }:
			w = v.Unwrap()
		default:
			return nil
		}
	}
}

// Handler measures next: one measurement and at most one span per request.
func (s *Scope) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.skipped(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		s.serve(next, w, r)
	})
}

func (s *Scope) skipped(path string) bool {
	for _, p := range s.o.SkipPaths {
		if path == p || (strings.HasSuffix(p, "/") && strings.HasPrefix(path, p)) {
			return true
		}
	}
	return false
}

var recorders = sync.Pool{New: func() any { return new(recorder) }}

func (s *Scope) serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	rec := recorders.Get().(*recorder)
	parent := parseTraceparent(r.Header)
	*rec = recorder{ResponseWriter: w, route: s.unmatched, identity: newIdentity(parent, s.t.sampled(parent))}

	s.t.responses.active.Add(1)
	// A panic, also the deliberate http.ErrAbortHandler, still counts.
	defer func() {
		s.t.responses.active.Add(-1)
		rec.leaveQueue()
		s.finish(rec, r, start)
		s.countClient(rec, r)
		*rec = recorder{} // keep nothing alive from the pool
		recorders.Put(rec)
	}()
	next.ServeHTTP(rec, r)
	rec.finishHeader()
}

// finish records the measurement, whose exemplar a kept trace becomes, and
// writes the span.
func (s *Scope) finish(rec *recorder, r *http.Request, start time.Time) {
	took := time.Since(start)
	status := rec.status
	if status == 0 { // a panic before the header
		status = http.StatusInternalServerError
	}
	if rec.aborted {
		status = http.StatusBadGateway
	} else if status >= 500 && !rec.timedOut && r.Context().Err() == context.Canceled {
		status = statusClientGone
	}
	o := outcome{method: knownMethod(r.Method), scheme: "http", status: status, errorType: statusType(status, 500)}
	if rec.errorType != "" {
		o.errorType = rec.errorType
	}
	if r.TLS != nil {
		o.scheme = "https"
	}
	end := start.Add(took)
	s.judge(rec, o, took, end)
	if (rec.failure.Reason != "" || rec.slow) && !rec.sc.IsSampled() && s.keeps(classOf(rec.failure.Reason, status), end) {
		rec.sc = rec.sc.WithTraceFlags(trace.FlagsSampled)
		rec.flight.writeCalls(rec.identity)
	}
	s.record(rec.route.table.row(o).series, took, rec.sc)
	s.countResponse(rec)
	s.countConsumer(rec, o, took, end)
	if s.objectives != nil && s.t.verdicts != nil {
		s.countVerdicts(rec, status, took, end)
	}
	if rec.sc.IsSampled() {
		s.writeSpan(rec, r, o, start, end)
	}
}

// judge settles whether a request has failed or was slow, and counts its failure.
func (s *Scope) judge(rec *recorder, o outcome, took time.Duration, end time.Time) {
	f := &rec.failure
	if o.status == statusClientGone && rec.status != statusClientGone {
		f.Reason = reason.ClientGaveUp
	} else if f.Reason == "" {
		f.Reason = failure.OfStatus(o.status)
	}
	if f.Reason != "" {
		failed := requestFailure{o.method, rec.route.Template, o.status, f.Reason}
		count(s, (*failureCounter[requestFailure]).add, s.t.failedRequests, failed)
	}
	if c := rec.route.responses; c != nil {
		rec.slow = c.usual.IsSlow(took)
		incomplete := f.Reason != "" && o.status < http.StatusBadRequest
		s.t.booster.observe(&c.boost, o.status >= statusClientGone || incomplete, c.usual.IsLate(took))
		if f.Reason == "" {
			c.usual.Learn(took, end)
		}
	}
}

func (s *Scope) writeSpan(rec *recorder, r *http.Request, o outcome, start, now time.Time) {
	verb, template := o.method, rec.route.Template
	if template != "" {
		verb = rec.route.method
	}
	w := openSpan(rec.identity, kindServer, verb, template, start, now)
	w.raw(rec.route.span)
	if template != "" {
		w.text(keyRoute, template)
	}
	w.text(keyMethod, o.method)
	peer, _ := splitHostPort(r.RemoteAddr)
	client, scheme := s.o.Proxies.client(r.Header, peer, o.scheme)
	w.text(keyScheme, scheme)
	w.text(keyPath, rec.route.secrets.URL(s.mask.Path(r.URL.Path)))
	if r.URL.RawQuery != "" {
		w.text(keyQuery, s.mask.Query(r.URL.RawQuery))
	}
	w.number(keyStatus, o.status)
	w.text(keyProtocolVersion, protocolVersion(r.ProtoMajor, r.ProtoMinor))
	host, port := splitHostPort(r.Host)
	if host != "" {
		w.text(keyServerAddress, s.mask.Address(host, port))
	}
	if port != 0 {
		w.number(keyServerPort, port)
	}
	if client != "" {
		w.text(keyClientAddress, client)
	}
	if rec.consumer != "" && s.t.managed {
		w.text(usage.Attribute, rec.consumer)
	}
	if peer != client {
		w.text(keyPeerAddress, peer)
	}
	if ua := r.UserAgent(); ua != "" {
		w.text(keyUserAgent, s.mask.Path(ua))
	}
	if s.headers == nil {
		s.writeRequestID(w, r.Header)
	}
	s.headers.write(w, requestHeader, r.Header)
	s.headers.write(w, responseHeader, rec.Header())
	s.explain(w, rec.failure, rec.route.secrets)
	if rec.slow {
		w.flag(keySlow, true)
	}
	if o.errorType != "" {
		w.text(keyErrorType, o.errorType)
		if rec.errorType == "" || o.status >= 500 {
			w.failed("")
		}
	}
	s.t.endSpan(w)
}

// recorder notes the status of an answer and adds its traceresponse header.
type recorder struct {
	http.ResponseWriter
	route     *Route
	queue     *queue // nil unless the request waits for its response
	status    int
	written   int64  // bytes of the body
	errorType string // what the gateway itself says, see SetErrorType
	apiKey    string // see SetAPIKey
	consumer  string // see SetConsumer
	timedOut  bool   // see SetTimedOut
	aborted   bool   // see SetAborted
	slow      bool
	failure   failure.Failure
	identity
	flight *flight  // nil if the request reached no proxy
	told   *carried // once somebody is told of identity

	objectives Objectives
}

// tell returns the request's trace context as a header value. If the request called no
// backend, it allocates one, because the header outlives the recorder.
func (w *recorder) tell() []string {
	if w.told == nil {
		w.told = new(carried)
		w.told.carry(w.identity)
	}
	return w.told.headerValue()
}

// Unwrap serves http.ResponseController.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader notes the first final status.
func (w *recorder) WriteHeader(code int) {
	if w.status == 0 && (code >= 200 || code == http.StatusSwitchingProtocols) {
		w.answer(code)
		// Set, not Add: a backend's own header would name another trace.
		w.Header()["Traceresponse"] = w.tell()
	}
	w.ResponseWriter.WriteHeader(code)
}

// Write implies 200, as net/http does.
func (w *recorder) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	n, err := w.ResponseWriter.Write(b)
	w.written += int64(n)
	return n, err
}

// finishHeader covers a handler that wrote nothing: net/http sends 200.
func (w *recorder) finishHeader() {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
}

// Flush passes on, where the server can.
func (w *recorder) Flush() {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	if f, ok := w.ResponseWriter.(http.Flusher); ok {
		f.Flush()
	}
}

// Hijack passes on, where the server can; the request then counts as 101.
func (w *recorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, rw, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil && w.status == 0 {
		w.answer(http.StatusSwitchingProtocols)
	}
	return c, rw, err
}

// CloseNotify exists because gin asserts it; the request's context is the way
// to learn that a client has left.
func (w *recorder) CloseNotify() <-chan bool {
	//lint:ignore SA1019 what wraps the writer below may still need it
	if n, ok := w.ResponseWriter.(http.CloseNotifier); ok {
		return n.CloseNotify()
	}
	return make(chan bool)
}
