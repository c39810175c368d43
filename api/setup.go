package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// SetupStep is a setting that a cluster needs, so that an outage reaches a person. A step that is not
// done is advice, and causes no alert.
type SetupStep struct {
	// ID is receiver, links, heartbeat or versions.
	ID   string `json:"id"`
	Done bool   `json:"done"`
	// Dismissed is set if an operator has taken the step off the overview.
	Dismissed bool `json:"dismissed,omitempty"`
	// Title says what is missing while the step is not done.
	Title string `json:"title"`
	// Text says what to do. Code stands between backticks.
	Text string `json:"text"`
	// Setting is the flag or key to add, with an example value, or the command to run.
	Setting string `json:"setting"`
	// Form is the path on the page at which an admin takes the step without a restart, if there is one.
	Form string `json:"form,omitempty"`
}

// SetupSteps calls GET /v1/setup.
func (c *Client) SetupSteps(ctx context.Context) ([]SetupStep, error) {
	list, err := call[List[SetupStep]](ctx, c, http.MethodGet, "/v1/setup", nil)
	return list.Items, err
}

// DismissSetupStep calls PUT /v1/setup/{id}/dismissal.
func (c *Client) DismissSetupStep(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPut, "/v1/setup/"+url.PathEscape(id)+"/dismissal", nil)
	return err
}

// RestoreSetupStep calls DELETE /v1/setup/{id}/dismissal.
func (c *Client) RestoreSetupStep(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/setup/"+url.PathEscape(id)+"/dismissal", nil)
	return err
}
