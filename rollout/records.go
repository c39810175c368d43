package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

// Keys in the state. Configurations are kept by their own hash (package blob).
//
//	rollout/common                   commonRecord
//	rollout/groups/<group>           groupRecord
//	rollout/desired/<group>          desiredRecord
//	rollout/steps/<group>            stepsRecord, while a rollout in steps is under way
//	rollout/revisions/<group>/<n>    revisionRecord
//	rollout/rollouts/<n>             rolloutRecord
//	rollout/orders/<node>            orderRecord
//	rollout/ledgers/<node>           ledgerRecord
const (
	keyAll        = "rollout/"
	keyCommon     = "rollout/common"
	keyGroups     = "rollout/groups/"
	keyDesired    = "rollout/desired/"
	keySteps      = "rollout/steps/"
	keyRevisions  = "rollout/revisions/"
	keyRollouts   = "rollout/rollouts/"
	keyOrders     = "rollout/orders/"
	keyLedgers    = "rollout/ledgers/"
	formatKrakenD = "krakend"
)

func groupKey(g binnacle.Group) string   { return keyGroups + string(g) }
func desiredKey(g binnacle.Group) string { return keyDesired + string(g) }
func stepsKey(g binnacle.Group) string   { return keySteps + string(g) }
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
	// Hash is over all such things.
	Hash string `json:"hash"`
	// Managers and Gossip are set in a manager group, where every manager must make
	// the same plan from the same records.
	Managers []string        `json:"managers,omitempty"`
	Gossip   *api.GossipPlan `json:"gossip,omitempty"`
	// Hurry divides the phases: a small fleet may move to another manager at once.
	Hurry float64 `json:"hurry,omitempty"`
}

type groupRecord struct {
	Format string `json:"format"`
	// Last is the highest number ever given to a revision of the group.
	Last binnacle.Revision `json:"last"`
	// Current is the revision that edits change (current.go). 0 means the desired one.
	Current binnacle.Revision `json:"current,omitempty"`
	// Pushed is the revision of the last push. Older records lack it.
	Pushed binnacle.Revision `json:"pushed,omitempty"`
	// Git is the web address of a group that is managed in git.
	Git string `json:"git,omitempty"`
}

// desiredRecord is what the nodes of a group should run. A number of 0 means
// their own file.
type desiredRecord struct {
	api.RevisionRef
	Signature string    `json:"signature,omitempty"`
	Since     time.Time `json:"since"`
	// Order is the number of the rollout by which somebody ordered the revision. It
	// stays when the group goes back to it from another one.
	Order uint64 `json:"order,omitempty"`
	// Fine has the group's nodes export every two seconds: a rollout is under way that
	// looks at their telemetry.
	Fine bool `json:"fine,omitempty"`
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
}

// orderRecord holds the orders for a single node.
type orderRecord struct {
	// Group is set when the node changed its group: the record is then the
	// reason for a higher serial.
	Group binnacle.Group `json:"group,omitempty"`
	Drain bool           `json:"drain,omitempty"`
	// Restart is the id of the newest restart order.
	Restart string `json:"restart,omitempty"`
	// Retries counts how often the node was asked to try again what it should
	// run: the record is then the reason for a higher serial.
	Retries int `json:"retries,omitempty"`
	// GivenUp is the revision that the node gave up while its group kept it.
	GivenUp *givenUp `json:"given_up,omitempty"`
}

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
}

// encode marshals a record, which cannot fail.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("BUG: %T does not marshal: %v", v, err))
	}
	return b
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}
