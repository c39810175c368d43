package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// UseHistory says how the endpoints of a group were used in the last 30 days. A file can be checked against it.
type UseHistory struct {
	// Since and Until are the range that was read.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Days counts the days of UTC with requests to an endpoint.
	Days int `json:"days"`
	// Endpoints has those with requests, the busiest first.
	Endpoints []EndpointUse `json:"endpoints"`
	// Unnamed counts the requests whose endpoints the store has merged at its limit.
	Unnamed uint64 `json:"unnamed,omitempty"`
}

// EndpointUse is the use of one endpoint.
type EndpointUse struct {
	// Endpoint is "GET /users/{id}".
	Endpoint string `json:"endpoint"`
	Requests uint64 `json:"requests"`
	// Rejected counts those that got a 4xx status.
	Rejected uint64 `json:"rejected"`
	// LastRequest is the start of a step, whose length grows with its age from ten seconds to a day. It is
	// missing if only a remote engine has the requests.
	LastRequest time.Time `json:"last_request,omitzero"`
	// Durations has the requests that were served in full, the fastest first. Empty buckets are left out.
	Durations []DurationBucket `json:"durations,omitempty"`
}

// DurationBucket counts the requests that took more than Over seconds, and at most UpTo.
type DurationBucket struct {
	Over float64 `json:"over"`
	// UpTo is missing in a bucket without an upper bound.
	UpTo     float64 `json:"up_to,omitempty"`
	Requests uint64  `json:"requests"`
}

// UseHistory calls GET /v1/deploys/history.
func (c *Client) UseHistory(ctx context.Context, g binnacle.Group) (UseHistory, error) {
	return call[UseHistory](ctx, c, http.MethodGet, "/v1/deploys/history?"+url.Values{"group": {string(g)}}.Encode(), nil)
}
