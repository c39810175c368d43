package api

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// TrafficPeaks answers GET /v1/traffic/peaks.
type TrafficPeaks struct {
	By ActivityBy `json:"by"`
	// These fields mean the same as in TrafficList.
	Since           time.Time     `json:"since"`
	Until           time.Time     `json:"until"`
	DataSince       time.Time     `json:"data_since,omitzero"`
	IncompleteSince time.Time     `json:"incomplete_since,omitzero"`
	Gaps            []UsageGap    `json:"gaps,omitempty"`
	MoreGaps        int           `json:"more_gaps,omitempty"`
	Notices         []QueryNotice `json:"notices,omitempty"`
	// MinutesSince is set if only hours or days are kept before that time. A short peak can hide in those.
	MinutesSince time.Time `json:"minutes_since,omitzero"`
	// Peaks has one for each key with requests outside the estimated gaps, the highest first.
	Peaks []TrafficPeak `json:"peaks"`
}

// TrafficPeak is the busiest step of one key. Only the keys that the query is grouped by are set.
type TrafficPeak struct {
	Group binnacle.Group `json:"group,omitempty"`
	// Service names the services of Group with their environments.
	Service string             `json:"service,omitempty"`
	Node    binnacle.NodeID    `json:"node,omitempty"`
	Backend binnacle.BackendID `json:"backend,omitempty"`
	Method  string             `json:"method,omitempty"`
	Route   string             `json:"route,omitempty"`
	// Time is the start of the step, and Step its length in seconds. That is a minute where minutes are kept.
	Time              time.Time `json:"time"`
	Step              float64   `json:"step"`
	Requests          uint64    `json:"requests"`
	RequestsPerSecond float64   `json:"requests_per_second"`
	// MeanPerSecond is the rate of the whole range, from TrafficPeaks.DataSince on.
	MeanPerSecond float64 `json:"mean_per_second"`
}

// TrafficPeaks calls GET /v1/traffic/peaks. q must have no step, no top and no consumer.
func (c *Client) TrafficPeaks(ctx context.Context, q TrafficQuery) (TrafficPeaks, error) {
	params, err := q.FilterParams()
	if err != nil {
		return TrafficPeaks{}, err
	}
	return call[TrafficPeaks](ctx, c, http.MethodGet, "/v1/traffic/peaks?"+q.encode()+"&"+params.Encode(), nil)
}
