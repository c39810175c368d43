package incident

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// An episode names any deploy of the hour before it. This file says whether it has begun with that deploy.

// addBeginning sets BeganWith, if an episode has begun with a deploy.
func (w *Watcher) addBeginning(ctx context.Context, d *api.IncidentDetail) {
	if w.o.Deploys == nil || len(d.Episodes) == 0 {
		return
	}
	deploys, err := w.o.Deploys(ctx, d.Since.Add(-rolloutsWithin-deployNoticedWithin), d.Until)
	if err != nil {
		d.Warnings = append(d.Warnings, "The deploys could not be read: "+err.Error())
	}
	d.BeganWith = beginningOf(&d.Incident, deploys)
}

// beginningOf describes the first episode that has begun with one of some deploys. It returns nil if none has.
func beginningOf(in *api.Incident, deploys []api.Deploy) *api.IncidentBeginning {
	byStart := func(a, b api.IncidentEpisode) int { return a.Since.Compare(b.Since) }
	for _, e := range slices.SortedStableFunc(slices.Values(in.Episodes), byStart) {
		i := slices.IndexFunc(deploys, func(d api.Deploy) bool { return hasBegunWith(&e, &d) })
		if i < 0 {
			continue
		}
		subject := []api.Phrase{{Text: "Began with "}}
		if e.Since.Sub(in.Since) > harm.Together {
			subject = []api.Phrase{{Text: "Its problem of "}, {Time: e.Since}, {Text: " began with "}}
		}
		return &api.IncidentBeginning{Sentence: append(subject, describeDeploy(&deploys[i])...), Result: deploys[i].Result}
	}
	return nil
}

// hasBegunWith reports whether an episode has followed a deploy at once, or in time to fail it.
func hasBegunWith(e *api.IncidentEpisode, d *api.Deploy) bool {
	const promptly = 2 * time.Minute

	isNamed := slices.ContainsFunc(e.Change, func(p api.Phrase) bool { return p.Link == deployLink(d.ID) })
	followsPass := d.Result == api.VerdictPass && !e.Since.Before(d.Decided)
	var failed time.Time
	if d.Result == api.VerdictFail {
		failed = d.Decided
	}
	if d.FollowUp != nil && d.FollowUp.Result == api.VerdictFail {
		failed = d.FollowUp.Decided
	}
	return isNamed && !followsPass && (e.Since.Sub(d.Started) <= promptly || !e.Since.After(failed))
}

func deployLink(id uint64) string { return fmt.Sprint("/deploys/", id) }

// describeDeploy ends a sentence with a deploy and its verdict, and adds one about what ran before it.
func describeDeploy(d *api.Deploy) []api.Phrase {
	outcomes := map[api.VerdictResult]string{
		api.VerdictPass:         "passed its check",
		api.VerdictFail:         "failed its check",
		api.VerdictInconclusive: "could not be judged",
	}
	earlier := d.PreviousVersion
	if d.Seen != nil {
		earlier = cmp.Or(d.Seen.BeforeVersion, earlier)
	}
	what := "the deploy of " + versionName(d.Version) + " of " + d.Service
	before := "Before it, " + d.Service + " ran " + versionName(earlier) + "."
	if d.Version == d.PreviousVersion {
		what = "a restart of " + d.Service
		before = "Its version did not change."
	}
	outcome := cmp.Or(outcomes[d.Result], "is still being judged")
	return []api.Phrase{{Text: what, Link: deployLink(d.ID)}, {Text: ", which " + outcome + ". " + before}}
}

func versionName(version string) string {
	if version == "" || version == "undefined" { // KrakenD sends that for none.
		return "no version"
	}
	return version
}
