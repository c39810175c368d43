package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// LimitID names the rate limit of an endpoint, or of one of its backends.
type LimitID struct {
	// Method is empty for an async agent, and Path is its name.
	Method string `json:"method"`
	Path   string `json:"path"`
	// Backend counts the endpoint's backends from 1. It is 0 for the endpoint's own limit.
	Backend int `json:"backend,omitempty"`
}

// GroupLimit is a rate limit that the nodes of a group divide among them.
type GroupLimit struct {
	LimitID
	// Rate is the limit for the whole group, in requests to the endpoint per second.
	Rate float64 `json:"rate"`
}

// BucketLevel is what is left in a node's bucket of a GroupLimit. It never leaves the node.
type BucketLevel struct {
	LimitID
	// Rate and Capacity are those of the whole group. The level holds only while they stay the same.
	Rate     float64   `json:"rate"`
	Capacity float64   `json:"capacity"`
	Tokens   float64   `json:"tokens"`
	At       time.Time `json:"at"`
}

// MaxGroupLimits is the most limits that one configuration may declare for its group.
const MaxGroupLimits = 1000

// ShareRequest is the body of POST /v1/nodes/{id}/shares on the node API.
type ShareRequest struct {
	Limits []GroupLimit `json:"limits"`
}

// Shares is the response to a ShareRequest.
type Shares struct {
	// Nodes is the number of nodes that divide the limits. 0 means unknown.
	Nodes int `json:"nodes"`
	// Items lack the limits whose demand the manager does not know yet.
	Items []Share `json:"items,omitempty"`
}

// Share is a node's part of one limit.
type Share struct {
	LimitID
	// Fraction is above 0 and at most 1.
	Fraction float64 `json:"fraction"`
}

// Shares asks for the node's shares.
func (c *NodeClient) Shares(ctx context.Context, id binnacle.NodeID, r ShareRequest) (Shares, error) {
	var out Shares
	err := c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/shares", nil, r, &out)
	return out, err
}

// NodeShare is the share that a node was last given of one limit.
type NodeShare struct {
	GroupLimit
	Node binnacle.NodeID `json:"node"`
	Name string          `json:"name"`
	// Fraction is the node's part of Rate.
	Fraction float64 `json:"fraction"`
	// Demand is the node's requests per second, including those that the limit refused. It is
	// null if the node's telemetry is missing.
	Demand *float64  `json:"demand"`
	Time   time.Time `json:"time"`
}

// GroupShares is the response of GET /v1/groups/{group}/shares.
type GroupShares struct {
	// Items are sorted by path, method, backend and node name.
	Items []NodeShare `json:"items"`
	// Unreachable names the managers that did not respond. Their nodes are missing.
	Unreachable []string `json:"unreachable,omitempty"`
}

// GroupShares calls GET /v1/groups/{group}/shares.
func (c *Client) GroupShares(ctx context.Context, group binnacle.Group) (GroupShares, error) {
	return call[GroupShares](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(group))+"/shares", nil)
}
