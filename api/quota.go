package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Quotas is what a consumer has used of a group's quotas.
type Quotas struct {
	// Items has the current windows of each tier in which the consumer was charged.
	Items []QuotaWindow `json:"items"`
	// Node is the name of the node that has asked Redis, and Revision the one that it runs.
	Node     string            `json:"node"`
	Revision binnacle.Revision `json:"revision"`
}

// QuotaWindow is the count of one calendar period.
type QuotaWindow struct {
	Quota string `json:"quota"`
	// Tier is the tier_value, or "*".
	Tier string `json:"tier"`
	// Key tells the consumer's API keys apart, if each has a quota of its own.
	Key string `json:"key,omitempty"`
	// Unit is second, minute, hour, day, week, month or year.
	Unit   string `json:"unit"`
	Amount int64  `json:"amount"`
	// Used exceeds Amount if a weight has overdrawn the quota. After a reset it is 0.
	Used      int64 `json:"used"`
	Remaining int64 `json:"remaining"`
	// Forgiven is what a reset has taken off Used.
	Forgiven int64 `json:"forgiven,omitempty"`
	// Refill is when the next period begins.
	Refill time.Time `json:"refill"`
}

// QuotaFilter selects counts. It is the body of POST /v1/groups/{group}/quotas/reset.
type QuotaFilter struct {
	// Consumer is a consumer's name, or else the header value, parameter or address that a tier counts by.
	Consumer string `json:"consumer"`
	// Quota is the name of one quota. It is empty for all.
	Quota string `json:"quota,omitempty"`
}

// Quotas calls GET /v1/groups/{group}/quotas.
func (c *Client) Quotas(ctx context.Context, group binnacle.Group, f QuotaFilter) (Quotas, error) {
	q := url.Values{"consumer": {f.Consumer}, "quota": {f.Quota}}
	return call[Quotas](ctx, c, http.MethodGet, "/v1/groups/"+url.PathEscape(string(group))+"/quotas?"+q.Encode(), nil)
}

// ResetQuotas calls POST /v1/groups/{group}/quotas/reset.
func (c *Client) ResetQuotas(ctx context.Context, group binnacle.Group, f QuotaFilter) (Quotas, error) {
	return call[Quotas](ctx, c, http.MethodPost, "/v1/groups/"+url.PathEscape(string(group))+"/quotas/reset", f)
}

// QuotaOrder asks a node to read or reset counts, because a manager may not reach Redis.
type QuotaOrder struct {
	// ID is empty if there is nothing to do. The node then polls again after PauseSeconds.
	ID           string  `json:"id,omitempty"`
	PauseSeconds float64 `json:"pause_seconds,omitempty"`
	QuotaFilter
	Reset bool `json:"reset,omitempty"`
}

// QuotaResult is the result of the QuotaOrder with that ID.
type QuotaResult struct {
	ID string `json:"id,omitempty"`
	Quotas
	// Error says why Redis could not be asked. Items then has what was done before.
	Error string `json:"error,omitempty"`
	// Unknown says that the node's revision has no such quota.
	Unknown bool `json:"unknown,omitempty"`
}

// QuotaPollWait is the longest that a manager holds PollQuotaOrder.
const QuotaPollWait = 5 * time.Second

// PollQuotaOrder sends the result of the last order, if any, and waits for the next.
func (c *NodeClient) PollQuotaOrder(ctx context.Context, id binnacle.NodeID, last QuotaResult) (QuotaOrder, error) {
	var out QuotaOrder
	err := c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/quotas", nil, last, &out)
	return out, err
}
