package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Silence keeps receivers from hearing of the alerts and incidents that it matches.
type Silence struct {
	ID string `json:"id"`
	// Matchers must all match.
	Matchers []Matcher    `json:"matchers"`
	StartsAt time.Time    `json:"starts_at"`
	EndsAt   time.Time    `json:"ends_at"`
	Author   string       `json:"author"`
	Reason   string       `json:"reason"`
	State    SilenceState `json:"state"`
}

// SilenceState says whether a silence is in effect.
type SilenceState string

// The states of a silence.
const (
	SilencePending SilenceState = "pending"
	SilenceActive  SilenceState = "active"
	SilenceExpired SilenceState = "expired"
)

// Selector writes the matchers as in PromQL, without the braces.
func (s Silence) Selector() string {
	texts := make([]string, len(s.Matchers))
	for i, m := range s.Matchers {
		texts[i] = m.Name + m.Op + strconv.Quote(m.Value)
	}
	return strings.Join(texts, ", ")
}

// Matcher compares a label of an alert, or the incident_id, group, backend or node of its incident.
type Matcher struct {
	Name string `json:"name"`
	// Op is =, !=, =~ or !~, as in PromQL. The default is =.
	Op    string `json:"op,omitempty"`
	Value string `json:"value"`
}

// SilenceRequest is the body of POST /v1/silences.
type SilenceRequest struct {
	Matchers []Matcher `json:"matchers"`
	// StartsAt is now if it is not given or has passed.
	StartsAt time.Time `json:"starts_at,omitzero"`
	// EndsAt or Duration is required. Duration counts from the start, and has a form such as 2h or 1d.
	EndsAt   time.Time `json:"ends_at,omitzero"`
	Duration string    `json:"duration,omitempty"`
	Reason   string    `json:"reason"`
}

// Acknowledgement says that somebody is working on an incident. Receivers get no repeats while it holds.
type Acknowledgement struct {
	By   string    `json:"by"`
	At   time.Time `json:"at"`
	Note string    `json:"note,omitempty"`
	// Severity is that of the incident at the time. A higher one ends the acknowledgement, and so does
	// an episode that is announced later.
	Severity Severity `json:"severity"`
}

// AcknowledgementRequest is the body of POST /v1/incidents/{id}/acknowledgement.
type AcknowledgementRequest struct {
	Note string `json:"note,omitempty"`
}

// Silences calls GET /v1/silences. The list has the latest end first.
func (c *Client) Silences(ctx context.Context) ([]Silence, error) {
	list, err := call[List[Silence]](ctx, c, http.MethodGet, "/v1/silences", nil)
	return list.Items, err
}

// CreateSilence calls POST /v1/silences.
func (c *Client) CreateSilence(ctx context.Context, r SilenceRequest) (Silence, error) {
	return call[Silence](ctx, c, http.MethodPost, "/v1/silences", r)
}

// EndSilence calls DELETE /v1/silences/{id}.
func (c *Client) EndSilence(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/silences/"+url.PathEscape(id), nil)
	return err
}

// Acknowledge calls POST /v1/incidents/{id}/acknowledgement.
func (c *Client) Acknowledge(ctx context.Context, id, note string) (Acknowledgement, error) {
	return call[Acknowledgement](ctx, c, http.MethodPost, "/v1/incidents/"+url.PathEscape(id)+"/acknowledgement", AcknowledgementRequest{Note: note})
}

// Unacknowledge calls DELETE /v1/incidents/{id}/acknowledgement.
func (c *Client) Unacknowledge(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/incidents/"+url.PathEscape(id)+"/acknowledgement", nil)
	return err
}
