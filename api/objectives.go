package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// ServiceObjective is the name of the objective that covers all endpoints of a group.
const ServiceObjective = "service"

// LatencyObjective is the name of a second objective for all endpoints, which is set in the manager and has a latency.
const LatencyObjective = "latency"

// ObjectiveID names an objective.
type ObjectiveID struct {
	Group binnacle.Group `json:"group"`
	// Name is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}".
	Name string `json:"name"`
}

// CoversService reports whether the objective is for all endpoints.
func (id ObjectiveID) CoversService() bool {
	return id.Name == ServiceObjective || id.Name == LatencyObjective
}

// ObjectiveState says how an objective stands.
type ObjectiveState string

// The states of an objective. It has the first that applies.
const (
	// ObjectiveUnreported means that no node reports, so nothing is known of the present.
	ObjectiveUnreported ObjectiveState = "unreported"
	// ObjectiveBurning means that the budget is being spent fast enough for an incident.
	ObjectiveBurning ObjectiveState = "burning"
	// ObjectiveIdle means that the window has no requests.
	ObjectiveIdle ObjectiveState = "idle"
	// ObjectiveMissed means that more than the budget is spent.
	ObjectiveMissed ObjectiveState = "missed"
	ObjectiveMet    ObjectiveState = "met"
)

// ObjectiveCounts counts requests by an objective. Those that are neither failed nor slow are good.
type ObjectiveCounts struct {
	// Requests leaves out those that the gateway rejected.
	Requests uint64 `json:"requests"`
	Failed   uint64 `json:"failed"`
	Slow     uint64 `json:"slow"`
}

// Bad returns the number of requests that have spent budget.
func (c ObjectiveCounts) Bad() uint64 { return c.Failed + c.Slow }

// Budget is the error budget of some requests.
type Budget struct {
	ObjectiveCounts
	// Allowed is how many of the requests may be bad.
	Allowed float64 `json:"allowed"`
	// Left is the share of Allowed that is not spent. It is negative if the objective is
	// missed, and null without requests.
	Left *float64 `json:"left"`
}

// Burn says how fast a budget was spent in some recent time.
type Burn struct {
	ObjectiveCounts
	// Rate is 1 if the budget would last exactly for its window. It is null without requests.
	Rate *float64 `json:"rate"`
}

// Objective is an objective of a configuration or of the manager, with its budget.
type Objective struct {
	ObjectiveID
	// Target is the percentage of requests that should be good.
	Target float64 `json:"target"`
	// Latency is the longest that a good request takes, if there is a limit.
	Latency float64        `json:"latency_seconds,omitempty"`
	Window  float64        `json:"window_seconds"`
	State   ObjectiveState `json:"state"`
	// Since is the start of the window, or the first report if that is later.
	Since time.Time `json:"since"`
	Budget
	LastHour    Burn `json:"last_hour"`
	LastMinutes Burn `json:"last_five_minutes"`
	// LastSixHours begins on the hour.
	LastSixHours Burn `json:"last_six_hours"`
	// BurningSince is the minute in which a fast burn began, at most an hour ago.
	BurningSince time.Time `json:"burning_since,omitzero"`
	// LastReport is when a node last reported the objective.
	LastReport time.Time `json:"last_report"`
	// Unreported is the time in the window for which no node has reported. It adds nothing to the budget.
	Unreported float64 `json:"unreported_seconds"`
	// IncompleteSince is set if reports of the window are late or lost.
	IncompleteSince time.Time `json:"incomplete_since,omitzero"`
	// UncountedNodes is the number of the group's nodes that send telemetry, but count no objectives.
	// They run another program or another file.
	UncountedNodes int `json:"uncounted_nodes,omitempty"`
	// Service names the services of the group with their environments, such as "shop (production)".
	Service string `json:"service,omitempty"`
	// InManager says that it is set in the manager, and judged from the stored traffic. Only such an objective has Caveats.
	InManager bool    `json:"in_manager,omitempty"`
	Caveats   Caveats `json:"caveats,omitzero"`
	// Overrides says that nodes report it, and so an objective of the same name in the manager has no effect.
	Overrides bool `json:"overrides,omitempty"`
	// Outage is that of its endpoints in the window. The budget can lack its harm.
	Outage Outage `json:"outage,omitzero"`
	// WithoutPlanned says that the budget and the burn rates leave out planned harm.
	WithoutPlanned bool `json:"without_planned,omitempty"`
	// Version changes with the terms of an objective that is set in the manager. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// BudgetReport says what has spent the budget of an objective.
type BudgetReport struct {
	Objective
	// Course has the steps of the window that had requests, the oldest first.
	Course []BudgetStep `json:"course"`
	Step   float64      `json:"step_seconds"`
	// Incidents and Rollouts list up to 100 each, the costliest first. A request can count in several.
	Incidents []BudgetExpense `json:"incidents"`
	Rollouts  []BudgetExpense `json:"rollouts"`
	// Unexplained counts the bad requests outside all incidents and rollouts.
	Unexplained uint64 `json:"unexplained"`
	// Consumers lists the 100 with the most bad requests. It is empty for readers who may not see
	// the group's consumers.
	Consumers []ConsumerBudget `json:"consumers"`
}

// BudgetStep is the requests of the step that begins at Time.
type BudgetStep struct {
	Time time.Time `json:"time"`
	ObjectiveCounts
}

// BudgetExpense is what an incident or a rollout has spent.
type BudgetExpense struct {
	// ID is that of the incident or the rollout.
	ID    string    `json:"id"`
	Title string    `json:"title"`
	Since time.Time `json:"since"`
	// Bad counts the failed and slow requests, and Spent is their share of the budget.
	Bad   uint64  `json:"bad"`
	Spent float64 `json:"spent"`
	// Estimated says that other requests of the same time were bad too, so Bad is an estimate.
	Estimated bool `json:"estimated,omitempty"`
}

// ConsumerBudget is the budget of one consumer's own requests.
type ConsumerBudget struct {
	// Consumer is empty for all other requests, including those without a consumer.
	Consumer string `json:"consumer"`
	Budget
}

// PeriodBudget is the budget of an objective for a range, such as a month.
type PeriodBudget struct {
	ObjectiveID
	// Target and Latency are the newest terms of the objective.
	Target  float64 `json:"target"`
	Latency float64 `json:"latency_seconds,omitempty"`
	// State is idle, missed, met or unreported.
	State ObjectiveState `json:"state"`
	Period
	Budget
	// Unreported is the time in the range for which no node has reported the objective.
	Unreported float64 `json:"unreported_seconds"`
	// Service, InManager and Caveats are as in Objective.
	Service   string  `json:"service,omitempty"`
	InManager bool    `json:"in_manager,omitempty"`
	Caveats   Caveats `json:"caveats,omitzero"`
	// Outage and WithoutPlanned are as in Objective.
	Outage         Outage `json:"outage,omitzero"`
	WithoutPlanned bool   `json:"without_planned,omitempty"`
}

// PeriodBudgets calls GET /v1/objectives/period.
func (c *Client) PeriodBudgets(ctx context.Context, since, until time.Time) ([]PeriodBudget, error) {
	list, err := call[List[PeriodBudget]](ctx, c, http.MethodGet, "/v1/objectives/period?"+rangeQuery(since, until, nil), nil)
	return list.Items, err
}

// Objectives calls GET /v1/objectives.
func (c *Client) Objectives(ctx context.Context) ([]Objective, error) {
	list, err := call[List[Objective]](ctx, c, http.MethodGet, "/v1/objectives", nil)
	return list.Items, err
}

// BudgetReport calls GET /v1/objectives/budget. Unless consumer is empty, only that one is listed.
func (c *Client) BudgetReport(ctx context.Context, id ObjectiveID, consumer string) (BudgetReport, error) {
	q := url.Values{"group": {string(id.Group)}, "name": {id.Name}, "consumer": {consumer}}
	return call[BudgetReport](ctx, c, http.MethodGet, "/v1/objectives/budget?"+q.Encode(), nil)
}
