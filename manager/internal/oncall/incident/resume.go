package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// resume continues an incident of the traffic that the history has as open. One without causes,
// as earlier versions wrote, ends there and is found again.
func (w *Watcher) resume(s history.Stored, now time.Time) {
	r := s.Record
	if r.IsUnreported() {
		w.resumeUnreported(s)
		return
	}
	if len(r.Causes) == 0 && r.Kind != api.IncidentBurn {
		return
	}
	in := newIncident(r)
	for _, key := range r.Subjects() {
		in.keys[key] = true
	}
	in.opened, w.incidents = now, append(w.incidents, in)
	if r.Kind == api.IncidentBurn {
		return
	}
	in.isRestored = true
	for _, p := range r.AllParts() {
		e := episodeFrom(p, now)
		e.restoreEndpoints()
		in.episodes = append(in.episodes, e)
		if !e.lasts() {
			continue
		}
		e.resumed = time.Now()
		for _, c := range p.Causes {
			f := w.detector.Resume(c, float64(p.Requests)/float64(len(p.Causes)), s.Written, now)
			e.findings = append(e.findings, f)
			w.screened[f.ID] = screening{passed: true}
		}
		if len(e.findings) == 0 {
			e.End(now)
		}
	}
}

// restoreEndpoints lets the store count an episode from before a restart, also if no report shows its endpoints again.
func (e *episode) restoreEndpoints() {
	if e.Kind != api.IncidentFailing || len(e.Endpoints) < e.EndpointCount || len(e.Endpoints) == 0 {
		return
	}
	if len(e.Backends) > 0 && e.Wording.Traced == "" {
		e.blamed = e.Backends
	}
	for _, s := range e.Scopes {
		if e.blamed != nil && s.Place.Backend != "" {
			e.blamed = harm.Union(e.blamed, []binnacle.BackendID{s.Place.Backend})
		}
	}
	e.endpoints = map[harm.Subject]float64{}
	for _, at := range e.Endpoints {
		e.endpoints[harm.Subject{Group: at.Group, Method: at.Method, Route: at.Route}] = 0
	}
}

// episodeFrom returns the episode of a stored record.
func episodeFrom(r history.Record, now time.Time) *episode {
	r.Parts, r.Counted = nil, time.Time{}
	if r.CriticalBecause != "" { // That sentence is of the incident, which adds it again.
		r.Summarize()
	}
	if r.Scopes == nil { // an earlier version has counted causes that it does not list
		for _, c := range r.Causes {
			r.Scopes = append(r.Scopes, history.Scope{Place: c.Place, Symptom: c.Symptom, Estimated: true})
		}
	}
	h := harm.Sum{Requests: float64(r.Requests), Slow: float64(r.Slow), Consumers: map[string]float64{}}
	for _, v := range r.WorstHit {
		h.Consumers[v.Digest] = float64(v.Requests)
	}
	e := &episode{Record: r, worst: r, past: h, seen: h, harm: h, floor: r.Since, narrow: moment{now.Truncate(harm.ExportInterval), r, h}, worded: now}
	e.detected = r.Since
	if r.Width.Reach == 0 { // it shows when the nodes report again
		e.detected = now.Add(harm.BlockLength)
	}
	return e
}

// agree gives incidents the keys under which the leader has stored them. A key follows from the
// first symptom, which may differ between managers. It also adds the episodes that this one has missed.
func (w *Watcher) agree(open map[string]history.Stored) {
	w.yieldKeys(open)
	for _, in := range w.incidents {
		if in.IsUnreported() {
			w.agreeOnUnreported(in, open)
			continue
		}
		if s, ok := open[in.Key]; ok || !in.closed.IsZero() {
			for _, p := range slices.Backward(s.Parts) {
				if n := len(in.episodes); n > 0 && n < len(s.Parts) && !p.Until.IsZero() && p.Since.Before(in.episodes[0].Since.Add(-together)) {
					in.episodes = slices.Insert(in.episodes, 0, episodeFrom(p, s.Written))
				}
			}
			continue
		}
		for key, s := range open {
			isOfGroup := s.OfTraffic() && !s.IsUnreported() && s.Group == in.Group
			sharesKey := slices.ContainsFunc(s.Subjects(), func(subject string) bool { return in.keys[subject] })
			if isOfGroup && sharesKey && !w.hasKey(key) {
				in.Key = key
				break
			}
		}
	}
}
