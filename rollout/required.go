package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
)

// maxSkipReason bounds the reason for skipping a preview, which the audit log keeps.
const maxSkipReason = 200

// Reasons for consent while no node can preview. They continue a sentence about a change.
const (
	followsHarmfulPreview = "follows a preview that found harm, and no node can preview it now"
	refusedBefore         = "was refused before, and no node can preview it now"
)

// A consentError is the refusal of a rollout that lacks consent.
type consentError struct {
	*api.Problem
	// harm continues a sentence about the change.
	harm string
}

// Unwrap returns the problem that the caller sees.
func (e *consentError) Unwrap() error { return e.Problem }

// harmOf returns what a refused rollout needs consent to, or "".
func harmOf(err error) string {
	if refusal, ok := errors.AsType[*consentError](err); ok {
		return refusal.harm
	}
	return ""
}

// needsConsent reports whether an impact breaks something or removes a protection.
func needsConsent(i api.Impact) bool {
	switch i.Kind {
	case api.ImpactProtectionLost, api.ImpactCheckLost, api.ImpactForwardingLost, api.ImpactOriginLost, api.ImpactTimeoutExceeded, api.ImpactOtherGroup:
		return true
	case api.ImpactKeyRemoved, api.ImpactKeyRestricted:
		return i.Requests > 0
	}
	return false
}

// A demand is what a group demands of one rollout.
type demand struct {
	preview, consent bool
	// waived says why a group that requires previews demands none.
	waived string
	// leaves has the revisions whose protections it needs consent to lose, whatever the group requires. 0 stands for
	// the nodes' own files.
	leaves []binnacle.Revision
	// isWayBack says that it needs nothing else.
	isWayBack bool
}

// demandOf returns what a rollout of the configuration with this hash needs.
func (pv *previewer) demandOf(g binnacle.Group, sha string) demand {
	pv.db.mu.Lock()
	grp := pv.db.groupLocked(g)
	isRequired, desired := grp.rec.RequirePreview, grp.desired
	back := pv.db.revisionLocked(g, pv.db.rollbackToLocked(g))
	leaves := pv.db.leftByLocked(g, sha)
	accepted := pv.db.acceptedLocked(g)
	couldPreview := pv.db.couldPreviewLocked(g)
	pv.db.mu.Unlock()

	undoesRollouts := desired.SHA256 == sha // those that have yet to complete
	need := demand{isWayBack: undoesRollouts || back != nil && back.SHA256 == sha}
	switch {
	case accepted == 0:
		need.leaves = []binnacle.Revision{0}
	case need.isWayBack:
		need.leaves = leaves
	case len(leaves) > 0 && accepted != 0: // What the rollouts before it lose has had their consent.
		need.leaves = []binnacle.Revision{accepted}
	}
	switch {
	case !isRequired:
	case undoesRollouts:
		need.consent = len(leaves) > 0
	case desired.Number == 0:
		need.waived = "it is the group's first revision"
	case need.isWayBack:
		need.consent = len(leaves) > 0
		need.waived = "a rollback leads to this revision"
	default:
		need.preview, need.consent, need.waived = demandOfNodes(pv.chooseNodes(g), couldPreview)
	}
	return need
}

// demandOfNodes returns what a group that requires previews can demand with its present nodes.
func demandOfNodes(nodes []api.PreviewNode, couldPreview bool) (preview, consent bool, waived string) {
	switch {
	case slices.ContainsFunc(nodes, isAble):
		return true, true, ""
	case slices.ContainsFunc(nodes, func(n api.PreviewNode) bool { return n.Detail == servesNothing }):
		return false, true, "the nodes that can preview serve nothing"
	case couldPreview:
		return false, true, "the nodes that can preview are away"
	}
	return false, false, "no node of the group can preview"
}

// couldPreviewLocked reports whether a group has had a node that can preview.
func (m *memory) couldPreviewLocked(g binnacle.Group) bool {
	for _, n := range m.nodes {
		if n.group == g && whyNoPreview(n.ledger) == "" {
			return true
		}
	}
	return m.groupLocked(g).rec.CouldPreview
}

// rememberPreviews keeps what couldPreviewLocked needs of a node that is about to be forgotten.
func (c *change) rememberPreviews(id binnacle.NodeID) {
	if n := c.nodes[id]; n != nil && whyNoPreview(n.ledger) == "" && c.groupLocked(n.group).rec.Last > 0 {
		c.editGroup(n.group, func(group *groupRecord) { group.CouldPreview = true })
	}
}

func isAble(n api.PreviewNode) bool { return n.State != api.PreviewNodeUnable }

// checkRequired refuses a rollout that lacks the preview or the consent that it needs.
// Otherwise it returns why a required preview is waived, or "".
func (pv *previewer) checkRequired(ctx context.Context, df *differ, rev api.Revision, config []byte, asked api.NewRollout) (waived string, err error) {
	if len(asked.SkipPreview) > maxSkipReason {
		return "", invalid("the reason for skipping the preview is %d bytes long; the limit is %d", len(asked.SkipPreview), maxSkipReason)
	}
	if err := findings.CheckAcceptances(asked.Accept); err != nil {
		return "", invalid("accept: %v", err)
	}
	need := pv.demandOf(rev.Group, rev.SHA256)
	waived = need.waived
	if need.consent && !need.isWayBack {
		if waived, err = pv.checkReviewed(ctx, df, rev, config, asked, need); err != nil {
			return "", err
		}
	}
	return waived, df.checkLosses(ctx, rev.Group, need.leaves, config, asked)
}

// checkReviewed is the part of checkRequired for a group that requires previews.
func (pv *previewer) checkReviewed(ctx context.Context, df *differ, rev api.Revision, config []byte, asked api.NewRollout, need demand) (waived string, _ error) {
	g := rev.Group
	if strings.TrimSpace(asked.SkipPreview) != "" {
		return "the caller has skipped it", nil
	}
	pv.db.mu.Lock()
	p, desired := pv.db.groupLocked(g).preview, pv.db.groupLocked(g).desired
	stored := pv.db.revisionLocked(g, rev.Number)
	pv.db.mu.Unlock()
	// A change can carry the harm that the last preview found in other bytes, and the diff need not show it.
	// That says nothing once the group has moved on.
	isRecent := !p.Started.Before(desired.Since)
	lastWasHarmful := isRecent && p.SHA256 != desired.SHA256 && p.Verdict == api.PreviewBreaking
	isCurrent := isRecent && p.SHA256 == rev.SHA256
	hasPreview := isCurrent && !p.running() && slices.ContainsFunc(p.Nodes, isAble)
	switch {
	case hasPreview:
		need.waived = ""
	case need.preview:
		return "", conflict("group %s requires a preview of this configuration on its nodes: run one first, or give a reason with --skip-preview (skip_preview)", g)
	default:
		p = previewRecord{}
	}
	if asked.Consent {
		return need.waived, nil
	}
	d, err := df.withDesired(ctx, g, config)
	if err != nil {
		return "", err
	}
	effects := findings.Unaccepted(findings.NeedingConsent(d), asked.Accept)
	harms := findings.Harms(effects, p.Verdict)
	// An earlier preview may have found what the diff does not show.
	wasRefused := stored != nil && stored.Aside != nil && stored.Aside.Refused
	// A client answers a refusal with a preview of its own, which replaces the harmful one. The reason stays the same.
	followsHarm := lastWasHarmful || wasRefused && stored.Aside.Harm == followsHarmfulPreview
	switch {
	case hasPreview:
	case followsHarm:
		harms = append(harms, followsHarmfulPreview)
	case wasRefused:
		harms = append(harms, refusedBefore)
	}
	if len(harms) == 0 {
		return need.waived, nil
	}
	advice := "add --yes (in the API, consent)"
	if len(effects) == len(harms) {
		advice = fmt.Sprintf("add %s, or --yes (in the API, accept or consent)", findings.AcceptFlags(effects))
	}
	if findings.LacksLiveCalls(&p.Preview) {
		advice = "compare the calls that differ with --preview (live_calls), or " + advice
	}
	return "", &consentError{conflict("group %s requires your consent, because the change %s: %s", g, harms[0], advice), harms[0]}
}
