package api

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ClusterKey answers GET /v1/cluster-key. Keys are named by their fingerprints.
type ClusterKey struct {
	// Fingerprint names the newest key. It is the last part of new join tokens.
	Fingerprint string `json:"fingerprint"`
	// Old names the key that is being replaced. It is set while a rotation is open.
	Old string `json:"old,omitempty"`
	// Started and Ended are the times of the last rotation.
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Managers and Nodes say who has moved to the newest key.
	Managers KeyProgress `json:"managers"`
	Nodes    KeyProgress `json:"nodes"`
}

// AllMoved reports whether every manager and node has the newest key.
func (k ClusterKey) AllMoved() bool { return len(k.Managers.NotMoved)+len(k.Nodes.NotMoved) == 0 }

// KeyProgress counts the managers or nodes that have the newest cluster key, and lists the others.
type KeyProgress struct {
	Moved    int        `json:"moved"`
	NotMoved []NotMoved `json:"not_moved"`
}

// NotMoved is a manager or a node that lacks the newest cluster key.
type NotMoved struct {
	Name string `json:"name"`
	// Node and Group are empty for a manager.
	Node  binnacle.NodeID `json:"node,omitempty"`
	Group binnacle.Group  `json:"group,omitempty"`
	// Reason is one of the NotMoved constants.
	Reason string `json:"reason"`
}

// Reasons why a manager or a node lacks the newest cluster key.
const (
	// NotMovedPending: it is in contact, and moves within seconds.
	NotMovedPending = "pending"
	// NotMovedAway: it moves when it returns before the old key is ended.
	NotMovedAway = "away"
	// NotMovedLeftBehind: the old key was ended without it.
	NotMovedLeftBehind = "left_behind"
)

// KeyChange is the body of POST /v1/cluster-key/rotate and POST /v1/cluster-key/end-old.
type KeyChange struct {
	// Force starts a rotation although a removed manager knows the join secret, or ends the
	// old key although some managers or nodes have not moved.
	Force bool `json:"force,omitempty"`
}

// KeyPlan names cluster keys by their fingerprints. It is zero before the first rotation.
type KeyPlan struct {
	// Signing signs revisions, previews and gossip membership.
	Signing string `json:"signing"`
	// Newest differs from Signing during a rotation. A node moves to it by a renewal.
	Newest string `json:"newest"`
}

// OldKey is what a node needs of the old cluster key until a rotation ends.
type OldKey struct {
	// CA is the old key's certificate, as PEM.
	CA string `json:"ca"`
	// MembershipCert is signed by the old key, because nodes that have not moved know no other.
	MembershipCert string `json:"membership_cert"`
}

// ClusterKey calls GET /v1/cluster-key.
func (c *Client) ClusterKey(ctx context.Context) (ClusterKey, error) {
	return call[ClusterKey](ctx, c, http.MethodGet, "/v1/cluster-key", nil)
}

// RotateClusterKey calls POST /v1/cluster-key/rotate.
func (c *Client) RotateClusterKey(ctx context.Context, change KeyChange) (ClusterKey, error) {
	return call[ClusterKey](ctx, c, http.MethodPost, "/v1/cluster-key/rotate", change)
}

// EndOldClusterKey calls POST /v1/cluster-key/end-old.
func (c *Client) EndOldClusterKey(ctx context.Context, change KeyChange) (ClusterKey, error) {
	return call[ClusterKey](ctx, c, http.MethodPost, "/v1/cluster-key/end-old", change)
}
