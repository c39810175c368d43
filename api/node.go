package api

import (
	"time"

	"github.com/binnacle-project/binnacle"
)

// NodeState says whether a node is alive, as the manager sees it.
type NodeState string

// The states of a node.
const (
	Alive       NodeState = "alive"
	Suspect     NodeState = "suspect"
	Unreachable NodeState = "unreachable"
	Down        NodeState = "down"
	Left        NodeState = "left"
)

// NodePhase is the one word for what a node does. It is its NodeState, unless a further fact matters more.
type NodePhase string

// The phases of a node. The first five are its states.
const (
	NodePhaseAlive       NodePhase = "alive"
	NodePhaseSuspect     NodePhase = "suspect"
	NodePhaseUnreachable NodePhase = "unreachable"
	NodePhaseDown        NodePhase = "down"
	NodePhaseLeft        NodePhase = "left"
	// NodePhaseUnavailable serves nothing, because it can run neither its revision nor a safe fallback.
	NodePhaseUnavailable NodePhase = "unavailable"
	// NodePhaseNotReady fails its health check until it runs a revision.
	NodePhaseNotReady NodePhase = "not_ready"
	// NodePhaseDrainPending has not yet confirmed an order to drain.
	NodePhaseDrainPending NodePhase = "drain_pending"
	// NodePhaseDraining has confirmed an order to drain.
	NodePhaseDraining NodePhase = "draining"
	// NodePhaseResuming is not ordered to drain, but has not yet reported that it takes traffic again.
	NodePhaseResuming NodePhase = "resuming"
	// NodePhaseUnknown takes no traffic, and has not told this manager why.
	NodePhaseUnknown NodePhase = "unknown"
)

// NodeRuns says what a node serves its requests with.
type NodeRuns string

// What a node runs.
const (
	RunsRevision NodeRuns = "revision" // that of Ledger.Applied
	RunsOwnFile  NodeRuns = "own_file"
	RunsNothing  NodeRuns = "nothing"
	RunsUnknown  NodeRuns = "unknown"
)

// Condition is a notable fact about a node, in addition to its state.
type Condition struct {
	// Kind is draining, flapping, gossip_conflict, identity_conflict, udp_blocked,
	// lease_ended, over_seats, drifted, series_limit, not_ready, exempt, stranded,
	// not_polling, revision_kept, state_unsaved, revocations_unsaved, unavailable,
	// trusts_every_peer or proxy_not_listed.
	Kind  string    `json:"kind"`
	Cause string    `json:"cause"`
	Since time.Time `json:"since"`
	// Implied is set if the node's Phase says it already, or is its cause.
	Implied bool `json:"implied,omitempty"`
}

// The kinds of conditions.
const (
	CondDraining       = "draining"
	CondFlapping       = "flapping"
	CondGossipConflict = "gossip_conflict"
	// CondIdentityConflict: two machines run with the identity of one node.
	CondIdentityConflict = "identity_conflict"
	CondUDPBlocked       = "udp_blocked"
	CondLeaseEnded       = "lease_ended"
	CondOverSeats        = "over_seats"
	CondDrifted          = "drifted"
	CondSeriesLimit      = "series_limit"
	CondNotReady         = "not_ready" // see Status.NotReady
	CondExempt           = "exempt"    // see Status.Exemption
	// CondStranded: the node has left, but may be serving. No revocation reaches it.
	CondStranded = "stranded"
	// CondRevocationsUnsaved: see CredentialStatus.Unsaved.
	CondRevocationsUnsaved = "revocations_unsaved"
	// CondRevisionKept: see Status.Kept.
	CondRevisionKept = "revision_kept"
	// CondStateUnsaved: see Status.Unsaved.
	CondStateUnsaved = "state_unsaved"
	// CondUnavailable: see Status.Unavailable. The node is also not ready.
	CondUnavailable = "unavailable"
	// CondNotPolling: the node takes no orders, but its gossip says that it serves.
	CondNotPolling = "not_polling"
	// CondTrustsEveryPeer and CondProxyNotListed: see ProxyStatus.
	CondTrustsEveryPeer = "trusts_every_peer"
	CondProxyNotListed  = "proxy_not_listed"
)

// ProxyStatus says why a node whose configuration lists no trusted_proxies may take the wrong address for a client's.
type ProxyStatus struct {
	// TrustsEveryPeer is set if it runs a revision from before version 0.10, in which any client can choose its address.
	TrustsEveryPeer bool `json:"trusts_every_peer,omitempty"`
	// UnlistedProxy is a sentence about the public proxy through which most requests come, if they do.
	UnlistedProxy string `json:"unlisted_proxy,omitempty"`
}

// Node is one entry of GET /v1/nodes.
type Node struct {
	ID     binnacle.NodeID   `json:"id"`
	Name   string            `json:"name"`
	Group  binnacle.Group    `json:"group"`
	Labels map[string]string `json:"labels,omitempty"`
	// Address is host:port where the node serves traffic.
	Address string `json:"address"`
	// GossipAddress is host:port of its gossip, or empty.
	GossipAddress string      `json:"gossip_address,omitempty"`
	Version       string      `json:"version"`
	Managed       bool        `json:"managed"`
	State         NodeState   `json:"state"`
	StateSince    time.Time   `json:"state_since,omitzero"`
	StateCause    string      `json:"state_cause,omitempty"`
	Conditions    []Condition `json:"conditions"`
	Enrolled      time.Time   `json:"enrolled,omitzero"`
	LastPoll      time.Time   `json:"last_poll,omitzero"`
	Lease         *LeaseInfo  `json:"lease"`
	Ledger        *Ledger     `json:"ledger"`
	Activity      *Activity   `json:"activity"`
	// Series is how many series of its metrics the manager has in memory, SeriesLimit
	// how many it may have now. Unmanaged senders share a limit, so theirs moves.
	Series      int `json:"series,omitempty"`
	SeriesLimit int `json:"series_limit,omitempty"`
	// Commit identifies the source of the agent's build.
	Commit string `json:"commit,omitempty"`
	// Certificates are those of the node's last report. The one that expires first comes first.
	Certificates []Certificate `json:"certificates,omitempty"`
	// ShortLived is set if the node enrolled with a token that has Token.ShortLived.
	ShortLived bool `json:"short_lived,omitempty"`
	// Service names the service and environment of an unmanaged gateway, such as "shop (staging)".
	Service string `json:"service,omitempty"`
	// Phase is the State, or unavailable, not_ready, drain_pending, draining, resuming or unknown.
	// PhaseSince is missing if the start is not known.
	Phase      NodePhase `json:"phase,omitempty"`
	PhaseSince time.Time `json:"phase_since,omitzero"`
	PhaseCause string    `json:"phase_cause,omitempty"`
	// Runs is revision, own_file, nothing or unknown. An unmanaged gateway lacks it.
	Runs NodeRuns `json:"runs,omitempty"`
}

// LeaseInfo shows a node's lease without its signature.
type LeaseInfo struct {
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
	// State is valid, warning (half of its lifetime has passed, or less than a day is left) or fallen
	// (expired), by the manager's clock; empty where the node itself counts.
	State string `json:"state,omitempty"`
}

// RevisionRef names one configuration of a group.
type RevisionRef struct {
	Number binnacle.Revision `json:"number"`
	SHA256 string            `json:"sha256"`
}

// LedgerEntry is one line of a node's ledger.
type LedgerEntry struct {
	RevisionRef
	Time  time.Time `json:"time"`
	Error string    `json:"error,omitempty"`
	// Missing names the variables and files that the node lacks, if that is the cause of Error.
	Missing string `json:"missing,omitempty"`
}

// Ledger says how far a node has come with its configuration. A version
// advances when the node has confirmed it, never when it was sent.
type Ledger struct {
	// Desired is set by the manager, the others by the node.
	Desired   *LedgerEntry `json:"desired"`
	Attempted *LedgerEntry `json:"attempted"`
	Applied   *LedgerEntry `json:"applied"`
	LastGood  *LedgerEntry `json:"last_good"`
	// Drain is set while the node is ordered to drain, whether or not it has heard of that.
	Drain bool `json:"drain,omitempty"`
	// OutOfMemory is when the manager last learned that the node's worker ran out of memory.
	OutOfMemory time.Time `json:"out_of_memory,omitzero"`
}

// Status is the body of PUT /v1/nodes/{id}/status: the node's own account.
type Status struct {
	Version string `json:"version"`
	// Address is host:port where the node serves traffic now.
	Address       string       `json:"address"`
	GossipAddress string       `json:"gossip_address,omitempty"`
	Serving       bool         `json:"serving"`
	Draining      bool         `json:"draining,omitempty"`
	Attempted     *LedgerEntry `json:"attempted,omitempty"`
	Applied       *LedgerEntry `json:"applied,omitempty"`
	LastGood      *LedgerEntry `json:"last_good,omitempty"`
	// Overridden lists keys of the revision that the node's own file wins over.
	Overridden []string `json:"overridden,omitempty"`
	// RestartDone is the id of the last restart order carried out.
	RestartDone string `json:"restart_done,omitempty"`
	// GossipKeyID names the gossip key in use.
	GossipKeyID string `json:"gossip_key_id,omitempty"`
	// Crashes counts workers that ended without being asked to, since the agent
	// began.
	Crashes uint64 `json:"crashes,omitempty"`
	// OutOfMemory is when a worker last ran out of memory or was killed.
	OutOfMemory time.Time `json:"out_of_memory,omitzero"`
	// RequestsCut is when a replaced worker last aborted requests at the end of its drain.
	RequestsCut time.Time `json:"requests_cut,omitzero"`
	// Restarts is true of a node that has to stop what serves for each new
	// configuration, so that nothing serves there for a while.
	Restarts bool `json:"restarts,omitempty"`
	// LeaseEnded is true of a node that has no valid lease: it has left the
	// gossip, is under its fallback rate and takes no configuration.
	LeaseEnded bool `json:"lease_ended,omitempty"`
	// Process is the service.instance.id that what serves there was told to send
	// telemetry under. A program that sends past its agent is known by it.
	Process string `json:"process,omitempty"`
	// Leaving is set in the last status before a clean stop.
	Leaving bool `json:"leaving,omitempty"`
	// Commit identifies the source of the agent's build.
	Commit string `json:"commit,omitempty"`
	// NotReady is set by a new node that has no routes yet, or has refused its group's revision, and by a
	// node that is unavailable. It then fails its health check,
	// and also reports Draining.
	NotReady bool `json:"not_ready,omitempty"`
	// Unavailable says why the node serves nothing, if it can run neither its revision nor a safe fallback.
	Unavailable string `json:"unavailable,omitempty"`
	// Refused has the last failures of the configurations that have not run since, newest first.
	Refused []LedgerEntry `json:"refused,omitempty"`
	// Exemption says why the node's allow block would refuse the running revision, if
	// that runs only because it is older than the rule.
	Exemption string `json:"exemption,omitempty"`
	ProxyStatus
	// OwnProtections are those of the node's own file. It is nil unless the node runs that file and can read it.
	OwnProtections *Protections `json:"own_protections,omitempty"`
	// Kept says why the node keeps a revision that its plan does not name, if it does.
	Kept string `json:"kept,omitempty"`
	// Unsaved is the error of a write to the state folder that has failed since UnsavedSince.
	Unsaved      string    `json:"unsaved,omitempty"`
	UnsavedSince time.Time `json:"unsaved_since,omitzero"`
	// Certificates are those that the worker has in use. A supervised program reports none.
	Certificates []Certificate `json:"certificates,omitempty"`
	// Previews says whether the node can take part in previews.
	Previews string `json:"previews,omitempty"`
	// Tries says that the node can try requests and run examples.
	Tries bool `json:"tries,omitempty"`
	// Credentials is nil from versions that do not know credential lists.
	Credentials *CredentialStatus `json:"credentials,omitempty"`
	// ClusterKey is the fingerprint of the cluster key that the node trusts. It is empty from
	// versions that cannot change keys.
	ClusterKey string `json:"cluster_key,omitempty"`
}

// RevokedNode answers POST /v1/nodes/{id}/revoke: what became of the join token by
// which the node enrolled, and which its machine may still hold.
type RevokedNode struct {
	// Token is the id of that token; empty if it was no longer valid.
	Token string `json:"token,omitempty"`
	// TokenRevoked is false for a token that was kept and is still valid.
	TokenRevoked bool `json:"token_revoked"`
	// TokenNodes is the number of other members that enrolled by the token.
	TokenNodes int `json:"token_nodes"`
	// Detail says all of this in a sentence for people; it may be empty.
	Detail string `json:"detail,omitempty"`
}
