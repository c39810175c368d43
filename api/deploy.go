package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Deploy is a change of unmanaged gateways that their exports have shown.
type Deploy struct {
	// ID is that of the event that marks it. The data of that event lacks it.
	ID      uint64         `json:"id,omitempty"`
	Group   binnacle.Group `json:"group,omitempty"`
	Service string         `json:"service"`
	// Version is the service.version of the new processes. A restart has the same PreviousVersion.
	Version         string `json:"version,omitempty"`
	PreviousVersion string `json:"previous_version,omitempty"`
	// Started is the start of the first new process, and Detected is when the manager noticed the deploy.
	Started  time.Time `json:"started"`
	Detected time.Time `json:"detected"`
	// Renewed is set if new processes were replaced in turn before the verdict. The verdict is then about
	// those that have started since.
	Renewed time.Time `json:"renewed,omitzero"`
	// Result and Decided are missing until the verdict is final. Reason then says what it waits for.
	Result  VerdictResult `json:"result,omitempty"`
	Decided time.Time     `json:"decided,omitzero"`
	Reason  string        `json:"reason,omitempty"`
	// CrashLoop says that it has failed because its processes keep restarting.
	CrashLoop bool `json:"crash_loop,omitempty"`
	// CutShort says that the next deploy began before the verdict, or before the end of its follow-up. Later deploys
	// are then compared with the version before this one.
	CutShort bool `json:"cut_short,omitempty"`
	// Control is "nodes" if the old processes were compared over the same time, and "before" if the time
	// before the deploy took their place.
	Control string `json:"control,omitempty"`
	// Harm lists up to 20 findings that have failed the deploy, the largest first. Shared lists up to 20
	// that do not count, because the old processes had them too.
	Harm   []DeployFinding `json:"harm,omitempty"`
	Shared []DeployFinding `json:"shared,omitempty"`
	// Excused lists up to 40 endpoints whose requests fail but do not count, each with its reason. It includes
	// the shared ones. MoreExcused counts the others.
	Excused     []DeployFinding `json:"excused,omitempty"`
	MoreExcused int             `json:"more_excused,omitempty"`
	// FollowUp is set if the deploy has failed only for harm that can have been meant.
	FollowUp *DeployFollowUp `json:"follow_up,omitempty"`
	// Notices lists up to 20 endpoints whose steady 401s and 403s have stopped. They fail no deploy.
	Notices []DeployFinding `json:"notices,omitempty"`
	// Seen is set with the verdict. Those of earlier versions lack it.
	Seen *DeploySeen `json:"seen,omitempty"`
	// DisplayName is what people call the service of its group, such as "shop (staging)".
	DisplayName string `json:"display_name,omitempty"`
	// Aftermath is set if it has failed, unless for a crash loop. It never changes the verdict.
	Aftermath *DeployAftermath `json:"aftermath,omitempty"`
	// OfBackend is set if a backend was deployed, and not the gateways. Service is then the backend, and it never
	// has a verdict. A list has such deploys only on request.
	OfBackend *BackendDeploy `json:"of_backend,omitempty"`
}

// AftermathState says whether a failed deploy still needs attention, or why not.
type AftermathState string

// The states after a failed deploy.
const (
	// AftermathBad needs attention for as long as a gateway runs it.
	AftermathBad AftermathState = "bad"
	// AftermathRecovered serves requests again at all endpoints for which it has failed.
	AftermathRecovered AftermathState = "recovered"
	AftermathDismissed AftermathState = "dismissed"
	// AftermathAccepted has only removed or restricted endpoints, more than a day ago.
	AftermathAccepted AftermathState = "accepted"
	// AftermathSuperseded was followed by another deploy of its group.
	AftermathSuperseded AftermathState = "superseded"
)

// DeployAftermath is what has become of a failed deploy.
type DeployAftermath struct {
	State AftermathState `json:"state"`
	Since time.Time      `json:"since"`
	// Text says it in a sentence.
	Text string `json:"text"`
}

// DeployFollowUp is the judgment that goes on after endpoints have vanished or begun to reject requests. A job
// may have accepted those findings, and then needs to know whether there is other harm.
type DeployFollowUp struct {
	// Harm lists up to 20 findings that came after the verdict.
	Harm []DeployFinding `json:"harm,omitempty"`
	// Result is the verdict on everything but the endpoints that have vanished or reject requests.
	// Result and Decided are missing until it is final. Reason then says what it waits for.
	Result  VerdictResult `json:"result,omitempty"`
	Decided time.Time     `json:"decided,omitzero"`
	Reason  string        `json:"reason,omitempty"`
}

// DeploySeen is the traffic on which a verdict rests. It has only requests that matched an endpoint.
type DeploySeen struct {
	// Text says it in sentences.
	Text string `json:"text"`
	// Before is the traffic of the replaced version from BeforeSince to BeforeUntil.
	Before      DeployTraffic `json:"before"`
	BeforeSince time.Time     `json:"before_since,omitzero"`
	BeforeUntil time.Time     `json:"before_until,omitzero"`
	// BeforeVersion is that version. It is not the deploy's PreviousVersion if that never had a request, or was cut short.
	BeforeVersion string `json:"before_version,omitempty"`
	// After is the traffic of the new processes from AfterSince to AfterUntil.
	After      DeployTraffic `json:"after"`
	AfterSince time.Time     `json:"after_since,omitzero"`
	AfterUntil time.Time     `json:"after_until,omitzero"`
	// BeforeSeconds and AfterSeconds are the parts of those times in which the processes ran and were seen. A rate
	// divides by them. Verdicts up to 0.9 lack them.
	BeforeSeconds float64 `json:"before_seconds,omitempty"`
	AfterSeconds  float64 `json:"after_seconds,omitempty"`
	// UsualEndpoints counts the endpoints that had requests before, and CalledEndpoints those of them that had some after.
	UsualEndpoints  int `json:"usual_endpoints"`
	CalledEndpoints int `json:"called_endpoints"`
	// Endpoints lists up to 40: those with findings, and then the busiest. MoreEndpoints counts the others.
	Endpoints     []DeployEndpoint `json:"endpoints,omitempty"`
	MoreEndpoints int              `json:"more_endpoints,omitempty"`
}

// DeployEndpoint is the traffic of one endpoint before and after a deploy.
type DeployEndpoint struct {
	Endpoint string        `json:"endpoint"`
	Before   DeployTraffic `json:"before"`
	After    DeployTraffic `json:"after"`
}

// DeployTraffic counts requests on one side of a deploy.
type DeployTraffic struct {
	Requests float64 `json:"requests"`
	// Failed counts server errors and incomplete responses, and Rejected the responses with a 4xx status.
	Failed   float64  `json:"failed"`
	Rejected float64  `json:"rejected"`
	Latency  *Latency `json:"latency,omitempty"`
}

// DeployFinding is one way in which an endpoint does badly after a deploy.
type DeployFinding struct {
	// Endpoint is "GET /users/{id}", "OPTIONS" for all preflights, or empty for harm that shows only in all traffic together.
	Endpoint string `json:"endpoint,omitempty"`
	// What is failing, rejecting, slow, vanished, unanswered for preflights, or admitting if 401s and 403s have stopped.
	What string `json:"what"`
	// Threshold, in seconds, is what "slow" means for the endpoint.
	Threshold float64 `json:"threshold,omitempty"`
	// New and Old count the requests of the new and the old processes. New is an estimate for a vanished endpoint.
	New Sample `json:"new"`
	Old Sample `json:"old"`
	// Why says why an excused finding does not count.
	Why string `json:"why,omitempty"`
}

// Impact returns the kind of change by which a job can accept the finding, or "" if it cannot be accepted.
func (f DeployFinding) Impact() string {
	switch f.What {
	case "vanished":
		return ImpactEndpointRemoved
	case "rejecting":
		return ImpactEndpointRestricted
	}
	return ""
}

// Deploys calls GET /v1/deploys. A zero time does not bound the range.
func (c *Client) Deploys(ctx context.Context, since, until time.Time) ([]Deploy, error) {
	return c.deploys(ctx, since, until, url.Values{})
}

func (c *Client) deploys(ctx context.Context, since, until time.Time, q url.Values) ([]Deploy, error) {
	for name, t := range map[string]time.Time{"since": since, "until": until} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return items[Deploy](ctx, c, "/v1/deploys?"+q.Encode())
}

// DismissDeploy calls POST /v1/deploys/{id}/dismiss, which ends the warning about a failed deploy.
func (c *Client) DismissDeploy(ctx context.Context, id uint64) (Deploy, error) {
	return call[Deploy](ctx, c, http.MethodPost, fmt.Sprintf("/v1/deploys/%d/dismiss", id), nil)
}
