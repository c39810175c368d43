package api

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// PreviewOptions are the query parameters of POST /v1/groups/{g}/previews: duration, samples
// and live_calls. The zero value has the defaults.
type PreviewOptions struct {
	// Duration is the longest time that the preview takes. 0 means one minute.
	Duration time.Duration
	// Samples is how many requests to each changed endpoint are enough. 0 means 50.
	Samples int
	// NoLiveCalls keeps the candidate from sending any call to a backend.
	NoLiveCalls bool
}

// PreviewVerdict sums up a preview.
type PreviewVerdict string

// The verdicts.
const (
	// PreviewIdentical means that each change was tried, and that all compared requests had the same
	// responses and backend calls.
	PreviewIdentical PreviewVerdict = "identical"
	// PreviewCompatible means that there are differences, and none of them is breaking.
	PreviewCompatible PreviewVerdict = "compatible"
	// PreviewPartial means that nothing breaking was found, but some changes were not tested.
	PreviewPartial PreviewVerdict = "partial"
	// PreviewBreaking means that a difference is breaking, or that the candidate failed on a node.
	PreviewBreaking PreviewVerdict = "breaking"
	// PreviewInconclusive means that no request was compared, or that the candidate served none to
	// a changed endpoint.
	PreviewInconclusive PreviewVerdict = "inconclusive"
)

// Preview compares a candidate with what a group runs, on copies of live requests.
type Preview struct {
	ID    string         `json:"id"`
	Group binnacle.Group `json:"group"`
	// SHA256 is the hash that the candidate would have as a revision.
	SHA256    string    `json:"sha256"`
	Author    string    `json:"author,omitempty"`
	Samples   int       `json:"samples"`
	LiveCalls bool      `json:"live_calls"`
	Started   time.Time `json:"started"`
	Deadline  time.Time `json:"deadline"`
	// Ended is zero while the preview runs. All that follows is provisional until then.
	Ended time.Time `json:"ended,omitzero"`
	// Waiting says what a running preview waits for.
	Waiting string         `json:"waiting,omitempty"`
	Verdict PreviewVerdict `json:"verdict"`
	// Summary counts the endpoints by their outcome, in sentences.
	Summary string `json:"summary"`
	// Nodes lists those that take part, and some that cannot.
	Nodes []PreviewNode `json:"nodes"`
	PreviewFindings
	// Warnings came up when the candidate was validated. Only the response to the start has them.
	Warnings []Fault `json:"warnings,omitempty"`
	// ImpactList is likewise only in that response, because a stored preview holds no names.
	ImpactList
}

// PreviewFindings are what a preview has found. They hold counts and names, and no values of
// requests or responses.
type PreviewFindings struct {
	// Endpoints are sorted by importance, breaking ones first.
	Endpoints []PreviewEndpoint `json:"endpoints"`
	// Omitted counts the endpoints that did not fit into the list.
	Omitted int `json:"omitted,omitempty"`
	// Untested lists changed settings of the service that a preview cannot try.
	Untested []string `json:"untested,omitempty"`
}

// The states of a node in a preview.
const (
	PreviewNodeStarting = "starting"
	PreviewNodeSampling = "sampling"
	PreviewNodeDone     = "done"
	// PreviewNodeUnable says nothing about the candidate.
	PreviewNodeUnable = "unable"
	// PreviewNodeFailed means that the node refused the candidate, or that it crashed or was killed.
	PreviewNodeFailed = "failed"
)

// PreviewNode is the part of one node in a preview.
type PreviewNode struct {
	ID    binnacle.NodeID `json:"id"`
	Name  string          `json:"name"`
	State string          `json:"state"`
	// Detail says why the node is unable, has failed or has ended early.
	Detail string `json:"detail,omitempty"`
	// Revision is what the node compares the candidate with. 0 is its own file.
	Revision binnacle.Revision `json:"revision"`
}

// The values of PreviewEndpoint.Change.
const (
	PreviewAdded   = "added"
	PreviewRemoved = "removed"
	PreviewChanged = "changed"
	// PreviewAffected marks an unchanged endpoint of a service whose settings change.
	PreviewAffected = "affected"
)

// PreviewOtherRequests is the PreviewEndpoint.Endpoint of requests that match no endpoint.
const PreviewOtherRequests = "other requests"

// PreviewEndpoint is the result for one endpoint.
type PreviewEndpoint struct {
	// Endpoint is a method and a path as the configuration has it, such as "GET /users/{id}".
	Endpoint string `json:"endpoint"`
	// Change is empty if the candidate does not change the endpoint.
	Change string `json:"change,omitempty"`
	// Compared counts the requests that were compared, and Different those with a difference.
	Compared  int `json:"compared"`
	Different int `json:"different"`
	// Failed counts the compared requests that the candidate rejects or does not serve in full.
	Failed int `json:"failed,omitempty"`
	// Skipped counts the copied requests that could not be compared, by cause.
	Skipped map[string]int `json:"skipped,omitempty"`
	// NotPreviewed says why no request to the endpoint is copied.
	NotPreviewed string `json:"not_previewed,omitempty"`
	// Untested lists changed settings that a preview cannot try, such as qos/ratelimit/router.
	Untested    []string            `json:"untested,omitempty"`
	Differences []PreviewDifference `json:"differences,omitempty"`
	// Examples are the results of the candidate's @examples.
	Examples []ExampleResult `json:"examples,omitempty"`
	// Outcome is breaking, different, identical, examples_passed, not_previewed or no_traffic. Notes are
	// sentences about what was not compared. The manager sets both.
	Outcome string   `json:"outcome,omitempty"`
	Notes   []string `json:"notes,omitempty"`
}

// The values of PreviewEndpoint.Outcome.
const (
	OutcomeBreaking     = "breaking"
	OutcomeDifferent    = "different"
	OutcomeIdentical    = "identical"
	OutcomeNotPreviewed = "not_previewed"
	OutcomeNoTraffic    = "no_traffic"
	// OutcomeExamplesPassed is that of an added endpoint without traffic.
	OutcomeExamplesPassed = "examples_passed"
)

// The kinds of differences. Those that begin with call are about backend calls.
const (
	DiffStatus          = "status"
	DiffFieldLost       = "field_lost"
	DiffFieldAdded      = "field_added"
	DiffFieldType       = "field_type"
	DiffFieldValue      = "field_value"
	DiffBody            = "body"
	DiffHeaderLost      = "header_lost"
	DiffHeaderAdded     = "header_added"
	DiffHeaderValue     = "header_value"
	DiffCookieLost      = "cookie_lost"
	DiffAuthLost        = "auth_lost"
	DiffFilterLost      = "filter_lost"
	DiffCachePublic     = "cache_public"
	DiffExample         = "example"
	DiffUnreachable     = "unreachable"
	DiffCallOrderLost   = "call_order_lost"
	DiffCallOrderAdded  = "call_order_added"
	DiffCallLost        = "call_lost"
	DiffCallAdded       = "call_added"
	DiffCallMethod      = "call_method"
	DiffCallHost        = "call_host"
	DiffCallTLS         = "call_tls"
	DiffCallPath        = "call_path"
	DiffCallBody        = "call_body"
	DiffCallQueryLost   = "call_query_lost"
	DiffCallQueryAdded  = "call_query_added"
	DiffCallQueryValue  = "call_query_value"
	DiffCallHeaderLost  = "call_header_lost"
	DiffCallHeaderAdded = "call_header_added"
	DiffCallHeaderValue = "call_header_value"
)

// PreviewDifference is one way in which the candidate differs from the running revision.
type PreviewDifference struct {
	Kind string `json:"kind"`
	// Name is the path of a field, the name of a header, cookie, query parameter or auth block, the
	// new method, the url_pattern of the earlier call, an example, or what is unreachable.
	// A * stands for a name that may be data.
	Name string `json:"name,omitempty"`
	// Backend is the url_pattern of the backend whose call differs.
	Backend string `json:"backend,omitempty"`
	// From and To are statuses; a call that was not sent has From if its request fails today.
	// Reason and Detail say why the candidate fails the request.
	// For DiffAuthLost and DiffFilterLost, Detail is the setting that is lost, or empty if the whole block is.
	From   int    `json:"from,omitempty"`
	To     int    `json:"to,omitempty"`
	Reason string `json:"reason,omitempty"`
	Detail string `json:"detail,omitempty"`
	// Unsent marks a different call that was not sent.
	Unsent bool `json:"unsent,omitempty"`
	// Count is the number of compared requests that have the difference. It is 0 for one
	// that is found without requests.
	Count int `json:"count"`
	// Breaking differences stop a rollout until they are accepted.
	Breaking bool `json:"breaking"`
	// Text says all of this in a sentence. The manager sets it.
	Text string `json:"text,omitempty"`
}

// StartPreview calls POST /v1/groups/{g}/previews.
func (c *Client) StartPreview(ctx context.Context, g binnacle.Group, config []byte, o PreviewOptions) (Preview, error) {
	q := url.Values{}
	if o.Duration != 0 {
		q.Set("duration", o.Duration.String())
	}
	if o.Samples != 0 {
		q.Set("samples", strconv.Itoa(o.Samples))
	}
	if o.NoLiveCalls {
		q.Set("live_calls", "false")
	}
	return call[Preview](ctx, c, http.MethodPost, groupPath(g, "/previews?"+q.Encode()), raw(config))
}

// Preview calls GET /v1/groups/{g}/previews/{id}.
func (c *Client) Preview(ctx context.Context, g binnacle.Group, id string) (Preview, error) {
	return call[Preview](ctx, c, http.MethodGet, groupPath(g, "/previews/"+url.PathEscape(id)), nil)
}

// StopPreview calls POST /v1/groups/{g}/previews/{id}/stop. It returns the result so far.
func (c *Client) StopPreview(ctx context.Context, g binnacle.Group, id string) (Preview, error) {
	return call[Preview](ctx, c, http.MethodPost, groupPath(g, "/previews/"+url.PathEscape(id)+"/stop"), nil)
}

// The values of Status.Previews.
const (
	PreviewsSupported  = "supported"
	PreviewsSupervised = "supervised"
)

// PreviewOrder asks a node to take part in a preview, once for each ID.
type PreviewOrder struct {
	ID string `json:"id"`
	// SHA256 names the candidate, which the node fetches like a revision.
	SHA256 string `json:"sha256"`
	// Seconds is the time after which the node ends the preview by itself.
	Seconds   float64 `json:"seconds"`
	Samples   int     `json:"samples"`
	LiveCalls bool    `json:"live_calls"`
	// Signature is the cluster key's over all other fields, in base64. It is not valid for a revision.
	Signature string `json:"signature"`
}

func (o PreviewOrder) text(cluster binnacle.ClusterID, group binnacle.Group) []byte {
	return fmt.Appendf(nil, "binnacle preview v1\ncluster %s\ngroup %s\nid %s\nsha256 %s\nseconds %g\nsamples %d\nlive_calls %t\n",
		cluster, group, o.ID, o.SHA256, o.Seconds, o.Samples, o.LiveCalls)
}

// Sign sets the signature.
func (o *PreviewOrder) Sign(key ed25519.PrivateKey, cluster binnacle.ClusterID, group binnacle.Group) {
	o.Signature = base64.StdEncoding.EncodeToString(ed25519.Sign(key, o.text(cluster, group)))
}

// Verify checks the signature against the cluster key.
func (o PreviewOrder) Verify(key ed25519.PublicKey, cluster binnacle.ClusterID, group binnacle.Group) error {
	sig, err := base64.StdEncoding.DecodeString(o.Signature)
	if err != nil || len(key) != ed25519.PublicKeySize || !ed25519.Verify(key, o.text(cluster, group), sig) {
		return errors.New("the cluster key did not sign this preview")
	}
	return nil
}

// PreviewReport is the body of PUT /v1/nodes/{id}/previews/{preview} on the node API. Each
// report replaces the node's earlier ones.
type PreviewReport struct {
	// State, Detail and Revision are those of PreviewNode.
	State    string            `json:"state"`
	Detail   string            `json:"detail,omitempty"`
	Revision binnacle.Revision `json:"revision"`
	PreviewFindings
}

// PutPreviewReport sends what the node has found in a preview so far.
func (c *NodeClient) PutPreviewReport(ctx context.Context, id binnacle.NodeID, preview string, r PreviewReport) error {
	return c.call(ctx, http.MethodPut, "/v1/nodes/"+url.PathEscape(string(id))+"/previews/"+url.PathEscape(preview), nil, r, nil)
}
