package incident

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
)

// burnPatience is how long a fast burn waits for the detector, which can name its cause. An
// incident of burns also outlasts them by as much.
const burnPatience = 30 * time.Second

// Budgets has the error budgets; see objectives.Service.
type Budgets interface {
	Current() []api.Objective
	BadSince(context.Context, api.ObjectiveID, time.Time) (uint64, error)
}

// burns is what a Watcher remembers of the budgets that burn fast.
type burns struct {
	// waiting has the time since which each of them lacks an incident.
	waiting map[api.ObjectiveID]time.Time
	// seen has the last time at which an incident of burns had one, by its key.
	seen map[string]time.Time
}

// isBurn reports whether an incident lasts only because budgets burn.
func (in *incident) isBurn() bool {
	return in.Kind == api.IncidentBurn && in.closed.IsZero() && len(in.episodes) == 0
}

// followBurns gives each fast burn a critical incident, and ends the incidents whose burns are
// over. It reports whether an incident has started or become critical.
func (w *Watcher) followBurns(ctx context.Context, now time.Time) (news bool) {
	if w.o.Budgets == nil {
		return false
	}
	all := w.o.Budgets.Current()
	waiting := map[api.ObjectiveID]time.Time{}
	for i := range all {
		o := &all[i]
		if o.State != api.ObjectiveBurning {
			continue
		}
		in := w.incidentOfBurn(o)
		if in == nil || in.Severity != api.Critical {
			since, waits := w.burns.waiting[o.ObjectiveID]
			if waits && now.Sub(since) < burnPatience {
				waiting[o.ObjectiveID] = since
				continue
			} else if !waits || w.isAfterglow(ctx, now, o) {
				waiting[o.ObjectiveID] = now
				continue
			}
			news = true
			if in == nil {
				in = w.startBurn(ctx, now, o)
			} else {
				in.CriticalBecause = describeBurn(o)
				for _, e := range in.episodes {
					if e.lasts() {
						e.Severity = api.Critical
						e.worded = time.Time{}
					}
				}
				w.update(ctx, now, in)
			}
		}
		if !slices.Contains(in.Objectives, o.ObjectiveID) {
			in.Objectives = append(slices.Clip(in.Objectives), o.ObjectiveID)
		}
	}
	w.burns.waiting = waiting
	w.endBurns(ctx, now, all)
	return news
}

// describeBurn names an objective, and says what is left of its budget.
func describeBurn(o *api.Objective) string {
	text := "the objective of " + words.Number(o.Target, 6) + " %"
	if o.Latency > 0 {
		text += " within " + latencyOf(o).String()
	}
	if !o.CoversService() {
		text += " for " + o.Name
	}
	text += " is burning its error budget fast"
	switch {
	case o.Left == nil:
		return text
	case *o.Left <= 0:
		return text + ", and has none left"
	}
	return fmt.Sprintf("%s, and has %.0f %% of it left", text, math.Floor(100**o.Left))
}

func latencyOf(o *api.Objective) time.Duration { return time.Duration(math.Round(o.Latency * 1e9)) }

// incidentOfBurn returns the lasting incident that a burn belongs to: one that has it already, or
// else the worst that concerns it. The burns of a group share one incident.
func (w *Watcher) incidentOfBurn(o *api.Objective) (worst *incident) {
	for _, in := range w.incidents {
		switch {
		case !in.closed.IsZero(), in.IsUnreported():
		case slices.Contains(in.Objectives, o.ObjectiveID):
			return in
		case !objectives.Concerns(&in.Incident, o) && in.Key != burnKey(o.Group):
		case worst == nil, in.Severity == api.Critical && worst.Severity != api.Critical, in.Severity == worst.Severity && in.Requests > worst.Requests:
			worst = in
		}
	}
	return worst
}

func burnKey(g binnacle.Group) string { return history.KeyPrefix + "burn/" + string(g) }

// isAfterglow reports whether a burn is that of an incident which has just ended. It asks the
// history, because the manager may have restarted since.
func (w *Watcher) isAfterglow(ctx context.Context, now time.Time, o *api.Objective) bool {
	recent, _ := w.List(ctx, now.Add(-objectives.ShortWindow-time.Minute-burnPatience), time.Time{}) // Without it, paging is the safe side.
	return slices.ContainsFunc(recent, func(in api.Incident) bool {
		explains := in.Severity == api.Critical || (in.Severity == api.Warning && 2*in.Requests >= o.LastMinutes.Bad())
		return !in.Until.IsZero() && in.Kind != api.IncidentBurn && explains && objectives.Concerns(&in, o)
	})
}

// startBurn opens the incident of a group's burns, or reopens it.
func (w *Watcher) startBurn(ctx context.Context, now time.Time, o *api.Objective) *incident {
	in := newIncident(history.Record{Group: o.Group, Incident: api.Incident{Key: burnKey(o.Group), Since: o.BurningSince, Groups: []binnacle.Group{o.Group}}})
	if i := slices.IndexFunc(w.incidents, func(old *incident) bool { return old.Key == in.Key }); i >= 0 {
		in = w.incidents[i]
		in.closed = time.Time{}
		in.Until = time.Time{}
		in.episodes = nil
		in.Parts = nil
		in.Returns++
		in.Returned = o.BurningSince
	} else {
		change := w.changeBefore(ctx, &in.Incident, harm.Beginning{Seen: in.Since.Add(time.Minute)})
		in.Change = change.Phrases
		in.Rollout = change.Rollout
		in.Since = timerange.Later(in.Since, change.At.UTC())
		w.incidents = append(w.incidents, in)
	}
	subject := w.groupNames().GroupNames([]binnacle.Group{o.Group})
	bad := "failed"
	if method, route, ok := strings.Cut(o.Name, " "); ok {
		in.Endpoints = []api.IncidentEndpoint{{Group: o.Group, Method: method, Route: route}}
		in.EndpointCount = 1
		subject = o.Name + " in " + subject
		if w.groups <= 1 {
			subject = o.Name
		}
	}
	if o.LastMinutes.Slow > 0 {
		bad = fmt.Sprintf("failed or took longer than %v", latencyOf(o))
	}
	in.Kind = api.IncidentBurn
	in.Severity = api.Critical
	in.Link = objectives.Link(o.ObjectiveID)
	in.Wording = wording.Parts{Subject: "The error budget of " + subject, Present: "has been burning fast", Past: "burned fast"}
	in.Cause = fmt.Sprintf("%s %% of requests %s, and the objective allows %s %%",
		words.Number(100*float64(o.LastMinutes.Bad())/float64(o.LastMinutes.Requests), 2), bad, words.Number(100-o.Target, 3))
	in.Summarize()
	in.opened = now
	return in
}

// endBurns counts the harm of the incidents of burns, and ends those that are over. A group that
// falls silent has not recovered, for as long as its last hour has bad requests.
func (w *Watcher) endBurns(ctx context.Context, now time.Time, all []api.Objective) {
	seen := map[string]time.Time{}
	for _, in := range w.incidents {
		if !in.isBurn() {
			continue
		}
		last := cmp.Or(w.burns.seen[in.Key], now)
		for i := range all {
			o := &all[i]
			if slices.Contains(in.Objectives, o.ObjectiveID) && (o.State == api.ObjectiveBurning || (o.State == api.ObjectiveUnreported && o.LastHour.Bad() > 0)) {
				last = now
			}
		}
		if in.Requests == 0 || now.Equal(now.Truncate(burnPatience)) {
			in.Requests = max(in.Requests, w.harmOfBurns(ctx, in))
		}
		if now.Sub(last) > burnPatience {
			in.closed = now
			in.End(last)
		} else {
			seen[in.Key] = last
		}
	}
	w.burns.seen = seen
}

// harmOfBurns counts the bad requests of an incident's objectives. That of the service has those
// of the endpoints too.
func (w *Watcher) harmOfBurns(ctx context.Context, in *incident) uint64 {
	var service, endpoints uint64
	for _, id := range in.Objectives {
		n, _ := w.o.Budgets.BadSince(ctx, id, in.Since) // Budgets logs a store that cannot be read.
		if id.CoversService() {
			service = max(service, n)
		} else {
			endpoints += n
		}
	}
	return max(service, endpoints)
}

// explainsBurn reports whether a finding names the cause of an incident that only burns had. The
// finding then takes that incident over. One that began after the incident was opened is another cause,
// and must not hide in an incident that may be acknowledged.
func (w *Watcher) explainsBurn(f *harm.Finding, in *incident) bool {
	if !in.isBurn() || f.Over || f.Onset.Add(-harm.ReportDelay).After(in.opened) {
		return false
	}
	found, _, _ := wording.Describe(harm.Cluster{*f}, w.names(), "")
	return slices.ContainsFunc(w.o.Budgets.Current(), func(o api.Objective) bool {
		return slices.Contains(in.Objectives, o.ObjectiveID) && objectives.Concerns(&found, &o)
	})
}
