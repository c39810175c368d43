package rollout

import (
	"crypto/ed25519"
	"log/slog"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// Nodes is the part of the membership that rollouts need.
type Nodes interface {
	// InGroup returns the nodes of the group that are alive now. The caller
	// owns the slice.
	InGroup(binnacle.Group) []binnacle.NodeID
}

// Names is an optional interface of Options.Nodes that provides node and group names.
type Names interface {
	// NodeName returns the name of a node, or "".
	NodeName(binnacle.NodeID) string
	// GroupNames returns groups that no node may have polled for yet, such as those of
	// join tokens, in any order and possibly with duplicates.
	GroupNames() []binnacle.Group
}

// Departures is an optional interface of Options.Nodes. Without it, no canary is replaced.
type Departures interface {
	// HasLeft reports whether a node announced its stop and has not returned.
	HasLeft(binnacle.NodeID) bool
}

// Labels provides the labels that operators gave a node, such as its zone.
type Labels interface {
	Labels(binnacle.NodeID) map[string]string
}

// Bakes writes the roll-ups of a group more often while it is in a bake.
type Bakes interface {
	SetBake(g binnacle.Group, on bool)
}

// GossipPlans gives the gossip part of every plan.
type GossipPlans interface {
	GossipPlan() api.GossipPlan
}

// ClusterKeys tells plans of rotations of the cluster key.
type ClusterKeys interface {
	// KeyPlan is zero before the first rotation.
	KeyPlan() api.KeyPlan
	// SigningKey returns the key with this fingerprint, or another valid one if the manager lacks it.
	SigningKey(fingerprint string) ed25519.PrivateKey
}

// Telemetry evaluates PromQL. Gates, diffs and reports read the roll-ups through it.
type Telemetry = measure.Telemetry

// Sources is an optional interface of a Telemetry that spans several stores.
type Sources = measure.Sources

// An AutomaticRollback returns a group to an earlier revision, because a rollout has failed.
type AutomaticRollback struct {
	Group   binnacle.Group
	Rollout string
	// From is the revision that has failed. To is 0 for the nodes' own files.
	From, To binnacle.Revision
	Cause    string
}

// Options configure a Service. Store, Events, Cluster, Key and Nodes are required.
type Options struct {
	Store   *state.Store
	Events  *events.Log
	Cluster binnacle.ClusterID
	// Key signs revisions: the cluster key.
	Key ed25519.PrivateKey
	// ClusterKeys may be nil if that key is never rotated. GossipChanged announces a change.
	ClusterKeys ClusterKeys
	// GatewayBinary is run as "check" for the dry build. Empty means that
	// revisions are made without one, with a warning that says so.
	GatewayBinary string
	Nodes         Nodes
	// Labels may be nil: steps are then not spread over zones.
	Labels Labels
	// Telemetry may be nil: gates are then inconclusive, and an operator must decide.
	Telemetry Telemetry
	// Consumers may be nil: changes then name no consumers, and gates do not watch them.
	Consumers tally.Consumers
	// Bakes may be nil. It is told which groups are in a rollout in steps.
	Bakes Bakes
	// Gossip may be nil: plans then carry no keys and no seeds.
	Gossip GossipPlans
	// Managers returns the node addresses of a manager group, for plans. It may be nil.
	Managers func() []string
	// Credentials returns the position of a group's credential list, for plans. It may be
	// nil, and must not call the Service.
	Credentials func(binnacle.Group) api.CredentialPosition
	// RolledBack is told when a group has been rolled back without anybody's order. It may be nil, and must not
	// call the Service.
	RolledBack func(AutomaticRollback)
	// KeepRevisions is the length of each group's history; 0 means 200. Revisions that are
	// desired, or that a kept rollout refers to, are never dropped.
	KeepRevisions int
	Log           *slog.Logger
	// Metrics receives binnacle_rollout_* and others; nil means a private set.
	Metrics *metrics.Set
}
