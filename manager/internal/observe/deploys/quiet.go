package deploys

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// The gate compares an endpoint only if both sides have enough requests, which a new or quiet one lacks. One that
// fails nearly all of its requests needs no comparison, only a past that has no such failures.

const (
	// An endpoint is broken if it fails nearlyAll of at least minJudged requests.
	nearlyAll = 0.9
	minJudged = 10
	// A deploy does not pass early while an endpoint has failed its first minSuspicious requests.
	minSuspicious = 2
)

// judgedOf leaves out rejected requests, which show nothing about a backend.
func judgedOf(c counts) float64 { return c.bad[failed] + successesOf(c) }

func failsNearlyAll(c counts) bool {
	return c.bad[failed] >= minSuspicious && c.bad[failed] >= nearlyAll*judgedOf(c)
}

// brokenEndpoints returns those that fail nearly all requests, and did not before. It notes the endpoints that
// have too few requests yet.
func (e *evidence) brokenEndpoints() (found []api.DeployFinding) {
	// The gate's copy takes excused rejections for successes.
	for endpoint, fresh := range sum(e.new) {
		_, isKnown := e.standing[endpoint]
		isExcused := e.why[complaint{endpoint, failed}] != ""
		if !isEndpoint(endpoint) || isKnown || isExcused || !failsNearlyAll(fresh) {
			continue
		}
		old, isSound := e.soundPast(endpoint)
		if compared := e.reference()[endpoint]; compared.requests > 0 {
			old = compared // The report has these in its table.
		}
		switch {
		case !isSound:
		case e.keepsFailing(endpoint):
			found = append(found, e.finding(endpoint, failed, fresh, old))
		default:
			e.undecided[endpoint] = fresh
		}
	}
	return found
}

// keepsFailing reports whether an endpoint has failed nearly all of enough requests, and has not recovered in the
// time for which harm must last. A backend that is deployed with its endpoint can start a little later.
func (t *trial) keepsFailing(endpoint string) bool {
	var all, latest counts
	var looks int
	for _, look := range t.new {
		c := look.at(endpoint)
		all = all.plus(c)
		if judgedOf(c) > 0 {
			latest = c
		}
		if all.bad[failed] > 0 {
			looks++
		}
	}
	hasRecovered := successesOf(latest) >= latest.bad[failed]
	return judgedOf(all) >= minJudged && failsNearlyAll(all) && looks >= t.looksToLast() && !hasRecovered
}

// soundPast returns the last requests to an endpoint before the deploy. isSound says that they were served, or that
// there were none in 30 days.
func (t *trial) soundPast(endpoint string) (old counts, isSound bool) {
	wereServed := func(c counts) bool { return c.bad[failed] <= (1-nearlyAll)*judgedOf(c) }

	end := t.streakOf(t.past.old, requestsTo(endpoint))
	old = end.earlier.plus(end.unordered)
	switch {
	case !end.began.IsZero():
		return old, false
	case !end.lastSuccess.IsZero():
		return old, wereServed(old)
	}
	// The last requests were then those of a deploy that has failed for them.
	for _, k := range t.known {
		if t.complaintOf(k.DeployFinding).endpoint == endpoint && !t.undoes(k) {
			old = counts{requests: k.Old.Requests}
			old.bad[failed] = k.Old.Bad
			return old, true
		}
	}
	for _, step := range slices.Backward(t.month) {
		if judgedOf(step[endpoint]) > 0 {
			return step[endpoint], wereServed(step[endpoint])
		}
	}
	return counts{}, t.month != nil
}

// readMonth reads the 30 days before the deploy once, if an endpoint fails nearly all requests.
func (t *trial) readMonth(ctx context.Context, r tally.Reader) error {
	if t.month != nil || !slices.ContainsFunc(slices.Collect(maps.Values(sum(t.new))), failsNearlyAll) {
		return nil
	}
	until := t.baseline.successor.Started.Truncate(tally.Step)
	// The edges are those of the store's older steps.
	edges := slices.CompactFunc([]time.Time{
		until.Add(-historyFor).Truncate(day),
		until.Add(-7 * day).Truncate(day),
		until.Truncate(day),
		until.Truncate(time.Hour),
		until,
	}, time.Time.Equal)
	steps, err := r.ReadSteps(ctx, tally.Query{Scope: t.scopeOf(nil), By: tally.ByEndpoint, Reasons: true}, edges)
	if err != nil {
		return fmt.Errorf("read the traffic of %s in the 30 days before its deploy: %w", t.deploy.Service, err)
	}
	for _, step := range steps {
		t.month = append(t.month, t.count(t.byEndpoint(step), false))
	}
	return nil
}

// hasDoubtfulFailures reports whether an undecided endpoint has more failures than an accident explains.
func (e *evidence) hasDoubtfulFailures() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(e.undecided)), func(c counts) bool { return c.bad[failed] >= minBad })
}

// describeUndecided says for which endpoints the verdict waits.
func (e *evidence) describeUndecided() string {
	var names []string
	for endpoint := range e.undecided {
		names = append(names, e.nameOf(endpoint))
	}
	slices.Sort(names)
	if len(names) > maxNamed {
		names = append(names[:maxNamed], words.Count(len(names)-maxNamed, "more endpoint"))
	}
	return "there are too few requests to tell whether " + words.And(names) + words.Agree(len(e.undecided), " works", " work")
}

// nameOf names an endpoint that may have had no requests in this trial.
func (e *evidence) nameOf(endpoint string) string {
	switch {
	case endpoint == allTraffic:
		return "the gateway"
	case e.names[endpoint] == "":
		return e.standing[endpoint].Endpoint
	}
	return words.Clip(e.names[endpoint], maxText)
}
