package api

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Headline says how the API is doing now. The overview and `binnacle status` begin with it.
type Headline struct {
	// Services has one entry for each group that has gateways, the worst first.
	Services []ServiceHeadline `json:"services"`
	// News is what the summary of Health says, without its count of the nodes.
	News []Phrase `json:"news"`
	// LastMinute is the traffic of all services. It is missing if it could not be read.
	LastMinute *LastMinute `json:"last_minute,omitempty"`
}

// ServiceHeadline has two sentences about one service.
type ServiceHeadline struct {
	Group binnacle.Group `json:"group"`
	// Severity is that of the worst trouble of the service. It is empty if nothing needs attention.
	Severity Severity `json:"severity,omitempty"`
	// Traffic gives the health, the rate and the latency of the last minute.
	Traffic []Phrase `json:"traffic"`
	// Gateways gives the gateways, their version, the last deploy and where alerts go.
	Gateways []Phrase `json:"gateways"`
}

// LastMinute is the traffic of the newest minute that the gateways have reported.
type LastMinute struct {
	Until time.Time `json:"until"`
	// Partial is set if the counts do not cover the whole minute, so that the rate is too low.
	Partial bool       `json:"partial,omitempty"`
	Traffic TrafficRow `json:"traffic"`
}

// Headline calls GET /v1/headline.
func (c *Client) Headline(ctx context.Context) (Headline, error) {
	return call[Headline](ctx, c, http.MethodGet, "/v1/headline", nil)
}
