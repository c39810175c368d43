package api

import (
	"context"
	"encoding/json"
	"net/http"
)

// ConfirmClock tells the manager that its date is right. After a jump of its clock or a long stop, old data
// then expires by that date again.
func (c *Client) ConfirmClock(ctx context.Context) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPost, "/v1/clock/confirm", nil)
	return err
}
