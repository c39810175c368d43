package activity

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

// Aggregator keeps the live aggregates. All methods are safe for concurrent
// use. What the read methods return is shared by all readers: treat it as
// read-only.
type Aggregator struct {
	tables
	in       ingest   // adds increases to the tables
	readings readings // what readers get

	store *metrics.Store
	// continuesCounts says that the store continues the streams of an older version's checkpoint.
	continuesCounts bool
	warnedOf        uint64 // points over the limits
}

// SetBake says whether a group is in a bake: its written roll-ups then have a sample
// every 2 s, not every 10.
func (a *Aggregator) SetBake(g binnacle.Group, on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if w := a.in.writer; w != nil && on {
		w.bakes[g] = true
	} else if w != nil {
		delete(w.bakes, g)
	}
}

// Forget drops a node: its aggregates and its requests_total. The manager calls it when a node is
// forgotten or revoked.
func (a *Aggregator) Forget(id binnacle.NodeID) {
	a.db.Forget(id)
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.senders, id)
	delete(a.began, scope{kindNode, string(id)})
	for kid, k := range a.keys.byID {
		if kid.node == id && (kid.kind == kindNode || kid.kind == kindNodeBackend) {
			a.keys.drop(k)
		}
	}
	a.keys.release()
	a.readings.invalidate()
}

// Unmanaged lists the unmanaged senders, ordered by id. Those that were silent
// for a week are forgotten.
func (a *Aggregator) Unmanaged() []Sender {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := []Sender{}
	for _, s := range a.senders {
		if !s.managed && !s.LastSeen.IsZero() {
			all = append(all, a.describe(s))
		}
	}
	slices.SortFunc(all, func(x, y Sender) int { return cmp.Compare(x.ID, y.ID) })
	return all
}

// IncompleteSince returns the time from which the counts of a group lack telemetry that is still
// to come, or the zero time if they are whole. An empty group stands for all.
func (a *Aggregator) IncompleteSince(g binnacle.Group) time.Time {
	return a.incompleteSince(func(own binnacle.Group) bool { return g == "" || g == own })
}

// GroupIncompleteSince is IncompleteSince, but the empty group stands only for the gateways without a group.
func (a *Aggregator) GroupIncompleteSince(g binnacle.Group) time.Time {
	return a.incompleteSince(func(own binnacle.Group) bool { return g == own })
}

func (a *Aggregator) incompleteSince(selects func(binnacle.Group) bool) time.Time {
	since := a.db.IncompleteSinceFunc(selects)
	if a.in.writer == nil {
		return since
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for group, held := range a.in.writer.heldSince {
		if selects(group) && (since.IsZero() || held < since.UnixMilli()) {
			since = time.UnixMilli(held)
		}
	}
	return since
}

// CountedSince returns the time from which the roll-ups count by reason.
func (a *Aggregator) CountedSince() time.Time { return time.Unix(0, a.countedSince) }
