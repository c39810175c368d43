package api

import (
	"context"
	"time"
)

// TrafficDifferences answers GET /v1/traffic/differences.
type TrafficDifferences struct {
	// Since and Until are the range that was read. It is compared with the time from Before to Since.
	Before time.Time `json:"before"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"`
	// Items has the counts that have changed by more than chance.
	Items []TrafficDifference `json:"items"`
	// Notices name the values that were interpreted or are unknown.
	Notices []QueryNotice `json:"notices,omitzero"`
}

// TrafficDifference is a count that has changed.
type TrafficDifference struct {
	// What is failed, rejected, abandoned, slow or requests. Only the last is also listed if it has fallen.
	// If the query asks for results, it can also be client_error, and failed then leaves those out.
	What string `json:"what"`
	// SlowerThan is the duration from which a request counts as slow, in seconds.
	SlowerThan float64 `json:"slower_than,omitempty"`
	// Expected is the count of the time before, scaled to the length of the range. For slow
	// requests it is scaled to the number of requests.
	Expected uint64 `json:"expected"`
	Count    uint64 `json:"count"`
	// Values have more of the change than their part of the traffic, the most telling first. There
	// are none if it is spread evenly.
	Values []DifferingValue `json:"values"`
}

// DifferingValue is a value of one dimension that explains a TrafficDifference.
type DifferingValue struct {
	// By is the dimension, and Row the value's traffic in the range. A backend's counts are calls.
	By       string     `json:"by"`
	Row      TrafficRow `json:"row"`
	Expected uint64     `json:"expected"`
	Count    uint64     `json:"count"`
	// Share is its part of the change, up to 1.
	Share float64 `json:"share"`
}

// TrafficDifferences calls GET /v1/traffic/differences. It ignores By, Step, Brief, Idle, Top and Rank.
func (c *Client) TrafficDifferences(ctx context.Context, q TrafficQuery) (TrafficDifferences, error) {
	q.By, q.Step, q.Idle = "", 0, false
	q.Rank, q.Brief = "", false
	params, err := q.FilterParams()
	if err != nil {
		return TrafficDifferences{}, err
	}
	return callFiltered[TrafficDifferences](ctx, c, "/v1/traffic/differences?"+q.encode(), params)
}
