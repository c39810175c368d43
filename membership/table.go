package membership

import (
	"net/netip"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// nodeTable holds the registered nodes in memory, and wakes those who wait for a change.
// It is the only state that the registry's parts share.
type nodeTable struct {
	store *state.Store
	kick  chan struct{} // wakes the reconciler: a state may have changed

	mu        sync.RWMutex // guards what follows, and every node
	nodes     map[binnacle.NodeID]*node
	byKey     map[string]*node       // by fingerprint of the key
	unknown   map[string]UnknownNode // likewise
	refused   map[string]RefusedNode // likewise
	processes processIndex
	changed   chan struct{} // closed and replaced when a state or readiness changes
	touched   []*node       // nodes with new signs since the reconciler's last pass
	removals  uint64        // how many nodes were ever removed
}

func newNodeTable(store *state.Store) *nodeTable {
	return &nodeTable{
		store:     store,
		kick:      make(chan struct{}, 1),
		nodes:     make(map[binnacle.NodeID]*node),
		byKey:     make(map[string]*node),
		unknown:   make(map[string]UnknownNode),
		refused:   make(map[string]RefusedNode),
		processes: processIndex{nodes: make(map[string]*node), names: make(map[*node]string)},
		changed:   make(chan struct{}),
	}
}

// node is one registered node. nodeTable.mu guards it.
type node struct {
	rec       Record
	version   int64 // of rec in control state
	signs     Signs
	observed  api.NodeState // the state that was last reported
	ready     bool          // the last recorded readiness
	joined    bool          // it polled since it enrolled
	announced bool          // its join event was recorded
	flaps     bool          // a flapping event was recorded
	dirty     bool          // its life is to be written
	touched   bool          // it is in nodeTable.touched
	polls     []*heldPoll   // its open polls
	peer      netip.Addr    // source of its last request
	path      Path          // idle timeout, estimated from its polls
	reach     reach         // results of connection probes
	copied    bool          // an event about a cloned machine was recorded

	contact contact // the manager that it contacted last

	overtaken     []overtaken // connections that may belong to a copy of it
	addressBefore string      // its previous serving address
	otherRun      *Report     // the last report of another agent than that of contact.report
	gossiped      gossip.Metadata
	// seatSince is when it took the seat that it holds or held, seatPromised when
	// it was promised one, with a lease that it has not shown yet.
	seatSince, seatPromised time.Time

	serving       bool
	address       string
	gossipAddress string
	// gossipAddressBefore is the one that it has reported before, if any.
	gossipAddressBefore string
	versionName         string
	gossipKey           string // the keyring it reported
}

// has reports whether id is registered, also if revoked.
func (t *nodeTable) has(id binnacle.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.nodes[id] != nil
}

// sign applies f to a node that is registered and wakes Run. It reports whether
// there is one.
func (t *nodeTable) sign(id binnacle.NodeID, f func(*node)) bool {
	t.mu.Lock()
	n := t.nodes[id]
	if n != nil {
		f(n)
		t.touchLocked(n)
	}
	t.mu.Unlock()
	t.wake()
	return n != nil
}

// touchLocked queues the node for Run's next wake-up, ahead of the periodic check of
// all nodes.
func (t *nodeTable) touchLocked(n *node) {
	if !n.touched {
		n.touched = true
		t.touched = append(t.touched, n)
	}
}

// untouchLocked clears the list of nodes with new signs of life.
func (t *nodeTable) untouchLocked() {
	for i, n := range t.touched {
		n.touched = false
		t.touched[i] = nil
	}
	t.touched = t.touched[:0]
}

func (t *nodeTable) wake() {
	select {
	case t.kick <- struct{}{}:
	default:
	}
}

func (t *nodeTable) announceChange() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.changed)
	t.changed = make(chan struct{})
}
