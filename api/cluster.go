package api

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// Cluster answers GET /v1/cluster.
type Cluster struct {
	ID       binnacle.ClusterID `json:"id"`
	Version  string             `json:"version"`
	Started  time.Time          `json:"started"`
	Managers []Manager          `json:"managers"`
	// Nodes counts managed nodes by state; Unmanaged counts the others.
	Nodes     map[NodeState]int `json:"nodes"`
	Unmanaged int               `json:"unmanaged"`
	Activity  *Activity         `json:"activity"`
	License   LicenseSummary    `json:"license"`
	Rollouts  []Rollout         `json:"rollouts"`
	Health    *Health           `json:"health"`
	// Remotes lists the remote engines that telemetry is sent to or read from.
	Remotes []Remote `json:"remotes,omitempty"`
	// Senders counts the senders of telemetry. GET /v1/senders lists them.
	Senders *SenderCounts `json:"senders,omitempty"`
	// Grafana is the address of the first dashboard, if the manager has --grafana-url.
	Grafana string `json:"grafana,omitempty"`
	// Notice is the text of the manager's --notice, which the page shows above every view.
	Notice string `json:"notice,omitempty"`
	// Commit identifies the source of the manager's build.
	Commit string `json:"commit,omitempty"`
}

// Backend is a service that nodes call.
type Backend struct {
	ID       binnacle.BackendID `json:"id"`
	Address  string             `json:"address"`
	Port     int                `json:"port,omitempty"`
	Activity *Activity          `json:"activity"`
	// Service is the name of the service at this address, if the team or traces tell it.
	Service string `json:"service,omitempty"`
	// Callers counts the nodes that called it in the window.
	Callers int `json:"callers"`
	// Nodes is the backend's row of the node x backend matrix; in an Overview
	// only its cells with errors.
	Nodes []ActivityRow `json:"nodes,omitempty"`
	// Endpoints are those whose requests called this backend, as far as the
	// telemetry says so.
	Endpoints []string `json:"endpoints,omitempty"`
}

// Group is a set of nodes that share a configuration.
type Group struct {
	Name binnacle.Group `json:"name"`
	// Format is "krakend" or "opaque".
	Format string `json:"format"`
	// Desired is what nodes of the group should run; 0 is their own file.
	Desired binnacle.Revision `json:"desired"`
	// Current is the revision that the next edit changes; 0 if there is none.
	Current binnacle.Revision `json:"current,omitempty"`
	// Target is what the group runs once its rollouts have completed, and what a new rollout replaces.
	Target *binnacle.Revision `json:"target,omitempty"`
	// Git is the web address of a group that is managed in git. Such a group takes
	// pushes and refuses edits.
	Git string `json:"git,omitempty"`
	// RequirePreview is set if each rollout needs a preview, and consent to any harm that it finds.
	RequirePreview bool `json:"require_preview,omitempty"`
	// PreviewLiveCalls is set if the required preview may repeat reads against backends.
	PreviewLiveCalls bool `json:"preview_live_calls,omitempty"`
	// SettingsVersion changes with Git, RequirePreview and PreviewLiveCalls. Send it as If-Match when you set one of those.
	SettingsVersion string `json:"settings_version,omitempty"`
	// SetAside is a revision whose rollout was refused, and which waits for a decision; 0 if there is none.
	SetAside binnacle.Revision `json:"set_aside,omitempty"`
	// RollbackTo is the revision that a rollback leads to; 0 if there is none.
	RollbackTo binnacle.Revision `json:"rollback_to,omitempty"`
	Revisions  int               `json:"revisions"`
	Nodes      int               `json:"nodes"`
	Activity   *Activity         `json:"activity"`
}

// List is the envelope of every listing.
type List[T any] struct {
	Items []T `json:"items"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// EventList is the response to GET /v1/events.
type EventList struct {
	Items []Event `json:"items"`
	// Notices are as in List.
	Notices []QueryNotice `json:"notices,omitempty"`
	// More is set if the limit has left out events that match.
	More bool `json:"more,omitempty"`
}

// Token is a join or API token without its secret.
type Token struct {
	ID   string `json:"id"`
	Kind string `json:"kind"` // "join" or "api"
	Name string `json:"name,omitempty"`
	// Role and Rights are set for API tokens.
	Role   string   `json:"role,omitempty"`
	Rights []string `json:"rights,omitempty"`
	// Group is the one that a join token admits to. Without one, it admits to all groups.
	Group   binnacle.Group `json:"group,omitempty"`
	Created time.Time      `json:"created"`
	Expires time.Time      `json:"expires,omitzero"`
	// Uses counts enrollments; UsesMax 0 means no limit.
	Uses    int `json:"uses"`
	UsesMax int `json:"uses_max"`
	// ShortLived is set for a join token whose nodes are forgotten soon after they
	// leave or are lost.
	ShortLived bool `json:"short_lived,omitempty"`
	// CreatedBy is the id of the API token that created this one, if known.
	CreatedBy string `json:"created_by,omitempty"`
	// Declared is set for a token from a file in the manager's --credentials-dir. Created
	// is then the file's time, and uses are not counted.
	Declared bool `json:"declared,omitempty"`
}

// NewToken is the body of POST /v1/tokens.
type NewToken struct {
	Kind   string   `json:"kind"`
	Name   string   `json:"name,omitempty"`
	Role   string   `json:"role,omitempty"`
	Rights []string `json:"rights,omitempty"`
	// Group is the one that a join token admits to; the default is the group default. AllGroups lets each node choose.
	Group     binnacle.Group `json:"group,omitempty"`
	AllGroups bool           `json:"all_groups,omitempty"`
	// ExpiresIn is in seconds; 0 means never.
	ExpiresIn float64 `json:"expires_in,omitempty"`
	UsesMax   int     `json:"uses_max,omitempty"`
	// ShortLived is for join tokens only; see Token.
	ShortLived bool `json:"short_lived,omitempty"`
	// CreatedBy is set by the manager; see Token.
	CreatedBy string `json:"-"`
}

// CreatedToken answers POST /v1/tokens; Secret is shown this once.
type CreatedToken struct {
	Token
	Secret string `json:"secret"`
}

// TargetGroup is one entry of GET /v1/discovery/http_sd.
//
// Source: Prometheus HTTP service discovery.
type TargetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}
