package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// SenderList answers GET /v1/senders.
type SenderList struct {
	// Items has those who have sent telemetry in the last day.
	Items []Sender `json:"items"`
	// Refused has what this manager has refused in the last hour, the newest first.
	Refused []RefusedSender `json:"refused"`
	// Truncated is true if there were more senders or refusals than the lists hold.
	Truncated    bool          `json:"truncated,omitempty"`
	Declarations []Declaration `json:"declarations"`
	Receiver     OTLPReceiver  `json:"receiver"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// SenderCounts counts the senders that are not nodes.
type SenderCounts struct {
	Counted   int `json:"counted"`
	Uncounted int `json:"uncounted"`
	// Services counts those of Uncounted that do not look like gateways, such as backends.
	Services int `json:"services,omitempty"`
	// Refused counts the addresses that were refused in the last hour.
	Refused int `json:"refused"`
}

// Sender is one source of telemetry.
type Sender struct {
	// ID is the label instance of its series. It has a suffix, as in "host-1~shop", if another service has had that first.
	ID   binnacle.NodeID `json:"id"`
	Name string          `json:"name"`
	// Service is its service.name, or QualifiedService if other gateways have had that first. It is empty for a node.
	Service string `json:"service,omitempty"`
	// QualifiedService is NAMESPACE/NAME. It is set for a gateway that has a namespace or a namesake.
	QualifiedService string `json:"qualified_service,omitempty"`
	// Environment is its deployment.environment, if it has one.
	Environment string `json:"environment,omitempty"`
	// ServiceSince is the first export of its service in its environment, if the manager has seen that.
	ServiceSince time.Time `json:"service_since,omitzero"`
	// FormerService is the name that its service had before a rename within the last hour.
	FormerService string `json:"former_service,omitempty"`
	// Product is set if its telemetry is that of a known gateway, such as Traefik.
	Product string `json:"product,omitempty"`
	Address string `json:"address,omitempty"`
	// Role is "node", "gateway" for an unmanaged gateway, or "service" for any other sender.
	Role  string         `json:"role"`
	Group binnacle.Group `json:"group,omitempty"`
	// Counted is true if its requests count as traffic.
	Counted bool `json:"counted"`
	// InTotal is true if they also add to the total of the cluster. Those of a proxy do not.
	InTotal bool `json:"in_total"`
	// Signals says when "metrics", "traces" and "logs" last arrived.
	Signals  map[string]time.Time `json:"signals"`
	LastSeen time.Time            `json:"last_seen"`
	// Advice says what to change so that it is counted, or what its counts lack.
	Advice string `json:"advice,omitempty"`
}

// RefusedSender counts the exports from one address that were refused for one reason, in whole or in part.
type RefusedSender struct {
	Address   string `json:"address"`
	UserAgent string `json:"user_agent,omitempty"`
	// Signal is empty if the export did not get far enough to show it.
	Signal string `json:"signal,omitempty"`
	// Reason is an identifier such as unauthenticated, or ReasonHoldsUp.
	Reason string `json:"reason"`
	// Message says why the latest one was refused, and what to change.
	Message  string    `json:"message"`
	Count    int       `json:"count"`
	LastSeen time.Time `json:"last_seen"`
}

// ReasonHoldsUp names a sender for which others have had to wait. With a signal, its own export was ended for that.
const ReasonHoldsUp = "holds_up_others"

// OTLPReceiver says how to send telemetry to a manager.
type OTLPReceiver struct {
	// HTTP and GRPC are the addresses that it listens on. One that is turned off is empty.
	HTTP string `json:"http,omitempty"`
	GRPC string `json:"grpc,omitempty"`
	// HTTPTLS and GRPCTLS are true if that port requires TLS.
	HTTPTLS bool `json:"http_tls,omitempty"`
	GRPCTLS bool `json:"grpc_tls,omitempty"`
	// API is the address on which it listens for those who read the telemetry, such as Grafana.
	API string `json:"api,omitempty"`
	// Anonymous is true if no sender needs a token.
	Anonymous bool `json:"anonymous,omitempty"`
	// Warning names the services whose token crosses the internet in clear text, and says what to do.
	Warning string `json:"warning,omitempty"`
	// TokenFile is the path of otlp.token on the manager's machine, if it has made one.
	TokenFile string `json:"token_file,omitempty"`
}

// Declaration makes all senders with one service.name unmanaged gateways.
type Declaration struct {
	Service string `json:"service"`
	// Group is the group in which they count at present. That of a proxy begins with "proxy:".
	Group    binnacle.Group `json:"group"`
	Position string         `json:"position"`
	Since    time.Time      `json:"since"`
	// Environment is set only for a group that the manager has derived. Its Position is PositionDerived.
	Environment string `json:"environment,omitempty"`
	// Namespace is set only for such a group, if another namespace holds the name of its service. A hyphen stands for none.
	Namespace string `json:"-"`
	// Version changes with the group and the position that were declared. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// PositionDerived is the Declaration.Position of a service that is a gateway without a declaration.
const PositionDerived = "derived"

// DeclarationRequest is the body of PUT /v1/senders/declarations/{service}.
type DeclarationRequest struct {
	// Group defaults to a name made from that of the service.
	Group binnacle.Group `json:"group,omitempty"`
	// Position is "front" for a proxy in front of other gateways, which totals leave out, or "beside"
	// for a gateway with traffic of its own. The default, "auto", means front while there are other gateways.
	Position string `json:"position,omitempty"`
}

// Senders calls GET /v1/senders.
func (c *Client) Senders(ctx context.Context) (SenderList, error) {
	return call[SenderList](ctx, c, http.MethodGet, "/v1/senders", nil)
}

// DeclareGateway calls PUT /v1/senders/declarations/{service}.
func (c *Client) DeclareGateway(ctx context.Context, service string, r DeclarationRequest) (Declaration, error) {
	return call[Declaration](ctx, c, http.MethodPut, "/v1/senders/declarations/"+url.PathEscape(service), r)
}

// UndeclareGateway calls DELETE /v1/senders/declarations/{service}.
func (c *Client) UndeclareGateway(ctx context.Context, service string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/senders/declarations/"+url.PathEscape(service), nil)
	return err
}

// RefuseClearText calls DELETE /v1/senders/clear-text.
func (c *Client) RefuseClearText(ctx context.Context) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/senders/clear-text", nil)
	return err
}
