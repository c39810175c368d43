package episodes

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The findings of an episode have one symptom or place, but the counts can show that they are two events. Each test of
// this file needs more evidence than chance gives, because its result can page.

// A spread is harm that has reached some endpoints later than the others of an episode.
type spread struct {
	since     time.Time
	endpoints []api.IncidentEndpoint
}

// findSplits looks for a spread, and for a lasting rise of the share, since the last return of an episode.
// A rise must also follow some pauses, in which the store has spread the requests evenly.
func (v view) findSplits(e *episode, got *figures, pauses []failures.Period) {
	const (
		// Endpoints were spared if their share was this many times lower, and harm has risen with muchMore.
		spared, muchMore = 10, 2.5
		// An outage needs as many requests to be an incident.
		leastHarmed = 6
	)

	if got.Harmed == 0 || got.isInexact {
		return
	}
	began := timerange.Later(got.Since, e.Returned)
	from, to := v.within(failures.Period{Since: began.Add(got.blur / 2), Until: got.Until})
	hit := v.sumByEndpoint(failures.Period{Since: began, Until: got.Until}, "")
	late := map[api.IncidentEndpoint]time.Time{}
	whole := make([]harm.Ratio, to-from)
	for _, at := range worstFirst(hit) {
		own := make([]harm.Ratio, to-from)
		for i := range own {
			own[i] = v.ratio(from+i, at)
			if got.atEndpoints[at] > 0 {
				whole[i] = whole[i].Plus(own[i])
			}
		}
		i, after := riseIn(own, spared, harm.PartEvidence+math.Log(float64(len(hit))))
		isHarmed := e.endpoints.has(at) || (after.Harmed >= leastHarmed && after.Share() >= got.Share/harm.ClearRatio)
		if i == 0 || !isHarmed {
			continue
		}
		for first := i; first > 0 && v.edges[from+i].Sub(v.edges[from+first-1]) <= got.blur; first-- {
			if own[first-1].Harmed > 0 { // The first export has the time before the harm too.
				late[at] = v.edges[from+first-1]
			}
		}
		late[at] = cmp.Or(late[at], v.edges[from+i])
	}
	maps.DeleteFunc(late, func(_ api.IncidentEndpoint, since time.Time) bool {
		return since.Sub(began) <= harm.Together+got.blur/2
	})
	staysSome := slices.ContainsFunc(got.Endpoints, func(at api.IncidentEndpoint) bool { return late[at].IsZero() })
	if staysSome && len(late) > 0 {
		got.spread.since = slices.MinFunc(slices.Collect(maps.Values(late)), time.Time.Compare)
		maps.DeleteFunc(late, func(_ api.IncidentEndpoint, since time.Time) bool { return since.Sub(got.spread.since) > got.blur })
		got.spread.endpoints = slices.SortedFunc(maps.Keys(late), compareEndpoints)
	}
	for _, p := range pauses {
		began = timerange.Later(began, p.Until)
	}
	clear(whole[:min(max(stepAt(v.edges, began.Add(got.blur/2))-from, 0), len(whole))])
	// Failures come in clumps, so a rise needs twice the evidence of an alarm.
	if i, _ := riseIn(whole, muchMore, 2*harm.AlarmEvidence); i > 0 {
		if at := v.edges[from+i]; at.Sub(began) >= got.blur+harm.Together && got.Until.Sub(at) >= failures.LastingChange {
			got.rise = at
		}
	}
}

// findTurn returns when clients began to get a 500 in place of a backend's 4xx, or the reverse. The detector has both
// as one symptom. It returns zero if that has not happened.
func (v view) findTurn(e *episode) time.Time {
	const spared = 10

	if !slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.IsClientStatus() }) {
		return time.Time{}
	}
	latest := timerange.Later(e.Since, e.Returned)
	from, to := v.within(failures.Period{Since: latest, Until: v.edges[len(v.edges)-1]})
	for _, kind := range []api.HarmKind{api.HarmFailed, api.HarmClientError} {
		steps := make([]harm.Ratio, to-from)
		for i := range steps {
			for at := range e.endpoints {
				for _, cell := range v.cells[from+i][at] {
					steps[i].Requests += cell.N
					if cell.Kind == kind {
						steps[i].Harmed += cell.N
					}
				}
			}
		}
		i, after := riseIn(steps, spared, harm.AlarmEvidence)
		if i > 0 && after.Share() > harm.Majority && v.edges[from+i].Sub(v.edges[from]) >= failures.LastingChange {
			return v.edges[from+i]
		}
	}
	return time.Time{}
}

// riseIn returns the likeliest step from which the share has been some times higher, and the requests since. The
// step is 0 unless that has enough evidence.
func riseIn(steps []harm.Ratio, times, evidence float64) (at int, since harm.Ratio) {
	var before, after harm.Ratio
	for _, r := range steps {
		after = after.Plus(r)
	}
	for i := 1; i < len(steps); i++ {
		before, after = before.Plus(steps[i-1]), after.Minus(steps[i-1])
		if found := after.Differs(before); steps[i].Harmed > 0 && after.Share() >= times*before.Share() && found > evidence {
			at, since, evidence = i, after, found
		}
	}
	return at, since
}

// split acts on the first thing that the counts have shown, and reports whether there was any.
func (m *maker) split() bool {
	for in, e := range m.lasting() {
		got := e.figures
		if !e.isMeasured || got.shape != e.shape() {
			continue
		}
		hasOtherReason := e.kind() == api.HarmFailed && got.Changed.After(e.Since) && e.hasSeveralSymptoms()
		switch {
		case got.HasEnded() && m.outlasts(e):
			e.past = e.harm
			e.close(got.Until)
		case in.isFull(e):
			continue
		case got.spread.endpoints != nil:
			m.spread(in, e, got.spread)
		case got.untold.endpoints != nil && !in.isWide():
			m.partUntold(in, e, got.untold)
		case got.recovered.endpoints != nil && len(in.episodes) < maxJoined:
			m.part(in, e, got.recovered)
		case !got.turn.IsZero():
			m.cut(in, e, got.turn, got.turn)
		case hasOtherReason:
			next := m.cut(in, e, got.Changed, got.Changed)
			next.isNews = next.isNews && !in.hasHad(next)
		case !got.rise.IsZero():
			next := m.cut(in, e, got.rise, got.rise)
			next.isNews = next.isNews && next.Severity == e.Severity // Otherwise it has escalated.
		default:
			continue
		}
		return true
	}
	return false
}

func (e *episode) hasSeveralSymptoms() bool {
	first := e.Scopes[0].Symptom
	return slices.ContainsFunc(e.Scopes[1:], func(s history.Scope) bool { return s.Symptom != first })
}

func (e *episode) sharesFinding(o *episode) bool {
	return slices.ContainsFunc(e.findings, func(f harm.Finding) bool { return o.findings.Has(&f) })
}

// outlasts reports whether the findings of an episode last because of the harm of other episodes.
func (m *maker) outlasts(e *episode) bool {
	return !slices.ContainsFunc(e.findings, func(f harm.Finding) bool {
		return !m.hasEpisode(func(o *episode) bool {
			return o != e && o.findings.Has(&f) && o.figures.Until.After(e.figures.Until)
		})
	})
}

// successor adds an episode with the findings of another one that begins at a time.
func (m *maker) successor(in *Incident, e *episode, since time.Time) *episode {
	next := &episode{
		id: m.nextID(), findings: slices.Clone(e.findings), isShared: e.isShared, suspects: e.suspects, searches: e.searches,
		floor: since, detected: m.Now, resumed: e.resumed, toldUntil: e.toldUntil, lookUp: beginningAt(since, e.findings),
	}
	next.Since = since.UTC()
	next.Strand, next.Joined = e.Strand, e.Joined
	next.figures.blur = e.figures.blur
	// The record that was stored before a restart has had this harm, and people have heard of that.
	next.isNews = since.After(e.toldUntil.Add(-failures.LastingChange - e.figures.blur))
	in.episodes = append(in.episodes, next)
	return next
}

// spread gives some endpoints of an episode to another, which has begun with them or is new.
func (m *maker) spread(in *Incident, e *episode, s spread) {
	i := slices.IndexFunc(in.episodes, func(o *episode) bool {
		return o != e && o.sharesFinding(e) && o.Since.Sub(s.since).Abs() <= e.figures.blur
	})
	if i < 0 {
		i = len(in.episodes)
		m.successor(in, e, s.since)
	}
	m.move(in, e, in.episodes[i], s.endpoints)
}

// move gives some endpoints of an episode to another that has its findings.
func (m *maker) move(in *Incident, e, next *episode, endpoints []api.IncidentEndpoint) {
	moved := limits{}
	for _, at := range endpoints {
		moved[at] = e.limitAt(at)
	}
	next.endpoints = next.endpoints.with(moved)
	next.isShared, e.isShared = true, true
	isMoved := func(at api.IncidentEndpoint, _ float64) bool { return slices.Contains(endpoints, at) }
	e.endpoints = maps.Clone(e.endpoints)
	maps.DeleteFunc(e.endpoints, isMoved)
	for _, at := range e.figures.Endpoints { // It may have had the others only from the counts.
		if !isMoved(at, 0) {
			e.endpoints[at] = e.limitAt(at)
		}
	}
	e.figures = figures{blur: e.figures.blur, looksFar: e.figures.looksFar}
	for _, f := range next.findings {
		m.cover(next, &f)
	}
	m.describe(in, next)
}

// cut ends an episode as it was at some time, and returns one with its findings that begins at another.
func (m *maker) cut(in *Incident, e *episode, until, since time.Time) *episode {
	next := m.successor(in, e, since)
	next.endpoints = limits{}
	next.exposures = e.exposures
	for _, at := range e.harmedEndpoints() {
		next.endpoints[at] = e.limitAt(at)
	}
	for _, f := range next.findings {
		m.cover(next, &f)
	}
	// Until the counts have divided its requests, the time does.
	part := until.Sub(e.Since).Seconds() / max(m.Now.Sub(e.Since), time.Second).Seconds()
	earlier := harm.Sum{}.And(e.harm, min(part, 1))
	next.past, e.past = e.past.And(earlier, -1), earlier
	for i, old := range e.former {
		if i == 0 || !old.at.After(until) {
			e.worst = old.worst
		}
	}
	if e.worst.Severity == e.Severity {
		e.worst.Marked = e.Marked
	}
	e.passOnOrigins(next)
	e.close(until)
	e.recovered = time.Time{}
	e.figures = figures{blur: e.figures.blur, looksFar: e.figures.looksFar}
	m.describe(in, next)
	return next
}

// beginningAt describes the start of an episode that has split from another. Only a finding that began then knows
// which revisions had the harm, and how long its place had served. An older one knows that of the earlier episode.
func beginningAt(at time.Time, findings harm.Cluster) harm.Beginning {
	b := harm.Beginning{Since: at, Seen: at.Add(harm.ExportInterval)}
	for _, f := range findings {
		if f.Beginning.Since.Sub(at).Abs() <= harm.Together {
			b.Under = harm.Union(b.Under, f.Beginning.Under)
			b.Sound = timerange.Later(b.Sound, f.Beginning.Sound)
		}
	}
	return b
}
