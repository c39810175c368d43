package requests

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// Attributes of spans and their resources.
const (
	attrInstance  = "service.instance.id"
	attrMethod    = "http.request.method"
	attrRoute     = "http.route"
	attrStatus    = "http.response.status_code"
	attrRequestID = "http.request.header.x-request-id"
	attrPath      = "url.path"
	attrURL       = "url.full" // a stock KrakenD has no url.path
	attrClient    = "client.address"
	attrUserAgent = "user_agent.original"
	attrAddress   = "server.address"
	attrPort      = "server.port"
	attrErrorType = "error.type"
)

// maxDepth bounds the spans between a call and its request. Parents can form a cycle.
const maxDepth = 16

// request is a kept request with the backends that it called.
type request struct {
	api.KeptRequest
	called []binnacle.BackendID
}

// span is a span with its sender.
type span struct {
	ptrace.Span
	resource pcommon.Map
	scope    string
}

func spansOf(td ptrace.Traces) (all []span) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				all = append(all, span{s, rs.Resource().Attributes(), ss.Scope().Name()})
			}
		}
	}
	return all
}

// attr returns an attribute as text. Of a list, as headers are, it returns the first item.
func attr(attrs pcommon.Map, key string) string {
	v, ok := attrs.Get(key)
	if !ok {
		return ""
	}
	if v.Type() == pcommon.ValueTypeSlice && v.Slice().Len() > 0 {
		v = v.Slice().At(0)
	}
	return v.AsString()
}

func (s span) attr(key string) string { return attr(s.Attributes(), key) }

func (s span) status() int {
	n, _ := strconv.Atoi(s.attr(attrStatus)) // 0 without a response
	return n
}

func (s span) ofStock() bool { return strings.HasPrefix(s.scope, "io.krakend.") }

// isRequest reports whether s is the server span of a gateway, not of a backend or a load balancer.
func (s span) isRequest() bool {
	return s.Kind() == ptrace.SpanKindServer &&
		(attr(s.resource, binnacle.AttrGroup) != "" || s.ofStock() || s.scope == binnacle.ScopeGateway)
}

// backend returns the backend of a call, as metrics name it.
func (s span) backend() binnacle.BackendID {
	port, _ := strconv.Atoi(s.attr(attrPort))
	if s.ofStock() {
		port = 0
	}
	return binnacle.MakeBackendID(s.attr(attrAddress), port)
}

// requestsOf returns the requests in a trace. There are several if a client sent its own trace id.
func requestsOf(td ptrace.Traces) (requests []request) {
	spans := spansOf(td)
	byID := make(map[pcommon.SpanID]span, len(spans))
	for _, s := range spans {
		byID[s.SpanID()] = s
	}
	calls := map[pcommon.SpanID][]span{} // by the nearest server span above
	for _, s := range spans {
		if s.Kind() != ptrace.SpanKindClient || s.attr(attrAddress) == "" {
			continue
		}
		parent, ok := byID[s.ParentSpanID()]
		for depth := 0; ok && parent.Kind() != ptrace.SpanKindServer && depth < maxDepth; depth++ {
			parent, ok = byID[parent.ParentSpanID()]
		}
		if ok {
			calls[parent.SpanID()] = append(calls[parent.SpanID()], s)
		}
	}
	for _, s := range spans {
		if s.isRequest() {
			requests = append(requests, requestOf(s, calls[s.SpanID()]))
		}
	}
	return requests
}

func requestOf(s span, calls []span) request {
	r := request{KeptRequest: api.KeptRequest{
		Time: s.StartTimestamp().AsTime(), TraceID: s.TraceID().String(), SpanID: s.SpanID().String(),
		Duration: max(0, s.EndTimestamp().AsTime().Sub(s.StartTimestamp().AsTime()).Seconds()),
		Method:   s.attr(attrMethod), Path: s.attr(attrPath), Route: route.Template(s.attr(attrRoute)), Status: s.status(), UserAgent: s.attr(attrUserAgent),
		Client: s.attr(attrClient), Consumer: s.attr(usage.Attribute), RequestID: s.attr(attrRequestID), Slow: s.attr(reason.AttributeSlow) == "true",
		Group: binnacle.Group(attr(s.resource, binnacle.AttrGroup)), Node: binnacle.NodeID(attr(s.resource, attrInstance)),
		Reason: s.attr(reason.Attribute), Error: s.attr(reason.AttributeError), Backend: binnacle.BackendID(s.attr(reason.AttributeBackend)),
	}}
	if u, err := url.Parse(s.attr(attrURL)); err == nil {
		r.Path = cmp.Or(r.Path, u.Path)
	}
	for _, call := range calls {
		r.called = append(r.called, call.backend())
	}
	if r.Reason == "" && r.Status != 0 {
		r.derive(s, calls)
	}
	if r.Reason != "" {
		r.ReasonText = reason.Reason(r.Reason).Describe().Text
	}
	return r
}

// derive infers the reason of a request from its status and its failed calls.
func (r *request) derive(s span, calls []span) {
	why := reason.OfResponse(r.Status, s.attr(attrErrorType), r.Route != "")
	if why == "" {
		return
	}
	r.Error = s.Status().Message()
	for _, call := range calls {
		if cause := reason.OfCall(call.status(), call.attr(attrErrorType)); cause != "" && reason.Explains(call.status(), r.Status) {
			why, r.Backend, r.Error = cause, call.backend(), cmp.Or(call.Status().Message(), r.Error)
			break
		}
	}
	r.Reason, r.Derived = string(why), true
}
