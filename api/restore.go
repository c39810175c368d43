package api

import (
	"context"
	"encoding/json"
	"net/http"
)

// ConfirmRestore says that a restored manager has replaced the original, so that it sends alerts and heartbeats.
func (c *Client) ConfirmRestore(ctx context.Context) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPost, "/v1/restore/confirm", nil)
	return err
}

// DropKeptBackups lets the managers delete the backups that they keep because the store of traffic has lost history.
func (c *Client) DropKeptBackups(ctx context.Context) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/backups/kept", nil)
	return err
}
