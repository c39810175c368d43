package api

import (
	"context"
	"net/http"
	"time"
)

// WeeklyMessage answers GET /v1/weekly-message.
type WeeklyMessage struct {
	// Lines are what a chat would get now, as plain text.
	Lines []string `json:"lines"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// WeeklyMessage calls GET /v1/weekly-message. receiver and zone may be empty.
func (c *Client) WeeklyMessage(ctx context.Context, receiver, zone string) (WeeklyMessage, error) {
	params := map[string]string{"receiver": receiver, "time_zone": zone}
	return call[WeeklyMessage](ctx, c, http.MethodGet, "/v1/weekly-message?"+rangeQuery(time.Time{}, time.Time{}, params), nil)
}
