package agent

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

// Only a rollout changes what a node serves. A restored manager, or that of another cluster, does not
// know what was rolled out, so its first plan is no such order.

// returnTimeout bounds one attempt to return a revision. The supervisor waits for it.
const returnTimeout = 15 * time.Second

// mandate is the last order to run a revision that the node has carried out.
type mandate struct {
	Cluster  binnacle.ClusterID `json:"cluster"`
	Group    binnacle.Group     `json:"group"`
	Epoch    uint64             `json:"epoch"`
	Revision api.PlanRevision   `json:"revision"`
}

// mandateOf returns the zero value for a plan without a revision.
func mandateOf(p api.Plan, id *identity) mandate {
	if planRevision(p) == 0 {
		return mandate{}
	}
	m := mandate{Cluster: id.Cluster, Group: id.Group, Epoch: p.Epoch, Revision: *p.Revision}
	m.Revision.Since = m.Revision.Since.UTC() // so that mandates can be compared
	m.Revision.PreviewRequired = m.Revision.PreviewRequired.UTC()
	return m
}

// receipt names the first plan of a restored manager that takes the node's revision into account.
type receipt struct{ epoch, serial uint64 }

// recordMandate stores that the node runs what p asks for.
func (s *supervisor) recordMandate(p api.Plan, id *identity) {
	m := mandateOf(p, id)
	if s.run.ref == s.desired(p) && m != s.ledger.Mandate {
		last := s.ledger.Mandate
		if last.Revision.SHA256 != m.Revision.SHA256 && s.ledger.proven(last.Revision.RevisionRef) {
			s.ledger.Former = last
		}
		s.ledger.Mandate = m
		s.saveLedger()
	}
}

// keepsRevision reports whether the node must ignore the revision of p. After a restore, it first
// returns its own to the manager.
func (s *supervisor) keepsRevision(ctx context.Context, p api.Plan, id *identity) bool {
	held := s.ledger.Mandate
	hasRevision := held.Revision.Number != 0 && (s.run.ref.Number != 0 || s.awaitsRevision())
	if hasRevision && held.Cluster != id.Cluster && planRevision(p) == 0 {
		s.kept = fmt.Sprintf("it serves revision %d of its former cluster %s until group %s gets a rollout", cmp.Or(s.run.ref.Number, held.Revision.Number), held.Cluster, id.Group)
		s.retryAt = time.Time{}
		return true
	}
	isRestored := hasRevision && held.Cluster == id.Cluster && held.Group == id.Group && held.Epoch != p.Epoch
	if isRestored && s.receipt.epoch != p.Epoch && !s.tryReturn(ctx, p.Epoch, id) {
		return true
	}
	s.kept = ""
	return isRestored && p.Serial < s.receipt.serial
}

// tryReturn reports whether the manager has given a receipt. It backs off after a failure.
func (s *supervisor) tryReturn(ctx context.Context, epoch uint64, id *identity) bool {
	if time.Now().Before(s.retryAt) {
		return false
	}
	got, err := s.returnRevision(ctx, id)
	if err == nil {
		s.receipt = receipt{epoch, got.Serial}
		s.retryAt, s.retries = time.Time{}, 0
		return true
	}
	if s.retries == 0 {
		s.log.Warn("could not return the revision to the restored manager; keeping it and retrying", "revision", s.run.ref.Number, "err", err)
	}
	s.kept = fmt.Sprintf("the restored manager has not taken back revision %d: %v", s.run.ref.Number, err)
	s.retryAt = time.Now().Add(nodetiming.RetryDelay(s.retries, 0, rand.Float64()))
	s.retries++
	return false
}

// returnRevision sends the mandate and the former one, and each configuration that the manager lacks.
func (s *supervisor) returnRevision(ctx context.Context, id *identity) (api.ServedReceipt, error) {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	send := func(served api.ServedRevision) (api.ServedReceipt, error) {
		return s.a.managers.client().ReturnRevision(ctx, id.NodeID, served)
	}
	served := api.ServedRevision{PlanRevision: s.ledger.Mandate.Revision, Former: s.formerRevision(id)}
	got, err := send(served)
	if err == nil && got.NeedsConfig {
		whole := served
		if whole.Config = s.configToReturn(served.RevisionRef); whole.Config == nil {
			return got, nil
		}
		got, err = send(whole)
	}
	if err != nil || !got.NeedsFormerConfig || served.Former == nil {
		return got, err
	}
	if served.Former.Config = s.configToReturn(served.Former.RevisionRef); served.Former.Config == nil {
		return got, nil
	}
	if _, err := send(served); err != nil { // The node must follow its plans all the same.
		s.log.Warn("could not return the former revision, so no rollback leads to it", "revision", served.Former.Number, "err", err)
	}
	return got, nil
}

// formerRevision returns the former mandate if it is of the node's present group, and otherwise nil.
func (s *supervisor) formerRevision(id *identity) *api.ServedRevision {
	former := s.ledger.Former
	if former.Cluster != id.Cluster || former.Group != id.Group {
		return nil
	}
	return &api.ServedRevision{PlanRevision: former.Revision}
}

// configToReturn returns the bytes of a revision, or nil if the node no longer has them.
func (s *supervisor) configToReturn(ref api.RevisionRef) []byte {
	if s.run.ref == ref {
		return s.run.config.raw
	}
	c, err := s.load(ref)
	if err != nil {
		s.log.Warn("the revision cannot be returned, because it is no longer on disk", "revision", ref.Number, "err", err)
		return nil
	}
	return c.raw
}
