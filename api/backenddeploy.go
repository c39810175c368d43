package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// BackendDeploy is a new version of a backend, as the gateways of one service meet it. It gets no verdict.
type BackendDeploy struct {
	// ID is that of the event that marks it. The data of that event lacks it.
	ID uint64 `json:"id,omitempty"`
	// Group is that of the gateways whose requests reach the backend.
	Group binnacle.Group `json:"group,omitempty"`
	// Backend is its name, or its host if it has none. A name is qualified, as in "payroll/api", if another has had it first.
	Backend         string `json:"backend"`
	Version         string `json:"version"`
	PreviousVersion string `json:"previous_version,omitempty"`
	// Started is the time that was recorded, or else that of the first traced request that reached the version.
	Started time.Time `json:"started"`
	// Earliest is set if traces have shown it. They are a sample, so it can have begun from this time on.
	Earliest time.Time `json:"earliest,omitzero"`
	// Detected is when the manager learned of it.
	Detected time.Time `json:"detected"`
	// RecordedBy names who has recorded it. It is empty if only traces have shown it.
	RecordedBy string `json:"recorded_by,omitempty"`
	// Traces says what they show of a record. It is empty if the backend reports no versions in its spans.
	Traces TracedState `json:"traces,omitempty"`
	// Link is an http or https URL, such as that of a pipeline's run. Its query is masked.
	Link string `json:"link,omitempty"`
	// Hosts has the addresses at which the gateways call it. A service behind another backend has none.
	Hosts []binnacle.BackendID `json:"hosts,omitempty"`
	// Endpoints lists up to 50 whose requests reach it, such as "GET /users/{id}". One without a method stands for all.
	// MoreEndpoints counts the others.
	Endpoints     []string `json:"endpoints,omitempty"`
	MoreEndpoints int      `json:"more_endpoints,omitempty"`
	// Traffic compares the times before and after it. The data of its event lacks it.
	Traffic *BackendDeployTraffic `json:"traffic,omitempty"`
}

// TracedState says whether traces have shown a recorded version.
type TracedState string

// The states of a record.
const (
	TracesSeen TracedState = "seen"
	// TracesAwaited is also the state of a version that crashes at its start.
	TracesAwaited TracedState = "awaited"
	// TracesMissing says that another version has since served for ten minutes without harm. No incident names such a record.
	TracesMissing TracedState = "missing"
)

// BackendDeployTraffic is the traffic of up to ten minutes on each side of a backend's deploy. The backend's
// previous and next deploys shorten those times.
type BackendDeployTraffic struct {
	// Text says it in sentences, with what it lacks.
	Text string `json:"text"`
	// Of is "calls" for the gateways' calls to the backend. It is "requests" for those of its endpoints, if the
	// gateways do not call it themselves.
	Of string `json:"of,omitempty"`
	// Before and After are missing if their time is not stored, or has not passed yet.
	Before *BackendDeploySide `json:"before,omitempty"`
	After  *BackendDeploySide `json:"after,omitempty"`
	// Final says that the numbers no longer change.
	Final bool `json:"final,omitempty"`
}

// BackendDeploySide is the traffic from Since to Until.
type BackendDeploySide struct {
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until"`
	Requests uint64    `json:"requests"`
	// Failed counts server errors and missing responses, and Rejected the responses with a 4xx status.
	Failed   uint64   `json:"failed"`
	Rejected uint64   `json:"rejected"`
	Latency  *Latency `json:"latency,omitempty"`
	// Certainty is set unless the counts are exact.
	Certainty Certainty `json:"certainty,omitempty"`
}

// NewBackendDeploy is the body of POST /v1/backend-deploys.
type NewBackendDeploy struct {
	// Backend is the name of a backend, or one of its hosts.
	Backend string `json:"backend"`
	// Version has at most 100 bytes.
	Version string `json:"version"`
	// Link is an http or https URL of at most 500 bytes, without a user or a password. Every viewer can read it,
	// apart from the values of its query that look secret.
	Link string `json:"link,omitempty"`
	// Environment and Service select the gateways that call this copy of the backend. Environment is required if
	// gateways of several environments call it. A hyphen stands for gateways that report none.
	Environment string `json:"environment,omitempty"`
	Service     string `json:"service,omitempty"`
	// Started is within the last day. The default is now.
	Started time.Time `json:"started,omitzero"`
}

// RecordedDeploys answers POST /v1/backend-deploys.
type RecordedDeploys struct {
	// Items has a deploy for each service whose gateways call the backend. They lack hosts, endpoints and traffic.
	Items []Deploy `json:"items"`
	// Warnings say what does not fit, such as a backend that no gateway has called.
	Warnings []string `json:"warnings,omitempty"`
}

// RecordBackendDeploy calls POST /v1/backend-deploys.
func (c *Client) RecordBackendDeploy(ctx context.Context, d NewBackendDeploy) (RecordedDeploys, error) {
	return call[RecordedDeploys](ctx, c, http.MethodPost, "/v1/backend-deploys", d)
}

// RemoveBackendDeploy calls DELETE /v1/backend-deploys/{id}.
func (c *Client) RemoveBackendDeploy(ctx context.Context, id uint64) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/backend-deploys/"+strconv.FormatUint(id, 10), nil)
	return err
}

// DeploysWithBackends is Deploys with those of backends.
func (c *Client) DeploysWithBackends(ctx context.Context, since, until time.Time) ([]Deploy, error) {
	return c.deploys(ctx, since, until, url.Values{"backends": {"true"}})
}
