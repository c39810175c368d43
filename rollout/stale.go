package rollout

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// This file refuses requests whose senders have seen an earlier state of a group, and tells them what has
// changed. It quotes no value of a configuration, because the audit log keeps these texts.

// Outdated returns the refusal of a write whose If-Match does not name current. subject is what its sender should read again.
func (s *Service) Outdated(ctx context.Context, current Document, ifMatch, subject string) error {
	return s.revisions.outdated(ctx, current, ifMatch, subject)
}

func (rs *revisionStore) outdated(ctx context.Context, current Document, ifMatch, subject string) error {
	g := current.Group
	detail := fmt.Sprintf("group %s is now at revision %d by %s", g, current.Number, authorName(current.Author))
	if number, err := strconv.ParseUint(etag.Parse(ifMatch)[0], 10, 64); err == nil {
		seen := binnacle.Revision(number)
		rs.db.mu.Lock()
		if r := rs.db.lastChangeLocked(g); r != nil && seen > current.Number {
			detail += ", after " + describeChange(r)
		}
		rs.db.mu.Unlock()
		if places := rs.placesChanged(ctx, seen, current); len(places) > 0 {
			detail += fmt.Sprintf(", which differs from revision %d in %s", seen, listOf(places))
		}
	}
	return problem(http.StatusPreconditionFailed, "Precondition Failed", "%s: read %s again and repeat your change", detail, subject)
}

// placesChanged names where current differs from an earlier revision, as far as that can be read.
func (rs *revisionStore) placesChanged(ctx context.Context, seen binnacle.Revision, current Document) (places []string) {
	_, before, err := rs.read(ctx, current.Group, seen)
	if err != nil {
		return nil
	}
	endpoints, service, _ := configdiff.Of(before, current.Config).JSON() // What is not JSON has no places with names.
	for _, e := range endpoints {
		places = append(places, fmt.Sprintf("%.200s", e.Endpoint))
	}
	if len(service) > 0 {
		places = append(places, "the settings of the service")
	}
	return places
}

// checkIfMatch refuses a push whose sender has not seen the current revision. One that has the content of that
// revision undoes nothing, so it may be repeated. A group without revisions has the ETag of revision 0.
func (rs *revisionStore) checkIfMatch(ctx context.Context, d *draft) error {
	n := rs.currentNumber(d.Group)
	if d.ifMatch == "" || etag.Matches(d.ifMatch, api.RevisionETag(n)) {
		return nil
	}
	if n == 0 {
		return problem(http.StatusPreconditionFailed, "Precondition Failed", "group %s has no revision: push without If-Match", d.Group)
	}
	current, err := rs.document(ctx, d.Group, n)
	if err != nil || current.SHA256 == d.SHA256 && string(current.source) == string(d.source) {
		return err
	}
	return rs.outdated(ctx, current, d.ifMatch, "it")
}

// checkReplaced refuses a rollout that would replace another revision than its sender has seen.
func (m *memory) checkReplaced(g binnacle.Group, r api.NewRollout) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	accepted := m.acceptedLocked(g)
	if r.From == nil || *r.From == accepted || r.Revision == accepted {
		return nil
	}
	p := conflict("the rollout would replace revision %d of group %s, not %d%s. Nothing was started: compare the revisions again", accepted, g, *r.From, m.sinceLocked(g))
	p.Type = api.ProblemOtherRevision
	return p
}

// sinceLocked returns a clause that says who has last changed what a group runs, or "".
func (m *memory) sinceLocked(g binnacle.Group) string {
	if r := m.lastChangeLocked(g); r != nil {
		return ", since " + describeChange(r)
	}
	return ""
}

// lastChangeLocked returns the newest rollout of a revision to a group, or nil.
func (m *memory) lastChangeLocked(g binnacle.Group) *rolloutRecord {
	for _, r := range slices.Backward(m.rollouts) {
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart {
			return &r.rec
		}
	}
	return nil
}

// describeChange names the last thing that a rollout has done to its group.
func describeChange(rec *rolloutRecord) string {
	switch {
	case rec.State == api.RolloutAborted:
		return "the abort of rollout " + rec.ID
	case rec.State == api.RolloutFailed, rec.State == api.RolloutRollingBack:
		return "the failure of rollout " + rec.ID
	case rec.Rollback:
		return fmt.Sprintf("the rollback %s by %s", rec.ID, authorName(rec.Author))
	}
	return fmt.Sprintf("rollout %s by %s", rec.ID, authorName(rec.Author))
}

// checkStep refuses the promotion of another step than the one under way. step counts from 1, and 0 stands for any.
func checkStep(rec *rolloutRecord, step int) error {
	switch {
	case step == 0 || step == rec.Step+1:
		return nil
	case step > rec.Step+1:
		return conflict("rollout %s is at step %d, and has not reached step %d: no gate was skipped", rec.ID, rec.Step+1, step)
	case rec.Steps[step-1].PromotedBy != "":
		return conflict("%s has already promoted step %d of rollout %s, which is now at step %d: no further gate was skipped", rec.Steps[step-1].PromotedBy, step, rec.ID, rec.Step+1)
	}
	return conflict("step %d of rollout %s has passed by itself, and it is now at step %d: no gate was skipped", step, rec.ID, rec.Step+1)
}
