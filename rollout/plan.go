package rollout

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"slices"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	// exportInterval is how often nodes export telemetry, in seconds, and
	// fineInterval the same for the nodes that a rollout watches.
	exportInterval = 10
	fineInterval   = 2
	// phaseSpan is the time, in seconds, over which nodes spread their retries
	// after a failure.
	phaseSpan = 30
)

// A plan is built from four records: the common one, the group's desired revision, the
// steps record (only for nodes that are ahead), and the node's orders. Its serial is the
// highest of their versions, and versions rise with every write. So serials always rise,
// survive a restart, and need no write per node when a group changes.

// planner builds the plans of nodes, and maintains the part that all plans share.
type planner struct {
	db            *store
	gossip        GossipPlans                                 // may be nil
	managers      func() []string                             // may be nil
	credentials   func(binnacle.Group) api.CredentialPosition // may be nil
	signer        planSigner
	gossipChanged chan struct{}
	log           *slog.Logger

	planBuilds *metrics.Counter
	waiters    *metrics.Gauge
}

func newPlanner(db *store, o Options, log *slog.Logger) *planner {
	return &planner{
		db:            db,
		gossip:        o.Gossip,
		managers:      o.Managers,
		credentials:   o.Credentials,
		signer:        planSigner{keys: o.ClusterKeys, cluster: o.Cluster},
		gossipChanged: make(chan struct{}, 1),
		log:           log,
		planBuilds:    o.Metrics.NewCounter(`binnacle_plan_builds_total`),
		waiters:       o.Metrics.NewGauge(`binnacle_plan_waiters`, nil),
	}
}

// planFor implements [Service.TaggedPlan].
func (pl *planner) planFor(id binnacle.NodeID, g binnacle.Group) (p api.Plan, etag string) {
	pl.register(id, g)
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	n := pl.db.nodeLocked(id)
	built := pl.planLocked(id, n, n.group, pl.db.groupLocked(n.group))
	return built.plan, built.etag
}

// planLocked returns a node's plan. It rebuilds the plan only if an input has changed.
func (pl *planner) planLocked(id binnacle.NodeID, n *node, g binnacle.Group, grp *groupState) *builtPlan {
	want, steps := grp.desiredFor(id, n)
	from := planInputs{group: g, common: pl.db.common.version, desired: grp.desiredVersion, steps: steps, orders: n.orderVersion}
	if pl.credentials != nil {
		from.credentials = pl.credentials(g)
	}
	if n.plan.from == from && n.plan.etag != "" {
		return &n.plan
	}
	p := api.Plan{
		Epoch:     pl.db.kv.Epoch(),
		Serial:    uint64(max(from.common, from.desired, from.steps, from.orders)),
		Drain:     n.order.Drain,
		Preview:   n.order.Preview,
		Try:       n.order.Try,
		Gossip:    pl.db.common.gossip,
		Managers:  pl.db.common.record.Managers,
		Telemetry: api.TelemetryPlan{Interval: exportInterval},
		Poll:      api.PollPlan{Phase: Phase(id) / max(pl.db.common.record.Hurry, 1)},
	}
	p.Credentials = from.credentials
	if grp.isWatched(id, n.order.Drain) {
		p.Telemetry.Interval = fineInterval
	}
	if want.Number > 0 {
		p.Revision = &api.PlanRevision{RevisionRef: want.RevisionRef, Signature: want.Signature, Since: want.Since}
		p.Revision.Canary = steps != 0 || want.Canary
		p.Revision.PrivateProxies = pl.db.hasPrivateProxiesLocked(g, want.Number)
		p.Revision.PreviewRequired = grp.rec.requiredSince()
	}
	if n.order.Restart != "" {
		p.Restart = &api.RestartOrder{ID: n.order.Restart}
	}
	p.ClusterKey = pl.db.common.record.ClusterKey
	pl.signer.signLocked(&p, g)
	pl.planBuilds.Inc()
	n.plan = builtPlan{from: from, plan: p, etag: p.ETag()}
	return &n.plan
}

// Phase returns a node's offset within phaseSpan. It depends on the id alone, so that
// it never changes a plan.
func Phase(id binnacle.NodeID) float64 {
	sum := sha256.Sum256([]byte(id)) // ids may differ in a digit only
	share := uint64(binary.BigEndian.Uint32(sum[:]))
	// Whole milliseconds keep the JSON short and quick to make.
	return float64(share*phaseSpan*1000>>32) / 1000
}

// register records the group of a node. If the node has changed groups, the new group's
// records may have lower versions. So its order record is written to raise its serial.
// If that fails, the node stays in its old group for now.
func (pl *planner) register(id binnacle.NodeID, g binnacle.Group) {
	pl.db.mu.Lock()
	n := pl.db.nodeLocked(id)
	if n.group == "" {
		n.group, n.ledger.Group, n.unstored = g, g, true
	}
	moved := n.group != g
	pl.db.mu.Unlock()
	if !moved || !pl.db.kv.Leads() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	err := pl.db.commitOrder(ctx, id, func(o *orderRecord) { o.Group = g })
	if err != nil {
		pl.log.Warn("could not store a node's new group; it keeps the plan of its old group", "node", id, "group", g, "err", err)
	}
}

// markGossipChanged implements [Service.GossipChanged].
func (pl *planner) markGossipChanged() {
	select {
	case pl.gossipChanged <- struct{}{}:
	default: // a signal is already pending
	}
}

// renewCommon gives all plans a new serial if something common changed.
func (pl *planner) renewCommon(ctx context.Context) error {
	var gossip api.GossipPlan
	if pl.gossip != nil {
		gossip = pl.gossip.GossipPlan()
	}
	var record commonRecord
	if pl.managers != nil {
		if record.Managers = pl.managers(); len(record.Managers) > 0 {
			record.Gossip, record.Hurry = &gossip, pl.phaseDivisor()
		}
	}
	if pl.signer.keys != nil {
		record.ClusterKey = pl.signer.keys.KeyPlan()
	}
	sum := sha256.Sum256(encode(struct {
		Gossip          api.GossipPlan
		Interval, Phase float64
		Managers        []string    `json:",omitempty"`
		ClusterKey      api.KeyPlan `json:",omitzero"`
	}{gossip, exportInterval, phaseSpan / max(record.Hurry, 1), record.Managers, record.ClusterKey}))
	record.Hash = hex.EncodeToString(sum[:])

	pl.db.writeMu.Lock()
	defer pl.db.writeMu.Unlock()
	return pl.db.commit(ctx, "the gossip plan", func(c *change) error {
		if c.common.record.Hash == record.Hash || !pl.db.kv.Leads() {
			if c.common.record.Gossip == nil {
				c.common.gossip = gossip
			}
			return nil
		}
		c.bookkeeping = true
		c.ops = append(c.ops, state.OpPut(keyCommon, encode(record)))
		c.done = append(c.done, func(version int64) {
			c.common.gossip = gossip
			c.setCommonLocked(record, version)
		})
		return nil
	})
}

// phaseDivisor returns the factor by which phases are shortened. It keeps the nodes of a
// failed manager below about 500 new connections a second. It has few steps, since each
// changes all plans.
func (pl *planner) phaseDivisor() float64 {
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	switch n := len(pl.db.nodes); {
	case n <= 1000:
		return 20
	case n <= 4000:
		return 5
	}
	return 1
}

// PlanWatch follows the plan of one node. It costs no goroutine and no read of the
// state: 10,000 nodes may be watched together.
type PlanWatch struct {
	planner *planner
	id      binnacle.NodeID
	n       *node
	changed func()
}

// watch implements [Service.WatchPlan].
func (pl *planner) watch(id binnacle.NodeID, g binnacle.Group, changed func()) *PlanWatch {
	pl.register(id, g)
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	w := &PlanWatch{planner: pl, id: id, n: pl.db.nodeLocked(id), changed: changed}
	w.n.watches = append(w.n.watches, w)
	pl.waiters.Inc()
	return w
}

// ETag returns the ETag of the current plan, or ErrForgotten.
func (w *PlanWatch) ETag() (string, error) {
	pl := w.planner
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	if w.n.gone {
		return "", ErrForgotten
	}
	return pl.planLocked(w.id, w.n, w.n.group, pl.db.groupLocked(w.n.group)).etag, nil
}

// Stop ends the watch. Call it only once.
func (w *PlanWatch) Stop() {
	pl := w.planner
	pl.db.mu.Lock()
	defer pl.db.mu.Unlock()
	if i := slices.Index(w.n.watches, w); i >= 0 {
		w.n.watches = slices.Delete(w.n.watches, i, i+1)
	}
	pl.waiters.Dec()
}
