package rollout

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// After a restore, each node returns the revision that it serves. If one is newer than the backup, every
// node keeps its own until the group's next rollout, and new nodes get the one that most of them serve.

// returnsWithin is how long a group waits for a majority. Nodes reconnect within about 30 seconds.
const returnsWithin = 45 * time.Second

// restoreRecord describes what a restored backup said about a group.
type restoreRecord struct {
	Epoch uint64 `json:"epoch"`
	// Began is when the first node returned its revision. It identifies the record.
	Began time.Time `json:"began"`
	// Backup is what the group should have run, and Last its highest revision.
	Backup desiredRecord     `json:"backup"`
	Last   binnacle.Revision `json:"last"`
	// Diverged is set once a node has returned something newer.
	Diverged bool `json:"diverged,omitempty"`
	// Settled is set once the revision for new nodes is chosen.
	Settled bool `json:"settled,omitempty"`
}

// keptRevision is what a node has returned. Restore is the Began of its restoreRecord.
type keptRevision struct {
	Restore  time.Time     `json:"restore"`
	Revision desiredRecord `json:"revision"`
}

// diverged reports whether nodes keep their revisions, because no rollout has followed the restore.
func (grp *groupState) diverged() bool {
	return grp.rec.Restore.Diverged && grp.rec.Restore.Backup.Order == grp.desired.Order
}

func (grp *groupState) hasReturned(n *node) bool {
	return n.order.Kept != nil && n.order.Kept.Restore.Equal(grp.rec.Restore.Began)
}

// restoreLocked returns the record of the latest restore, which may not be stored yet.
func (m *memory) restoreLocked(grp *groupState) restoreRecord {
	rec := grp.rec.Restore
	if grp.diverged() || rec.Epoch == m.epoch && rec.Backup.Since.Equal(grp.desired.Since) {
		return rec
	}
	return restoreRecord{Epoch: m.epoch, Began: now(), Backup: grp.desired, Last: grp.rec.Last}
}

// standing says how a returned revision relates to the node's plan.
type standing uint8

const (
	standingReplaced standing = iota // a later rollout has replaced it
	standingSame
	standingNewer
)

func (m *memory) standingLocked(id binnacle.NodeID, g binnacle.Group, served api.PlanRevision) standing {
	grp := m.groupLocked(g)
	restore := m.restoreLocked(grp)
	want, _ := grp.desiredFor(id, m.nodeLocked(id))
	ordered := m.rolloutLocked(rolloutID(want.Order))
	isInherited := m.epoch > 1 && (ordered == nil || ordered.rec.Epoch != m.epoch)
	switch {
	case !isInherited:
		return standingReplaced
	case served.RevisionRef == want.RevisionRef:
		return standingSame
	case served.Number > restore.Last, served.Since.After(restore.Backup.Since), m.isNewerThanOriginLocked(g, served):
		return standingNewer
	case restore.Diverged && served.RevisionRef == restore.Backup.RevisionRef:
		return standingSame
	}
	return standingReplaced
}

// restorer takes back the revisions that nodes serve.
type restorer struct {
	db        *store
	fleet     *fleet
	revisions *revisionStore
	log       *slog.Logger
}

// TakeBack handles the revision that node id of group g serves after a restore. One of keys must have
// signed it for that group. Only the leader may call it.
func (s *Service) TakeBack(ctx context.Context, id binnacle.NodeID, g binnacle.Group, served api.ServedRevision, keys []ed25519.PublicKey) (api.ServedReceipt, error) {
	s.planner.register(id, g)
	isSigned := func(r api.PlanRevision) bool {
		return slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return api.VerifyRevision(key, s.revisions.cluster, g, r) == nil })
	}
	var receipt api.ServedReceipt
	var err error
	receipt.NeedsConfig, err = s.restorer.takeBack(ctx, id, g, served, isSigned(served.PlanRevision))
	// Without the revision that has replaced it, the former one would count as the newest.
	isTaken := err == nil && s.revisions.returned(g, served.RevisionRef) != nil
	if former := served.Former; isTaken && former != nil && former.Since.Before(served.Since) && isSigned(former.PlanRevision) {
		receipt.NeedsFormerConfig, err = s.restorer.takeBackFormer(ctx, id, g, *former)
	}
	receipt.Serial = s.Plan(id, g).Serial
	return receipt, err
}

func (rr *restorer) takeBack(ctx context.Context, id binnacle.NodeID, g binnacle.Group, served api.ServedRevision, isSigned bool) (needsConfig bool, err error) {
	rr.db.writeMu.Lock()
	defer rr.db.writeMu.Unlock()
	rr.db.mu.Lock()
	restore := rr.db.restoreLocked(rr.db.groupLocked(g))
	is := rr.db.standingLocked(id, g, served.PlanRevision)
	rr.db.mu.Unlock()
	if !isSigned && is == standingNewer {
		return false, invalid("no valid cluster key has signed revision %d of group %s; roll out a revision to replace it", served.Number, g)
	}
	if !isSigned {
		return false, nil
	}
	rev := rr.revisions.returned(g, served.RevisionRef)
	if rev == nil && len(served.Config) == 0 {
		return true, nil
	}
	if rev == nil {
		rev, err = rr.revisions.addReturned(ctx, id, g, served)
	}
	if err != nil {
		return false, err
	}
	err = rr.db.commit(ctx, "group "+string(g), func(c *change) error {
		c.noteRequirement(g, served.PreviewRequired)
		if !served.Canary {
			c.noteServed(rev, served.Number, served.Since)
		}
		// The backup may follow an earlier restore. An undone rollout must not revive what the node kept then.
		kept := c.nodeLocked(id).order.Kept
		if is == standingReplaced && kept != nil && served.Since.After(kept.Revision.Since) {
			c.editOrder(id, func(o *orderRecord) { o.Kept = nil })
		}
		return nil
	})
	if err != nil || is == standingReplaced {
		return false, err
	}
	kept := desiredRecord{RevisionRef: rev.RevisionRef, Signature: rev.Signature, Since: served.Since, Order: restore.Backup.Order, Canary: served.Canary}
	return false, rr.db.commit(ctx, "group "+string(g), func(c *change) error {
		if is == standingNewer && (!restore.Diverged || restore.Epoch != c.epoch) {
			restore.Diverged, restore.Epoch = true, c.epoch
			c.endRestoredRollouts(g)
		}
		if is == standingNewer && c.groupLocked(g).hasReturned(c.nodeLocked(id)) { // the backup itself followed a restore
			restore.Settled = false
		}
		c.editGroup(g, func(group *groupRecord) { group.Restore = restore })
		c.editOrder(id, func(o *orderRecord) { o.Kept = &keptRevision{Restore: restore.Began, Revision: kept} })
		return nil
	})
}

// endRestoredRollouts ends the rollouts that were under way in the backup, and renews the group's plans.
func (c *change) endRestoredRollouts(g binnacle.Group) {
	grp := c.groupLocked(g)
	desired, ahead := grp.desired, grp.steps
	for _, r := range c.rollouts {
		if r.rec.Group != g || r.rec.State.Ended() || r.rec.Epoch == c.epoch {
			continue
		}
		if r.active() {
			desired.endWatching()
			ahead = stepsRecord{}
			c.endNodeRestart(r.rec.Restart)
		}
		out := c.editRollout(r, func(rec *rolloutRecord) {
			rec.State, rec.Ended, rec.Gate = api.RolloutSuperseded, now(), nil
			rec.Reason = "it comes from a backup, and the nodes have moved on since"
		})
		c.record(events.RolloutSuperseded, out, "manager", out.Reason)
	}
	c.setGroup(g, desired, ahead)
}

// settleDue chooses the revision for the new nodes of each group that has diverged.
func (rr *restorer) settleDue(ctx context.Context) {
	var due []binnacle.Group
	rr.db.mu.Lock()
	for g, grp := range rr.db.groups {
		if grp.diverged() && !grp.rec.Restore.Settled {
			due = append(due, g)
		}
	}
	rr.db.mu.Unlock()
	for _, g := range due {
		alive := len(rr.fleet.alive(g))
		rr.db.writeMu.Lock()
		err := rr.db.commit(ctx, "group "+string(g), func(c *change) error {
			c.settle(g, alive)
			return nil
		})
		rr.db.writeMu.Unlock()
		if err != nil && ctx.Err() == nil {
			rr.log.Warn("could not store which revision a restored group serves; retrying", "group", g, "err", err)
		}
	}
}

// settle gives the group the revision that most nodes have returned. The lower number wins a tie,
// because the other may be a canary's.
func (c *change) settle(g binnacle.Group, alive int) {
	grp := c.groupLocked(g)
	if !grp.diverged() || c.activeLocked(g) != nil {
		return
	}
	var most []binnacle.NodeID
	keepers := c.keepersLocked(g)
	for _, number := range slices.Sorted(maps.Keys(keepers)) {
		if len(keepers[number]) > len(most) {
			most = keepers[number]
		}
	}
	awaitsMore := 2*len(most) <= alive && time.Since(grp.rec.Restore.Began) < returnsWithin
	if awaitsMore || len(most) == 0 {
		return
	}
	chosen := c.nodes[most[0]].order.Kept.Revision
	if rev := c.revisionLocked(g, chosen.Number); rev != nil && chosen.Canary { // It is the group's revision now.
		c.noteServed(rev, chosen.Number, chosen.Since)
	}
	chosen.Canary = false
	c.setGroup(g, chosen, stepsRecord{})
	c.editGroup(g, func(group *groupRecord) {
		group.Restore.Settled = true
		if group.Current <= group.Restore.Last { // nothing was pushed or edited since the restore
			group.Current = chosen.Number
		}
	})
}

// keepersLocked returns the nodes of a group by the revision that they have returned.
func (m *memory) keepersLocked(g binnacle.Group) map[binnacle.Revision][]binnacle.NodeID {
	keepers := map[binnacle.Revision][]binnacle.NodeID{}
	for id, n := range m.nodes {
		if n.group == g && m.groupLocked(g).hasReturned(n) {
			number := n.order.Kept.Revision.Number
			keepers[number] = append(keepers[number], id)
		}
	}
	return keepers
}

// divergenceTroubleLocked returns the line of a group that serves something else than a restored backup says.
func (m *memory) divergenceTroubleLocked(g binnacle.Group) api.Trouble {
	return api.Trouble{
		Key: "restore/" + string(g), Severity: api.Warning, Group: g, Link: "/config",
		Subject: "Group " + string(g), Text: m.describeDivergenceLocked(g),
	}
}

func (m *memory) describeDivergenceLocked(g binnacle.Group) string {
	grp := m.groupLocked(g)
	var served []string
	keepers := m.keepersLocked(g)
	for _, number := range slices.Sorted(maps.Keys(keepers)) {
		served = append(served, fmt.Sprintf("revision %d on %s", number, words.Count(len(keepers[number]), "node")))
	}
	if len(served) == 0 { // its nodes have been replaced
		served = []string{"revision " + grp.desired.Number.String()}
	}
	backup := "no revision"
	if number := grp.rec.Restore.Backup.Number; number != 0 {
		backup = "revision " + number.String()
	}
	return fmt.Sprintf("serves %s, but the restored backup has %s; choose one with `binnacle rollout start REVISION --group %s`", words.And(served), backup, g)
}
