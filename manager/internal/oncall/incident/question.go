package incident

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file says which stored requests belong to an episode.

func scopeOf(f *harm.Finding) history.Scope {
	const (
		// Stored counts include the usual rejections, so they stand for lost requests only if those are this
		// many times more.
		rateOverUsual = 10
		// The same holds for a share beside the usual share of strangers.
		shareOverUsual = 5
	)

	if f.Rate > 0 { // its requests have lost their endpoint or their consumer
		isEstimated := f.Symptom.Class == harm.Missing || f.Usual > f.Rate/rateOverUsual
		return history.Scope{Place: harm.Subject{Group: f.Place.Group}, Symptom: f.Symptom, Usual: 1, Estimated: isEstimated}
	}
	isAmongStrangers := f.Symptom.Class.MayBeStrangers() && f.Usual > f.Share/shareOverUsual
	return history.Scope{Place: f.Place, Symptom: f.Symptom, Usual: f.Usual, Estimated: isAmongStrangers}
}

// A question asks for the figures of an episode. It shares nothing that changes.
type question struct {
	// of and in only name the episode and its incident.
	of        *episode
	in        *incident
	scopes    []history.Scope
	endpoints map[harm.Subject]float64
	flooder   string
	// since and until are those of the episode. The store can show that it lasted from floor to ceiling.
	floor, since, until, ceiling time.Time
	pauses                       []failures.Period
	// resumed is that of the episode.
	resumed time.Time

	// isOfFailures says that its sentence is about failed requests, which package failures measures. backends has
	// those that are to blame for them, and only says to what the sentence confines them.
	isOfFailures bool
	backends     []binnacle.BackendID
	only         confinement

	// rivals has the questions of the episodes that can select the same requests. They have no rivals themselves.
	rivals []rival
}

// A confinement has the nodes and the revision that a sentence names. Each is zero for all.
type confinement struct {
	nodes    []binnacle.NodeID
	revision binnacle.Revision
}

func confinementOf(in *api.Incident) confinement { return confinement{in.Nodes, in.Revision} }

func (c confinement) equal(o confinement) bool {
	return c.revision == o.revision && slices.Equal(c.nodes, o.nodes)
}

// isOfFailures reports whether an episode is about the 5xx of some endpoints. The store of traffic has no consumers.
func (e *episode) isOfFailures() bool {
	isOfConsumer := func(s history.Scope) bool { return s.Place.Consumer != "" }
	isOfOtherGroup := func(s history.Scope) bool { return s.Place.Group != e.Scopes[0].Place.Group }
	return e.Wording.Past == wording.Failed && slices.ContainsFunc(e.Scopes, isFailure) &&
		!slices.ContainsFunc(e.Scopes, isOfConsumer) && !slices.ContainsFunc(e.Scopes, isOfOtherGroup)
}

// isFailure reports whether the requests of a scope can have got a 5xx.
func isFailure(s history.Scope) bool {
	return s.Symptom.Class == harm.Failed || s.Symptom.IsClientStatus()
}

// isEstimated reports whether the store cannot count an episode.
func (e *episode) isEstimated() bool {
	isOfFailures := e.isOfFailures()
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool {
		return s.Estimated && !(isOfFailures && s.Symptom.IsClientStatus())
	})
}

// questions returns a question for each episode that the store can count.
func (w *Watcher) questions() (list []question) {
	for _, in := range w.incidents {
		for _, e := range in.episodes {
			// One from before a restart may not know its endpoints.
			isUnknown := len(e.Scopes) == 0 || (e.endpoints == nil && e.floor.Equal(e.Since))
			if !isUnknown && !e.isEstimated() {
				list = append(list, w.questionOf(in, e))
			}
		}
	}
	relate(list)
	return list
}

func (w *Watcher) questionOf(in *incident, e *episode) question {
	q := question{
		of: e, in: in, scopes: e.Scopes, endpoints: e.endpoints, flooder: e.Flooder, resumed: e.resumed,
		floor: e.floor, since: timerange.Later(e.Since, e.floor), until: e.Until, ceiling: w.ceilingOf(in, e),
		isOfFailures: e.isOfFailures(), backends: e.blamed, only: confinementOf(&e.Incident),
	}
	for _, p := range e.Pauses {
		q.pauses = append(q.pauses, failures.Period(p))
	}
	if e.lasts() && e.Returned.After(q.since) { // Its sentence is about the time since the return.
		q.pauses = []failures.Period{{Since: q.since.Add(-harm.Day), Until: e.Returned}}
	}
	return q
}

// ceilingOf returns the latest end that the store may give an episode, or zero while that lasts. The last failures
// can have a reason that the detector has not followed, or arrive out of order.
func (w *Watcher) ceilingOf(in *incident, e *episode) time.Time {
	// Exports that arrive late can move the end this far beyond the recovery that the detector has seen.
	const lateTail = 2 * time.Minute

	isFollowed := slices.ContainsFunc(in.episodes, func(next *episode) bool { return next != e && !next.floor.Before(e.Until) })
	// After a restart, the detector has not seen the last harm, even if no request has followed it.
	isOver := (e.Ending == "" || e.isResumed()) && e.UsualSince.IsZero()
	switch {
	case e.lasts() || isFollowed || !isOver:
		return e.Until
	case e.isResumed() || w.lastLate.Load() > e.Until.UnixNano():
		return timerange.Later(e.recovered, e.Until).Add(lateTail)
	case e.isOfFailures():
		// The detector can see the recovery before another replica has exported its last failures.
		oneExport := e.figures.blur / 2
		return timerange.Later(e.recovered, e.Until.Add(oneExport))
	}
	return e.Until
}

// search says where the store has the harm.
func (q *question) search(r tally.Reader, now time.Time) failures.Search {
	s := failures.Search{
		Known:  failures.Period{Since: q.since, Until: q.until},
		Bounds: failures.Period{Since: q.floor, Until: cmp.Or(q.ceiling, now)},
		Pauses: slices.Clone(q.pauses),
		Blur:   failures.Blur(r, q.group()),
	}
	for _, g := range q.inexactGaps(r, q.since, s.Bounds.Until) {
		s.Pauses = append(s.Pauses, failures.Period{Since: g.Since.Truncate(tally.Step), Until: g.Until.Add(tally.Step)})
	}
	for _, scope := range q.scopes {
		if !q.isOfFailures || isFailure(scope) {
			s.Usual = max(s.Usual, scope.Usual)
		}
	}
	return s
}

func (q *question) group() binnacle.Group { return q.scopes[0].Place.Group }

// isOfBackend reports whether the failures at a place are those of a backend, at whichever endpoint. Each of its hosts
// explains only a part of them, so the detector places those of several hosts at the busiest endpoint.
func (q *question) isOfBackend(place harm.Subject) bool {
	isOneHost := place.Backend != "" && place.Route == ""
	return len(q.backends) > 1 || (isOneHost && q.backends != nil)
}

// failuresQuery selects the failed requests of all nodes and revisions.
func (q *question) failuresQuery(s failures.Search) failures.Query {
	query := failures.Query{Scope: failures.Scope{Group: q.group(), Backends: q.backends}, Search: s}
	for _, e := range slices.SortedFunc(maps.Keys(q.endpoints), harm.Subject.Compare) {
		query.Endpoints = append(query.Endpoints, api.IncidentEndpoint{Group: e.Group, Method: e.Method, Route: e.Route})
	}
	query.IgnoresConverted = true
	for _, scope := range q.scopes {
		query.Spreads = query.Spreads || q.isOfBackend(scope.Place)
		query.IgnoresConverted = query.IgnoresConverted && !scope.Symptom.IsClientStatus()
	}
	if len(q.rivals) > 0 {
		query.IsOfOther = func(step time.Time, k tally.Key) bool {
			k.Group = q.group()
			return q.isOfRival(step, k, k.Status, k.Reason)
		}
	}
	return query
}
