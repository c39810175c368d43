package requests

import (
	"cmp"
	"net/http"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/observe/origin"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
)

// attrInstance names the sender of a span.
const attrInstance = "service.instance.id"

// maxDepth bounds the spans between a call and its request. Parents can form a cycle.
const maxDepth = 16

// request is a kept request with the backends that it called.
type request struct {
	api.KeptRequest
	revision string
	// countedAs is the reason that it has in the counts.
	countedAs reason.Reason
	called    []binnacle.BackendID
	calls     []span
	// service is the backend by the name that its gateway has for it, if any.
	service binnacle.BackendID
}

// span is a span with its sender.
type span struct {
	ptrace.Span
	resource pcommon.Map
	dialect  *dialect.Dialect
}

func spansOf(td ptrace.Traces) (all []span) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				all = append(all, span{s, rs.Resource().Attributes(), dialect.OfScope(ss.Scope().Name())})
			}
		}
	}
	return all
}

// attr returns an attribute that has only one name.
func attr(attrs pcommon.Map, key string) string { return conventions.Attribute{key}.Text(attrs) }

func (s span) attr(key string) string { return attr(s.Attributes(), key) }

func (s span) text(a conventions.Attribute) string { return a.Text(s.Attributes()) }

// role returns the role and the group of the span's sender.
func (f *finder) role(s span) (dialect.Role, binnacle.Group) {
	group := binnacle.Group(attr(s.resource, binnacle.AttrGroup)) // only a node has it
	groupOf := func(string) binnacle.Group { return f.groupOf(identity.Of(s.resource), s.dialect.Native) }
	return dialect.Declared(groupOf).RoleOf(binnacle.Origin{Managed: group != "", Group: group}, attr(s.resource, tagService), s.dialect)
}

func (s span) isCall() bool {
	return s.Kind() == ptrace.SpanKindClient && s.text(conventions.ServerAddress) != ""
}

// backend returns the backend of a call, as metrics name it.
func (s span) backend() binnacle.BackendID {
	address := s.text(conventions.ServerAddress)
	if s.dialect == dialect.KrakenD {
		return binnacle.MakeBackendID(krakend.Host(address), 0)
	}
	return binnacle.MakeBackendID(address, conventions.ServerPort.Number(s.Attributes()))
}

// isTo reports whether a call is to a backend, or to an address whose port the metrics lack.
func (s span) isTo(b binnacle.BackendID) bool {
	return s.backend() == b || origin.CallAddress(s.Span) == b
}

// requestsOf returns the requests in a trace. There are several if a client sent its own trace id.
func (f *finder) requestsOf(td ptrace.Traces) (requests []request) {
	spans := spansOf(td)
	byID := make(map[pcommon.SpanID]span, len(spans))
	for _, s := range spans {
		byID[s.SpanID()] = s
	}
	below := map[pcommon.SpanID][]span{} // by the nearest server span above
	for _, s := range spans {
		if s.Kind() == ptrace.SpanKindServer {
			continue
		}
		parent, ok := byID[s.ParentSpanID()]
		for depth := 0; ok && parent.Kind() != ptrace.SpanKindServer && depth < maxDepth; depth++ {
			parent, ok = byID[parent.ParentSpanID()]
		}
		if ok {
			below[parent.SpanID()] = append(below[parent.SpanID()], s)
		}
	}
	for _, s := range spans {
		if role, group := f.role(s); s.Kind() == ptrace.SpanKindServer && role != dialect.Service {
			requests = append(requests, requestOf(s, group, below[s.SpanID()]))
		}
	}
	return requests
}

func requestOf(s span, group binnacle.Group, below []span) request {
	status, errorType := conventions.OutcomeOf(s.Attributes())
	r := request{revision: s.attr(binnacle.AttrRevision), KeptRequest: api.KeptRequest{
		Time: s.StartTimestamp().AsTime(), TraceID: s.TraceID().String(), SpanID: s.SpanID().String(),
		Duration: max(0, s.EndTimestamp().AsTime().Sub(s.StartTimestamp().AsTime()).Seconds()),
		Method:   s.text(conventions.Method), Path: conventions.PathOf(s.Attributes()), Route: route.Template(s.text(conventions.Route)), Status: status,
		UserAgent: s.text(conventions.UserAgent), Client: s.text(conventions.Client), RequestID: s.text(conventions.RequestID),
		Consumer: s.attr(usage.Attribute), Slow: s.attr(reason.AttributeSlow) == "true",
		Group: group, Node: binnacle.NodeID(attr(s.resource, attrInstance)),
		Reason: s.attr(reason.Attribute), Error: s.attr(reason.AttributeError), Backend: binnacle.BackendID(s.attr(reason.AttributeBackend)),
	}}
	r.HasParent = !s.ParentSpanID().IsEmpty()
	if r.UserAgent != "" {
		r.Program = useragent.Parse(r.UserAgent).String()
	}
	var calls []span
	for _, inner := range below {
		if inner.isCall() {
			calls, r.called = append(calls, inner), append(r.called, inner.backend())
		} else if s.dialect.SpanRoute != "" {
			r.Route, r.service = cmp.Or(r.Route, inner.attr(s.dialect.SpanRoute)), cmp.Or(r.service, binnacle.BackendID(inner.attr(s.dialect.SpanBackend)))
		}
	}
	if r.service != "" && len(calls) > 0 {
		r.called = append(r.called, r.service)
	}
	if r.Reason == "" && r.Status != 0 {
		r.derive(s, errorType, calls)
	}
	r.countedAs = reason.Reason(r.Reason)
	if s.dialect == dialect.KrakenD {
		r.Client = cmp.Or(s.attr(krakend.AttributeClient), r.Client)
		r.ClientIsPeer = !slices.ContainsFunc(below, span.hasClient)
		r.ConsumerIsReported = r.Consumer != ""
		r.Cause = s.attr(krakend.AttributeCause)
		r.countedAs = krakend.CountedAs(r.countedAs)
		if r.countedAs == reason.ClientGaveUp {
			r.Status = krakend.StatusClientLeft
		}
	}
	r.calls = calls
	r.BackendStatus = r.backendStatus()
	r.BackendAddress = r.backendAddress()
	r.Kind = string(kindOf(reason.Reason(r.Reason)))
	r.Result = string(resultOf(reason.Reason(r.Reason), r.Status))
	if r.Reason != "" {
		r.ReasonText = reason.Reason(r.Reason).Describe().Text
	}
	return r
}

// hasClient reports whether a span of a stock KrakenD has the client that its router found.
func (s span) hasClient() bool {
	_, hasHeader := s.Attributes().Get(krakend.AttributeForwardedFor)
	return hasHeader && s.attr("krakend.stage") == "proxy"
}

// backendStatus returns KeptRequest.BackendStatus.
func (r *request) backendStatus() int {
	if reason.Reason(cmp.Or(r.Cause, r.Reason)) != reason.BackendStatus && r.Reason != string(reason.Incomplete) {
		return 0
	}
	found := 0
	for _, call := range r.calls {
		status, _ := conventions.OutcomeOf(call.Attributes())
		isBlamed := call.backend() == r.Backend || (r.service != "" && r.service == r.Backend)
		if isBlamed && status != http.StatusOK { // A gateway that decodes the response also fails on a 204 or a redirect.
			found = max(found, status)
		}
	}
	if found == r.Status {
		return 0
	}
	return found
}

// backendAddress returns KeptRequest.BackendAddress. It is empty if calls to several ports can be to blame.
func (r *request) backendAddress() binnacle.BackendID {
	var all, failed []binnacle.BackendID
	for _, call := range r.calls {
		if call.dialect != dialect.KrakenD || call.backend() != r.Backend {
			continue
		}
		address := origin.CallAddress(call.Span)
		all = append(all, address)
		if status, _ := conventions.OutcomeOf(call.Attributes()); status != http.StatusOK && status != http.StatusCreated {
			failed = append(failed, address)
		}
	}
	if failed == nil { // A response can be undecodable.
		failed = all
	}
	if failed = slices.Compact(failed); len(failed) != 1 {
		return ""
	}
	return failed[0]
}

// derive infers the reason of a request from its status and its failed calls.
func (r *request) derive(s span, errorType string, calls []span) {
	why := reason.OfResponse(r.Status, errorType, r.Route != "")
	if why == "" {
		return
	}
	r.Error = s.Status().Message()
	for _, call := range calls {
		status, callError := conventions.OutcomeOf(call.Attributes())
		cause := reason.OfCall(status, callError)
		if cause != "" && reason.Explains(status, r.Status) {
			why, r.Backend, r.Error = cause, cmp.Or(r.service, call.backend()), cmp.Or(call.Status().Message(), r.Error)
			break
		}
	}
	r.Reason, r.Derived = string(why), true
}
