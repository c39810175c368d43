package krakend

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/slow"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	// AttributeClient holds the client of a request without its port.
	AttributeClient = "binnacle.client"
	// AttributeCause holds why the call failed that an incomplete response lacks.
	AttributeCause = "binnacle.cause"

	// maxRemembered bounds each generation of a memory, and maxText the bytes of a text in it.
	maxRemembered = 4096
	maxText       = 256
)

// IsAdded reports whether Spans adds an attribute with Binnacle's prefix.
func IsAdded(name string) bool {
	return slices.Contains([]string{reason.Attribute, reason.AttributeBackend, reason.AttributeSlow, AttributeClient, usage.Attribute}, name)
}

// A failure is what the spans below some span show.
type failure struct {
	reason  reason.Reason
	text    string
	backend string
	// status is that of the backend's response, if it had one.
	status int
	// isIncomplete says that the proxy has not completed the response.
	isIncomplete bool
	// omitted is the AttributeOmitted of the request, if it is served all the same.
	omitted string
}

// A memory keeps at least the newest maxRemembered entries.
type memory[K comparable, V any] struct{ young, old map[K]V }

func (m *memory[K, V]) get(k K) V {
	if v, ok := m.young[k]; ok {
		return v
	}
	return m.old[k]
}

func (m *memory[K, V]) put(k K, v V) {
	if m.young == nil || len(m.young) >= maxRemembered {
		m.old = m.young
		m.young = map[K]V{}
	}
	m.young[k] = v
}

type spanID struct {
	trace [16]byte
	span  [8]byte
}

// Spans gives the spans of stock KrakenDs the attributes and statuses of a node's. It changes no attribute that
// was sent. Its zero value is ready to use, and it is safe for concurrent use.
//
// A span ends before its parent, so it arrives in the same export or in an earlier one. Each layer therefore
// leaves what it knows for the span above it.
type Spans struct {
	// UserAttribute is the attribute of a proxy span that names the user, or "".
	UserAttribute string
	// History returns that of an endpoint. If it is nil, no endpoint has one.
	History func(method, route string) History

	mu             sync.Mutex // guards what follows
	below          memory[spanID, failure]
	earlierCallers memory[spanID, caller]
	usual          memory[timedEndpoint, *slow.Usual]
	// lastFailed has the backend whose calls have opened a circuit breaker, since no span names it afterwards.
	lastFailed memory[breaker, string]
}

// A timedEndpoint has a usual duration of its own.
type timedEndpoint struct {
	service identity.Service
	endpoint
}

// A breaker guards the calls of one gateway to one backend of an endpoint.
type breaker struct {
	gateway identity.Instance
	target
}

// A span has the attributes that the translation reads. Its texts point into the request.
type span struct {
	*wire.Span
	stage, address, client, url, err, method, route, endpoint string
	forwardedFor, user                                        string

	status                          int
	isComplete, isCanceled, hasPath bool
}

func read(from *wire.Span, userAttribute string) span {
	s := span{Span: from}
	for a := range from.Attrs.All() {
		switch a.Key {
		case "krakend.stage":
			s.stage = a.Value.View()
		case "krakend.endpoint.route":
			s.endpoint = a.Value.View()
		case "http.request.method":
			s.method = a.Value.View()
		case "http.route":
			s.route = a.Value.View()
		case "http.response.status_code":
			s.status = int(a.Value.Int())
		case "server.address":
			s.address = a.Value.View()
		case "client.address":
			s.client = a.Value.View()
		case "url.full":
			s.url = a.Value.View()
		case "url.path":
			s.hasPath = true
		case "error":
			s.err = a.Value.View()
		case "complete":
			s.isComplete = a.Value.Bool()
		case "canceled":
			s.isCanceled = a.Value.Bool()
		case AttributeForwardedFor:
			s.forwardedFor = firstValue(a.Value)
		}
		if a.Key == userAttribute && a.Key != "" {
			s.user = firstValue(a.Value)
		}
	}
	return s
}

// A translation is that of one resource.
type translation struct {
	*Spans
	sender identity.Instance
	// called has the backend of each call by the span above it.
	called map[[8]byte]string
	// callers has them by their server spans. Their texts point into the request.
	callers map[spanID]caller
}

// Translate edits the spans of a resource that are KrakenD's.
func (all *Spans) Translate(res *wire.ResourceSpans) {
	var calls, backends, proxies, servers []span
	for _, scope := range res.Scopes {
		if dialect.OfScope(scope.Name) != dialect.KrakenD {
			continue
		}
		for i := range scope.Spans {
			switch s := read(&scope.Spans[i], all.UserAttribute); {
			case s.Kind == int32(ptrace.SpanKindClient):
				calls = append(calls, s)
			case s.Kind == int32(ptrace.SpanKindServer):
				servers = append(servers, s)
			case s.stage == "backend":
				backends = append(backends, s)
			case s.stage == "proxy":
				proxies = append(proxies, s)
			}
		}
	}
	if len(calls)+len(backends)+len(proxies)+len(servers) == 0 {
		return
	}
	res.Edited = true
	from := meaning.InstanceOf(res.Attrs)
	t := translation{Spans: all, sender: from, called: make(map[[8]byte]string, len(calls))}
	all.mu.Lock()
	defer all.mu.Unlock()
	for i := range calls {
		t.call(&calls[i])
	}
	for i := range backends {
		t.backend(&backends[i])
	}
	for i := range proxies {
		t.proxy(&proxies[i])
	}
	for i := range servers {
		t.server(&servers[i])
	}
	t.keepCallers()
}

func (t *translation) call(s *span) {
	backend := Host(s.address)
	t.called[s.Parent] = backend
	s.AddAttrs(text(reason.AttributeBackend, backend))
	f := failure{status: s.status}
	switch {
	case s.status >= http.StatusBadRequest:
		f.reason = reason.BackendStatus
		s.Status = int32(ptrace.StatusCodeError)
	case s.Status != int32(ptrace.StatusCodeError):
		return
	case strings.HasSuffix(s.Message, "EOF"):
		f.reason = reason.ConnectionLost
	default:
		f.reason = cmp.Or(reasonOfError(s.Message), reason.NoResponse)
	}
	f.text = keep(s.Message)
	f.backend = keep(backend)
	if f.reason == reason.ClientGaveUp { // Its client has left, or another of concurrent_calls has won.
		s.Status = int32(ptrace.StatusCodeUnset)
		s.AddAttrs(text(conventions.ErrorType.Current(), "canceled"))
	} else {
		t.lastFailed.put(t.targetOf(s), f.backend)
	}
	t.leave(s, f)
}

func (t *translation) targetOf(s *span) breaker {
	return breaker{t.sender, target{keep(s.endpoint), keep(s.route)}}
}

func (t *translation) backend(s *span) {
	f := t.stage(s)
	if f.reason == "" {
		return
	}
	if f.backend == "" {
		f.backend = keep(t.called[s.ID])
	}
	if f.reason == reason.BreakerOpen {
		f.backend = t.lastFailed.get(t.targetOf(s))
	}
	t.leave(s, f)
}

func (t *translation) proxy(s *span) {
	t.noteCaller(s)
	f := t.stage(s)
	// The error of a merge is a list, which hides from the span that its client has left.
	if s.isCanceled || strings.HasSuffix(s.err, "context canceled") {
		f.reason = reason.ClientGaveUp
	}
	f.isIncomplete = !s.isComplete
	if f != (failure{}) {
		t.leave(s, f)
	}
}

// stage returns the failure of a backend or a proxy. The spans below it know more than its own error.
func (t *translation) stage(s *span) failure {
	f := t.below.get(spanID{s.TraceID, s.ID})
	switch {
	case s.isComplete && s.status < http.StatusBadRequest:
		return failure{}
	case s.isComplete: // It passes the response of its backend on.
		f.reason = reason.BackendStatus
		f.status = s.status
	case s.isCanceled:
		f.reason = reason.ClientGaveUp
	case s.err != "" && f.reason == "" && t.omission(s) != "":
		return failure{omitted: t.omission(s), text: keep(s.err)}
	case s.err != "" && (f.reason == "" || f.reason == reason.ClientGaveUp):
		f.reason = cmp.Or(reasonOfError(s.err), reason.Unknown)
		if strings.HasSuffix(s.err, "EOF") && t.called[s.ID] != "" { // The body was empty or cut off.
			f.reason = reason.Undecodable
		}
		f.text = keep(s.err)
	}
	if s.err != "" && f.reason != reason.ClientGaveUp {
		s.Status = int32(ptrace.StatusCodeError)
		s.Message = cmp.Or(s.Message, s.err)
	}
	return f
}

// omission returns the AttributeOmitted that the error of a stage stands for, or "".
func (t *translation) omission(s *span) string {
	switch {
	case withoutConditions(s.err) == "":
		return ByCondition
	case s.err != errorOfNoHosts:
		return ""
	case t.History == nil || t.History(tally.Method(s.method), route.Template(s.route)).IsStatic():
		return withoutHosts
	}
	return ""
}

// isSlow reports whether a request has taken much longer than usual at its endpoint.
func (t *translation) isSlow(s *span, isServed bool) bool {
	if s.route == "" || s.Start == 0 || s.End < s.Start {
		return false
	}
	usual := t.usual.get(timedEndpoint{t.sender.Service, endpoint{s.method, s.route}})
	if usual == nil {
		usual = new(slow.Usual)
		t.usual.put(timedEndpoint{t.sender.Service, endpoint{keep(s.method), keep(s.route)}}, usual)
	}
	took := time.Duration(s.End - s.Start)
	isSlow := usual.IsSlow(took)
	if isServed {
		usual.Learn(took, time.Unix(0, int64(s.End)))
	}
	return isSlow
}

// leave keeps a failure for the span above s. Among siblings, the first that was not canceled counts.
func (t *translation) leave(s *span, f failure) {
	above := spanID{s.TraceID, s.Parent}
	if earlier := t.below.get(above).reason; earlier == "" || earlier == reason.ClientGaveUp {
		t.below.put(above, f)
	}
}

func (t *translation) server(s *span) {
	f := t.below.get(spanID{s.TraceID, s.ID})
	why := reason.OfResponse(s.status, "", s.route != "")
	if f.omitted != "" && why != "" { // Nothing was left to serve.
		f = failure{reason: reason.Unknown, text: f.text}
	}
	var cause reason.Reason
	switch {
	case f.omitted != "" && f.reason == "":
		f = failure{omitted: f.omitted}
	case f.reason == reason.ClientGaveUp && (f.isIncomplete || why != ""):
		why = f.reason
	case why == "" && f.isIncomplete:
		why = reason.Incomplete
		cause = f.reason
	case why != "" && f.reason != "" && reason.Explains(f.status, s.status):
		why = f.reason
	case s.status == http.StatusServiceUnavailable: // Only max_rate responds so before the proxy.
		why = reason.RateLimit
	default: // A reader derives from the status alone what it can.
		why = ""
		f = failure{}
	}
	who := t.takeCaller(s)
	added := []wire.Attr{
		text(AttributeClient, cmp.Or(who.client, Host(s.client))), text(usage.Attribute, who.user),
		text(AttributeCause, string(cause)), text(AttributeOmitted, f.omitted),
		text(reason.Attribute, string(why)), text(reason.AttributeError, f.text), text(reason.AttributeBackend, f.backend),
	}
	if t.isSlow(s, why == "" && s.status < http.StatusBadRequest) {
		added = append(added, wire.Attr{Key: reason.AttributeSlow, Value: wire.BoolValue(true)})
	}
	if path, _, _ := strings.Cut(s.url, "?"); !s.hasPath && strings.HasPrefix(path, "/") {
		added = append(added, text(conventions.Path.Current(), path))
	}
	s.AddAttrs(slices.DeleteFunc(added, func(a wire.Attr) bool { return a.Value.View() == "" })...)
	if s.status >= http.StatusInternalServerError && why != reason.ClientGaveUp {
		s.Status = int32(ptrace.StatusCodeError)
	}
}

// Host returns an address of a span without its port, as KrakenD's metrics have it.
func Host(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

func text(key, value string) wire.Attr { return wire.Attr{Key: key, Value: wire.StrValue(value)} }

// keep returns a bounded copy of a text in a request.
func keep(text string) string {
	return strings.ToValidUTF8(strings.Clone(text[:min(len(text), maxText)]), "")
}
