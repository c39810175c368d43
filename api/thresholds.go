package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ThresholdSetting is the body of PUT /v1/thresholds: an alert that a team sets on the traffic of one service.
type ThresholdSetting struct {
	// ID names the one to make or to replace. Without it, one with the same filters and the same condition is replaced,
	// or else the manager chooses an ID.
	ID string `json:"id,omitempty"`
	// Name begins its messages. It may be empty.
	Name string `json:"name,omitempty"`
	// Filters are those of GET /v1/traffic without consumers, as the query of a URL. They must select one service.
	Filters   Filters            `json:"filters,omitempty"`
	Condition ThresholdCondition `json:"condition"`
	// Severity is warning, which is the default, or critical.
	Severity Severity `json:"severity,omitempty"`
	// Hours limits the times at which it can fire.
	Hours *SilenceRepeat `json:"hours,omitempty"`
}

// Threshold is a saved ThresholdSetting with its state.
type Threshold struct {
	ThresholdSetting
	Group binnacle.Group `json:"group"`
	// Service is what people call the group.
	Service string `json:"service"`
	// Text is the condition with its traffic, such as "requests below 10 in 5m at POST /checkout".
	Text string `json:"text"`
	// Link is the path of that traffic in the web UI.
	Link  string         `json:"link"`
	State ThresholdState `json:"state"`
	// Since is when it began to fire, if it fires. SuspendedSince is set while missing counts leave its verdict open.
	Since          time.Time `json:"since,omitzero"`
	SuspendedSince time.Time `json:"suspended_since,omitzero"`
	// Value is that of the window which ends at JudgedAt, in the unit of the condition. It lacks what was not seen.
	Value    *float64  `json:"value"`
	JudgedAt time.Time `json:"judged_at,omitzero"`
	// Warnings say if its filters match nothing.
	Warnings []string `json:"warnings,omitempty"`
	// FromFlag says that the manager has it from --alert-threshold.
	FromFlag bool      `json:"from_flag,omitempty"`
	By       string    `json:"by,omitempty"`
	At       time.Time `json:"at,omitzero"`
	// Version is for If-Match. It is empty unless the threshold is stored.
	Version string `json:"version,omitempty"`
}

// ThresholdState is the last verdict on a Threshold.
type ThresholdState string

// The states of a Threshold. One that fires stays so while its verdict is suspended.
const (
	ThresholdOK     ThresholdState = "ok"
	ThresholdFiring ThresholdState = "firing"
	// ThresholdSuspended means that missing counts could change the verdict.
	ThresholdSuspended ThresholdState = "suspended"
	// ThresholdThin means that the window has too few requests for a share or a quantile.
	ThresholdThin ThresholdState = "too_few_requests"
	// ThresholdOff means that the present is outside its hours.
	ThresholdOff ThresholdState = "off_hours"
	// ThresholdWaiting means that it has not been judged yet, or that its service is younger than its window.
	ThresholdWaiting ThresholdState = "waiting"
)

// ThresholdTrial answers POST /v1/thresholds/trial. It says what a setting would have done.
type ThresholdTrial struct {
	// Threshold is the setting as it would be saved, with the state that it would have now. It has the ID and the
	// version of the one that it would replace.
	Threshold Threshold `json:"threshold"`
	// Since and Until are the range that was tried. It has up to 30 days.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// IsCut says that older counts are too coarse for the window.
	IsCut bool `json:"is_cut,omitempty"`
	// Fired has the last 100 times at which it would have fired, and FiredCount counts all.
	Fired      []ThresholdPeriod `json:"fired"`
	FiredCount int               `json:"fired_count"`
	// Firing is the time of all of those. Suspended and Thin are the times without a verdict. All are in seconds.
	Firing    float64 `json:"firing"`
	Suspended float64 `json:"suspended"`
	Thin      float64 `json:"thin"`
	// Points has up to 240 values, each the worst of its time.
	Points  []ThresholdPoint `json:"points"`
	Summary string           `json:"summary"`
}

// ThresholdPeriod is a time in which a threshold fires. Until is zero while that lasts.
type ThresholdPeriod struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"`
}

// ThresholdPoint is a point of a trial's chart. Value is nil if there was no verdict.
type ThresholdPoint struct {
	Time  time.Time `json:"time"`
	Value *float64  `json:"value"`
}

// Thresholds calls GET /v1/thresholds.
func (c *Client) Thresholds(ctx context.Context) ([]Threshold, error) {
	return items[Threshold](ctx, c, "/v1/thresholds")
}

// TryThreshold calls POST /v1/thresholds/trial.
func (c *Client) TryThreshold(ctx context.Context, s ThresholdSetting) (ThresholdTrial, error) {
	return call[ThresholdTrial](ctx, c, http.MethodPost, "/v1/thresholds/trial", s)
}

// SetThreshold calls PUT /v1/thresholds.
func (c *Client) SetThreshold(ctx context.Context, s ThresholdSetting) (Threshold, error) {
	return call[Threshold](ctx, c, http.MethodPut, "/v1/thresholds", s)
}

// DeleteThreshold calls DELETE /v1/thresholds/{id}.
func (c *Client) DeleteThreshold(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/thresholds/"+url.PathEscape(id), nil)
	return err
}
