package episodes

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// Resume returns the state of a manager that starts, from the latest records of the history, the oldest first. resume
// has the detector continue a cause that had harmed some requests when its record was written.
func Resume(stored []*history.Stored, now time.Time, resume func(c harm.Cause, harmed float64, written time.Time) harm.Finding) (s State) {
	s.started = now
	resumed := map[history.Scope]harm.Finding{} // Episodes can share a cause.
	for _, r := range stored {
		lasts := r.Until.IsZero()
		// Earlier versions have stored some without causes. Those end, and are found again.
		isKnown := !lasts || len(r.Causes) > 0 || r.Kind == api.IncidentBurn || r.IsUnreported()
		if !r.OfTraffic() || !isKnown || (!lasts && now.Sub(r.Until) > keptFor) {
			continue
		}
		in := &Incident{Record: r.Record, Worst: r.Record, Serial: s.nextID(), IsPast: !lasts, released: r.Since, closed: r.Until}
		in.IsUnconfirmed = len(r.Causes) > 0
		// Its failures may have gone on, and its all-clear must then wait.
		isInDoubt := !lasts && r.AllClear.Before(r.Until) && r.Ending == "" && now.Sub(r.Until) < alerting.AllClearAfter(0)
		in.IsPast = in.IsPast && !isInDoubt
		s.Incidents = append(s.Incidents, in)
		parts := r.AllParts()
		if r.IsUnreported() {
			parts = r.SilentParts()
		}
		for _, p := range parts {
			e := s.episodeFrom(p, r.Written)
			in.episodes = append(in.episodes, e)
			if isInDoubt && e.Until.Equal(r.Until) && e.kind() == api.HarmFailed && len(e.Endpoints) == e.EndpointCount {
				e.isSettled, e.recovered = false, now
			}
			if !e.lasts() || r.IsUnreported() || r.Kind == api.IncidentBurn {
				continue
			}
			e.resumed = now
			for _, c := range p.Causes {
				key := history.Scope{Place: c.Place, Symptom: c.Symptom}
				if _, isResumed := resumed[key]; !isResumed {
					resumed[key] = resume(c, float64(p.Requests)/float64(len(p.Causes)), r.Written)
				}
				e.findings = append(e.findings, resumed[key])
			}
			if len(e.findings) == 0 {
				e.End(now)
			}
		}
	}
	for _, e := range s.all {
		e.isShared = s.hasEpisode(func(o *episode) bool { return o != e && o.sharesFinding(e) })
	}
	return s
}

// episodeFrom returns the episode of a record that was written at some time.
func (s *State) episodeFrom(r history.Record, written time.Time) *episode {
	r.Parts, r.UsualParts = nil, nil
	if r.CriticalBecause != "" { // That sentence is of the incident, which adds it again.
		r.CriticalBecause = ""
		r.Summarize()
	}
	if r.Scopes == nil { // an earlier version has counted causes that it does not list
		for _, c := range r.Causes {
			r.Scopes = append(r.Scopes, history.Scope{Place: c.Place, Symptom: c.Symptom, Estimated: true})
		}
	}
	h := harm.Sum{Kinds: map[api.HarmKind]float64{}, Consumers: map[string]float64{}}
	for kind, n := range r.CountsByKind() {
		h.Kinds[kind] = float64(n)
	}
	for _, v := range r.WorstHit {
		h.Consumers[v.Digest] = float64(v.Requests)
	}
	e := &episode{Record: r, worst: r, id: s.nextID(), past: h, harm: h, endpoints: limits{}}
	e.blamed, e.told = r.Backends, r.Backends
	e.former = []moment{{written, r}}
	e.exposures = r.Exposures
	e.floor, e.reached = r.Since, r.Until
	e.detected, e.worded, e.toldUntil = r.Since, written, written
	e.isSettled = !e.lasts()
	if len(r.Endpoints) >= r.EndpointCount || e.isSettled { // Otherwise the next finding has all.
		for _, at := range r.Endpoints {
			e.endpoints[at] = 0
		}
	}
	for _, scope := range r.Scopes {
		if c := scope.Place.Consumer; c != "" {
			e.lockedOut = harm.Union(e.lockedOut, []string{c})
		}
	}
	return e
}

// agree takes from the leader's records what this manager has seen otherwise, or not at all. A change of leader then
// repeats no message.
func (m *maker) agree() {
	for _, in := range m.Incidents { // Managers can see two groups fail in different orders.
		r, isStored := m.Stored[in.Key]
		if isStored && r.Until.IsZero() && !in.IsUnreported() && r.Group != in.Group {
			in.Key = m.freeKey(in.Key + history.GroupSuffix(in.Group))
		}
	}
	for _, in := range m.Incidents {
		if r, isStored := m.Stored[in.Key]; in.closed.IsZero() && (!isStored || !r.Until.IsZero()) {
			m.adoptKey(in)
		}
		r, isStored := m.Stored[in.Key]
		switch {
		case !isStored || len(in.episodes) == 0 || (!r.Until.IsZero() && !r.Until.After(in.episodes[0].Since)):
		case in.IsUnreported():
			in.agreeOnSilentGroups(&r)
		case r.Group == in.Group:
			m.agreeOnEpisodes(in, &r)
		}
	}
}

// adoptKey gives an incident the key under which the leader has stored the same harm. A key follows from the first
// finding, which may differ between managers.
func (m *maker) adoptKey(in *Incident) {
	for _, key := range slices.Sorted(maps.Keys(m.Stored)) {
		r := m.Stored[key]
		isSame := slices.ContainsFunc(in.episodes, func(e *episode) bool {
			if r.IsUnreported() {
				return silentGroup(r.SilentParts(), e.Group) != nil
			}
			hasSymptom := func(c harm.Cause) bool { return e.hasSymptom(&harm.Finding{Cause: c}) }
			isAlike := len(r.Endpoints) == 0 && slices.ContainsFunc(r.Causes, hasSymptom)
			return r.Group == in.Group && (isAlike || slices.ContainsFunc(r.Endpoints, e.endpoints.has))
		})
		if isSame && r.OfTraffic() && r.Until.IsZero() && r.IsUnreported() == in.IsUnreported() && !m.hasKey(key) {
			in.Key, in.Group = key, r.Group
			return
		}
	}
}

func (m *maker) agreeOnEpisodes(in *Incident, r *history.Record) {
	in.Declared, in.UsualParts = r.Declared, r.UsualParts
	for _, e := range in.episodes {
		e.Declared = cmp.Or(r.DeclarationOf(&e.Record), e.Declared)
	}
	if !r.Until.IsZero() {
		return
	}
	for _, p := range slices.Backward(r.Parts) {
		isMissed := !p.Until.IsZero() && p.Since.Before(in.episodes[0].Since.Add(-harm.Together))
		if isMissed && len(in.episodes) < len(r.Parts) {
			in.episodes = slices.Insert(in.episodes, 0, m.episodeFrom(p, m.Now))
		}
	}
	in.agreeOnOrigins(r)
}
