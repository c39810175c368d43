package api

import (
	"context"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// RequestQuery holds the parameters of GET /v1/requests. A request must meet all conditions;
// empty fields are none. Parameters have the names of KeptRequest's JSON fields.
type RequestQuery struct {
	// Since and Until bound the start of the requests. Until defaults to now. Since defaults to
	// an hour before Until, or to no bound with a TraceID or RequestID.
	Since, Until time.Time
	// TraceID may also be a whole traceparent or traceresponse header.
	TraceID string
	// RequestID is the header X-Request-Id.
	RequestID string
	// Client is the client's IP address.
	Client string
	// Consumer is the name of a verified consumer, or of a reported user. It needs the right to see consumers.
	Consumer string
	// Path is the request's path without its query, and Route the endpoint's template.
	Path, Method, Route string
	// Status is a code such as 401, or a class such as 5xx.
	Status string
	Reason string
	// Failed selects the requests that have a reason, and Slow those that the gateway found
	// unusually slow.
	Failed, Slow bool
	Group        binnacle.Group
	Node         binnacle.NodeID
	// Backend selects the requests that called it, or whose failure it caused.
	Backend binnacle.BackendID
	// Limit is the most requests to return: 50 by default, and at most 500.
	Limit int
	// Kind is served, or a Reason.Kind.
	Kind string
	// Revision is the number of the revision that served the request, or 0 for a node's own file.
	Revision string
	// MinDuration and MaxDuration are the parameters min and max.
	MinDuration, MaxDuration time.Duration
	// Filters adds further values, exclusions, prefixes of routes and classes of statuses.
	Filters Filters
	// Result lists values of KeptRequest.Result, separated by commas.
	Result string
	// CallResult is such a list for calls to backends, which are judged by their own statuses. It selects
	// the requests that made such a call. If the query selects backends, the call must be to one of them.
	CallResult string
	// Incident selects the requests that the incident with this id has counted. The default range is then its own.
	// Harm narrows them to one kind, and Episode to one of its episodes, of which the first is 1.
	Incident string
	Harm     HarmKind
	Episode  int
	// Program selects by the User-Agent header: a program, its version, its platform or several of them, such as
	// Parcel, Parcel/5.1, Android or "Parcel/5.1 (Android)".
	Program string
}

// RequestList answers GET /v1/requests.
type RequestList struct {
	// Items has the newest first.
	Items []KeptRequest `json:"items"`
	// StoppedAt is set if the search has stopped early. Requests that began before that time may be missing.
	StoppedAt time.Time `json:"stopped_at,omitzero"`
	// Warnings say what the search left out, or why a request may not have been kept.
	Warnings []string `json:"warnings,omitempty"`
	// Notices name the values that were interpreted or are unknown.
	Notices []QueryNotice `json:"notices,omitzero"`
}

// KeptRequest is a request whose server span is in the trace store.
type KeptRequest struct {
	Time    time.Time `json:"time"`
	TraceID string    `json:"trace_id"`
	SpanID  string    `json:"span_id"`
	// Duration is in seconds.
	Duration  float64         `json:"duration"`
	Method    string          `json:"method"`
	Path      string          `json:"path"`
	Route     string          `json:"route,omitempty"`
	Status    int             `json:"status"`
	Client    string          `json:"client,omitempty"`
	Consumer  string          `json:"consumer,omitempty"`
	UserAgent string          `json:"user_agent,omitempty"`
	RequestID string          `json:"request_id,omitempty"`
	Group     binnacle.Group  `json:"group,omitempty"`
	Node      binnacle.NodeID `json:"node,omitempty"`
	Slow      bool            `json:"slow,omitempty"`
	// ClientIsPeer says that Client is only the address of a stock KrakenD's connection, which can be that of a load balancer.
	ClientIsPeer bool `json:"client_is_peer,omitempty"`
	// ConsumerIsReported says that Consumer is from a header of the request, which a client may have forged.
	ConsumerIsReported bool `json:"consumer_is_reported,omitempty"`
	// Kind is served, or the kind of Reason.
	Kind string `json:"kind,omitempty"`
	// Result is what the client got: client_error for a backend's 4xx, and otherwise Kind.
	Result string `json:"result,omitempty"`
	// Reason is empty if the request was served in full. ReasonText and Derived are as Text and
	// Derived of ReasonCount.
	Reason     string `json:"reason,omitempty"`
	ReasonText string `json:"reason_text,omitempty"`
	Derived    bool   `json:"derived,omitempty"`
	// Cause is the reason of the call that an incomplete response of a stock KrakenD lacks.
	Cause string `json:"cause,omitempty"`
	// Error is the text of the error, and Backend the backend that is to blame.
	Error   string             `json:"error,omitempty"`
	Backend binnacle.BackendID `json:"backend,omitempty"`
	// BackendAddress is Backend with the port of the call, if a stock KrakenD's counts lack that.
	BackendAddress binnacle.BackendID `json:"backend_address,omitempty"`
	// BackendStatus is the status of that backend's response, if the client has got another.
	BackendStatus int `json:"backend_status,omitempty"`
	// Program is what UserAgent tells of the client's program, version and platform, such as "Parcel/5.1 (Android)".
	Program string `json:"program,omitempty"`
	// HasParent says that it continues a trace of its caller, who has then decided whether it is sampled.
	HasParent bool `json:"has_parent,omitempty"`
}

// RequestSummary answers GET /v1/requests/summary. It covers only the requests in the trace store.
type RequestSummary struct {
	// Since and Until are the range that was read.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// IsPartial says that the range has too many requests, so that only the newest were read.
	IsPartial bool `json:"partial,omitempty"`
	Requests  int  `json:"requests"`
	// Counted is the number of requests that the counts or the incident have for the query, whether they were traced or
	// not. It is missing if the counts cannot tell them from others, as by their clients.
	Counted *uint64 `json:"counted,omitempty"`
	// Difference says why Requests is not Counted, or why it may be too low if that is missing.
	Difference string `json:"difference,omitempty"`
	// TrafficLink is the path on the page with the nearest filters that the counts have. It has no range if the
	// query ends now. TrafficIsSame says that it selects just the requests of Counted.
	TrafficLink   string `json:"traffic_link,omitempty"`
	TrafficIsSame bool   `json:"traffic_is_same,omitempty"`
	// Latency has exact quantiles of the requests, and Slowest is the longest duration in seconds.
	Latency *Latency `json:"latency,omitempty"`
	Slowest float64  `json:"slowest,omitempty"`
	// Clients lists the busiest of ClientCount addresses.
	Clients     []TracedCaller `json:"clients"`
	ClientCount int            `json:"client_count"`
	// Consumers lists the busiest of ConsumerCount names. Only a caller who may see consumers gets any.
	Consumers     []TracedCaller `json:"consumers"`
	ConsumerCount int            `json:"consumer_count"`
	// Warnings and Notices are as in RequestList.
	Warnings []string      `json:"warnings,omitempty"`
	Notices  []QueryNotice `json:"notices,omitzero"`
}

// TracedCaller is a client or a consumer with its traced requests.
type TracedCaller struct {
	Name string `json:"name"`
	// IsUnverified says that some of its requests have KeptRequest.ClientIsPeer, or KeptRequest.ConsumerIsReported.
	IsUnverified bool `json:"unverified,omitempty"`
	Requests     int  `json:"requests"`
	Rejected     int  `json:"rejected"`
	Failed       int  `json:"failed"`
	// Last is the start of its newest request.
	Last time.Time `json:"last"`
}

// Requests calls GET /v1/requests.
func (c *Client) Requests(ctx context.Context, q RequestQuery) (RequestList, error) {
	return searchRequests[RequestList](ctx, c, "/v1/requests", q)
}

// RequestSummary calls GET /v1/requests/summary. The Limit of q bounds its lists.
func (c *Client) RequestSummary(ctx context.Context, q RequestQuery) (RequestSummary, error) {
	return searchRequests[RequestSummary](ctx, c, "/v1/requests/summary", q)
}

func searchRequests[T any](ctx context.Context, c *Client, path string, q RequestQuery) (none T, _ error) {
	filters, err := q.FilterParams()
	if err != nil {
		return none, err
	}
	params := map[string]string{
		"trace_id": q.TraceID, "request_id": q.RequestID, "client": q.Client, "path": q.Path,
		"kind": q.Kind, "result": q.Result, "call_result": q.CallResult,
		"incident": q.Incident, "harm": string(q.Harm), "program": q.Program,
	}
	if q.Episode != 0 {
		params["episode"] = strconv.Itoa(q.Episode)
	}
	for name, d := range map[string]time.Duration{"min": q.MinDuration, "max": q.MaxDuration} {
		if d != 0 {
			params[name] = d.String()
		}
	}
	if q.Failed {
		params["failed"] = "true"
	}
	if q.Slow {
		params["slow"] = "true"
	}
	if q.Limit != 0 {
		params["limit"] = strconv.Itoa(q.Limit)
	}
	return callFiltered[T](ctx, c, path+"?"+rangeQuery(q.Since, q.Until, params), filters)
}
