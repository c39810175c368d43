package episodes

import (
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

// The detector sees only the reports that come on time, and follows each reason apart. So an episode takes its
// figures from the store that also answers `binnacle traffic`, and keeps those of its findings only where that has none.

// countAndSplit brings the figures of all episodes up to date. A split changes what the others get, so it counts again.
func (m *maker) countAndSplit() {
	for range maxEpisodes {
		m.count()
		if !m.split() {
			return
		}
	}
}

func (m *maker) count() {
	for g, c := range m.Counted {
		all := m.countedIn(g)
		isDue := func(e *episode) bool {
			return m.takesFigures(e, c) && (e.figures.of != c || e.figures.shape != e.shape())
		}
		if !slices.ContainsFunc(all, isDue) {
			continue
		}
		for _, cl := range m.divide(c, all) {
			if m.takesFigures(cl.episode, c) {
				cl.figures = m.measure(cl, c)
			}
		}
	}
	for in, e := range m.all {
		if len(e.Scopes) == 0 || e.isSettled {
			continue
		}
		m.takeFigures(e)
		if len(e.findings) > 0 { // The counts say which reason leads.
			m.describe(in, e)
		}
	}
}

// Recount returns the record of an incident that lasts, with the counts of some traffic. Nothing else in it changes.
func (s *State) Recount(key string, c *Counted) (_ history.Record, isKnown bool) {
	m := &maker{s.clone(), Facts{Now: c.At}}
	i := slices.IndexFunc(m.Incidents, func(in *Incident) bool { return in.Key == key && in.Until.IsZero() && !in.IsUnreported() })
	if i < 0 {
		return history.Record{}, false
	}
	in := m.Incidents[i]
	for _, cl := range m.divide(c, m.countedIn(c.Group)) {
		if e := cl.episode; e.isMeasured && !e.isSettled && c.answers(e) && slices.Contains(in.episodes, e) {
			got := m.measure(cl, c)
			e.harm, e.AtLeast = got.sum, got.lacksExports
			e.SetHarm(e.harm)
		}
	}
	return in.combine(func(e *episode) history.Record { return e.Record }), true
}

// countedIn returns the episodes among which the requests of a group are divided.
func (s *State) countedIn(g binnacle.Group) (all []*episode) {
	for in, e := range s.all {
		if in.Group == g && len(e.Scopes) > 0 {
			all = append(all, e)
		}
	}
	return all
}

func (m *maker) takesFigures(e *episode, c *Counted) bool {
	return e.isCountable() && !e.isFinal(m.Now) && c.answers(e)
}

// takeFigures sets the counts, the times and the share of an episode.
func (m *maker) takeFigures(e *episode) {
	got := &e.figures
	seen := e.past.Plus(e.own(e.findings))
	// Remote storage can be behind, and a full disk takes nothing.
	stored := got.sum.Requests() + got.lost
	e.isMeasured = e.isCountable() && stored > 0 && (e.isShared || stored >= seen.Requests()/harm.ClearRatio)
	if got.isInexact {
		e.MarkInexact()
		// The store can have spread other requests than failed ones too thin to be found.
		e.isMeasured = e.isMeasured && (e.kind() == api.HarmFailed || stored >= seen.Requests())
	}
	consumers := e.ConsumerCount
	e.harm = seen
	e.Selections = nil
	if e.isMeasured {
		e.harm = got.sum
		e.Selections = got.selections
		e.Counted = got.at.UTC()
		consumers = 0
	}
	if e.isMeasured && len(got.sum.Consumers) == 0 { // rejected credentials have none
		e.harm.Consumers = harm.Sum{}.And(seen, got.sum.Requests()/max(seen.Requests(), 1)).Consumers
	}
	e.SetHarm(e.harm)
	e.ConsumerCount = max(e.ConsumerCount, consumers)
	e.Estimated = !e.isMeasured && e.Kind != api.IncidentBurn
	e.AtLeast = got.lacksExports
	switch isIdle := slices.Contains([]string{harm.EndingIdle, harm.EndingRejected, harm.EndingUnproven}, e.Ending); {
	case !isIdle:
	case got.hasLaterRequests:
		e.Ending = ""
	case got.hasLaterRejections:
		e.Ending = harm.EndingRejected
	case e.isMeasured:
		e.Ending = harm.EndingIdle
	}
	// Inexact steps cannot correct the times that the detector has seen.
	if got.Harmed > 0 && !got.isInexact && got.turn.IsZero() && got.shape.until.Equal(e.reachedIfEnded()) {
		m.takeBounds(e)
	}
	if c, isFound := m.Changes[e.id]; isFound && !e.lookUp.Since.IsZero() {
		e.name(c)
		e.lookUp = harm.Beginning{}
	}
	m.takeShare(e, &e.Record)
	m.takeShare(e, &e.worst)
}

// takeBounds gives an episode the start and the end that the counts show, if those lie in further steps.
func (m *maker) takeBounds(e *episode) {
	got := &e.figures
	// Findings can have begun or ended with a request that only looks like the harm.
	isWhole := !got.lacksExports && e.resumed.IsZero() && e.isMeasured
	isFarInside := func(by time.Duration) bool { return isWhole && by > got.blur/2+tally.Step && by <= failures.FirstLook }
	end := e.reachedIfEnded()
	if !e.lasts() {
		if got.Until.After(end.Add(tally.Step-1).Truncate(tally.Step)) || (isFarInside(end.Sub(got.Until)) && e.Ending == "") {
			end = got.Until
		}
		if !end.Equal(e.Until) {
			e.End(end)
		}
	}
	if !got.Since.Before(e.Since.Truncate(tally.Step)) && !isFarInside(got.Since.Sub(e.Since)) {
		return
	}
	e.Since = timerange.Later(got.Since, e.floor).UTC()
	if e.change.At.After(e.Since.Add(tally.Step)) {
		e.lookUp = harm.Beginning{Since: e.Since, Seen: e.Since.Add(tally.Step)}
	}
	e.Summarize()
}

// hasShare reports whether the figures of an episode describe the requests that its sentence is about.
func (e *episode) hasShare() bool {
	got := &e.figures
	isLeftOut := func(at api.IncidentEndpoint) bool { return got.atEndpoints[at] == 0 }
	hasAllEndpoints := got.shape.endpoints == len(e.endpoints) || e.isFinal(got.at) || !slices.ContainsFunc(e.endpoints.sorted(), isLeftOut)
	return e.isMeasured && got.Part.Harmed > 0 && got.shape.kind == e.kind() && hasAllEndpoints && e.Flooder == ""
}
