package incident

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// maxSaved bounds the causes in a record. After a restart, the others are found again.
const maxSaved = 20

// A record is an incident as the history keeps it. Its other fields let a manager that starts
// continue the incident. It holds no consumer's name.
type record struct {
	api.Incident
	// Group labels its alert. It stays the same when the incident spreads to other groups.
	Group    binnacle.Group `json:"group,omitempty"`
	Wording  wording        `json:"wording,omitzero"`
	Size     size           `json:"size,omitzero"`
	WorstHit []victim       `json:"worst_hit,omitempty"`
	Causes   []cause        `json:"causes,omitempty"`

	// harmed selects its requests at any endpoint. It is zero if a user agent cannot be its cause.
	harmed api.RequestQuery
}

func (r *record) ofTraffic() bool { return strings.HasPrefix(r.Key, keyPrefix) }

// continues reports whether r is the same incident as an earlier record with its key. Only incidents
// of the traffic are reopened.
func (r *record) continues(old *record) bool {
	if !r.Until.IsZero() && r.Until.Before(old.Since) {
		return false
	}
	return old.Until.IsZero() || r.ofTraffic() && r.Since.Before(old.Until)
}

// succeed makes r the next record of its key after last. It returns last if both are one incident,
// and nil otherwise.
func (r *record) succeed(last *record) *record {
	if !r.continues(last) {
		r.Since = latest(r.Since, last.Until) // a line can come back with the start that it had
		return nil
	}
	r.ID, r.Since = last.ID, last.Since
	r.takeCounts(last)
	return last
}

// title says what is wrong and where, in words that stay true after the end.
func (r *record) title() string {
	const maxTitle = 120
	what := map[api.IncidentKind]string{api.IncidentFailing: "Failed requests", api.IncidentSlow: "Slow requests", api.IncidentNoTraffic: "Missing requests"}[r.Kind]
	// The subject of the traffic's sentences is a quantity of requests, and then their place.
	if _, place, ok := strings.Cut(r.Wording.Subject, "equests "); ok && what != "" {
		if harm, ok := strings.CutPrefix(r.Wording.Past, "were "); ok && harm != "" {
			what = strings.ToUpper(harm[:1]) + harm[1:] + " requests"
		}
		return words.Clip(what+" "+place, maxTitle)
	}
	subject, rest, _ := strings.Cut(r.Sentence(utcClock), ": ")
	if r.Kind == api.IncidentAlert {
		subject = rest
	} else if r.Wording.Subject != "" {
		subject = r.Wording.Subject + " " + r.Wording.Past
	}
	return words.Clip(strings.TrimSuffix(subject, "."), maxTitle)
}

// A size says how much an incident affects.
type size struct {
	Endpoints int     `json:"endpoints,omitempty"`
	Share     float64 `json:"share,omitempty"`
	// Seconds is how long slow requests take.
	Seconds float64 `json:"seconds,omitempty"`
}

// exceeds reports whether s is larger than o by more than chance would make it.
func (s size) exceeds(o size) bool {
	return s.Endpoints > o.Endpoints+o.Endpoints/4 || s.Share > o.Share+0.15 || s.Share >= 0.995 && o.Share < 0.995 || s.Seconds > 1.25*o.Seconds
}

// replaces reports whether the history should keep r instead of old: it is worse, or knows better
// what the cause is.
func (r *record) replaces(old *record) bool {
	if r.Severity != old.Severity {
		return old.Severity == "" || r.Severity == api.Critical || old.Severity == api.Info
	}
	milder := old.Size.Share > r.Size.Share+0.15 || old.Size.Seconds > 1.25*r.Size.Seconds
	moved := r.Reason != old.Reason || r.Wording.Where != old.Wording.Where || r.UserAgent != old.UserAgent || !slices.Equal(r.Backends, old.Backends) || !slices.Equal(r.Nodes, old.Nodes)
	spread := len(old.Causes) > 0 && old.Causes[0].Place.Consumer != "" && r.ConsumerCount > 2*old.ConsumerCount
	return spread || !milder && (r.Size.exceeds(old.Size) || moved) || moved && r.Size.Endpoints > old.Size.Endpoints
}

// takeCounts copies the figures that only grow.
func (r *record) takeCounts(from *record) {
	if from.Requests >= r.Requests {
		r.Requests, r.WorstHit = from.Requests, from.WorstHit
	}
	r.ConsumerCount, r.Returns = max(r.ConsumerCount, from.ConsumerCount), max(r.Returns, from.Returns)
	if len(from.Objectives) > len(r.Objectives) {
		r.Objectives = from.Objectives
	}
}

// resume continues an incident of the traffic that the history has as open. One without causes,
// as earlier versions wrote, ends there and is found again.
func (w *Watcher) resume(s stored, now time.Time) {
	r := s.record
	if len(r.Causes) == 0 && r.Kind != api.IncidentBurn {
		return
	}
	in := newIncident(r)
	for _, key := range r.subjects() {
		in.keys[key] = true
	}
	in.worded, in.past = now, harm{float64(r.Requests), map[string]float64{}}
	for _, v := range r.WorstHit {
		in.past.consumers[v.Digest] = float64(v.Requests)
	}
	for _, c := range r.Causes {
		g := w.judge.group(c.Place.Group)
		w.judge.causes++
		c.id, c.Usual, c.unseen = w.judge.causes, max(c.Usual, 1e-6), now.Sub(s.Written).Seconds()
		c.begin(w.judge.intern(c.Symptom), now)
		// Its last share counts for ten requests.
		if c.recent = (ratio{10, 10 * c.Share}); c.Rate > 0 {
			c.recent, c.recentSeconds = ratio{10 * (1 - c.Share), 10}, 10/c.Rate
		}
		g.causes, in.findings = append(g.causes, &c), append(in.findings, c.finding(g))
	}
	w.incidents = append(w.incidents, in)
}

// subjects returns those keys of its findings that a record still shows.
func (r *record) subjects() []string {
	_, first, _ := strings.Cut(strings.TrimPrefix(r.Key, keyPrefix), "/")
	keys := []string{first}
	if strings.HasPrefix(first, "backend/") && len(r.Backends) <= maxSeparate {
		for _, b := range r.Backends {
			keys = append(keys, "backend/"+string(b))
		}
	}
	return keys
}

// agree gives incidents the keys under which the leader has stored them. A key follows from the
// first symptom, which may differ between managers.
func (w *Watcher) agree(open map[string]stored) {
	for _, in := range w.incidents {
		if _, ok := open[in.Key]; ok || !in.closed.IsZero() {
			continue
		}
		for key, s := range open {
			taken := slices.ContainsFunc(w.incidents, func(other *incident) bool { return other.Key == key })
			if s.ofTraffic() && !taken && slices.ContainsFunc(s.subjects(), func(subject string) bool { return in.keys[subject] }) {
				in.Key, in.Group, in.worst.Key, in.worst.Group = key, s.Group, key, s.Group
				break
			}
		}
	}
}

// end sets the end of an incident, and puts its sentence into the past.
func (r *record) end(at time.Time) {
	r.Until = latest(at.UTC(), r.Since.Add(time.Second))
	r.Causes = nil
	if r.Wording == (wording{}) {
		return
	}
	pinLinks(&r.Incident)
	r.Summary = r.Wording.phrases(&r.Incident)
}
