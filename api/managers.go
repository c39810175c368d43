package api

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Manager is one member of the manager group.
type Manager struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	// NodeAddress is host:port of the node API: what a node's own file names.
	NodeAddress string      `json:"node_address,omitempty"`
	Leader      bool        `json:"leader"`
	Role        ManagerRole `json:"role,omitempty"`
	// Self marks the manager that gave this answer.
	Self bool `json:"self,omitempty"`
	// SilentSince is set while it does not answer. The rest is then as it was before.
	SilentSince time.Time `json:"silent_since,omitzero"`
	Version     string    `json:"version,omitempty"`
	// Nodes counts the nodes that poll it.
	Nodes int `json:"nodes,omitempty"`
	// Clock is by how many seconds its clock is ahead of the group's.
	Clock   float64        `json:"clock,omitempty"`
	History ManagerHistory `json:"history,omitzero"`
	// Commit identifies the source of the manager's build.
	Commit string `json:"commit,omitempty"`
}

// ManagerRole is a manager's role in its group.
type ManagerRole string

// The roles. A follower votes and can lead; a copy does neither.
const (
	ManagerLeader   ManagerRole = "leader"
	ManagerFollower ManagerRole = "follower"
	ManagerCopy     ManagerRole = "copy"
)

// ManagerHistory says how complete a manager's telemetry is.
type ManagerHistory struct {
	// Lag is by how many seconds it is behind the other managers.
	Lag        float64 `json:"lag"`
	CatchingUp bool    `json:"catching_up,omitempty"`
	// Holes are the times for which it passes queries to another manager.
	Holes []TimeRange `json:"holes,omitempty"`
}

// TimeRange is the time from one moment to another.
type TimeRange struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// HeaderStale marks the responses of a manager that is cut off from its group. It holds the
// time since when, in RFC 3339.
const HeaderStale = "Binnacle-Stale"

// ManagerGroup answers GET /v1/managers.
type ManagerGroup struct {
	Managers []Manager `json:"managers"`
	// Writable says whether changes are possible now.
	Writable bool `json:"writable"`
	// Summary says how many managers may fail, or why nothing can be changed.
	Summary   string    `json:"summary"`
	Attention []Trouble `json:"attention"`
}

// NewInvitation is the body of POST /v1/managers/invitations.
type NewInvitation struct {
	// ExpiresIn is in seconds; 0 means an hour.
	ExpiresIn float64 `json:"expires_in,omitempty"`
}

// Invitation lets one more manager join, which gets the cluster key by it.
type Invitation struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	// Join is host:port for the new manager's --join.
	Join string `json:"join"`
}

// Managers calls GET /v1/managers.
func (c *Client) Managers(ctx context.Context) (ManagerGroup, error) {
	return call[ManagerGroup](ctx, c, http.MethodGet, "/v1/managers", nil)
}

// InviteManager calls POST /v1/managers/invitations.
func (c *Client) InviteManager(ctx context.Context, n NewInvitation) (Invitation, error) {
	return call[Invitation](ctx, c, http.MethodPost, "/v1/managers/invitations", n)
}

// MoveLead calls POST /v1/managers/{name}/lead.
func (c *Client) MoveLead(ctx context.Context, name string) (ManagerGroup, error) {
	return call[ManagerGroup](ctx, c, http.MethodPost, "/v1/managers/"+url.PathEscape(name)+"/lead", nil)
}

// RemoveManager calls DELETE /v1/managers/{name}.
func (c *Client) RemoveManager(ctx context.Context, name string) (ManagerGroup, error) {
	return call[ManagerGroup](ctx, c, http.MethodDelete, "/v1/managers/"+url.PathEscape(name), nil)
}
