package incident

import (
	"cmp"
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
	// Width is the width of an episode when it had settled.
	Width width `json:"width,omitzero"`
	// Slow counts the harmed requests that were only slow. Flooder is the digest of CausedBy.
	Slow    uint64 `json:"slow,omitempty"`
	Flooder string `json:"flooder,omitempty"`
	// Scopes select its requests, and Counted is when they were read from the store.
	Scopes  []scope   `json:"scopes,omitempty"`
	Counted time.Time `json:"counted,omitzero"`
	// FormerOrigins has the origins from before its cause returned, until traces show the present ones.
	FormerOrigins []api.IncidentOrigin `json:"former_origins,omitempty"`
	// Parts has its episodes, if there are several. Announced is set only in those.
	Parts     []record  `json:"parts,omitempty"`
	Announced time.Time `json:"announced,omitzero"`
	// Returned is when its cause last came back, or zero.
	Returned time.Time `json:"returned,omitzero"`

	// harmed selects its requests at any endpoint. It is zero if a user agent cannot be its cause.
	harmed api.RequestQuery
	// isUnconfirmed says that it was open at a restart, and that no timely report has shown it since.
	isUnconfirmed bool
}

func (r *record) ofTraffic() bool { return strings.HasPrefix(r.Key, keyPrefix) }

// continues reports whether r is the same incident as an earlier record with its key. Only incidents
// of the traffic are reopened.
func (r *record) continues(old *record) bool {
	if !r.Until.IsZero() && r.Until.Before(old.Since) {
		return false
	}
	return old.Until.IsZero() || (r.ofTraffic() && r.Since.Before(old.Until))
}

// succeed makes r the next record of its key after last. It returns last if both are one incident,
// and nil otherwise.
func (r *record) succeed(last *record) *record {
	if !r.continues(last) {
		r.Since = latest(r.Since, last.Until) // a line can come back with the start that it had
		return nil
	}
	r.ID = last.ID
	r.takeStart(last)
	r.takeCounts(last)
	if last.Until.IsZero() {
		r.UsualSince = cmp.Or(r.UsualSince, last.UsualSince)
	}
	return last
}

// takeStart keeps the start that is stored, unless the count has shown an earlier one.
func (r *record) takeStart(old *record) {
	if r.Counted.IsZero() || old.Since.Before(r.Since) {
		r.Since = old.Since
	}
}

// describeAs takes from another record what is wrong and where.
func (r *record) describeAs(o *record) {
	r.Kind = o.Kind
	r.Severity = o.Severity
	r.Cause = o.Cause
	r.Reason = o.Reason
	r.Link = o.Link
	r.Examples = o.Examples
	r.Groups = o.Groups
	r.Backends = o.Backends
	r.Nodes = o.Nodes
	r.Revision = o.Revision
	r.UserAgent = o.UserAgent
	r.Endpoints = o.Endpoints
	r.EndpointCount = o.EndpointCount
	r.Wording = o.Wording
	r.Size = o.Size
	r.Causes = o.Causes
	r.harmed = o.harmed
	r.summarize()
}

func (r *record) setHarm(h harm) {
	victims := h.victims()
	r.Requests = uint64(max(0, h.requests) + halfRequest)
	r.Slow = uint64(max(0, h.slow) + halfRequest)
	r.ConsumerCount = len(victims)
	r.WorstHit = slices.Clone(victims[:min(len(victims), maxWorstHit)])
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
		if r.Wording.Past == hadClientErrors {
			what = "Client errors of requests"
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
	// Reach is the part of its group's requests.
	Reach float64 `json:"reach,omitempty"`
	// Seconds is how long slow requests take.
	Seconds float64 `json:"seconds,omitempty"`
}

// exceeds reports whether s is larger than o by more than chance would make it.
func (s size) exceeds(o size) bool {
	// Thin endpoints show their harm one by one, so their number must grow by one such part.
	const endpointParts = 4

	isWider := s.Endpoints > o.Endpoints+o.Endpoints/endpointParts
	harmsMore := s.Share > o.Share+shareNoise || (s.Share >= allShare && o.Share < allShare)
	return isWider || harmsMore || s.Seconds > durationNoise*o.Seconds
}

// replaces reports whether the history should keep r instead of old: it is worse, or knows better
// what the cause is.
func (r *record) replaces(old *record) bool {
	// More nodes with so much less reach are what is left of an incident, and no wider one.
	const recoveredReach = 0.7

	if r.isUnreported() && len(r.Groups) > len(old.Groups) {
		return true
	}
	if len(r.Parts)+len(old.Parts) > 0 {
		return r.tellsMore(old)
	}
	if r.Severity != old.Severity {
		return old.Severity == "" || r.Severity == api.Critical || old.Severity == api.Info
	}
	if r.Kind != old.Kind && old.Kind != api.IncidentBurn {
		return rankOf(r.Kind) < rankOf(old.Kind)
	}
	if (len(r.Nodes) > 0 && len(r.Nodes) < len(old.Nodes)) || (len(r.Nodes) > len(old.Nodes) && r.Size.Reach < recoveredReach*old.Size.Reach) { // some have recovered
		return false
	}
	milder := old.Size.Share > r.Size.Share+shareNoise || old.Size.Seconds > durationNoise*r.Size.Seconds
	moved := r.hasMoved(old)
	spread := len(old.Causes) > 0 && old.Causes[0].Place.Consumer != "" && r.ConsumerCount > 2*old.ConsumerCount
	return spread || (!milder && (r.Size.exceeds(old.Size) || moved)) || (moved && r.Size.Endpoints > old.Size.Endpoints)
}

func (r *record) hasMoved(old *record) bool {
	return r.Reason != old.Reason || r.Wording.Where != old.Wording.Where || (r.Wording.Named && !old.Wording.Named) ||
		(r.Wording.Traced != "" && r.Wording.Traced != old.Wording.Traced) ||
		r.UserAgent != old.UserAgent || !slices.Equal(r.Backends, old.Backends) || !slices.Equal(r.Nodes, old.Nodes)
}

// corrects reports whether r has counted all of an earlier record again, with another result.
func (r *record) corrects(old *record) bool {
	isNowInexact := r.Wording.Inexact && !old.Wording.Inexact && len(old.Parts) == 0
	return r.recounts(old) && (isNowInexact || r.Requests != old.Requests || r.Since.Before(old.Since) || r.Until.After(old.Until) || !slices.Equal(r.WorstHit, old.WorstHit))
}

func (r *record) recounts(old *record) bool {
	return r.Counted.After(old.Counted) && r.Since.Sub(old.Since) < exportInterval && len(r.Parts) >= len(old.Parts)
}

// takeCounts copies the figures of a later count, and otherwise those that are higher.
func (r *record) takeCounts(from *record) {
	if recounts := from.recounts(r); recounts || (from.Requests >= r.Requests && !r.recounts(from)) {
		r.Requests = from.Requests
		r.Slow = from.Slow
		r.WorstHit = from.WorstHit
		r.Counted = from.Counted
		r.ConsumerCount = max(r.ConsumerCount, from.ConsumerCount)
		if recounts {
			r.ConsumerCount = from.ConsumerCount
			r.Scopes = from.Scopes
		}
	}
	r.Returns = max(r.Returns, from.Returns)
	if from.Width.Reach > r.Width.Reach {
		r.Width = from.Width
	}
	if len(from.Objectives) > len(r.Objectives) {
		r.Objectives = from.Objectives
	}
}

// resume continues an incident of the traffic that the history has as open. One without causes,
// as earlier versions wrote, ends there and is found again.
func (w *Watcher) resume(s stored, now time.Time) {
	const (
		// A usual share of zero would make one request infinite evidence.
		minUsualShare = 1e-6
		// The stored share weighs little, so that new reports soon replace it.
		resumedRequests = 10
	)

	r := s.record
	if r.isUnreported() {
		w.resumeUnreported(s)
		return
	}
	if len(r.Causes) == 0 && r.Kind != api.IncidentBurn {
		return
	}
	in := newIncident(r)
	for _, key := range r.subjects() {
		in.keys[key] = true
	}
	in.opened, w.incidents = now, append(w.incidents, in)
	if r.Kind == api.IncidentBurn {
		return
	}
	in.isRestored = true
	for _, p := range r.parts() {
		e := episodeFrom(p, now)
		in.episodes = append(in.episodes, e)
		if !e.lasts() {
			continue
		}
		e.resume()
		for _, c := range p.Causes {
			g := w.judge.group(c.Place.Group)
			w.judge.causes++
			c.id = w.judge.causes
			c.Usual = max(c.Usual, minUsualShare)
			c.unseen = now.Sub(s.Written).Seconds()
			c.earlier = float64(p.Requests) / float64(len(p.Causes))
			c.begin(w.judge.intern(c.Symptom), now)
			// Its last share counts for ten requests.
			c.recent = (ratio{resumedRequests, resumedRequests * c.Share})
			if c.Rate == 0 { // Its harm may have ended before this start.
				c.last = latest(c.Onset, s.Written.Add(-reportDelay))
			}
			if c.Rate > 0 {
				c.recent = ratio{resumedRequests * (1 - c.Share), resumedRequests}
				c.recentSeconds = resumedRequests / c.Rate
			}
			if c.isAbsence() {
				c.resumeAbsence(g, now)
			}
			e.findings = append(e.findings, c.finding(g))
			g.causes = append(g.causes, &c)
			w.screened[c.id] = screening{passed: true}
		}
		if len(e.findings) == 0 {
			e.end(now)
		}
	}
}

// resume lets the store count an episode from before a restart, also if no report shows its endpoints again.
func (e *episode) resume() {
	e.isResumed = true
	if e.Kind != api.IncidentFailing || len(e.Endpoints) < e.EndpointCount || len(e.Endpoints) == 0 {
		return
	}
	e.endpoints = map[subject]float64{}
	for _, at := range e.Endpoints {
		e.endpoints[subject{Group: at.Group, Method: at.Method, Route: at.Route}] = 0
	}
}

// episodeFrom returns the episode of a stored record.
func episodeFrom(r record, now time.Time) *episode {
	r.Parts, r.Counted = nil, time.Time{}
	if r.Scopes == nil { // an earlier version has counted causes that it does not list
		for _, c := range r.Causes {
			r.Scopes = append(r.Scopes, scope{Place: c.Place, Symptom: c.Symptom, Estimated: true})
		}
	}
	h := harm{float64(r.Requests), float64(r.Slow), map[string]float64{}}
	for _, v := range r.WorstHit {
		h.consumers[v.Digest] = float64(v.Requests)
	}
	e := &episode{record: r, worst: r, past: h, seen: h, harm: h, floor: r.Since, narrow: moment{now.Truncate(exportInterval), r, h}, worded: now}
	e.detected = r.Since
	if r.Width.Reach == 0 { // it shows when the nodes report again
		e.detected = now.Add(blockLength)
	}
	return e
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
// first symptom, which may differ between managers. It also adds the episodes that this one has missed.
func (w *Watcher) agree(open map[string]stored) {
	for _, in := range w.incidents {
		if in.isUnreported() {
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
			if s.ofTraffic() && !w.hasKey(key) && slices.ContainsFunc(s.subjects(), func(subject string) bool { return in.keys[subject] }) {
				in.Key, in.Group = key, s.Group
				break
			}
		}
	}
}

// end sets the end of an incident, and puts its sentence into the past.
func (r *record) end(at time.Time) {
	r.Until = latest(at.UTC(), r.Since.Add(time.Second))
	if r.FormerOrigins != nil {
		r.Origins = r.FormerOrigins
		r.FormerOrigins = nil
	}
	r.Causes = nil
	if len(r.Parts) > 0 {
		r.Parts = slices.Clone(r.Parts)
		for i := range r.Parts {
			r.Parts[i].end(cmp.Or(r.Parts[i].Until, at))
		}
		all := combine(r.Parts)
		r.describeAs(&all)
		r.Summary = all.Summary
		r.Change = all.Change
		r.Rollout = all.Rollout
		r.Origins = all.Origins
		return
	}
	if r.Wording == (wording{}) {
		return
	}
	pinLinks(&r.Incident)
	r.summarize()
}
