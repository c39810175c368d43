package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/binnacle-project/binnacle"
)

// ByBackendName is a key of GET /v1/traffic. It is ByBackend with one row for all hosts of a name.
const ByBackendName ActivityBy = "backend_name"

// BackendName is a service that gateways call, with the hosts at which it answers.
type BackendName struct {
	Name  string      `json:"name"`
	Hosts []NamedHost `json:"hosts"`
	// Warnings name the hosts that no gateway calls, and say what else keeps the name from holding.
	Warnings []string `json:"warnings,omitempty"`
	// Moved is set only in the answer to a rename. It has the silences and marks that now have this name.
	Moved []string `json:"moved,omitempty"`
	// Version changes with the hosts that the team has given. It is empty if there are none. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// NamedHost is an address at which a service answers.
type NamedHost struct {
	// Host stands for all its ports if it has none.
	Host   binnacle.BackendID `json:"host"`
	Source NameSource         `json:"source"`
	// OnlyIn names the services whose traces give it this name, such as "shop (staging)", if those of others do not.
	OnlyIn string `json:"only_in,omitempty"`
	// TracedName is the name that traces give to the host, if the team has given another.
	TracedName string `json:"traced_name,omitempty"`
	// CountedAs is the host without its port, if a stock KrakenD counts its calls.
	CountedAs binnacle.BackendID `json:"counted_as,omitempty"`
	// Shared says that those counts also have the calls to other services.
	Shared bool `json:"shared,omitempty"`
}

// NameSource says where the name of a host comes from.
type NameSource string

// The sources of names. That of the team wins.
const (
	NamedByTeam   NameSource = "team"
	NamedByTraces NameSource = "traces"
)

// BackendNameRequest is the body of PUT /v1/backend-names/{name}.
type BackendNameRequest struct {
	// Hosts replaces those that the team has given. Each is HOST, HOST:PORT or a URL.
	Hosts []string `json:"hosts"`
}

// BackendNames calls GET /v1/backend-names.
func (c *Client) BackendNames(ctx context.Context) ([]BackendName, error) {
	return items[BackendName](ctx, c, "/v1/backend-names")
}

// SetBackendName calls PUT /v1/backend-names/{name}.
func (c *Client) SetBackendName(ctx context.Context, name string, r BackendNameRequest) (BackendName, error) {
	return call[BackendName](ctx, c, http.MethodPut, "/v1/backend-names/"+url.PathEscape(name), r)
}

// DeleteBackendName calls DELETE /v1/backend-names/{name}.
func (c *Client) DeleteBackendName(ctx context.Context, name string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/backend-names/"+url.PathEscape(name), nil)
	return err
}
