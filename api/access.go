package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// Me answers GET /v1/me: the caller's identity and role.
type Me struct {
	Name   string   `json:"name"`
	Role   string   `json:"role"`
	Rights []string `json:"rights"`
	// Expires is when the login ends by itself.
	Expires time.Time `json:"expires,omitzero"`
}

// Me calls GET /v1/me.
func (c *Client) Me(ctx context.Context) (Me, error) {
	return call[Me](ctx, c, http.MethodGet, "/v1/me", nil)
}

// Session is a browser that is logged in.
type Session struct {
	ID     string   `json:"id"`
	Name   string   `json:"name"`
	Role   string   `json:"role"`
	Rights []string `json:"rights,omitempty"`
	// Token is the id of the token that the session belongs to and ends with.
	Token string `json:"token,omitempty"`
	// Address is where the browser was when it logged in, or its proxy.
	Address string    `json:"address,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// Current marks the caller's own session.
	Current bool `json:"current,omitempty"`
}

// Sessions calls GET /v1/sessions.
func (c *Client) Sessions(ctx context.Context) ([]Session, error) {
	return items[Session](ctx, c, "/v1/sessions")
}

// EndSession calls DELETE /v1/sessions/{id}.
func (c *Client) EndSession(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/sessions/"+url.PathEscape(id), nil)
	return err
}

// RevokeTokenConfirmed calls DELETE /v1/tokens/{id}?confirm=true: it also revokes
// the last admin token, which RevokeToken refuses with 409.
func (c *Client) RevokeTokenConfirmed(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/tokens/"+url.PathEscape(id)+"?confirm=true", nil)
	return err
}
