package incident

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file finds the start and the end of an episode in the stored steps.

// They are searched in stepsBack steps at a time, and the start for up to maxBack. That search ends at a pause of
// maxPause.
const stepsBack, maxBack, maxPause = 12, 6 * time.Hour, 10 * time.Minute

// start returns the start of the first step with the harm. It passes over steps without requests, and over calm ones
// that chance explains.
func (q *question) start(ctx context.Context, r tally.Reader) (time.Time, error) {
	since := q.since.Truncate(tally.Step)
	var calm float64 // requests since the step that begins at since
	for from := since; r.Store() != nil && since.Sub(from) < maxPause && q.since.Sub(since) < maxBack; {
		from = from.Add(-stepsBack * tally.Step)
		steps, err := q.readSteps(ctx, r, from)
		if err != nil {
			return since, err
		}
		for _, step := range slices.Backward(steps) {
			isCalm := q.isCalm(step.Ratio)
			if isCalm {
				calm += step.Requests
			}
			if step.start.Before(q.floor) || (isCalm && !q.maySpare(calm)) {
				return since, nil
			}
			if step.Requests > 0 && !isCalm {
				since = step.start
				calm = 0
			}
		}
	}
	return since, nil
}

// maySpare reports whether partial harm can spare so many requests in a row by chance.
func (q *question) maySpare(requests float64) bool {
	// Harm that is rarer than this has no start that single requests could show.
	const minShare = 0.1

	isPartial := q.share >= minShare && q.share < harm.NearlyAll
	return isPartial && -requests*math.Log1p(-q.share) < harm.PartEvidence/2
}

// laterEnd returns the end of the harmed steps that directly follow an episode, or zero. When exports arrive out
// of order, the detector sees a recovery before the last of the harm. Unless it may have missed reports, the end
// moves only where hardly any usual failures look like the harm.
func (q *question) laterEnd(ctx context.Context, r tally.Reader, mayBeUnseen bool) (end time.Time, _ error) {
	const hardlyAny = 0.02

	if r.Store() == nil {
		return end, nil
	}
	_, until := q.steps()
	then := q.withLaterAt(until) // An episode that has ended earlier takes none of the last harm.
	steps, err := then.readSteps(ctx, r, until)
	if err != nil || !mayBeUnseen && q.usualAfter(steps[1:]) > hardlyAny {
		return end, err
	}
	for i, step := range steps {
		isCalm := q.isCalm(step.Ratio)
		// The first calm step can have the requests that were in flight at the recovery.
		hasLastHarm := step.Share() > harm.ClearRatio*q.usualAfter(steps[i+1:])
		if step.Requests > 0 && (!isCalm || hasLastHarm) {
			end = step.start.Add(tally.Step)
		}
		if isCalm {
			break
		}
	}
	return end, nil
}

// usualAfter returns the usual share, or the lower one of some steps after a recovery. A gateway that passes on
// a backend's 4xx has none that look like the harm.
func (q *question) usualAfter(steps []storedStep) float64 {
	// Fewer requests could lack the usual failures by chance.
	const minRequests = 50

	var sum harm.Ratio
	for _, step := range steps {
		sum = sum.Plus(step.Ratio)
	}
	if sum.Requests < minRequests {
		return q.usual()
	}
	return min(q.usual(), max(sum.Share(), harm.BaseShare))
}

// hasInexactEdge reports whether the first or the last step of an episode has requests of other times.
func (q *question) hasInexactEdge(r tally.Reader, since, until time.Time) bool {
	if r.Store() == nil {
		return false
	}
	gaps := r.Store().Gaps(since, since.Add(tally.Step))
	if !q.until.IsZero() {
		gaps = append(gaps, r.Store().Gaps(until.Add(-tally.Step), until)...)
	}
	return slices.ContainsFunc(gaps, func(g tally.Gap) bool {
		movesRequests := g.Cause == string(api.GapEstimated) || g.Cause == string(api.GapClock)
		return movesRequests && slices.ContainsFunc(q.scopes, func(s history.Scope) bool {
			return s.Place.Group == g.Group && (s.Place.Node == "" || s.Place.Node == g.Node)
		})
	})
}

// hasEndedUnseen reports whether an episode of stock gateways has ended before the manager started again. They have no
// spool, so one export has made up for those that were lost, and its requests are spread over that time.
func (q *question) hasEndedUnseen() bool {
	isDerived := slices.ContainsFunc(q.scopes, func(s history.Scope) bool { return s.Symptom.Derived })
	return isDerived && !q.until.IsZero() && q.until.Before(q.resumed)
}

// mayHaveTail returns question.mayHaveTail.
func (in *incident) mayHaveTail(e *episode) bool {
	isFollowed := slices.ContainsFunc(in.episodes, func(next *episode) bool { return next != e && !next.floor.Before(e.Until) })
	// After a restart, the detector has not seen the last harm, even if no request has followed it.
	isOver := e.Ending == "" || e.isResumed()
	return !e.lasts() && isOver && e.UsualSince.IsZero() && !isFollowed
}

// A storedStep has the requests to the endpoints of an episode.
type storedStep struct {
	start time.Time
	harm.Ratio
}

// readSteps returns stepsBack steps from a time on.
func (q *question) readSteps(ctx context.Context, r tally.Reader, from time.Time) ([]storedStep, error) {
	edges := make([]time.Time, stepsBack+1)
	for i := range edges {
		edges[i] = from.Add(time.Duration(i) * tally.Step)
	}
	tallies, err := r.ReadSteps(ctx, q.query(), edges)
	if err != nil {
		return nil, err
	}
	steps := make([]storedStep, len(tallies))
	for i, t := range tallies {
		step := &steps[i]
		step.start = edges[i]
		then := q.at(step.start)
		for k, row := range t.Rows {
			step.Ratio = step.Plus(then.ratioOf(k, row))
		}
	}
	return steps, nil
}

// ratioOf returns the requests of a row, if it is of a harmed endpoint and place.
func (q *question) ratioOf(k tally.Key, row *tally.Row) harm.Ratio {
	_, isHarmed := q.endpoints[harm.EndpointOf(k)]
	if !isHarmed || !q.selects(k, anyConsumer, func(*harm.Symptom) bool { return true }) {
		return harm.Ratio{}
	}
	failed, late := q.count(k, row, anyConsumer)
	return harm.Ratio{Requests: row.Requests(), Harmed: failed + late}
}

// isCalm reports whether a step has requests, and lacks the harm.
func (q *question) isCalm(step harm.Ratio) bool {
	// A thin step in which nearly all requests are harmed counts only if the symptom is usually rarer than this.
	const rareShare = 0.1

	usual := q.usual()
	isThinOutage := step.Share() >= harm.NearlyAll && usual <= rareShare
	return step.Requests > 0 && step.Above(usual) < harm.PartEvidence/2 && !isThinOutage
}

// usual returns the highest share that a symptom of the question usually has.
func (q *question) usual() float64 {
	usual := harm.BaseShare
	for _, s := range q.scopes {
		if q.isMixed || s.Symptom.Reason == reason.BackendStatus {
			usual = max(usual, q.lookAlike)
		}
		usual = max(usual, s.Usual)
	}
	return usual
}
