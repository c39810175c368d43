package api

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Caveats say what to know about verdicts that the manager has made from the stored traffic.
type Caveats struct {
	// DataSince is set if the range begins before the first export that is kept, and is the time of that.
	DataSince time.Time `json:"data_since,omitzero"`
	// UTCDays says that only whole UTC days are kept of the start of the range, so its ends may have moved.
	UTCDays bool `json:"utc_days,omitempty"`
	// UnreportedEstimated says that the time without reports follows from the number of exports in an hour or a day.
	UnreportedEstimated bool `json:"unreported_estimated,omitempty"`
	// Backend4xx counts the failed requests for which a backend's 4xx became a 5xx. GET /v1/objectives leaves it out.
	Backend4xx uint64 `json:"backend_4xx,omitempty"`
	// Backend4xxEstimated says that the calls cannot be matched exactly with the requests, as for an endpoint with several backends.
	Backend4xxEstimated bool `json:"backend_4xx_estimated,omitempty"`
	// Untimed counts the requests that are taken for quick, because no stock KrakenD has measured them. There
	// are none from TimedSince on.
	Untimed    uint64    `json:"untimed,omitempty"`
	TimedSince time.Time `json:"timed_since,omitzero"`
	// MaybeSlow counts further requests that can have been slow. KrakenD does not time incomplete responses
	// apart from others, and they are taken to be the slowest.
	MaybeSlow uint64 `json:"maybe_slow,omitempty"`
	// Lacks names the environments of its service that an objective does not cover, if its own gateways have
	// stopped reporting or some have gone there, such as "shop (production)".
	Lacks string `json:"lacks,omitempty"`
}

// Availability is the share of a service's requests that were good in a range, whatever their latency.
type Availability struct {
	Group binnacle.Group `json:"group"`
	// Service names the services of the group with their environments, such as "shop (production)".
	Service string `json:"service"`
	Period
	// Requests leaves out those that the gateway rejected, and those whose clients gave up.
	Requests uint64 `json:"requests"`
	Failed   uint64 `json:"failed"`
	// Good is the share of Requests that did not fail, from 0 to 1. It is null without requests.
	Good *float64 `json:"good"`
	// Unreported is the time in which no gateway has reported. Requests that reached no gateway are in no count.
	Unreported float64 `json:"unreported_seconds"`
	Caveats    Caveats `json:"caveats"`
	// Incidents lists the five with the most failed requests in the range. Spent is their share of Failed.
	Incidents []BudgetExpense `json:"incidents"`
}

// Availability calls GET /v1/availability.
func (c *Client) Availability(ctx context.Context, of ObjectiveScope, since, until time.Time) ([]Availability, error) {
	list, err := call[List[Availability]](ctx, c, http.MethodGet, "/v1/availability?"+rangeQuery(since, until, of.params()), nil)
	return list.Items, err
}
