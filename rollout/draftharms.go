package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// The consent of an edit covers only its own change. This file finds the harm that an edit brings to
// nodes because of the drafts that it carries.

// harms are the effects of a change that need consent.
type harms []api.Impact

// has reports whether one of the harms is of the same kind and subject as harm.
func (all harms) has(harm api.Impact) bool {
	return slices.ContainsFunc(all, func(other api.Impact) bool {
		return other.Kind == harm.Kind && route.Identity(other.Subject) == route.Identity(harm.Subject)
	})
}

// harms returns all harms of a change. The impacts of a diff will not do, because their list is bounded.
func (df *differ) harms(ctx context.Context, g binnacle.Group, before, after []byte) harms {
	isHarmless := func(i api.Impact) bool { return !needsConsent(i) }
	c := configdiff.Of(before, after)
	found := slices.DeleteFunc(df.allImpacts(ctx, g, c), isHarmless)
	return append(found, df.removedTraffic(ctx, g, c)...)
}

// removedTraffic returns the endpoints that a change removes although they have traffic.
func (df *differ) removedTraffic(ctx context.Context, g binnacle.Group, c configdiff.Change) (found harms) {
	endpoints, _, _ := c.JSON() // What is not JSON has no endpoints.
	endpoints = slices.DeleteFunc(endpoints, func(e api.EndpointDiff) bool { return e.Change != configdiff.Removed })
	if len(endpoints) == 0 || df.telemetry == nil {
		return nil
	}
	traffic, err := measure.EndpointTraffic(ctx, df.telemetry, g, now().Add(-trafficFor), now())
	if err != nil {
		df.log.Warn("could not read the endpoint traffic for the drafts of an edit", "group", g, "err", err)
	}
	isUsed := map[string]bool{}
	for name, t := range traffic {
		if t.Requests > 0 {
			isUsed[route.Identity(name)] = true
		}
	}
	for _, e := range endpoints {
		if isUsed[route.Identity(e.Endpoint)] {
			found = append(found, api.Impact{Kind: api.ImpactEndpointRemoved, Subject: e.Endpoint, Text: "removes " + e.Endpoint + ", which has traffic"})
		}
	}
	return found
}

// A draftReview divides the harm of an edit's result among its drafts.
type draftReview struct {
	differ *differ
	group  binnacle.Group
	drafts []api.Draft
	// accepted is the configuration below the drafts, base that of the last draft, and result that of the edit.
	accepted, base, result []byte
	// err is the first failure to read a draft.
	err error
}

// carriedDrafts returns the drafts that an edit of current carries, with their harms. d is its result.
func (ed *editor) carriedDrafts(ctx context.Context, current Document, d *draft) ([]api.Draft, error) {
	g := current.Group
	ed.db.mu.Lock()
	stored, accepted, preview := ed.db.draftsLocked(g), ed.db.acceptedLocked(g), ed.db.groupLocked(g).preview
	isPreviewFresh := !preview.Started.Before(ed.db.groupLocked(g).desired.Since)
	ed.db.mu.Unlock()
	if len(stored) == 0 || stored[len(stored)-1].Number != current.Number { // The edit skips the queue, or starts over.
		return nil, nil
	}
	r := &draftReview{differ: ed.differ, group: g, base: current.Config, result: d.config}
	isPreviewed := preview.SHA256 == d.SHA256
	for _, rev := range stored {
		r.drafts = append(r.drafts, api.Draft{Revision: rev.Number, Author: rev.Author, Message: rev.Message})
		isPreviewed = isPreviewed || preview.SHA256 == rev.SHA256
	}
	if accepted == 0 {
		return r.drafts, nil
	}
	r.accepted = r.read(ctx, accepted)
	r.blameDiff(ctx)
	if isPreviewed && isPreviewFresh {
		r.blamePreview(ctx, preview.Endpoints)
	}
	return r.drafts, r.err
}

func (r *draftReview) read(ctx context.Context, n binnacle.Revision) []byte {
	_, config, err := r.differ.revisions.read(ctx, r.group, n)
	r.err = cmp.Or(r.err, err)
	return config
}

// blame gives a harm to the draft that has brought it. has reports whether a draft's configuration has
// the harm. The search is binary, because a script can store hundreds of drafts.
func (r *draftReview) blame(text string, has func(n binnacle.Revision) bool) {
	i := sort.Search(len(r.drafts)-1, func(i int) bool { return has(r.drafts[i].Revision) })
	if len(r.drafts[i].Harms) < maxImpacts {
		r.drafts[i].Harms = append(r.drafts[i].Harms, text)
	}
}

// blameDiff finds the harms that the configurations show. It leaves out those that the edit repairs.
func (r *draftReview) blameDiff(ctx context.Context) {
	ofDrafts := r.differ.harms(ctx, r.group, r.accepted, r.base)
	if len(ofDrafts) == 0 {
		return
	}
	known := map[binnacle.Revision]harms{r.drafts[len(r.drafts)-1].Revision: ofDrafts}
	harmsOf := func(n binnacle.Revision) harms {
		if _, isKnown := known[n]; !isKnown {
			known[n] = r.differ.harms(ctx, r.group, r.accepted, r.read(ctx, n))
		}
		return known[n]
	}
	own := r.differ.harms(ctx, r.group, r.base, r.result)
	for _, harm := range r.differ.harms(ctx, r.group, r.accepted, r.result) {
		isOwn := slices.ContainsFunc(own, func(other api.Impact) bool { return other.Text == harm.Text })
		switch {
		case ofDrafts.has(harm):
			r.blame(harm.Text, func(n binnacle.Revision) bool { return harmsOf(n).has(harm) })
		case !isOwn: // The edit has moved a draft's harm, as by a new path.
			r.blame(harm.Text, func(n binnacle.Revision) bool { return len(harmsOf(n)) > 0 })
		}
	}
}

// blamePreview finds the breaking differences that may come from the drafts. A preview cannot tell two changes at one
// endpoint apart, so a draft's harm is then presumed, unless its keys cannot cause any.
func (r *draftReview) blamePreview(ctx context.Context, endpoints []api.PreviewEndpoint) {
	endpoints = slices.DeleteFunc(slices.Clone(endpoints), func(e api.PreviewEndpoint) bool { return e.Outcome != api.OutcomeBreaking })
	if len(endpoints) == 0 {
		return
	}
	ofEdit, ofDrafts := editsBetween(r.base, r.result), editsBetween(r.accepted, r.base)
	known := map[binnacle.Revision]keyEdits{}
	for _, e := range endpoints {
		suspects := ofDrafts.suspectsBeside(ofEdit, e.Endpoint)
		if len(suspects) == 0 {
			continue
		}
		text := "has breaking differences at " + e.Endpoint + " in its preview"
		if len(ofEdit.at(e.Endpoint).potent()) > 0 {
			text = "changes " + e.Endpoint + " too, where the preview has breaking differences"
		}
		r.blame(text, func(n binnacle.Revision) bool {
			if _, isKnown := known[n]; !isKnown {
				known[n] = editsBetween(r.accepted, r.read(ctx, n))
			}
			return slices.ContainsFunc(suspects, known[n].at(e.Endpoint).touch)
		})
	}
}

// markBlocking marks the harmful drafts of a group that demands consent.
func markBlocking(drafts []api.Draft, need demand) {
	for i := range drafts {
		drafts[i].Blocks = need.consent && len(drafts[i].Harms) > 0
	}
}

// checkDrafts refuses the rollout of an edit that carries a blocking draft.
func checkDrafts(g binnacle.Group, drafts []api.Draft) error {
	blocking := slices.DeleteFunc(slices.Clone(drafts), func(d api.Draft) bool { return !d.Blocks })
	if len(blocking) == 0 {
		return nil
	}
	var found []string
	for _, d := range blocking {
		text := fmt.Sprintf("revision %d %s", d.Revision, d.Harms[0])
		if len(d.Harms) > 1 {
			text += fmt.Sprintf(" (and %d more)", len(d.Harms)-1)
		}
		found = append(found, text)
	}
	// A rollout of the last one accepts all, and without the first one none is left.
	first, last := blocking[0].Revision, blocking[len(blocking)-1].Revision
	p := conflict("the edit was not stored, because group %s requires consent to the harm of the drafts that it carries: %s. "+
		"Accept that with `binnacle rollout start %d --group %[1]s --yes`, or run `binnacle config drop %[4]d --group %[1]s`, and repeat the edit",
		g, listOf(found), last, first)
	p.Type = api.ProblemHarmfulDraft
	return p
}
