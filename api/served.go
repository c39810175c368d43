package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/binnacle-project/binnacle"
)

// ServedRevision is the body of POST /v1/nodes/{id}/revision. A node sends it when it finds that the
// control state was restored, and keeps the revision until the manager has accepted it.
type ServedRevision struct {
	// PlanRevision is as in the last plan that the node carried out.
	PlanRevision
	// Config is empty until the manager asks for it.
	Config []byte `json:"config,omitempty"`
	// Former is the revision that the node served before, if it still has that. A rollback may lead to it.
	Former *ServedRevision `json:"former,omitempty"`
}

// ServedReceipt is the response to a ServedRevision.
type ServedReceipt struct {
	// NeedsConfig asks the node to repeat the call with the configuration.
	NeedsConfig bool `json:"needs_config,omitempty"`
	// NeedsFormerConfig asks for the same with the configuration of Former.
	NeedsFormerConfig bool `json:"needs_former_config,omitempty"`
	// Serial is that of the first plan that the node may follow.
	Serial uint64 `json:"serial"`
}

// ReturnRevision tells a restored manager what the node serves.
func (c *NodeClient) ReturnRevision(ctx context.Context, id binnacle.NodeID, r ServedRevision) (ServedReceipt, error) {
	var out ServedReceipt
	err := c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/revision", nil, r, &out)
	return out, err
}
