package rollout

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/blob"
	"github.com/binnacle-project/binnacle/rollout/gate"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// Keys in the state. Configurations are kept by their own hash (package blob).
//
//	rollout/common                   commonRecord
//	rollout/groups/<group>           groupRecord
//	rollout/desired/<group>          desiredRecord
//	rollout/steps/<group>            stepsRecord, while a rollout in steps is under way
//	rollout/revisions/<group>/<n>    revisionRecord
//	rollout/rollouts/<n>             rolloutRecord
//	rollout/previews/<group>         previewRecord
//	rollout/orders/<node>            orderRecord
//	rollout/ledgers/<node>           ledgerRecord
const (
	keyAll       = "rollout/"
	keyCommon    = "rollout/common"
	keyGroups    = "rollout/groups/"
	keyDesired   = "rollout/desired/"
	keySteps     = "rollout/steps/"
	keyRevisions = "rollout/revisions/"
	keyRollouts  = "rollout/rollouts/"
	keyPreviews  = "rollout/previews/"
	keyOrders    = "rollout/orders/"
	keyLedgers   = "rollout/ledgers/"
)

func groupKey(g binnacle.Group) string { return keyGroups + string(g) }

func desiredKey(g binnacle.Group) string { return keyDesired + string(g) }

func stepsKey(g binnacle.Group) string { return keySteps + string(g) }

func previewKey(g binnacle.Group) string { return keyPreviews + string(g) }

func orderKey(id binnacle.NodeID) string { return keyOrders + string(id) }

func ledgerKey(id binnacle.NodeID) string {
	return keyLedgers + string(id)
}

func revisionKey(g binnacle.Group, n binnacle.Revision) string {
	return fmt.Sprintf("%s%s/%010d", keyRevisions, g, n)
}

func rolloutKey(number uint64) string { return fmt.Sprintf("%s%010d", keyRollouts, number) }

// commonRecord is a version marker. It is written whenever data changes that all plans
// include but that is stored elsewhere.
type commonRecord struct {
	// Hash covers all of that data.
	Hash string `json:"hash"`
	// Managers and Gossip are set in a manager group, where every manager must make
	// the same plan from the same records.
	Managers []string        `json:"managers,omitempty"`
	Gossip   *api.GossipPlan `json:"gossip,omitempty"`
	// Hurry divides the phases: a small fleet may move to another manager at once.
	Hurry float64 `json:"hurry,omitempty"`
	// ClusterKey is set from the first rotation of the cluster key on.
	ClusterKey api.KeyPlan `json:"cluster_key,omitzero"`
}

// Formats of a group's configurations.
const (
	formatKrakenD = "krakend"
	// formatOpaque is for supervised programs, which validate their own configurations.
	formatOpaque = "opaque"
)

type groupRecord struct {
	Format string `json:"format"`
	// Last is the highest number ever given to a revision of the group.
	Last binnacle.Revision `json:"last"`
	// Current is the revision that edits change (see moveCurrent). 0 means the desired one.
	Current binnacle.Revision `json:"current,omitempty"`
	// Pushed is the revision of the last push. Older records lack it.
	Pushed binnacle.Revision `json:"pushed,omitempty"`
	// Git is the web address of a group that is managed in git.
	Git string `json:"git,omitempty"`
	// RequirePreview is as in api.Group.
	RequirePreview bool `json:"require_preview,omitempty"`
	// PreviewLiveCalls is as in api.Group.
	PreviewLiveCalls bool `json:"preview_live_calls,omitempty"`
	// RequirementSet is when somebody last set RequirePreview. Older records lack it.
	RequirementSet time.Time `json:"requirement_set,omitzero"`
	// RequirementLost is set if nodes know of a later requirement, which a restore has lost.
	RequirementLost bool `json:"requirement_lost,omitempty"`
	// CouldPreview is set once a node that could preview has been forgotten.
	CouldPreview bool `json:"could_preview,omitempty"`
	// Waiting is the revision that was set aside last, until it or another push is accepted.
	Waiting binnacle.Revision `json:"waiting,omitempty"`
	// LeftOut lists the drafts that wait to be applied again or dropped. It is replaced, never modified, and is a
	// pointer so that records stay comparable.
	LeftOut *[]leftOutRecord `json:"left_out,omitempty"`
	// Restore is set once a node has returned its revision to a restored manager.
	Restore restoreRecord `json:"restore,omitzero"`
}

// desiredRecord is what the nodes of a group should run. A number of 0 means
// their own file.
type desiredRecord struct {
	api.RevisionRef
	Signature string    `json:"signature,omitempty"`
	Since     time.Time `json:"since"`
	// Order is the number of the rollout that ordered the revision. It is restored when a
	// later rollout is undone.
	Order uint64 `json:"order,omitempty"`
	// Fine makes the group's nodes export every two seconds, while a rollout reads their
	// telemetry. Sample is nil unless that holds only for some; see watched.go.
	Fine   bool          `json:"fine,omitempty"`
	Sample *sampleRecord `json:"sample,omitempty"`
	// Canary is set in the record of a node that was ahead of its group before a restore.
	Canary bool `json:"canary,omitempty"`
}

// stepsRecord lists the nodes that a stepped rollout has moved to its revision ahead of
// their group.
type stepsRecord struct {
	desiredRecord
	Rollout string            `json:"rollout"`
	Nodes   []binnacle.NodeID `json:"nodes"`
}

type revisionRecord struct {
	api.Revision
	Signature string   `json:"signature"`
	Blob      blob.Ref `json:"blob"`
	// SourceBlob holds what the configuration was made from, if Source is set.
	SourceBlob blob.Ref `json:"source_blob,omitzero"`
	// PrivateProxies is that of api.PlanRevision.
	PrivateProxies bool `json:"private_proxies,omitempty"`
	// Aside is set from a refusal until a rollout of the revision is accepted.
	Aside *asideRecord `json:"aside,omitempty"`
	// IsPush is set if a push has made the revision, which then need not build on its Parent. Older records lack it.
	IsPush bool `json:"is_push,omitempty"`
	// Includes has the drafts whose changes a pushed file had in it, or the draft that an edit applies again.
	Includes []draftRef `json:"includes,omitempty"`
	// Served is set if nodes have returned the revision after a restore.
	Served *servedRecord `json:"served,omitempty"`
}

type rolloutRecord struct {
	api.Rollout
	SHA256   string `json:"sha256"`
	Rollback bool   `json:"rollback,omitempty"`
	// SafeOrigin is the revision that a way back was asked to leave, if a return to it would lose no protection.
	SafeOrigin binnacle.Revision `json:"safe_origin,omitempty"`
	// Epoch is that of the control state when the rollout was asked for. Older records lack it.
	Epoch uint64 `json:"epoch,omitempty"`
	// GathersUntil is set for a rollout of edits (edit.go). It is the earliest time to
	// begin.
	GathersUntil time.Time `json:"gathers_until,omitzero"`
	// Before is the Order of the group's desired record when the rollout began.
	Before uint64 `json:"before,omitempty"`
	// FromSince is when the group was given the revision From.
	FromSince time.Time `json:"from_since,omitzero"`
	// Guarded marks a rollout to all that runs in steps because its nodes restart. Its traffic is
	// checked before each further node.
	Guarded bool `json:"guarded,omitempty"`
	// DefaultSteps is set if nobody chose the steps. They then follow the size of the group.
	DefaultSteps bool `json:"default_steps,omitempty"`
	// Stale has the time of failed attempts with the same revision from before
	// the rollout.
	Stale map[binnacle.NodeID]time.Time `json:"stale,omitempty"`
	// Revived lists the nodes that were unavailable when a step gave them the revision. It is replaced, never modified.
	Revived []binnacle.NodeID `json:"revived,omitempty"`
	// Crashes holds each node's crash count from when it got the revision. Lost holds the
	// reason for each node that got the revision and no longer runs it.
	Crashes map[binnacle.NodeID]uint64 `json:"crashes,omitempty"`
	Lost    map[binnacle.NodeID]string `json:"lost,omitempty"`
	// Gate is the state of the current gate, and Baseline the traffic before the step.
	// Both are replaced, never modified.
	Gate     *gate.State       `json:"gate,omitempty"`
	Baseline *measure.Baseline `json:"baseline,omitempty"`
	// Carried is the evidence of earlier gates, with which the next one begins.
	Carried *gate.State `json:"carried,omitempty"`
	// Restart is the node that a rolling restart is working on. Restarted lists the
	// finished ones.
	Restart   *nodeRestart `json:"turn,omitempty"`
	Restarted []restarted  `json:"restarted,omitempty"`
	// HadNoNodes says that no node was alive at its start. Older records lack it.
	HadNoNodes bool `json:"had_no_nodes,omitempty"`
	// Reached is when the first node confirmed the revision. Older records lack it.
	Reached time.Time `json:"reached,omitzero"`
}

func (r rolloutRecord) clone() rolloutRecord {
	r.Confirmed = slices.Clone(r.Confirmed)
	r.Pending = slices.Clone(r.Pending)
	r.Refused = maps.Clone(r.Refused)
	r.Steps = slices.Clone(r.Steps) // a shallow copy is enough: their contents are immutable
	r.Returned = slices.Clone(r.Returned)
	r.Stale = maps.Clone(r.Stale)
	r.Crashes = maps.Clone(r.Crashes)
	r.Lost = maps.Clone(r.Lost)
	return r
}

// nodeRestart is the restart of one node of the group.
type nodeRestart struct {
	Node  binnacle.NodeID `json:"node"`
	Stage stage           `json:"stage"`
	// Since is the start of the stage.
	Since time.Time `json:"since"`
	// Order is the id of the restart order.
	Order string `json:"order"`
	// Drained is set if the node was already drained. It stays drained afterwards.
	Drained bool `json:"drained,omitempty"`
	// Served is the node's request count at the last check, and Still the time when it
	// last changed.
	Served float64   `json:"served,omitempty"`
	Still  time.Time `json:"still,omitzero"`
}

// stage is a phase of one node's restart.
type stage string

const (
	stageDrain   stage = "drain"   // ordered to drain, not confirmed yet
	stageIdle    stage = "idle"    // drains, may have requests in flight
	stageRestart stage = "restart" // told to restart
	stageReady   stage = "ready"   // restarted, and ordered to take traffic again
)

// restarted is a node that was restarted.
type restarted struct {
	Node binnacle.NodeID `json:"node"`
	At   time.Time       `json:"at"`
}

// orderRecord holds the orders for a single node.
type orderRecord struct {
	// Group is set when the node changes groups. The write raises its plan's serial.
	Group binnacle.Group `json:"group,omitempty"`
	Drain bool           `json:"drain,omitempty"`
	// Restart is the id of the newest restart order.
	Restart string `json:"restart,omitempty"`
	// Retries counts the orders to retry the desired revision. Each write raises the
	// plan's serial.
	Retries int `json:"retries,omitempty"`
	// GivenUp is the revision that the node gave up while its group kept it.
	GivenUp *givenUp `json:"given_up,omitempty"`
	// Kept is the revision that the node served when the manager was restored.
	Kept *keptRevision `json:"kept,omitempty"`
	// Preview is set while the node takes part in one.
	Preview *api.PreviewOrder `json:"preview,omitempty"`
	// Try is the id of the node's newest try.
	Try string `json:"try,omitempty"`
}

// givenUp records a revision that a node gave up, and its replacement. It applies until
// the group gets a new order.
type givenUp struct {
	Order   uint64        `json:"order"`
	SHA256  string        `json:"sha256"`
	Instead desiredRecord `json:"instead"`
}

// maxErrorBytes limits the stored length of an error reported by a node.
const maxErrorBytes = 2048

type ledgerRecord struct {
	Group       binnacle.Group   `json:"group"`
	Reported    time.Time        `json:"reported,omitzero"`
	Attempted   *api.LedgerEntry `json:"attempted,omitempty"`
	Applied     *api.LedgerEntry `json:"applied,omitempty"`
	LastGood    *api.LedgerEntry `json:"last_good,omitempty"`
	RestartDone string           `json:"restart_done,omitempty"`
	Crashes     uint64           `json:"crashes,omitempty"`
	Serving     bool             `json:"serving,omitempty"`
	Draining    bool             `json:"draining,omitempty"`
	Restarts    bool             `json:"restarts,omitempty"`
	Previews    string           `json:"previews,omitempty"`
	Tries       bool             `json:"tries,omitempty"`
	OutOfMemory occurrence       `json:"out_of_memory,omitzero"`
	RequestsCut occurrence       `json:"requests_cut,omitzero"`
	// Unavailable and Refused come from those of api.Status.
	Unavailable bool               `json:"unavailable,omitempty"`
	Refused     []*api.LedgerEntry `json:"refused,omitempty"`
	// OwnProtections is that of api.Status.
	OwnProtections *api.Protections `json:"own_protections,omitempty"`
}

// occurrence is the last time that something happened on a node.
type occurrence struct {
	At       time.Time `json:"at"`       // by the node's clock
	Reported time.Time `json:"reported"` // by the manager's
}

// with returns the occurrence after a report of at, and whether it is a new one. A
// restarted agent reports the zero time.
func (o occurrence) with(at time.Time) (occurrence, bool) {
	if at.IsZero() || at.Equal(o.At) {
		return o, false
	}
	return occurrence{At: at, Reported: now()}, true
}

// runsRevision reports whether a ledger says that its node runs what it should. A node
// that never applied anything runs its own file.
func runsRevision(l ledgerRecord, want desiredRecord) bool {
	if want.Number == 0 {
		return l.Applied == nil || l.Applied.Number == 0
	}
	return isRevision(l.Applied, want.SHA256)
}

// isRevision reports whether e is of a revision with the given hash. A node's own file is none,
// even if it has the same bytes: the node may refuse them as a revision.
func isRevision(e *api.LedgerEntry, sha string) bool {
	return e != nil && e.Number != 0 && e.SHA256 == sha
}

// encode marshals a record, which cannot fail.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("BUG: %T does not marshal: %v", v, err))
	}
	return b
}

func now() time.Time { return time.Now().UTC() }
