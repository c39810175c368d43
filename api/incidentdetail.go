package api

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// IncidentDetail answers GET /v1/incidents/{id}.
type IncidentDetail struct {
	Incident
	IncidentEvidence
	// BeganWith is set if it, or one of its episodes, has begun with a deploy.
	BeganWith *IncidentBeginning `json:"began_with,omitempty"`
}

// IncidentBeginning names the deploy with which some harm has begun.
type IncidentBeginning struct {
	Sentence []Phrase `json:"sentence"`
	// Result is the verdict on the deploy. It is missing until that is final.
	Result VerdictResult `json:"result,omitempty"`
}

// IncidentEvidence is what happened around an incident. It is saved a few minutes after the
// end, so it outlives metrics, traces and events.
type IncidentEvidence struct {
	Chart *IncidentChart `json:"chart,omitempty"`
	// ExampleRequests has up to five affected requests, for readers who may see requests. Those
	// whose traces have expired lack ids, client and consumer, and their path is the route.
	ExampleRequests []KeptRequest `json:"example_requests,omitempty"`
	// Changes has the last changes in the hour before the start, and Timeline what followed.
	// Both have the oldest first.
	Changes  []TimelineEntry `json:"changes,omitempty"`
	Timeline []TimelineEntry `json:"timeline,omitempty"`
	// Warnings say what could not be read.
	Warnings []string `json:"warnings,omitempty"`
}

// IncidentChart is the traffic that an incident concerns, from before its start to after its end.
type IncidentChart struct {
	// Scope says whose requests these are, such as "the affected endpoints".
	Scope string `json:"scope"`
	// Step is the number of seconds between points. Times without data have no point.
	Step   int             `json:"step"`
	Points []IncidentPoint `json:"points"`
}

// IncidentPoint is the traffic around one moment.
type IncidentPoint struct {
	Time time.Time `json:"time"`
	// Requests and Failures are per second. Failures are the requests that were not served in full.
	Requests float64 `json:"requests"`
	Failures float64 `json:"failures,omitempty"`
	// P50 and P95 are in seconds.
	P50 float64 `json:"p50,omitempty"`
	P95 float64 `json:"p95,omitempty"`
}

// TimelineEntry is something that the manager saw or a person did.
type TimelineEntry struct {
	Time time.Time `json:"time"`
	// Kind is started, detected, escalated, updated, origin, episode, ended, reopened, usual, note, acknowledged,
	// unacknowledged, silenced, unsilenced, notified, or the kind of an event.
	Kind string `json:"kind"`
	// Actor is empty for what the manager saw or did.
	Actor string `json:"actor,omitempty"`
	Text  string `json:"text"`
}

// IncidentNote is the body of POST /v1/incidents/{id}/notes.
type IncidentNote struct {
	// Text has at most 2,000 bytes. Every viewer can read it.
	Text string `json:"text"`
}

// Incident calls GET /v1/incidents/{id}.
func (c *Client) Incident(ctx context.Context, id string) (IncidentDetail, error) {
	return call[IncidentDetail](ctx, c, http.MethodGet, "/v1/incidents/"+url.PathEscape(id), nil)
}

// IncidentReport calls GET /v1/incidents/{id}/report, which returns Markdown.
func (c *Client) IncidentReport(ctx context.Context, id string) (string, error) {
	body, _, err := c.exchange(ctx, http.MethodGet, "/v1/incidents/"+url.PathEscape(id)+"/report", nil, nil)
	return string(body), err
}

// AddIncidentNote calls POST /v1/incidents/{id}/notes.
func (c *Client) AddIncidentNote(ctx context.Context, id, text string) (TimelineEntry, error) {
	return call[TimelineEntry](ctx, c, http.MethodPost, "/v1/incidents/"+url.PathEscape(id)+"/notes", IncidentNote{text})
}

// DeclareUsual calls POST /v1/incidents/{id}/usual. The incident ends within seconds.
func (c *Client) DeclareUsual(ctx context.Context, id string) (TimelineEntry, error) {
	return call[TimelineEntry](ctx, c, http.MethodPost, "/v1/incidents/"+url.PathEscape(id)+"/usual", nil)
}

// DeclareEpisodeUsual is DeclareUsual for one of the episodes of an incident, counted from 1.
func (c *Client) DeclareEpisodeUsual(ctx context.Context, id string, episode int) (TimelineEntry, error) {
	path := "/v1/incidents/" + url.PathEscape(id) + "/episodes/" + strconv.Itoa(episode) + "/usual"
	return call[TimelineEntry](ctx, c, http.MethodPost, path, nil)
}
