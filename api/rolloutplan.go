package api

import (
	"context"
	"net/http"

	"github.com/binnacle-project/binnacle"
)

// An AtOnceReason says why a rollout without a strategy goes to all nodes at once.
type AtOnceReason string

// The reasons for going without steps.
const (
	// AtOnceWayBack is for the content that a rollback would choose.
	AtOnceWayBack AtOnceReason = "way_back"
	// AtOnceRestore is for one of the revisions that a group has after a restore.
	AtOnceRestore AtOnceReason = "restore"
	// AtOnceFirstRevision is for a group whose nodes run their own files.
	AtOnceFirstRevision AtOnceReason = "first_revision"
	// AtOnceUnchanged is for the revision that the group has already.
	AtOnceUnchanged AtOnceReason = "unchanged"
	// AtOnceNoNodes is for a group that has no node, or only nodes that have left in order.
	AtOnceNoNodes AtOnceReason = "no_nodes"
	// AtOnceNoRequests is for a group without requests in the last hour.
	AtOnceNoRequests AtOnceReason = "no_requests"
)

// RolloutPlan says what a rollout of a revision would do now.
type RolloutPlan struct {
	Group binnacle.Group `json:"group"`
	// From is the Target of the group, which the rollout would replace with To.
	From binnacle.Revision `json:"from"`
	To   binnacle.Revision `json:"to"`
	// AtOnce is empty if a rollout without a strategy would go in steps.
	AtOnce AtOnceReason `json:"at_once,omitempty"`
	// Undoes and LeftOut are as in Rollout.
	Undoes  []LeftOutDraft `json:"undoes,omitempty"`
	LeftOut []LeftOutDraft `json:"left_out,omitempty"`
}

// RolloutPlan calls GET /v1/groups/{g}/revisions/{n}/rollout.
func (c *Client) RolloutPlan(ctx context.Context, g binnacle.Group, n binnacle.Revision) (RolloutPlan, error) {
	return call[RolloutPlan](ctx, c, http.MethodGet, groupPath(g, "/revisions/"+n.String()+"/rollout"), nil)
}
