package api

import (
	"context"
	"time"
)

// ProgramsBy says what the rows of a ProgramList tell apart.
type ProgramsBy string

// The groupings of requests by their User-Agent header.
const (
	// ByVersion has rows such as "Parcel/5.1 (Android)". It is the default.
	ByVersion ProgramsBy = "version"
	// ByProgram has rows such as "Parcel (Android)".
	ByProgram ProgramsBy = "program"
	// ByPlatform has rows such as "Android".
	ByPlatform ProgramsBy = "platform"
)

// ProgramList answers GET /v1/requests/programs. It covers only the requests in the trace store.
type ProgramList struct {
	By ProgramsBy `json:"by"`
	// Since and Until are the range that was read.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// IsPartial says that the range has too many requests, so that only the newest were read.
	IsPartial bool `json:"partial,omitempty"`
	// Traced is the number of requests that were read, of all programs. Counted is the number that gateways have
	// counted for the same conditions. It is missing if the counts cannot tell them from others.
	Traced  int     `json:"traced"`
	Counted *uint64 `json:"counted,omitempty"`
	// Coverage says in sentences which part of the traffic was read, and how its shares were corrected or why they are withheld.
	Coverage string `json:"coverage"`
	// Certainty is that of the shares.
	Certainty Certainty `json:"certainty,omitempty"`
	// Items lists the busiest of Count rows.
	Items []ProgramRow `json:"items"`
	Count int          `json:"count"`
	// Warnings and Notices are as in RequestList.
	Warnings []string      `json:"warnings,omitempty"`
	Notices  []QueryNotice `json:"notices,omitzero"`
}

// ProgramRow is a client program with its traced requests.
type ProgramRow struct {
	// Name is a value of the parameter program. It is "unknown" for the user agents that tell nothing.
	Name string `json:"name"`
	// Traced counts its traced requests. NotServed counts those of them that were not served in full, and Slow
	// those that were served late. Nodes trace both more often than others.
	Traced    int `json:"traced"`
	NotServed int `json:"not_served"`
	Slow      int `json:"slow"`
	// Share is its part of the requests of all programs, from 0 to 1. NotServedShare is the part of its own requests
	// that was not served in full. Both are corrected for sampling, and are missing if that is not possible.
	Share          *float64 `json:"share,omitempty"`
	NotServedShare *float64 `json:"not_served_share,omitempty"`
	// Last is the start of its newest request, and LastHarmed that of the newest one that was slow or not served in full.
	Last       time.Time `json:"last"`
	LastHarmed time.Time `json:"last_harmed,omitzero"`
	// ServedSince counts its traced requests after LastHarmed, or all if that is zero.
	ServedSince int `json:"served_since"`
}

// RequestPrograms calls GET /v1/requests/programs. The Limit of q bounds its rows, and by may be empty.
func (c *Client) RequestPrograms(ctx context.Context, q RequestQuery, by ProgramsBy) (ProgramList, error) {
	q.Filters = q.Filters.With("by", string(by))
	return searchRequests[ProgramList](ctx, c, "/v1/requests/programs", q)
}
