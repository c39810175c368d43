package episodes

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

const (
	// rivalAfter is how long traces must lead to another origin before it begins an episode.
	rivalAfter = 15 * time.Second
	// settleWithin is how long after the first origin another may still be of the same event.
	settleWithin = 15 * time.Second
)

// A Sighting is the result of one analysis of traces.
type Sighting struct {
	Origins []api.IncidentOrigin
	// Newest is the time of its latest request.
	Newest time.Time
}

// A trail is what an episode remembers of its Sightings.
type trail struct {
	// newest, named and changed are the times of the last sighting, of the first origin and of the last change.
	newest, named, changed time.Time
	// rival is when the traces began to lead elsewhere, or zero.
	rival time.Time
	// paused is its last end, and resumed the return of its cause after that.
	paused, resumed time.Time
}

// Inquiries returns those about the episodes that can begin behind the gateway, by their IDs.
func (s *State) Inquiries() map[int]evidence.Inquiry {
	inquiries := map[int]evidence.Inquiry{}
	for in, e := range s.lasting() {
		q := evidence.Inquiry{Since: timerange.Later(e.Since, e.trail.resumed), HealthyUntil: in.Since}
		deciding := e.own(e.findings).Deciding()
		for rank := range evidence.MaxHarms { // the findings take turns
			for i := range deciding {
				if h, ok := harmAt(&deciding[i], rank); ok && len(q.Harms) < evidence.MaxHarms && !slices.Contains(q.Harms, h) {
					q.Harms = append(q.Harms, h)
				}
			}
		}
		if len(q.Harms) > 0 {
			inquiries[e.id] = q
		}
	}
	return inquiries
}

// harmAt selects the requests of a finding at one of its endpoints, if backends can have harmed them.
func harmAt(f *harm.Finding, rank int) (h evidence.Harm, ok bool) {
	if rank >= len(f.Endpoints) || f.Rate > 0 {
		return h, false
	}
	at, s := f.Endpoints[rank].Subject, f.Symptom
	h.RequestQuery = api.RequestQuery{Method: at.Method, Route: at.Route, Node: f.Place.Node}.InGroup(at.Group)
	switch {
	case s.Class == harm.Slow:
		h.MinDuration = time.Duration(f.Limits[at] * float64(time.Second))
		return h, h.MinDuration > 0
	case s.Derived && f.Status != 0:
		h.Status = strconv.Itoa(f.Status)
	case s.Reason == reason.BreakerOpen: // only the calls that it lets through show why
		h.Reason = string(cmp.Or(s.Call, s.Reason))
	case cmp.Or(s.Call, s.Reason) == reason.BackendStatus && s.Status >= http.StatusBadRequest:
		h.Reason = string(s.Reason)
		h.Blamed = f.Place.Backend
		h.CallStatus = s.Status
	default:
		h.Reason = string(s.Reason)
		// Responses are incomplete whatever has failed, so the reason alone would also select those of the next fault.
		h.NoCallStatus = s.Class == harm.Incomplete && !slices.Contains([]reason.Reason{"", reason.Unknown, reason.BackendStatus, reason.BreakerOpen}, s.Call)
	}
	return h, s.OfCall() || s.Class == harm.Abandoned || s.Reason == reason.BackendStatus
}

// locate gives an episode the origins of its latest sighting. It begins the next episode if the traces
// keep leading elsewhere.
func (m *maker) locate(in *Incident, e *episode) {
	got, t := m.Sightings[e.id], &e.trail
	if len(got.Origins) == 0 || !got.Newest.After(timerange.Later(t.newest, t.resumed)) {
		return
	}
	t.newest = got.Newest
	had := api.CertainOrigins(e.Origins)
	found := api.CertainOrigins(got.Origins)
	known := slices.Concat(had, e.FormerOrigins)
	young := got.Newest.Sub(t.named) <= settleWithin
	// Of two faults that began together, one may show a moment later.
	if len(known) > 0 && !history.CoversOrigins(known, found) && (!young || !history.CoversOrigins(found, known)) {
		if t.rival.IsZero() {
			t.rival = got.Newest
		}
		switch {
		case got.Newest.Sub(t.rival) < rivalAfter:
		case !in.isFull(e):
			m.handOver(in, e, got)
		default:
			e.takeSighting(got)
		}
		return
	}
	t.rival = time.Time{}
	switch settled := got.Newest.Sub(t.changed) >= rewordEvery; {
	case len(had) == 0 && (len(found) > 0 || len(e.Origins) == 0):
		t.named = got.Newest
		e.takeSighting(got)
	case !history.CoversOrigins(found, had): // what is left after one has ended is no better explanation
	case young, confined(found) > confined(had), settled && !slices.EqualFunc(got.Origins, e.Origins, saysTheSame):
		e.takeSighting(got)
	}
}

func (e *episode) takeSighting(s Sighting) {
	if len(api.CertainOrigins(s.Origins)) > 0 {
		e.FormerOrigins = nil
	}
	e.trail.changed = s.Newest
	e.trail.rival = time.Time{}
	e.SetOrigins(s.Origins)
}

// passOnOrigins gives the next episode the origins that were first seen after its start. It takes a minute to know
// that another reason has taken over, and the traces of that time are those of the next fault.
func (e *episode) passOnOrigins(next *episode) {
	if e.trail.named.Before(next.Since) {
		return
	}
	next.Origins = e.Origins
	next.trail = trail{newest: e.trail.newest, named: e.trail.named, changed: e.trail.changed}
	e.SetOrigins(nil)
}

// handOver ends an episode where its origin ended, and begins that of another.
func (m *maker) handOver(in *Incident, e *episode, s Sighting) {
	until := timerange.Later(e.trail.rival.Truncate(harm.ExportInterval), e.Since.Add(harm.ExportInterval))
	since := until
	if e.FormerOrigins != nil && !e.trail.resumed.IsZero() { // it only seemed to return
		until, since = e.trail.paused, e.trail.resumed
		e.Returns--
		e.Pauses = e.Pauses[:max(len(e.Pauses)-1, 0)]
	}
	next := m.cut(in, e, until, since)
	next.isNews = !slices.ContainsFunc(in.episodes, func(o *episode) bool {
		return o != next && history.CoversOrigins(api.CertainOrigins(o.Origins), api.CertainOrigins(s.Origins))
	})
	next.trail = trail{newest: s.Newest, named: s.Newest, changed: s.Newest}
	next.SetOrigins(s.Origins)
}

// agreeOnOrigins takes from the leader's record what this manager has not found, or found later.
// A change of leader then repeats no message.
func (in *Incident) agreeOnOrigins(s *history.Record) {
	// Managers analyze the traces of an episode at least this often.
	const longestPause = 30 * time.Second

	if max(1, len(s.Parts)) != len(in.episodes) {
		return
	}
	for i, p := range s.AllParts() {
		e := in.episodes[i]
		origins := api.CertainOrigins(p.Origins)
		if len(origins) == 0 || !p.Until.IsZero() || p.Kind != e.Kind || p.Reason != e.Reason || e.FormerOrigins != nil {
			continue
		}
		if len(api.CertainOrigins(e.Origins)) == 0 {
			e.SetOrigins(p.Origins)
		}
		if !p.Announced.IsZero() && e.Announced.Sub(p.Announced).Abs() <= 2*longestPause && e.Severity == p.Severity {
			e.Announced = p.Announced
		}
	}
}

// confined counts the origins that name a version or an instance.
func confined(origins []api.IncidentOrigin) (n int) {
	for _, o := range origins {
		if o.Only.Service != "" {
			n++
		}
	}
	return n
}

func saysTheSame(a, b api.IncidentOrigin) bool {
	// The delay in a sample of traces varies by about this factor.
	const sameDelayFactor = 1.5

	return a.Where() == b.Where() && (a.Calls > 0) == (b.Calls > 0) && a.Doubt == b.Doubt && a.Error == b.Error && a.Delay <= sameDelayFactor*b.Delay
}
