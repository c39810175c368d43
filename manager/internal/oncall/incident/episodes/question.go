package episodes

import (
	"cmp"
	"fmt"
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
)

// A Question asks for the traffic that the episodes of one group need. One answer serves them all, so that they can
// divide its requests among them.
type Question struct {
	failures.Scope
	Edges []time.Time
	// Confined has the nodes and revisions that need steps of their own, by a name.
	Confined map[string]failures.Scope
	// Usage has a query for the consumers of each episode, by its ID.
	Usage map[int]tally.UsageQuery
	// Pause is how long an answer is good. It grows with the age of the episodes, which bounds the cost.
	Pause time.Duration

	shapes map[int]shape
}

// A shape has what the counts of an episode depend on, beside the traffic.
type shape struct {
	since, until                time.Time
	endpoints, suspects, scopes int
	kind                        api.HarmKind
	confinement                 string
	looksFar                    bool
}

func (e *episode) shape() shape {
	return shape{
		since: e.Since, until: e.reachedIfEnded(),
		endpoints: len(e.endpoints), suspects: len(e.suspects), scopes: len(e.Scopes),
		kind: e.kind(), confinement: e.confinement().name(), looksFar: e.figures.looksFar,
	}
}

// IsSameAs reports whether an answer to an earlier question lacks only the requests that have come since.
func (q *Question) IsSameAs(earlier *Question) bool { return maps.Equal(q.shapes, earlier.shapes) }

// HasNews reports whether a question is about an episode that an earlier one lacks.
func (q *Question) HasNews(earlier *Question) bool {
	for id := range q.shapes {
		if _, isKnown := earlier.shapes[id]; !isKnown {
			return true
		}
	}
	return false
}

// Counted is the answer to a Question. It is never changed.
type Counted struct {
	Question
	At time.Time
	// Steps has the traffic between each two edges, and ConfinedSteps that of each of Confined.
	Steps         []failures.Sample
	ConfinedSteps map[string][]failures.Sample
	// Consumers has the rows of each of Usage, with digests for their names. It is nil if the store has none.
	Consumers map[int][]tally.UsageRow
	// Blur is that of failures.Blur, and Gaps has those of the time of the steps.
	Blur time.Duration
	Gaps []tally.Gap
}

// Questions returns one for each group with episodes that the store can count. Their steps end at a time.
func (s *State) Questions(until, lastLate time.Time) map[binnacle.Group]*Question {
	const countsPerLength, countsPerRest, maxPause = 60, 8, 5 * time.Minute

	questions := map[binnacle.Group]*Question{}
	exact := map[binnacle.Group][]failures.Period{}
	needsAll := map[binnacle.Group]bool{}
	for in, e := range s.all {
		if !e.isCountable() || e.isFinal(until) {
			continue
		}
		g := in.Group
		if questions[g] == nil {
			questions[g] = &Question{Scope: failures.Scope{Group: g}, Pause: maxPause}
		}
		questions[g].add(e, until)
		search := e.search(until, lastLate)
		exact[g] = append(exact[g], search.Exact(e.look())...)
		exact[g] = append(exact[g], failures.Period{Since: until.Add(-goesOnWithin), Until: until})
		needsAll[g] = needsAll[g] || e.isEverywhere()
		pause := max(until.Sub(e.Since)/countsPerLength, until.Sub(cmp.Or(e.Until, until))/countsPerRest)
		questions[g].Pause = min(questions[g].Pause, pause)
	}
	for g, q := range questions {
		first := slices.MinFunc(exact[g], func(a, b failures.Period) int { return a.Since.Compare(b.Since) })
		q.Edges = failures.Edges(failures.Period{Since: first.Since, Until: until}, exact[g])
		slices.SortFunc(q.Endpoints, compareEndpoints)
		q.Endpoints = slices.Compact(q.Endpoints)
		if needsAll[g] {
			q.Endpoints = nil
		}
		for name, c := range q.Confined {
			scope := q.Scope
			scope.Nodes, scope.Revision = c.Nodes, c.Revision
			q.Confined[name] = scope
		}
	}
	return questions
}

func (q *Question) add(e *episode, until time.Time) {
	if q.shapes == nil {
		q.shapes, q.Confined, q.Usage = map[int]shape{}, map[string]failures.Scope{}, map[int]tally.UsageQuery{}
	}
	q.shapes[e.id] = e.shape()
	q.Endpoints = slices.Concat(q.Endpoints, e.endpoints.sorted(), e.suspects.sorted())
	q.HasDurations = q.HasDurations || e.hasClass(harm.Slow)
	q.HasSuccesses = q.HasSuccesses || e.hasClass(harm.Empty) || e.hasClass(harm.Redirected)
	c := e.confinement()
	if c.name() != "" {
		q.Confined[c.name()] = failures.Scope{Nodes: c.nodes, Revision: c.revision}
	}
	usage := tally.UsageQuery{Scope: tally.OfGroup(q.Group, c.nodes...), By: tally.ByConsumer | tally.ByEndpoint}
	usage.Since = e.Since.Truncate(tally.Step)
	usage.Until = timerange.Earlier(cmp.Or(e.Until, until), until).Add(tally.Step - 1).Truncate(tally.Step)
	hasLostNodes := c.nodes != nil && until.Sub(usage.Since) >= tally.DetailAge-time.Minute
	if !hasLostNodes && usage.Since.Before(usage.Until) {
		q.Usage[e.id] = usage
	}
}

// answers reports whether the counted traffic has all that an episode needs.
func (c *Counted) answers(e *episode) bool {
	isLeftOut := func(at api.IncidentEndpoint) bool {
		_, isFound := slices.BinarySearchFunc(c.Endpoints, at, compareEndpoints)
		return !isFound
	}
	hasEndpoints := c.Endpoints == nil || (!e.isEverywhere() && !slices.ContainsFunc(e.endpoints.sorted(), isLeftOut))
	hasKinds := (c.HasDurations || !e.hasClass(harm.Slow)) && (c.HasSuccesses || !(e.hasClass(harm.Empty) || e.hasClass(harm.Redirected)))
	name := e.confinement().name()
	return len(c.Steps) > 0 && !c.Edges[0].After(e.Since) && hasEndpoints && hasKinds && (name == "" || c.ConfinedSteps[name] != nil)
}

func (e *episode) hasClass(c harm.Class) bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.Class == c })
}

// isEverywhere reports whether the requests of an episode can be at any endpoint, as those of a removed route are.
func (e *episode) isEverywhere() bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Usual == 1 && s.Place.IsGroup() })
}

// isEstimated reports whether the store has the requests of an episode among usual ones, or not at all.
func (e *episode) isEstimated() bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Estimated })
}

func (e *episode) isCountable() bool {
	return len(e.Scopes) > 0 && !e.isEstimated() && (len(e.endpoints) > 0 || e.isEverywhere())
}

// isFinal reports whether no late export is likely to change the figures of an episode.
func (e *episode) isFinal(now time.Time) bool {
	return e.isSettled || (!e.lasts() && now.Sub(e.Until) >= reopenWithin && !e.figures.at.Before(e.recovered))
}

func (e *episode) reachedIfEnded() time.Time {
	if e.lasts() {
		return time.Time{}
	}
	return timerange.Later(e.reached, e.Since.Add(time.Second))
}

func (e *episode) look() time.Duration {
	if e.figures.looksFar {
		return failures.FurtherLook
	}
	return failures.FirstLook
}

// search says where the store has the harm of an episode.
func (e *episode) search(now, lastLate time.Time) failures.Search {
	// A start is sought for this long before the findings.
	const longestLook = 40 * time.Minute

	s := failures.Search{
		Known:            failures.Period{Since: e.Since, Until: timerange.Later(e.reachedIfEnded(), e.Until)},
		Bounds:           failures.Period{Since: e.floor, Until: timerange.Earlier(e.ceiling(now, lastLate), now)},
		Blur:             e.figures.blur,
		IgnoresConverted: e.kind() == api.HarmFailed,
		HasStrays:        e.hasClass(harm.Rejected) && e.kind() != api.HarmFailed && e.Returns == 0,
	}
	s.Bounds.Since = timerange.Later(e.floor, timerange.Earlier(e.Since, e.detected.Add(-longestLook)))
	for _, p := range e.Pauses {
		s.Pauses = append(s.Pauses, failures.Period(p))
	}
	if e.lasts() && e.Returned.After(e.Since) { // Its sentence is about the time since the return.
		s.Pauses = []failures.Period{{Since: e.Since, Until: e.Returned}}
	}
	for _, scope := range e.Scopes {
		if scope.Symptom.Class != harm.Incomplete || e.kind() == api.HarmIncomplete {
			s.Usual = max(s.Usual, scope.Usual)
		}
		s.IgnoresConverted = s.IgnoresConverted && !scope.Symptom.IsClientStatus() && !scope.Symptom.OfSharedLimit()
	}
	return s
}

// ceiling returns the latest end that the counts may give an episode. Its last requests can have a reason that the
// detector has not followed, or arrive out of order.
func (e *episode) ceiling(now, lastLate time.Time) time.Time {
	// Those, and exports that arrive late, can move the end this far at a time. So it follows failures that go on.
	const lateTail = 2 * time.Minute

	// After a restart, the detector has not seen the last harm, even if no request has followed it.
	isOver := (!e.isUnproven || !e.resumed.IsZero()) && e.UsualSince.IsZero()
	end := e.reachedIfEnded()
	switch {
	case e.lasts():
		return now
	case !isOver || e.recovered.IsZero():
		return end
	case !e.resumed.IsZero() || lastLate.After(end) || e.kind() == api.HarmFailed:
		return timerange.Later(e.recovered, e.Until).Add(lateTail)
	}
	// The detector can see the recovery before another replica has exported its last failures.
	return timerange.Later(e.recovered, end.Add(e.figures.blur/2))
}

// A confinement has the nodes and the revision that a sentence names. Each is zero for all.
type confinement struct {
	nodes    []binnacle.NodeID
	revision binnacle.Revision
}

func confinementOf(r *history.Record) confinement { return confinement{r.Nodes, r.Revision} }

// name is empty for all nodes and revisions.
func (c confinement) name() string {
	if len(c.nodes) == 0 && c.revision == 0 {
		return ""
	}
	return fmt.Sprint(c.nodes, c.revision)
}

// confinement returns that of all the time of an episode.
func (e *episode) confinement() (c confinement) {
	worst := e.atWorst()
	if len(e.Nodes) > 0 && len(worst.Nodes) > 0 && len(e.Nodes) < harm.MaxListed {
		c.nodes = slices.Sorted(slices.Values(harm.Union(e.Nodes, worst.Nodes)))
	}
	if e.Revision == worst.Revision {
		c.revision = e.Revision
	}
	return c
}
