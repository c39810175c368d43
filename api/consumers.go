package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ConsumerQuery holds the parameters of GET /v1/consumers and GET /v1/consumers/export. Empty
// fields select everything.
type ConsumerQuery struct {
	// Since and Until bound the range. Until defaults to now, and Since to 24 hours before Until.
	Since, Until time.Time
	// By lists what tells rows apart, separated by commas: consumer (the default), group, endpoint,
	// node and revision, or total for none of them. Nodes and revisions are kept for three hours.
	By string
	// Step, unless it is zero, also tells rows apart by time. It is rounded up to what is kept:
	// ten seconds for three hours, five minutes for six hours, hours for eight days, and UTC days.
	Step     time.Duration
	Consumer string
	Group    binnacle.Group
	Node     binnacle.NodeID
	// Method and Route select endpoints. Route is a template such as /users/{id}.
	Method, Route string

	// Show, Search and Limit are not for exports. Show is one of the Show constants.
	Show string
	// Search selects the consumers whose name contains it, in any case.
	Search string
	// Limit is the most rows to return: 100 by default, and at most 30,000.
	Limit int
}

// Values of ConsumerQuery.Show.
const (
	// ShowAll has the busiest first. With a Step, it has the oldest first.
	ShowAll = "all"
	// ShowFailing has the rows with failures, those with the most first.
	ShowFailing = "failing"
	// ShowNew has the consumers whose first request ever is in the range, the newest first.
	ShowNew = "new"
	// ShowQuiet has the rows without requests in the range that had some in the seven days before
	// it. Their counts are those of these days, and the busiest is first.
	ShowQuiet = "quiet"
)

// ConsumerList answers GET /v1/consumers. It counts only requests with a verified consumer.
type ConsumerList struct {
	// Since and Until are the range that was read, whose ends are moved back to steps that are kept.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Step is the time that each row covers, in seconds, if the query has a step.
	Step float64 `json:"step,omitempty"`
	// IncompleteSince is set if counts of the range are late or lost. Those before it are whole.
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	Finality
	// Total sums the range, whatever Show, Search and Limit are.
	Total ConsumerUsage `json:"total"`
	// Consumers, Failing and New are the numbers of consumers in Total: all, those with failures,
	// and those that are new. They are 0 unless the list is by consumer.
	Consumers int `json:"consumers"`
	Failing   int `json:"failing"`
	New       int `json:"new"`
	// Rows leaves out keys without requests. More is the number of rows that Limit cut off.
	Rows []ConsumerRow `json:"rows"`
	More int           `json:"more"`
	// Notices say how the route was interpreted, and name an unknown group, node, method or route.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// ConsumerRow is the usage of one key. Only the keys that the list is grouped by are set.
type ConsumerRow struct {
	Consumer string `json:"consumer,omitempty"`
	// Others marks the row without a name. It has the consumers beyond the bound, and erased ones.
	Others   bool              `json:"others,omitempty"`
	Group    binnacle.Group    `json:"group,omitempty"`
	Method   string            `json:"method,omitempty"`
	Route    string            `json:"route,omitempty"`
	Node     binnacle.NodeID   `json:"node,omitempty"`
	Revision binnacle.Revision `json:"revision,omitempty"`
	// Time is the start of the row's step.
	Time time.Time `json:"time,omitzero"`

	ConsumerUsage
	// LastRequest is the time of the row's last request.
	LastRequest time.Time `json:"last_request"`
	// FirstSeen and LastSeen are the consumer's first and last request, at any endpoint and time.
	FirstSeen time.Time `json:"first_seen,omitzero"`
	LastSeen  time.Time `json:"last_seen,omitzero"`
	// New says that FirstSeen is in the range.
	New bool `json:"new,omitempty"`
}

// ConsumerUsage counts some requests.
type ConsumerUsage struct {
	Requests uint64 `json:"requests"`
	// Failures counts the requests that were not served in full. It is the sum of Reasons.
	Failures uint64 `json:"failures"`
	// Reasons has the most frequent first.
	Reasons []ConsumerReason `json:"reasons"`
	// Latency leaves out limited requests, and is null if there are no others.
	Latency *Latency `json:"latency"`
}

// ConsumerReason counts the failures with one reason and status code.
type ConsumerReason struct {
	Reason
	Status int    `json:"status"`
	Count  uint64 `json:"count"`
	// Result is client_error if the client got a backend's 4xx, and otherwise Kind.
	Result string `json:"result,omitempty"`
}

// ConsumerExport answers GET /v1/consumers/export in JSON. Its fields are those of ConsumerList.
type ConsumerExport struct {
	Since           time.Time `json:"since"`
	Until           time.Time `json:"until"`
	Step            float64   `json:"step,omitempty"`
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	Finality
	// Rows has all rows, the oldest step first.
	Rows []ConsumerRow `json:"rows"`
}

// HeaderIncompleteSince is ConsumerExport.IncompleteSince, also for an export as CSV.
const HeaderIncompleteSince = "Binnacle-Incomplete-Since"

// ConsumerErasure is the body of POST /v1/consumers/erase.
type ConsumerErasure struct {
	Consumer string `json:"consumer"`
}

func (q ConsumerQuery) encode() string {
	params := map[string]string{
		"by": q.By, "consumer": q.Consumer, "group": string(q.Group), "node": string(q.Node), "method": q.Method, "route": q.Route,
		"show": q.Show, "search": q.Search,
	}
	if q.Step != 0 {
		params["step"] = q.Step.String()
	}
	if q.Limit != 0 {
		params["limit"] = strconv.Itoa(q.Limit)
	}
	return rangeQuery(q.Since, q.Until, params)
}

// Consumers calls GET /v1/consumers.
func (c *Client) Consumers(ctx context.Context, q ConsumerQuery) (ConsumerList, error) {
	return call[ConsumerList](ctx, c, http.MethodGet, "/v1/consumers?"+q.encode(), nil)
}

// ExportConsumers calls GET /v1/consumers/export, and writes its response to w. format is json or
// csv. It returns the time of HeaderIncompleteSince, or zero.
func (c *Client) ExportConsumers(ctx context.Context, q ConsumerQuery, format string, w io.Writer) (incompleteSince time.Time, err error) {
	p, err := c.ExportPeriod(ctx, q, format, w)
	return p.IncompleteSince, err
}

// ExportPeriod is ExportConsumers, and returns what the export covers.
func (c *Client) ExportPeriod(ctx context.Context, q ConsumerQuery, format string, w io.Writer) (p Period, err error) {
	var h http.Header
	_, err = c.download(ctx, "/v1/consumers/export?format="+url.QueryEscape(format)+"&"+q.encode(), "the usage", w, &h)
	p.IncompleteSince, _ = time.Parse(time.RFC3339, h.Get(HeaderIncompleteSince)) // It is usually absent.
	if text := h.Get(HeaderPeriod); text != "" && err == nil {
		err = json.Unmarshal([]byte(text), &p)
	}
	return p, err
}

// EraseConsumer calls POST /v1/consumers/erase.
func (c *Client) EraseConsumer(ctx context.Context, name string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPost, "/v1/consumers/erase", ConsumerErasure{name})
	return err
}
