package objectives

import (
	"cmp"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

const (
	// fastRate spends 2 % of a 30-day budget in an hour. A fast burn has that rate in the last
	// hour, and still has it in ShortWindow.
	fastRate = 14.4
	// ShortWindow is the time of api.Objective.LastMinutes, which is widened to whole minutes.
	ShortWindow = 5 * time.Minute
	// A fast burn also needs so many bad requests, because one is a high rate at low traffic.
	minBadInHour, minBadInMinutes = 10, 3
)

func add(to *api.ObjectiveCounts, c api.ObjectiveCounts) {
	to.Requests, to.Failed, to.Slow = to.Requests+c.Requests, to.Failed+c.Failed, to.Slow+c.Slow
}

// allowed returns how many of some requests may be bad. It calculates in whole trillionths,
// because 100 - 99.9 is less than 0.1 in floating point.
func allowed(target float64, requests uint64) float64 {
	return max(1, math.Round((100-target)*1e10)) * float64(requests) / 1e12
}

func budgetOf(target float64, c api.ObjectiveCounts) api.Budget {
	b := api.Budget{ObjectiveCounts: c, Allowed: allowed(target, c.Requests)}
	if c.Requests > 0 {
		b.Left = new(1 - float64(c.Bad())/b.Allowed)
	}
	return b
}

func burnOf(target float64, c api.ObjectiveCounts) api.Burn {
	b := api.Burn{ObjectiveCounts: c}
	if c.Requests > 0 {
		b.Rate = new(float64(c.Bad()) / allowed(target, c.Requests))
	}
	return b
}

// isFast reports whether a burn deserves a page. A low target cannot reach fastRate, so it is
// also enough that only half of the target is served.
func isFast(target float64, b api.Burn, minBad uint64) bool {
	return b.Bad() >= minBad && (*b.Rate >= fastRate || float64(b.Bad())/float64(b.Requests) >= 1-target/200)
}

// A standing adds up the verdicts of one objective, whatever their source.
type standing struct {
	terms                           usage.Objective
	now                             time.Time
	window, sixHours, hour, minutes api.ObjectiveCounts
	// first and last are of the latest minutes that burned fast.
	first, last time.Time
}

// addHour takes the counts of any step of the window, by its start.
func (t *standing) addHour(start time.Time, c api.ObjectiveCounts) {
	if !start.Before(slowWindowStart(t.now)) {
		add(&t.sixHours, c)
	}
}

// addMinute takes the minutes of the last hour, the oldest first.
func (t *standing) addMinute(m api.BudgetStep) {
	add(&t.hour, m.ObjectiveCounts)
	if t.now.Sub(m.Time) < ShortWindow+time.Minute {
		add(&t.minutes, m.ObjectiveCounts)
	}
	if m.Bad() > 0 && isFast(t.terms.Target, burnOf(t.terms.Target, m.ObjectiveCounts), 1) {
		if m.Time.Sub(t.last) > ShortWindow {
			t.first = m.Time
		}
		t.last = m.Time
	}
}

// objective returns the budget and the state. patience is the age from which a report says nothing about the present.
func (t *standing) objective(id api.ObjectiveID, since, lastReport time.Time, patience time.Duration) api.Objective {
	target := t.terms.Target
	o := api.Objective{
		ObjectiveID: id, Target: target, Latency: t.terms.Latency.Seconds(), Window: t.terms.Window.Seconds(), Since: since,
		Budget: budgetOf(target, t.window), LastHour: burnOf(target, t.hour), LastMinutes: burnOf(target, t.minutes), LastReport: lastReport,
		LastSixHours: burnOf(target, t.sixHours),
	}
	if o.State = stateOf(&o, t.now, patience); o.State == api.ObjectiveBurning {
		o.BurningSince = timerange.Later(t.first, since)
	}
	return o
}

func stateOf(o *api.Objective, now time.Time, patience time.Duration) api.ObjectiveState {
	switch {
	case now.Sub(o.LastReport) > patience:
		return api.ObjectiveUnreported
	case burnsFast(o):
		return api.ObjectiveBurning
	}
	return stateOfBudget(o.Budget)
}

func burnsFast(o *api.Objective) bool {
	return isFast(o.Target, o.LastHour, minBadInHour) && isFast(o.Target, o.LastMinutes, minBadInMinutes)
}

func stateOfBudget(b api.Budget) api.ObjectiveState {
	switch {
	case b.Left == nil:
		return api.ObjectiveIdle
	case *b.Left < 0:
		return api.ObjectiveMissed
	}
	return api.ObjectiveMet
}

// unreported returns the time between since and now that no span covers. The next report may take as long as patience.
func unreported(reported []consumers.Span, since, now time.Time, patience time.Duration) (d time.Duration) {
	for _, s := range reported {
		if s.To.After(since) && !s.From.After(now) {
			d, since = d+max(0, s.From.Sub(since)), s.To
		}
	}
	if rest := now.Sub(since); rest > patience {
		d += rest
	}
	return d
}

// Concerns reports whether an incident's harm is of a kind and at a place that can spend the budget of o.
func Concerns(in *api.Incident, o *api.Objective) bool {
	return slices.Contains(in.Objectives, o.ObjectiveID) || badOf(in, o) > 0 && isAt(in, o.ObjectiveID)
}

// badOf counts the requests of an incident whose kind can spend the budget of o. Without counts, its reason decides.
func badOf(in *api.Incident, o *api.Objective) uint64 {
	switch isRejection := reason.Reason(in.Reason).Describe().Kind == reason.Rejected; {
	case len(in.Counts) > 0 && o.Latency > 0:
		return failedOf(in.Counts) + in.Counts[api.HarmSlow] + in.Counts[api.HarmUnanswered]
	case len(in.Counts) > 0:
		return failedOf(in.Counts)
	case in.Kind == api.IncidentSlow && o.Latency > 0, in.Kind == api.IncidentFailing && !isRejection:
		return cmp.Or(in.Requests, math.MaxUint64)
	}
	return 0
}

// isAt reports whether an incident can have harmed the endpoints of an objective.
func isAt(in *api.Incident, id api.ObjectiveID) bool {
	anywhere := id.CoversService() || len(in.Endpoints) == 0 || in.EndpointCount > len(in.Endpoints)
	here := func(e api.IncidentEndpoint) bool { return e.Group == id.Group && e.Method+" "+e.Route == id.Name }
	return slices.Contains(in.Groups, id.Group) && (anywhere || slices.ContainsFunc(in.Endpoints, here))
}

// Link returns the path of an objective's view on the page.
func Link(id api.ObjectiveID) string {
	if id.Group == "" {
		return "/objective?" + url.Values{"unnamed": {"true"}, "name": {id.Name}}.Encode()
	}
	return "/objective?" + url.Values{"group": {string(id.Group)}, "name": {id.Name}}.Encode()
}
