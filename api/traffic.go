package api

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// TrafficQuery holds the parameters of GET /v1/traffic. Empty fields select everything.
type TrafficQuery struct {
	// By is cluster (the default), or a list of service, group, node, revision, endpoint, backend, backend_name, status,
	// reason and consumer, separated by commas.
	By ActivityBy
	// Since and Until bound the range. Until defaults to now, and Since to five minutes
	// before Until.
	Since, Until time.Time
	// Last, unless it is zero, replaces both by a range of this length that ends with the newest counts.
	Last  time.Duration
	Group binnacle.Group
	Node  binnacle.NodeID
	// Backend selects the calls to one host, or to all hosts of a name, in place of the requests of clients.
	Backend binnacle.BackendID
	// Method and Route select endpoints. Route is a template such as /users/{id}. With By
	// backend, Route selects the calls that this route made.
	Method, Route string
	Revision      binnacle.Revision
	Status        int
	Reason        string
	// Consumer, here or in By, needs the rights of GET /v1/consumers.
	Consumer string
	// Step, unless it is zero, also tells rows apart by time.
	Step time.Duration
	// OwnFile selects revision 0, which is the traffic of nodes while they ran their own files.
	OwnFile bool
	// Calls counts the calls to backends, as any query with a backend does.
	Calls bool
	// Blame needs a Reason. With it, a backend is the one to blame for a request, and rows count requests.
	Blame bool
	// Brief lets reasons leave out their nodes, which is much faster over a long range.
	Brief bool
	// Idle adds the endpoints or consumers that had requests only before the range. By must be one of the two.
	Idle bool
	// Filters adds further values, exclusions, prefixes of routes and classes of statuses.
	Filters Filters
	// Top, unless it is zero, keeps so many of the largest keys, up to 20, and sums the others into the rest.
	Top int
	// Rank is what Top compares: requests (the default), failures, or latency, which is the p95.
	Rank string
	// Results lets TrafficDifferences compare client errors apart from failed requests. Traffic ignores it.
	Results bool
}

// TrafficList answers GET /v1/traffic.
type TrafficList struct {
	By ActivityBy `json:"by"`
	// Since and Until are the range that was read. Both have moved back to a multiple of ten seconds, or of
	// the hours or days that are kept of it.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// DataSince is set if the range begins before the first stored export of the selected gateways, and is the time of that.
	DataSince time.Time `json:"data_since,omitzero"`
	// Partial says that a part of the range is not stored or lacks requests, so that its counts cannot be compared with others.
	Partial bool `json:"partial,omitempty"`
	// IncompleteSince is the start of the first gap that lacks requests. The counts before it are whole.
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	// Gaps lists the first 20 times of the range whose counts are too low or estimated. MoreGaps counts the others.
	Gaps     []UsageGap `json:"gaps,omitempty"`
	MoreGaps int        `json:"more_gaps,omitempty"`
	// Step is the length of the steps in seconds, if the query has them. The first and the last can be shorter.
	Step float64 `json:"step,omitempty"`
	// ReportedUntil is set if a gateway's next export will add to the range. Steps before it are whole.
	ReportedUntil time.Time `json:"reported_until,omitzero"`
	// Unsplit says what could not be selected or told apart as the query asks.
	Unsplit []Unsplit `json:"unsplit,omitempty"`
	// Rows is ordered by time, and then has the busiest first and the rest last. Keys without requests in the range have no row, unless the query asks for idle ones.
	Rows []TrafficRow `json:"rows"`
	// Total is the sum of Rows, with the latency of the whole range. It is set if the query is only by step.
	Total *TrafficRow `json:"total,omitempty"`
	// RestKeys counts the keys that a query with top has summed into the rest.
	RestKeys int `json:"rest_keys,omitempty"`
	// Notices name the values that were interpreted or are unknown.
	Notices []QueryNotice `json:"notices,omitzero"`
}

// Unsplit is a limit of a TrafficList.
type Unsplit struct {
	// What is latency, or a dimension such as revision.
	What string `json:"what"`
	// Text is a sentence for people.
	Text string `json:"text"`
}

// TrafficRow is the traffic of one key in a range. Only the keys that the list is grouped by are set.
// An endpoint without a Route stands for the requests that matched none. In a row of a backend,
// requests are the calls to it.
type TrafficRow struct {
	Group   binnacle.Group     `json:"group,omitempty"`
	Node    binnacle.NodeID    `json:"node,omitempty"`
	Backend binnacle.BackendID `json:"backend,omitempty"`
	Method  string             `json:"method,omitempty"`
	Route   string             `json:"route,omitempty"`
	// Revision is empty for a gateway that runs its own file, Status for calls without a response, Reason
	// for requests that were served in full, and Consumer for the others of GET /v1/consumers.
	Revision binnacle.Revision `json:"revision,omitempty"`
	Status   int               `json:"status,omitempty"`
	Reason   string            `json:"reason,omitempty"`
	Consumer string            `json:"consumer,omitempty"`
	// Service is the name of the service at Backend, if the team or traces tell it.
	Service string `json:"service,omitempty"`
	// Hosts is set in a row by backend_name that sums up several. Backend is then their name.
	Hosts []binnacle.BackendID `json:"hosts,omitempty"`
	// Time is the start of the row's step.
	Time time.Time `json:"time,omitzero"`
	// Rest marks the sum of all keys that are not among the top. Such a row has no key.
	Rest bool `json:"rest,omitempty"`

	// Certainty is set unless the counts and the rate are exact. The gaps of the list say why.
	Certainty Certainty `json:"certainty,omitempty"`
	// These fields mean the same as in Activity. The rate leaves out the time before the DataSince of the list.
	Requests          uint64   `json:"requests"`
	RequestsPerSecond float64  `json:"requests_per_second"`
	Errors            uint64   `json:"errors"`
	ClientErrors      uint64   `json:"client_errors"`
	Limited           uint64   `json:"limited"`
	Latency           *Latency `json:"latency"`

	// Failures counts the requests that were not served in full, whatever their status. It is
	// the sum of Reasons. For a backend it includes the calls that were given up or that a circuit
	// breaker stopped, which are not among Requests.
	Failures uint64 `json:"failures"`
	// Reasons has the most frequent first.
	Reasons []ReasonCount `json:"reasons"`
	// Statuses counts responses by status code; 0 is a call without a response. Codes from 100
	// to 399 are included only if the query names a node, a backend, a route, a status or a consumer.
	Statuses map[int]uint64 `json:"statuses"`
	// Split is set if the query is only by endpoint and names a route, and its gateways report it.
	Split *LatencySplit `json:"split,omitempty"`
	// LastRequest is set for consumers and idle endpoints. For an endpoint it is the start of a step,
	// whose length grows with its age from ten seconds to a day.
	LastRequest time.Time `json:"last_request,omitzero"`
	// New says that a consumer's first request ever is in the range.
	New bool `json:"new,omitempty"`
	// DisplayName is what people call the service of its group, if the rows are by group, such as "shop (staging)".
	DisplayName string `json:"display_name,omitempty"`
}

// LatencySplit divides the mean duration of an endpoint's requests, in seconds. Requests whose
// client gave up are left out.
type LatencySplit struct {
	// Backends is the time in which at least one call to a backend was under way.
	Backends float64 `json:"backends"`
	// Gateway is the rest.
	Gateway float64 `json:"gateway"`
}

// Reason says why a request was not served in full. GET /v1/reasons lists all.
type Reason struct {
	// Reason is the identifier, such as unknown_key.
	Reason string `json:"reason"`
	// Kind is failed, rejected or abandoned. It does not depend on the status, so it is failed for a client error too.
	Kind string `json:"kind"`
	// Text is a short phrase, such as "unknown signing key".
	Text string `json:"text"`
}

// ReasonCount counts the failures with one reason.
type ReasonCount struct {
	Reason
	Count uint64 `json:"count"`
	// PassedOn is the part of Count whose result is client_error: the client got a backend's 4xx. The
	// result of the others is Kind. A call to a backend is judged by its own status.
	PassedOn uint64 `json:"passed_on,omitempty"`
	// Derived says that the manager inferred the reason from status codes and error types,
	// because the gateway reports none. A reason can occur both derived and reported.
	Derived bool `json:"derived,omitempty"`
	// Status is the most frequent status code of these requests, or 0 for calls to a backend.
	Status int `json:"status,omitempty"`
	// NodeCount is the number of nodes with such failures. Nodes names up to ten of them, and
	// Backends up to ten backends that are to blame. Both have the most affected first.
	NodeCount int                  `json:"node_count"`
	Nodes     []binnacle.NodeID    `json:"nodes"`
	Backends  []binnacle.BackendID `json:"backends,omitempty"`
}

// EndpointChange is a revision that changed an endpoint, compared with its parent.
type EndpointChange struct {
	Revision binnacle.Revision `json:"revision"`
	Created  time.Time         `json:"created"`
	Author   string            `json:"author,omitempty"`
	Message  string            `json:"message,omitempty"`
	// Change is added, removed or changed.
	Change string      `json:"change"`
	Fields []FieldDiff `json:"fields,omitempty"`
}

// EndpointChanges answers GET /v1/groups/{group}/changes?method=&route=.
type EndpointChanges struct {
	// Items has the newest first.
	Items []EndpointChange `json:"items"`
	// Oldest is set if the search stopped early. It is the oldest revision that was examined.
	Oldest binnacle.Revision `json:"oldest,omitempty"`
}

// Traffic calls GET /v1/traffic.
func (c *Client) Traffic(ctx context.Context, q TrafficQuery) (TrafficList, error) {
	q.Results = false
	params, err := q.FilterParams()
	if err != nil {
		return TrafficList{}, err
	}
	if q.Top != 0 {
		params.Set("top", strconv.Itoa(q.Top))
	}
	return callFiltered[TrafficList](ctx, c, "/v1/traffic?"+q.encode(), params)
}

// encode returns the parameters of q without its filters and Top.
func (q TrafficQuery) encode() string {
	params := map[string]string{"by": string(q.By), "rank": q.Rank}
	for name, set := range map[string]bool{"calls": q.Calls, "blame": q.Blame, "brief": q.Brief, "idle": q.Idle, "results": q.Results} {
		if set {
			params[name] = "true"
		}
	}
	if q.Step != 0 {
		params["step"] = q.Step.String()
	}
	if q.Last != 0 {
		params["since"] = q.Last.String()
		return rangeQuery(time.Time{}, time.Time{}, params)
	}
	return rangeQuery(q.Since, q.Until, params)
}

// Reasons calls GET /v1/reasons.
func (c *Client) Reasons(ctx context.Context) ([]Reason, error) {
	return items[Reason](ctx, c, "/v1/reasons")
}

// EndpointChanges calls GET /v1/groups/{group}/changes.
func (c *Client) EndpointChanges(ctx context.Context, g binnacle.Group, method, route string) (EndpointChanges, error) {
	q := url.Values{"method": {method}, "route": {route}}
	return call[EndpointChanges](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(g))+"/changes?"+q.Encode(), nil)
}

// rangeQuery encodes since, until and params, leaving out what is empty.
func rangeQuery(since, until time.Time, params map[string]string) string {
	q := url.Values{}
	for name, t := range map[string]time.Time{"since": since, "until": until} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	for name, value := range params {
		if value != "" {
			q.Set(name, value)
		}
	}
	return q.Encode()
}

// ByService is ByGroup for traffic, but adds the requests of a renamed service to its present group.
const ByService ActivityBy = "service"
