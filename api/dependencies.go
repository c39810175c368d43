package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Dependency is a call behind a backend that a sample of traces shows. It has no rate.
type Dependency struct {
	// Group and Backend are those of the gateway's call, as the counts have them.
	Group   binnacle.Group     `json:"group,omitempty"`
	Backend binnacle.BackendID `json:"backend"`
	// From is the calling service. It is empty for the backend itself.
	From string `json:"from,omitempty"`
	// To is a service, or else a kind of call such as "PostgreSQL". Address is then where that went, if spans say so.
	To      string             `json:"to"`
	Address binnacle.BackendID `json:"address,omitempty"`
	// Traces counts those of the Examined traces that have the call. TraceID is one of them.
	Traces   int    `json:"traces"`
	Examined int    `json:"examined"`
	TraceID  string `json:"trace_id"`
}

// DependencyList answers GET /v1/dependencies.
type DependencyList struct {
	Items []Dependency `json:"items"`
	// Unexamined counts the named backends whose traces were not read.
	Unexamined int `json:"unexamined,omitempty"`
}

// Dependencies calls GET /v1/dependencies for the time since some moment.
func (c *Client) Dependencies(ctx context.Context, since time.Time) (DependencyList, error) {
	params := url.Values{"since": {since.UTC().Format(time.RFC3339)}}
	return call[DependencyList](ctx, c, http.MethodGet, "/v1/dependencies?"+params.Encode(), nil)
}
