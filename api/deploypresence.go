package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// The values of Presence.State.
const (
	// PresenceReporting means that a process of the service reports.
	PresenceReporting = "reporting"
	// PresenceOverdue means that all have missed an export, which is too little to call them gone.
	PresenceOverdue = "overdue"
	// PresenceGone means that the service has reported at the given time or later, and none of its processes does now.
	PresenceGone = "gone"
	// PresenceUnknown means that none reports, but that the manager was away or has refused exports.
	PresenceUnknown = "unknown"
	// PresenceAbsent means that none has reported at the given time or later.
	PresenceAbsent = "absent"
)

// Presence says whether the unmanaged gateways of a service have come back since a time.
type Presence struct {
	// State is reporting, overdue, gone, unknown or absent.
	State string `json:"state"`
	// LastExport is when an export of the service last arrived, if the manager knows that.
	LastExport time.Time `json:"last_export,omitzero"`
	// Doubt says why the state is unknown.
	Doubt string `json:"doubt,omitempty"`
	// RenamedTo lists the names that the service has taken since the given time, the current one last.
	// The state is then that of its current name.
	RenamedTo *[]ServiceName `json:"renamed_to,omitempty"`
}

// ServiceName names the unmanaged gateways of one service in one group.
type ServiceName struct {
	Group   binnacle.Group `json:"group,omitempty"`
	Service string         `json:"service"`
}

// NewNames returns RenamedTo, which is a pointer only to keep Presence comparable.
func (p Presence) NewNames() []ServiceName {
	if p.RenamedTo == nil {
		return nil
	}
	return *p.RenamedTo
}

// Presence calls GET /v1/deploys/presence.
func (c *Client) Presence(ctx context.Context, g binnacle.Group, service string, since time.Time) (Presence, error) {
	q := url.Values{"group": {string(g)}, "service": {service}, "since": {since.UTC().Format(time.RFC3339Nano)}}
	return call[Presence](ctx, c, http.MethodGet, "/v1/deploys/presence?"+q.Encode(), nil)
}
