package incident

import (
	"cmp"
	"context"
	"errors"
	"maps"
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

// Traces are read in a loop of their own, so neither detection nor the first message waits for them.

const (
	// The pause between two analyses of an episode grows with its age, within these bounds.
	leastPause, longestPause = 4 * time.Second, 30 * time.Second
	// tracedAtOnce bounds the analyses of one tick, and traceWithin the time of each.
	tracedAtOnce, traceWithin = 8, 20 * time.Second
	// rivalAfter is how long traces must lead to another origin before it begins an episode.
	rivalAfter = 15 * time.Second
)

// A sighting is the result of one analysis.
type sighting struct {
	origins []api.IncidentOrigin
	// newest is the time of its latest request, and next is when another analysis is due.
	newest, next time.Time
}

// A trail is what an episode remembers of its sightings.
type trail struct {
	// newest, named and changed are the times of the last sighting, of the first origin and of the last change.
	newest, named, changed time.Time
	// rival is when the traces began to lead elsewhere, or zero.
	rival moment
	// pause is its last end, and resumed the return of its cause after that.
	pause   moment
	resumed time.Time
}

// inquire adds the inquiries about those episodes that can begin behind the gateway.
func (in *incident) inquire(inquiries map[*episode]evidence.Inquiry) {
	for _, e := range in.episodes {
		if len(e.findings) == 0 {
			continue
		}
		q := evidence.Inquiry{Since: timerange.Later(e.Since, e.trail.resumed), HealthyUntil: in.Since}
		deciding := e.findings.Deciding()
		for rank := range evidence.MaxHarms { // the findings take turns
			for i := range deciding {
				if h, ok := harmAt(&deciding[i], rank); ok && len(q.Harms) < evidence.MaxHarms && !slices.Contains(q.Harms, h) {
					q.Harms = append(q.Harms, h)
				}
			}
		}
		if len(q.Harms) > 0 {
			inquiries[e] = q
		}
	}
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

// trace answers the inquiries that have been due longest.
func (w *Watcher) trace(ctx context.Context, now time.Time) (err error) {
	// Traces are read less often as the episode ages, because its origin seldom changes.
	const tracesPerAge = 15

	inquiries := *w.inquiries.Load()
	old := *w.sightings.Load()
	all := map[*episode]sighting{}
	for i, e := range slices.SortedFunc(maps.Keys(inquiries), func(a, b *episode) int { return old[a].next.Compare(old[b].next) }) {
		all[e] = old[e]
		if i >= tracedAtOnce || now.Before(old[e].next) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, traceWithin)
		origins, newest, readErr := w.sources().Origins(ctx, inquiries[e], now)
		cancel()
		pause := min(max(now.Sub(inquiries[e].Since)/tracesPerAge, leastPause), longestPause)
		all[e] = sighting{origins, newest, now.Add(pause)}
		err = errors.Join(err, readErr)
	}
	w.sightings.Store(&all)
	return err
}

// locate gives an episode the origins of its latest sighting. It returns the next episode if the traces
// keep leading elsewhere.
func (w *Watcher) locate(ctx context.Context, now time.Time, in *incident, e *episode) *episode {
	got, t := (*w.sightings.Load())[e], &e.trail
	if len(got.origins) == 0 || !got.newest.After(timerange.Later(t.newest, t.resumed)) {
		return nil
	}
	t.newest = got.newest
	had := api.CertainOrigins(e.Origins)
	found := api.CertainOrigins(got.origins)
	known := slices.Concat(had, e.FormerOrigins)
	young := got.newest.Sub(t.named) <= settleWithin
	// Of two faults that began together, one may show a moment later.
	if len(known) > 0 && !history.CoversOrigins(known, found) && (!young || !history.CoversOrigins(found, known)) {
		if t.rival.at.IsZero() {
			t.rival = moment{got.newest, e.worst, e.seen}
		}
		switch {
		case got.newest.Sub(t.rival.at) < rivalAfter:
		case len(in.episodes) < maxEpisodes:
			return w.handOver(ctx, now, in, e, got)
		default:
			e.takeSighting(got)
		}
		return nil
	}
	t.rival = moment{}
	switch settled := got.newest.Sub(t.changed) >= rewordEvery; {
	case len(had) == 0 && (len(found) > 0 || len(e.Origins) == 0):
		t.named = got.newest
		e.takeSighting(got)
	case !history.CoversOrigins(found, had): // what is left after one has ended is no better explanation
	case young, confined(found) > confined(had), settled && !slices.EqualFunc(got.origins, e.Origins, saysTheSame):
		e.takeSighting(got)
	}
	return nil
}

func (e *episode) takeSighting(s sighting) {
	if len(api.CertainOrigins(s.origins)) > 0 {
		e.FormerOrigins = nil
	}
	e.trail.changed = s.newest
	e.trail.rival = moment{}
	e.SetOrigins(s.origins)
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

// handOver ends an episode where its origin ended, and returns the episode of another.
func (w *Watcher) handOver(ctx context.Context, now time.Time, in *incident, e *episode, s sighting) *episode {
	end := e.trail.rival
	end.at = timerange.Later(end.at.Truncate(harm.ExportInterval), e.Since.Add(harm.ExportInterval))
	since := end.at
	if e.FormerOrigins != nil && !e.trail.resumed.IsZero() { // it only seemed to return
		end, since = e.trail.pause, e.trail.resumed
		e.Returns--
	}
	next := w.splitAt(ctx, now, e, end, since)
	next.Origins = s.origins
	next.trail = trail{newest: s.newest, named: s.newest, changed: s.newest}
	if slices.ContainsFunc(in.episodes, func(o *episode) bool {
		return history.CoversOrigins(api.CertainOrigins(o.Origins), api.CertainOrigins(s.origins))
	}) {
		next.Announced = time.Time{}
	}
	return next
}

// agreeOnOrigins takes from the leader's record what this manager has not found, or found later.
// A change of leader then repeats no message.
func (in *incident) agreeOnOrigins(s *history.Stored) {
	if s == nil || !s.Until.IsZero() || max(1, len(s.Parts)) != len(in.episodes) {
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
