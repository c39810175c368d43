package origin

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// A trace with more than maxSpans is not read, and none further than maxDepth services.
const maxSpans, maxDepth = 5000, 16

// SpansWithin is how long after a request its spans have arrived. SDKs export every five seconds.
const SpansWithin = 7 * time.Second

// A Request is what a trace shows of one request to the gateway.
type Request struct {
	endpoint string
	root     *visit
	// torn says that some spans lack their parent, so a service may have made more calls than it seems.
	torn bool
}

// An interval is on the clock of one process. Only durations are compared between processes.
type interval struct{ start, end time.Duration }

func (i interval) duration() time.Duration { return i.end - i.start }

// A visit is the work of a service on one request, with all its internal spans. The gateway has no name.
type visit struct {
	api.ServicePart
	interval
	failure
	operation string
	caller    *visit
	calls     []*call // by their ends
}

// A call leaves a service. It has no callee if that sent no span.
type call struct {
	interval
	failure
	kind, operation string
	address         binnacle.BackendID
	// countedAs is the backend that the gateway's counts have in the place of the address, or "".
	countedAs binnacle.BackendID
	callee    *visit
	// peerName is the caller's name for the other side, or "".
	peerName string
	// url is as the sender wrote it. It is only compared, and never leaves this package.
	url string
	// isJob is set if the callee is the worker of a queue; see jobs.go.
	isJob bool
	// carriesMessages is set if the call can bring the reply of a worker.
	carriesMessages bool
}

type span struct {
	ptrace.Span
	resource pcommon.Map
	sender   api.ServicePart
	children []*span
	// consumers have taken the messages that it has sent.
	consumers []*span
}

// Read returns what a trace shows of a request. It returns nil if the trace lacks its span or is too large.
func Read(td ptrace.Traces, k api.KeptRequest, nameOf Namer) *Request {
	if td.SpanCount() > maxSpans {
		return nil
	}
	spans, byID := index(td)
	i := slices.IndexFunc(spans, func(s *span) bool { return s.SpanID().String() == k.SpanID })
	if i < 0 {
		return nil
	}
	root, above := spans[i], map[*span]bool{}
	nameSenders(spans, identity.Of(root.resource).Environment, nameOf)
	for s := root; s != nil && !above[s]; s = byID[s.ParentSpanID()] {
		above[s] = true
	}
	r := &Request{endpoint: string(k.Group) + " " + k.Method + " " + k.Route}
	for _, s := range spans {
		switch parent := byID[s.ParentSpanID()]; {
		case above[s], s.ParentSpanID().IsEmpty():
		case s.Kind() == ptrace.SpanKindConsumer:
			parent.addConsumer(s)
		case parent != nil:
			parent.children = append(parent.children, s)
		case s.sender.Service != root.sender.Service:
			r.torn = true
		}
	}
	r.root = visitOf(root, nil, 0)
	r.root.ServicePart = api.ServicePart{}
	return r
}

// index returns each span of a trace once.
func index(td ptrace.Traces) (spans []*span, byID map[pcommon.SpanID]*span) {
	byID = map[pcommon.SpanID]*span{}
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				if id := s.SpanID(); byID[id] == nil {
					byID[id] = &span{Span: s, resource: rs.Resource().Attributes()}
					spans = append(spans, byID[id])
				}
			}
		}
	}
	return spans, byID
}

// nameSenders sets the senders of the spans of a trace, which are in the order of their resources.
func nameSenders(spans []*span, environment string, nameOf Namer) {
	for i, s := range spans {
		if i > 0 && s.resource == spans[i-1].resource {
			s.sender = spans[i-1].sender
		} else {
			s.sender = senderOf(s.resource, environment, nameOf)
		}
	}
}

func (s *span) interval() interval {
	start := time.Duration(s.StartTimestamp())
	return interval{start, max(start, time.Duration(s.EndTimestamp()))}
}

// calls reports whether a child is the work of another process.
func (s *span) calls(child *span) bool {
	return child.sender.Service != s.sender.Service || s.isCall() && child.Kind() == ptrace.SpanKindServer
}

func (s *span) isCall() bool {
	return s.Kind() == ptrace.SpanKindClient || s.Kind() == ptrace.SpanKindProducer
}

func visitOf(s *span, caller *visit, depth int) *visit {
	if depth > maxDepth {
		return nil
	}
	v := &visit{ServicePart: s.sender, interval: s.workInterval(), operation: s.Name(), caller: caller}
	var inner failure
	v.calls, inner = callsBelow(s, v, depth)
	v.calls = append(v.calls, jobsBelow(s, v, depth)...)
	v.failure = failureOf(s.Span).explainedBy(inner)
	slices.SortStableFunc(v.calls, func(a, b *call) int { return cmp.Compare(a.end, b.end) })
	return v
}

// callsBelow returns the calls that a visit makes within a span, and the failure of an internal span there.
func callsBelow(parent *span, v *visit, depth int) (calls []*call, inner failure) {
	for _, s := range parent.children {
		if parent.calls(s) {
			// Without a span of its own, a call is as long as its callee and lies within the parent.
			c := &call{kind: kindOther, callee: visitOf(s, v, depth+1)}
			within, own := parent.interval(), s.interval()
			c.start = max(within.start, min(own.start, within.end-own.duration()))
			c.end = c.start + own.duration()
			calls = append(calls, c)
			continue
		}
		below, cause := callsBelow(s, v, depth)
		c := &call{interval: s.interval(), failure: failureOf(s.Span).explainedBy(cause), kind: kindOf(s.Span), operation: s.Name(), address: addressOf(s.Span)}
		c.peerName = peerNameOf(s.Span)
		c.url = conventions.URL.Text(s.Attributes())
		c.carriesMessages = carriesMessages(s.Span)
		switch {
		case len(below) == 1 && slices.ContainsFunc(s.children, s.calls) && (s.isCall() || s.Kind() == ptrace.SpanKindUnspecified):
			c.callee = below[0].callee
			calls = append(calls, c)
		case s.isCall() && (len(below) == 0 || !isService(c.kind)): // the client of a database may use HTTP
			calls = append(calls, c)
		default:
			setCountedAs(below, s.Span)
			calls, inner = append(calls, below...), cmp.Or(c.failure, cause, inner)
		}
	}
	return calls, inner
}

func visitsOf(requests ...*Request) iter.Seq[*visit] {
	var all []*visit
	for _, r := range requests {
		all = append(all, r.root)
	}
	for i := 0; i < len(all); i++ {
		for _, c := range all[i].calls {
			if c.callee != nil {
				all = append(all, c.callee)
			}
		}
	}
	return slices.Values(all)
}

// Start returns when the gateway got the request.
func (r *Request) Start() time.Time { return time.Unix(0, int64(r.root.start)) }

// Whole reports whether the trace goes beyond the gateway.
func (r *Request) Whole() bool {
	return slices.ContainsFunc(r.root.calls, func(c *call) bool { return c.callee != nil && !c.isJob })
}

// Got reports whether a backend responded to the gateway with an error status.
func (r *Request) Got(status int) bool {
	return slices.ContainsFunc(r.root.calls, func(c *call) bool { return c.status == status })
}

// FailedOnlyByStatus reports whether calls of the gateway have failed, and all of those got an error status.
func (r *Request) FailedOnlyByStatus() bool {
	hasErrorStatus := func(c *call) bool { return c.status >= http.StatusBadRequest }
	failedOtherwise := func(c *call) bool { return c.failed() && !hasErrorStatus(c) }
	return slices.ContainsFunc(r.root.calls, hasErrorStatus) && !slices.ContainsFunc(r.root.calls, failedOtherwise)
}

// Shows reports whether the request is an example of an origin, and returns the masked text of its error there.
func (r *Request) Shows(o api.IncidentOrigin) (text string, ok bool) {
	for v := range visitsOf(r) {
		if v.Service != o.Service {
			continue
		}
		if o.Delay > 0 {
			if v.duration().Seconds() >= o.Delay/2 || o.InTransit {
				return "", true
			}
			continue
		}
		if o.Call == "" && (v.class == o.Error || o.Error == classTimeout) {
			return v.masked(), true
		}
		for _, c := range slices.Backward(v.calls) {
			if o.Call != "" && c.class == o.Error && (c.kind == o.Call || isService(c.kind) && c.callee == nil) {
				return c.masked(), true
			}
		}
	}
	return "", false
}
