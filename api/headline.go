package api

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Headline says how the API is doing now. The overview and `binnacle status` begin with it.
type Headline struct {
	// Services has one entry for each group that has gateways, the worst first.
	Services []ServiceHeadline `json:"services"`
	// News is what the summary of Health says, without its count of the nodes.
	News []Phrase `json:"news"`
	// LastMinute is the traffic of all services. It is missing if it could not be read.
	LastMinute *LastMinute `json:"last_minute,omitempty"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// ServiceHeadline describes one service, in two sentences and as the fields of a row.
type ServiceHeadline struct {
	Group binnacle.Group `json:"group"`
	// Severity is that of the worst trouble of the service. It is empty if nothing needs attention.
	Severity Severity `json:"severity,omitempty"`
	// Traffic gives the health, the rate and the latency of the last minute.
	Traffic []Phrase `json:"traffic"`
	// Gateways gives the gateways, their version, the last deploy and where alerts go.
	Gateways []Phrase `json:"gateways"`

	// Name is what people call it, and Link is the path of its traffic on the page.
	Name  string       `json:"name"`
	Link  string       `json:"link"`
	State ServiceState `json:"state"`
	// StateLink is the path of what needs attention, if anything does.
	StateLink string `json:"state_link,omitempty"`
	// LastMinute is missing if the state says that the traffic is not known.
	LastMinute *LastMinute `json:"last_minute,omitempty"`
	// Serving counts the gateways that serve, of the Expected ones that should. Drained ones are in neither.
	Serving  int `json:"serving"`
	Expected int `json:"expected"`
	Drained  int `json:"drained,omitempty"`
	// Versions names what the live gateways run, such as "version 1.4.0" or "revision 3".
	Versions   []string       `json:"versions,omitempty"`
	LastChange *ServiceChange `json:"last_change,omitempty"`
	// Receivers names where its alerts go, such as "Slack". It leaves out those whose last delivery failed.
	Receivers []string `json:"receivers,omitempty"`
	// Unheard says that other services have a receiver, and this one has none.
	Unheard bool `json:"unheard,omitempty"`
	// SilencedUntil is set while silences hold back any outage of the service. It is the end of that time.
	SilencedUntil time.Time `json:"silenced_until,omitzero"`
	// SpentBudgets has the names of its objectives that are missed. They fire no alert.
	SpentBudgets []string `json:"spent_budgets,omitempty"`
	// Marks counts its marks of vital and optional endpoints.
	Marks int `json:"marks,omitempty"`
}

// ServiceState says in a word how a service is doing.
type ServiceState string

// The states of a service.
const (
	// ServiceIncident means that an incident of the service lasts.
	ServiceIncident ServiceState = "incident"
	// ServiceTroubled means that something else about it needs attention, such as a node that is down.
	ServiceTroubled ServiceState = "troubled"
	// ServiceBadDeploy means that it runs a deploy that has failed its check.
	ServiceBadDeploy ServiceState = "bad_deploy"
	// ServiceSilent means that none of its gateways reports.
	ServiceSilent ServiceState = "silent"
	// ServiceUnknown means that its counts are late, or could not be read.
	ServiceUnknown ServiceState = "unknown"
	// ServiceFailures means that at least 1 % of its requests have failed, without an incident.
	ServiceFailures ServiceState = "failures"
	// ServiceRecovering is ServiceFailures while the last minute still has a part of an incident that has ended.
	ServiceRecovering ServiceState = "recovering"
	// ServiceRefusals means that at least 10 % of its requests got client errors or were rejected.
	ServiceRefusals ServiceState = "refusals"
	// ServiceHealthy means that it has requests, and none of the above.
	ServiceHealthy ServiceState = "healthy"
	// ServiceIdle means that it has reported no requests in the last minute.
	ServiceIdle ServiceState = "idle"
	// ServiceWaiting means that its first counts have not arrived yet.
	ServiceWaiting ServiceState = "waiting"
)

// ServiceChange is the newest change to what the gateways of a service run.
type ServiceChange struct {
	// Kind is deploy, restart or rollout.
	Kind    string    `json:"kind"`
	Started time.Time `json:"started"`
	// Outcome is the predicate of a sentence, such as "passed" or "is being checked".
	Outcome string `json:"outcome"`
	Link    string `json:"link"`
	// Severity is set if it has failed and still runs.
	Severity Severity `json:"severity,omitempty"`
}

// LastMinute is the traffic of the newest minute that the gateways have reported.
type LastMinute struct {
	Until time.Time `json:"until"`
	// Partial is set if the counts do not cover the whole minute, so that the rate is too low.
	Partial bool       `json:"partial,omitempty"`
	Traffic TrafficRow `json:"traffic"`
}

// Headline calls GET /v1/headline.
func (c *Client) Headline(ctx context.Context) (Headline, error) {
	return call[Headline](ctx, c, http.MethodGet, "/v1/headline", nil)
}
