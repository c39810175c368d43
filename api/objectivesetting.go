package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ObjectiveScope chooses groups. Empty fields choose all.
type ObjectiveScope struct {
	Service string `json:"service,omitempty"`
	// Environment is a hyphen for gateways that report none.
	Environment string         `json:"environment,omitempty"`
	Group       binnacle.Group `json:"group,omitempty"`
	// Unnamed chooses the group of a cluster's first service, whose name is empty.
	Unnamed bool `json:"unnamed,omitempty"`
}

func (s ObjectiveScope) params() map[string]string {
	params := map[string]string{"service": s.Service, "environment": s.Environment, "group": string(s.Group)}
	if s.Unnamed {
		params["unnamed"] = "true"
	}
	return params
}

// ObjectiveSetting is an objective that is set in the manager. Its scope must choose one group.
type ObjectiveSetting struct {
	ObjectiveScope
	// Name is an endpoint such as "GET /orders/{id}", "service", which is the default, or "latency" for a second
	// objective of the service.
	Name string `json:"name,omitempty"`
	// Target is the percentage of requests that should be good, from 50 to below 100.
	Target float64 `json:"target"`
	// Latency is the longest that a good request takes. It must be a bound of a stock KrakenD's buckets.
	Latency float64 `json:"latency_seconds,omitempty"`
	// Window is whole hours, up to 90 days. The default is 30 days.
	Window float64 `json:"window_seconds,omitempty"`
	// WithoutPlanned leaves planned harm out of the budget.
	WithoutPlanned bool `json:"without_planned,omitempty"`
}

// ObjectiveTrial says how an objective would have stood in the last 30 days.
type ObjectiveTrial struct {
	PeriodBudget
	// Days has each day with requests, the oldest first.
	Days []BudgetDay `json:"days"`
	// Incidents lists up to 100, the costliest first.
	Incidents []BudgetExpense `json:"incidents"`
	// Burning says that its budget burns fast at present, so saving it opens a critical incident.
	Burning bool `json:"burning,omitempty"`
	// Replaces has the terms that saving it would replace, such as "99.9 % over 30d".
	Replaces string `json:"replaces,omitempty"`
	// Notices say how the endpoint was read, or that it is unknown.
	Notices []QueryNotice `json:"notices,omitempty"`
	// Version is that of the objective which saving it would replace. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// BudgetDay is what one day has spent.
type BudgetDay struct {
	// Date is such as 2026-11-30, in the time zone of the query.
	Date string `json:"date"`
	ObjectiveCounts
	// Spent is the share of the whole range's budget that its bad requests are.
	Spent float64 `json:"spent"`
}

// TryObjective calls GET /v1/objectives/trial. zone is a name such as Europe/Berlin, an offset such as +05:30, or "" for UTC.
func (c *Client) TryObjective(ctx context.Context, s ObjectiveSetting, zone string) (ObjectiveTrial, error) {
	params := s.params()
	params["name"] = s.Name
	params["time_zone"] = zone
	if s.WithoutPlanned {
		params["without_planned"] = "true"
	}
	for name, v := range map[string]float64{"target": s.Target, "latency_seconds": s.Latency, "window_seconds": s.Window} {
		params[name] = strconv.FormatFloat(v, 'g', -1, 64)
	}
	return call[ObjectiveTrial](ctx, c, http.MethodGet, "/v1/objectives/trial?"+rangeQuery(time.Time{}, time.Time{}, params), nil)
}

// SetObjective calls PUT /v1/objectives.
func (c *Client) SetObjective(ctx context.Context, s ObjectiveSetting) (Objective, error) {
	return call[Objective](ctx, c, http.MethodPut, "/v1/objectives", s)
}

// DeleteObjective calls DELETE /v1/objectives.
func (c *Client) DeleteObjective(ctx context.Context, of ObjectiveScope, name string) error {
	params := of.params()
	params["name"] = name
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/objectives?"+rangeQuery(time.Time{}, time.Time{}, params), nil)
	return err
}

// ObjectivesOf is Objectives for some groups.
func (c *Client) ObjectivesOf(ctx context.Context, of ObjectiveScope) ([]Objective, error) {
	return items[Objective](ctx, c, "/v1/objectives?"+rangeQuery(time.Time{}, time.Time{}, of.params()))
}

// PeriodBudgetsOf is PeriodBudgets for some groups.
func (c *Client) PeriodBudgetsOf(ctx context.Context, of ObjectiveScope, since, until time.Time) ([]PeriodBudget, error) {
	return items[PeriodBudget](ctx, c, "/v1/objectives/period?"+rangeQuery(since, until, of.params()))
}

// BudgetReportOf is BudgetReport for the objective with a name in the one group that a scope chooses.
func (c *Client) BudgetReportOf(ctx context.Context, of ObjectiveScope, name, consumer string) (BudgetReport, error) {
	params := of.params()
	params["name"] = name
	params["consumer"] = consumer
	return call[BudgetReport](ctx, c, http.MethodGet, "/v1/objectives/budget?"+rangeQuery(time.Time{}, time.Time{}, params), nil)
}
