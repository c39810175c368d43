package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// strategy is a way to carry out a rollout. Callers hold db.writeMu.
type strategy interface {
	// begin completes the record of r, which is not stored yet, and sets what its group
	// runs. alive is sorted. It returns the message of the start event.
	begin(c *change, r *rollout, alive []candidate) (message string, err error)
	// advance commits the next move of an active rollout, if there is one.
	advance(ctx context.Context, r *rollout, at time.Time) error
}

// gatedStrategy is a strategy that uses a gate. The additional methods are called
// only while the rollout has one.
type gatedStrategy interface {
	strategy
	// experimentLocked returns what the gate should compare now, or false if nothing.
	experimentLocked(rec rolloutRecord, alive []binnacle.NodeID, at time.Time) (measure.Experiment, bool)
	// applyVerdictLocked updates r in memory, and reports whether to store it at once.
	applyVerdictLocked(r *rollout, q measure.Experiment, v api.Verdict) (changed bool)
	// gateUnavailableLocked is called instead if the telemetry could not be read.
	gateUnavailableLocked(r *rollout, cause error)
}

// targetLocked returns the desired state that a beginning rollout leads to. It sets the
// fields of r that are needed to recognize the nodes' answers.
func (m *memory) targetLocked(r *rollout, alive []binnacle.NodeID) (desiredRecord, error) {
	rev := m.revisionLocked(r.rec.Group, r.rec.To)
	if rev == nil {
		return desiredRecord{}, m.noRevisionLocked(r.rec.Group, r.rec.To)
	}
	r.rec.SHA256, r.rec.Stale = rev.SHA256, m.staleFailuresLocked(alive, rev.SHA256)
	return desiredRecord{RevisionRef: rev.RevisionRef, Signature: rev.Signature, Since: r.rec.Started, Order: r.number}, nil
}

func describeStart(rec rolloutRecord, nodes int) string {
	what := "rollout"
	if rec.Rollback {
		what = "rollback"
	}
	return fmt.Sprintf("%s from revision %d to %d on %s", what, rec.From, rec.To, words.Count(nodes, "node"))
}

// staleFailuresLocked returns the times of earlier failed attempts at a configuration. They do
// not count as answers to a new rollout.
func (m *memory) staleFailuresLocked(ids []binnacle.NodeID, sha string) map[binnacle.NodeID]time.Time {
	var stale map[binnacle.NodeID]time.Time
	for _, id := range ids {
		if n := m.nodes[id]; n != nil {
			if e := n.ledger.Attempted; e != nil && e.SHA256 == sha && e.Error != "" {
				if stale == nil {
					stale = make(map[binnacle.NodeID]time.Time)
				}
				stale[id] = e.Time
			}
		}
	}
	return stale
}

// anyRestartsLocked reports whether any of the nodes must restart its gateway to apply a
// revision.
func (m *memory) anyRestartsLocked(ids []binnacle.NodeID) bool {
	return slices.ContainsFunc(ids, func(id binnacle.NodeID) bool {
		n := m.nodes[id]
		return n != nil && n.ledger.Restarts
	})
}

// waitsForProof is the reason of a rollout that waits until its nodes have served. It
// counts no nodes, because each change of a reason is a write.
const waitsForProof = "the nodes have applied the revision; the rollout completes once they have run it for 10 seconds"

// unprovenLocked returns the confirmed nodes on which the revision is not yet the last
// good one. That takes ten seconds of good probes, with or without traffic.
func (m *memory) unprovenLocked(r *rollout, at time.Time) []binnacle.NodeID {
	var out []binnacle.NodeID
	away := r.away(at)
	for _, id := range r.rec.Confirmed {
		if n := m.nodes[id]; !away[id] && n != nil && !isRevision(n.ledger.LastGood, r.rec.SHA256) {
			out = append(out, id)
		}
	}
	return out
}
