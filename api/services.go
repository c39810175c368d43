package api

import (
	"context"
	"net/http"

	"github.com/binnacle-project/binnacle"
)

// ServiceList answers GET /v1/services.
type ServiceList struct {
	Items []ServiceMember `json:"items"`
	// Notices name the services and environments of the query that are unknown, or that share a group with others.
	Notices []QueryNotice `json:"notices"`
}

// ServiceMember is one service in one environment.
type ServiceMember struct {
	// Service is the service.name of unmanaged gateways, or the group of nodes. It is QualifiedService if gateways of
	// another namespace have had that name first.
	Service string `json:"service"`
	// QualifiedService is NAMESPACE/NAME, which selects no namesake. It is set if it has a namespace or a namesake.
	QualifiedService string `json:"qualified_service,omitempty"`
	// Environment is empty if its gateways name none.
	Environment string `json:"environment"`
	// Group is the label of its series and alerts. That of a cluster's first service is empty.
	Group binnacle.Group `json:"group"`
	// Gone is true if it has not reported for a day.
	Gone bool `json:"gone,omitempty"`
	// DisplayName is what people call the service of its group, such as "shop (staging)".
	DisplayName string `json:"display_name,omitempty"`
	// RenamedTo is the group in which it goes on, if it has got another name or an environment.
	RenamedTo *binnacle.Group `json:"renamed_to,omitempty"`
}

// Services calls GET /v1/services. The filters service and environment, and their exclusions, select among them.
func (c *Client) Services(ctx context.Context, f Filters) (ServiceList, error) {
	return call[ServiceList](ctx, c, http.MethodGet, "/v1/services?"+string(f), nil)
}
