package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// MarkLevel says how much an endpoint matters.
type MarkLevel string

// The levels of marks.
const (
	// MarkVital makes an incident critical once a tenth of the endpoint's requests have been harmed for a minute.
	MarkVital MarkLevel = "vital"
	// MarkOptional keeps an incident that harms nothing else a warning.
	MarkOptional MarkLevel = "optional"
)

// MarkTarget says what a mark is about. Its service, environment and group must choose one group.
type MarkTarget struct {
	Service string `json:"service,omitempty"`
	// Environment is a hyphen for gateways that report none.
	Environment string `json:"environment,omitempty"`
	// Group is a hyphen for the group whose name is empty.
	Group binnacle.Group `json:"group,omitempty"`
	// Route is such as "POST /orders". Without a method it stands for all. "/offers/*" stands for /offers and all below it.
	Route string `json:"route"`
	// Backend confines an optional mark to the responses that only lack the part of this backend. It is a name or a host.
	Backend string `json:"backend,omitempty"`
}

func (t MarkTarget) params() map[string]string {
	return map[string]string{"service": t.Service, "environment": t.Environment, "group": string(t.Group), "route": t.Route, "backend": t.Backend}
}

// MarkSetting is a mark that is to be saved.
type MarkSetting struct {
	MarkTarget
	Level MarkLevel `json:"level"`
}

// Mark says that some endpoints of a service are vital or optional.
type Mark struct {
	Group binnacle.Group `json:"group"`
	// Service is what people call the group, such as "shop (staging)".
	Service string    `json:"service"`
	Route   string    `json:"route"`
	Backend string    `json:"backend,omitempty"`
	Level   MarkLevel `json:"level"`
	// FromFlag says that it is a setting of the manager, which the API cannot change.
	FromFlag bool `json:"from_flag,omitempty"`
	// By and At say who has saved it, and when.
	By string    `json:"by,omitempty"`
	At time.Time `json:"at,omitzero"`
	// Endpoints lists up to 20 of the EndpointCount known endpoints that it fits.
	Endpoints     []string `json:"endpoints,omitempty"`
	EndpointCount int      `json:"endpoint_count"`
	// Warnings are sentences that say why it has no effect.
	Warnings []string `json:"warnings,omitempty"`
	// Version is missing for a mark that is not stored. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// MarkTrial says what a mark would have changed in the last 30 days.
type MarkTrial struct {
	// Mark is what saving would store. Its version is that of the mark which it would replace.
	Mark Mark `json:"mark"`
	// Replaces is the level of that mark.
	Replaces MarkLevel `json:"replaces,omitempty"`
	// Summary is a sentence with the following counts.
	Summary string `json:"summary"`
	// Total counts the incidents of the service's traffic, and Changed those that would have had another severity.
	Total   int `json:"total"`
	Changed int `json:"changed"`
	// Unknown counts those whose records do not list all their endpoints, and which it may have changed too.
	Unknown int `json:"unknown,omitempty"`
	// Incidents lists up to 20 of the changed ones, the latest first.
	Incidents []MarkedIncident `json:"incidents"`
}

// MarkedIncident is an incident whose severity a mark would have changed.
type MarkedIncident struct {
	ID    string    `json:"id"`
	Title string    `json:"title"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"`
	// Severity is the one with the present marks, and Becomes the one with the new mark.
	Severity Severity `json:"severity"`
	Becomes  Severity `json:"becomes"`
}

// MarkEffect says that a mark has set the severity of an incident or an episode.
type MarkEffect struct {
	Level MarkLevel `json:"level"`
	// Because names the mark, as in "POST /orders is marked vital".
	Because string `json:"because"`
	// Without is the severity without marks, by which outages are counted.
	Without Severity `json:"without"`
	// Lowered says that it was critical before the mark applied. Its alert stays critical until it ends.
	Lowered bool `json:"lowered,omitempty"`
}

// Marks calls GET /v1/marks.
func (c *Client) Marks(ctx context.Context) ([]Mark, error) { return items[Mark](ctx, c, "/v1/marks") }

// TryMark calls GET /v1/marks/trial.
func (c *Client) TryMark(ctx context.Context, s MarkSetting) (MarkTrial, error) {
	params := s.params()
	params["level"] = string(s.Level)
	return call[MarkTrial](ctx, c, http.MethodGet, "/v1/marks/trial?"+rangeQuery(time.Time{}, time.Time{}, params), nil)
}

// SetMark calls PUT /v1/marks.
func (c *Client) SetMark(ctx context.Context, s MarkSetting) (Mark, error) {
	return call[Mark](ctx, c, http.MethodPut, "/v1/marks", s)
}

// DeleteMark calls DELETE /v1/marks.
func (c *Client) DeleteMark(ctx context.Context, t MarkTarget) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/marks?"+rangeQuery(time.Time{}, time.Time{}, t.params()), nil)
	return err
}
