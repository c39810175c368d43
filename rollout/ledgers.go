package rollout

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// flushBatch and flushBytes bound the ledgers stored in one transaction.
const (
	flushBatch = state.MaxTxnOps / 2
	flushBytes = state.MaxValueBytes
)

// ledgerKeeper records the status reports of nodes. It passes each one to the group's
// active rollout at once, and stores the ledgers in batches.
type ledgerKeeper struct {
	db      *store
	fleet   *fleet
	planner *planner

	reports, ledgerWrites *metrics.Counter
}

func newLedgerKeeper(db *store, f *fleet, pl *planner, set *metrics.Set) *ledgerKeeper {
	return &ledgerKeeper{
		db:           db,
		fleet:        f,
		planner:      pl,
		reports:      set.NewCounter(`binnacle_node_reports_total`),
		ledgerWrites: set.NewCounter(`binnacle_ledger_writes_total`),
	}
}

// update implements [Service.Report].
func (k *ledgerKeeper) update(ctx context.Context, id binnacle.NodeID, g binnacle.Group, st api.Status) error {
	for _, e := range []*api.LedgerEntry{st.Attempted, st.Applied, st.LastGood} {
		if e != nil && len(e.SHA256) > 64 {
			return invalid("status of node %s: invalid sha256 %.80q", id, e.SHA256)
		}
	}
	if len(st.RestartDone) > 64 {
		return invalid("status of node %s: invalid restart_done %.80q", id, st.RestartDone)
	}
	k.reports.Inc()
	k.planner.register(id, g)
	name, own := k.fleet.nodeName(id), boundedProtections(st.OwnProtections)
	k.db.mu.Lock()
	n := k.db.nodeLocked(id)
	n.name = name
	restarted := st.RestartDone != "" && st.RestartDone == n.order.Restart && st.RestartDone != n.ledger.RestartDone
	outOfMemory, newOutOfMemory := n.ledger.OutOfMemory.with(st.OutOfMemory)
	cut, newCut := n.ledger.RequestsCut.with(st.RequestsCut)
	n.ledger = ledgerRecord{
		Group:       n.group,
		Reported:    now(),
		Attempted:   copyEntry(st.Attempted),
		Applied:     copyEntry(st.Applied),
		LastGood:    copyEntry(st.LastGood),
		RestartDone: st.RestartDone,
		Crashes:     st.Crashes,
		Serving:     st.Serving,
		Draining:    st.Draining,
		Restarts:    st.Restarts,
		Previews:    st.Previews[:min(len(st.Previews), 64)],
		Tries:       st.Tries,
		OutOfMemory: outOfMemory,
		RequestsCut: cut,
		Unavailable: st.Unavailable != "",
		Refused:     copyRefused(st.Refused),

		OwnProtections: own,
	}
	n.reported, n.unstored = true, true
	if !k.db.kv.Leads() { // the leader gets the same report
		k.db.unobserved = true
		k.db.mu.Unlock()
		return nil
	}
	refused := k.observeLocked(id, n)
	k.db.mu.Unlock()

	if restarted {
		k.db.recordEvent(ctx, api.Event{Kind: events.NodeRestarted, Group: g, Node: id, Actor: string(id), Message: string(id) + " restarted, as ordered by " + st.RestartDone})
	}
	if newOutOfMemory {
		k.db.recordEvent(ctx, api.Event{Kind: events.NodeOutOfMemory, Group: g, Node: id, Actor: string(id), Message: "the worker ran out of memory or was killed; check the node's memory limit"})
	}
	if newCut {
		k.db.recordEvent(ctx, api.Event{Kind: events.NodeRequestsCut, Group: g, Node: id, Actor: string(id), Message: "a replaced worker aborted requests that were still running when its drain timed out; check max_shutdown_wait_time"})
	}
	if refused != "" {
		k.db.recordEvent(ctx, refusalEvent(g, id, refused))
	}
	return nil
}

func copyEntry(e *api.LedgerEntry) *api.LedgerEntry {
	if e == nil {
		return nil
	}
	c := *e
	if len(c.Error) > maxErrorBytes {
		c.Error = strings.ToValidUTF8(c.Error[:maxErrorBytes], "") + " …"
	}
	c.Missing = words.Clip(c.Missing, maxErrorBytes)
	return &c
}

// copyRefused keeps only the first line of each error, because a ledger is stored with each report.
func copyRefused(reported []api.LedgerEntry) (kept []*api.LedgerEntry) {
	for _, e := range reported[:min(len(reported), api.MaxRefused)] {
		if len(e.SHA256) <= 64 {
			e.Error = e.Summary()
			kept = append(kept, copyEntry(&e))
		}
	}
	return kept
}

// observeLocked applies a node's new ledger to the running rollout of its group. It
// returns the text of an event if the node refused just now.
func (k *ledgerKeeper) observeLocked(id binnacle.NodeID, n *node) string {
	if n.ledger.Attempted.GivenUp() {
		k.db.wakeRun() // even if the rollout has ended
	}
	r := k.db.activeLocked(n.group)
	if r == nil {
		return ""
	}
	if r.rec.State == api.RolloutRollingBack || r.rec.Strategy == StrategyRestart {
		k.db.wakeRun() // the strategy reads the ledgers directly
		return ""
	}
	was := r.failure(id)
	if !r.observe(id, n) {
		return ""
	}
	k.db.wakeRun()
	switch is := r.failure(id); {
	case is == "" || was != "":
		return ""
	case r.rec.Lost[id] != "":
		return fmt.Sprintf("%s: %s", r.rec.ID, is)
	default:
		return fmt.Sprintf("%s: revision %d was refused: %s", r.rec.ID, r.rec.To, is)
	}
}

// observeMissed applies the reports that arrived while this manager was not the leader
// to the active rollouts.
func (k *ledgerKeeper) observeMissed(ctx context.Context) {
	var refusals []api.Event
	k.db.mu.Lock()
	if k.db.unobserved {
		k.db.unobserved = false
		for id, n := range k.db.nodes {
			if !n.reported {
				continue
			}
			if refused := k.observeLocked(id, n); refused != "" {
				refusals = append(refusals, refusalEvent(n.group, id, refused))
			}
		}
	}
	k.db.mu.Unlock()
	for _, e := range refusals {
		k.db.recordEvent(ctx, e)
	}
}

func refusalEvent(g binnacle.Group, id binnacle.NodeID, message string) api.Event {
	return api.Event{Kind: events.RolloutNodeRefused, Group: g, Node: id, Actor: string(id), Message: message}
}

// flush stores the ledgers that changed, many at a time.
func (k *ledgerKeeper) flush(ctx context.Context) error {
	k.db.writeMu.Lock() // so that a forgotten node's ledger is not written back
	defer k.db.writeMu.Unlock()
	type entry struct {
		n     *node
		key   string
		value []byte
	}
	var entries []entry
	k.db.mu.Lock()
	for id, n := range k.db.nodes {
		if n.unstored {
			n.unstored = false
			entries = append(entries, entry{n, ledgerKey(id), encode(n.ledger)})
		}
	}
	k.db.mu.Unlock()
	var errs []error
	for len(entries) > 0 {
		var ops []state.Op
		for size := 0; len(ops) < min(flushBatch, len(entries)); {
			e := entries[len(ops)]
			size += len(e.key) + len(e.value)
			if len(ops) > 0 && size > flushBytes {
				break
			}
			ops = append(ops, state.OpPut(e.key, e.value))
		}
		batch := entries[:len(ops)]
		entries = entries[len(ops):]
		err := k.db.commit(ctx, words.Count(len(batch), "ledger"), func(c *change) error {
			c.ops, c.bookkeeping = ops, true
			c.undo = append(c.undo, func() {
				for _, e := range batch {
					e.n.unstored = !e.n.gone
				}
			})
			return nil
		})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		k.ledgerWrites.Add(len(batch))
	}
	return errors.Join(errs...)
}
