package incident

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

const (
	// maxEpisodes bounds the episodes of an incident. The last one takes all further causes.
	maxEpisodes = 12
	// together is how far apart the symptoms of one event may begin.
	together = 15 * time.Second
	// settleWithin is how long an episode takes to show its extent. muchWider times that begins another.
	settleWithin, muchWider = 15 * time.Second, 2.5
)

// An episode is the part of an incident with one cause and one extent.
type episode struct {
	// record is how it is at present, and worst how it was at its worst moment.
	record
	worst record
	// findings has the latest of each cause that lasts. Those that are over are summed in past.
	findings cluster
	past     harm
	// seen is all harm by the detector's count, and harm that by the store's, once there is one.
	seen, harm harm
	// endpoints has the harmed ones with their limits of latency. It is replaced, never changed.
	endpoints map[subject]float64
	change    change
	// floor is the end of the last episode with the same symptom and group.
	floor time.Time
	// reached is the latest end of its causes. One that arrives late can have ended before another.
	reached time.Time
	// isMixed says that it is an outage with failures that no cause has. isResumed says that it began before a restart.
	isMixed, isResumed bool

	// narrow is its last moment at about its first width.
	narrow moment
	trail  trail
	traced tracedCause

	detected, worded time.Time
}

// A width says how far harm reaches.
type width struct {
	Reach     float64 `json:"reach"`
	Share     float64 `json:"share"`
	Endpoints int     `json:"endpoints"`
	// Places counts the nodes or consumers, if the harm is confined to some.
	Places int `json:"places,omitempty"`
}

func (c cluster) width() width {
	d := c.deciding()
	return width{c.reach(), d.share(), len(d.endpoints()), len(d.nodes()) + len(places(d, func(s subject) string { return s.Consumer }))}
}

// dwarfs reports whether harm is much wider than before. More traffic at the same place does not make it so.
func (w width) dwarfs(o width) bool {
	return o.Reach > 0 && w.Reach >= muchWider*o.Reach && (w.Endpoints > o.Endpoints || w.Share >= 2*o.Share || w.Places != o.Places)
}

type moment struct {
	at    time.Time
	worst record
	seen  harm
}

func (e *episode) lasts() bool { return e.Until.IsZero() }

// hasSymptom reports whether a finding fails as the episode has.
func (e *episode) hasSymptom(f *finding) bool {
	return slices.ContainsFunc(e.Scopes, func(s scope) bool { return s.Symptom == f.Symptom || s.Symptom.sameCall(&f.Symptom) })
}

func (e *episode) hasGroup(g binnacle.Group) bool {
	return slices.ContainsFunc(e.Scopes, func(s scope) bool { return s.Place.Group == g })
}

// isRepeatedBy reports whether a finding is the return of an episode's cause.
func (e *episode) isRepeatedBy(f *finding) bool {
	_, there := e.endpoints[subject{Group: f.Place.Group, Method: f.Place.Method, Route: f.Place.Route}]
	elsewhere := f.Place.isEndpoint() && !there && len(e.endpoints) > 0 && !slices.ContainsFunc(e.Scopes, func(s scope) bool { return !s.Place.isEndpoint() })
	return e.hasSymptom(f) && !elsewhere && e.UsualSince.IsZero() && !cluster{*f}.width().dwarfs(e.Width)
}

// beganWith reports whether a finding is of the event that began an episode.
func (e *episode) beganWith(f *finding) bool {
	return f.beginning.since.Sub(e.Since).Abs() <= together || (f.change.prompt && e.change.prompt && f.change.rollout == e.Rollout)
}

// takes reports whether a finding is another side of an episode that lasts.
func (e *episode) takes(f *finding) bool {
	// A finding that reaches this many times fewer requests is a side effect.
	const minorRatio = 10

	if len(e.findings) == 0 {
		return false
	}
	related := e.findings.includes(f) || slices.ContainsFunc(e.findings, func(o finding) bool {
		return len(f.endpoints) == 0 || len(o.endpoints) == 0 || max(f.within(&o), o.within(f)) >= majority
	})
	minor := f.rank() >= e.findings[0].rank() && f.reach < e.findings.reach()/minorRatio
	return e.hasSymptom(f) || (related && (minor || e.beganWith(f)))
}

// episodeOf returns the episode of a finding, which may be a new one.
func (in *incident) episodeOf(f *finding, now time.Time) *episode {
	for _, fits := range []func(*episode) bool{
		func(e *episode) bool { return e.findings.has(f) },
		func(e *episode) bool { return e.takes(f) },
		f.isLatePartOf,
		func(e *episode) bool {
			return e == in.episodes[len(in.episodes)-1] && (e.isRepeatedBy(f) || len(in.episodes) >= maxEpisodes)
		},
	} {
		if i := slices.IndexFunc(in.episodes, fits); i >= 0 {
			return in.episodes[i]
		}
	}
	e := &episode{detected: now}
	if len(in.episodes) > 0 {
		e.Announced = now.UTC()
	}
	for _, old := range in.episodes {
		if (old.isRepeatedBy(f) && (old.Severity == api.Critical || !f.Critical)) || old.beganWith(f) {
			e.Announced = time.Time{}
		}
		// A group whose exports are rare or late shows its harm after the others have recovered.
		if old.hasSymptom(f) && old.hasGroup(f.Place.Group) {
			e.floor = old.Until
		}
	}
	e.Since = latest(f.beginning.since, e.floor).UTC()
	e.name(f.change)
	if in.isBurn() {
		e.Since, e.Severity = in.Since, in.Severity
	}
	in.episodes = append(in.episodes, e)
	return e
}

// name sets the change before an episode, which cannot have begun earlier.
func (e *episode) name(c change) {
	e.change = c
	e.Change = c.phrases
	e.Rollout = c.rollout
	e.Since = latest(e.Since, c.at.UTC())
}

// add takes the latest finding of a cause.
func (e *episode) add(f finding) {
	if !e.lasts() {
		// A second try of a rollout is named. A cause that keeps returning needs no change to explain it.
		if c := f.change; e.Returns == 0 && c.at.After(e.Until) {
			e.change = c
			e.Change = c.phrases
			e.Rollout = c.rollout
		}
		// The same symptom may now have another origin.
		e.trail = trail{pause: moment{e.Until, e.worst, e.seen}, resumed: latest(f.beginning.since, e.Until)}
		if former := api.CertainOrigins(e.Origins); len(former) > 0 {
			e.Origins, e.FormerOrigins = nil, former
		}
		if f.until.After(e.Until) && !f.isLatePartOf(e) { // Otherwise it is a late report of the same time.
			e.Returns++
			e.Returned = latest(f.beginning.since, e.Until).UTC()
		}
		e.reached = e.Until
		e.Until = time.Time{}
		e.UsualSince = time.Time{}
		e.Ending = ""
		e.worded = time.Time{}
	}
	isFirstCause := len(e.findings) > 0 && f.beginning.since.Sub(e.Since) <= together
	if f.change.isLate && isFirstCause && f.change.at.After(e.change.at) {
		e.name(f.change)
		e.worded = time.Time{}
	}
	e.isMixed = e.isMixed || f.isMixed
	e.findings = append(slices.DeleteFunc(e.findings, func(old finding) bool { return old.id == f.id }), f)
	if e.Scopes == nil {
		e.cover()
	}
}

// cover adds the findings to what the episode counts.
func (e *episode) cover() {
	endpoints := map[subject]float64{}
	for _, f := range e.findings {
		s := scopeOf(&f)
		switch known := slices.ContainsFunc(e.Scopes, func(o scope) bool { return o.Place == s.Place && o.Symptom == s.Symptom }); {
		case known:
		case len(e.Scopes) < maxSaved:
			e.Scopes = append(slices.Clip(e.Scopes), s)
		default:
			s.Estimated = true
			e.Scopes = append(e.Scopes[:maxSaved:maxSaved], s)
		}
		for _, h := range f.endpoints {
			if _, known := e.endpoints[h.subject]; !known {
				endpoints[h.subject] = f.limits[h.subject]
			}
		}
		e.Flooder = cmp.Or(e.Flooder, f.flood)
	}
	if len(endpoints) > 0 {
		maps.Copy(endpoints, e.endpoints)
		e.endpoints = endpoints
	}
}

// advance takes over the findings of one tick. It returns the next episode if they have become much wider,
// or have another origin.
func (w *Watcher) advance(ctx context.Context, now time.Time, in *incident, e *episode) *episode {
	// The reach of an episode can vary by this factor without having become wider.
	const steadyGrowth = 1.5

	slices.SortStableFunc(e.findings, byWeight)
	e.seen = e.past.plus(e.findings)
	over := slices.DeleteFunc(slices.Clone(e.findings), func(f finding) bool { return !f.over })
	e.findings = slices.DeleteFunc(e.findings, func(f finding) bool { return f.over })
	e.past = e.past.plus(over)
	for _, f := range over {
		e.reached = latest(e.reached, f.until)
	}
	if len(e.findings) == 0 {
		last := slices.MaxFunc(over, func(a, b finding) int { return a.until.Compare(b.until) })
		e.close(e.reached)
		e.Ending = last.ending
		if last.accepted {
			e.UsualSince = now.UTC()
		}
		return nil
	}
	is := e.findings.width()
	if now.Sub(e.detected) <= settleWithin && is.Reach > e.Width.Reach {
		e.Width = is
	}
	if is.dwarfs(e.Width) && len(in.episodes) < maxEpisodes {
		return w.split(ctx, now, e)
	}
	e.cover()
	severity := e.Severity
	w.word(ctx, now, in, e)
	// The severity of an incident cannot rise twice, so this would tell nobody.
	if severity == api.Warning && e.Severity == api.Critical && in.Severity == api.Critical && !in.hasPagedFor(e) {
		e.Announced = now.UTC()
	}
	if is.Reach <= steadyGrowth*e.Width.Reach {
		e.narrow = moment{now.Add(-tick).Truncate(exportInterval), e.worst, e.seen}
	}
	return w.locate(ctx, now, in, e)
}

// hasPagedFor reports whether another episode was critical with the same cause, or in the same event.
func (in *incident) hasPagedFor(e *episode) bool {
	return slices.ContainsFunc(in.episodes, func(o *episode) bool {
		f := &e.findings[0]
		return o != e && o.Severity == api.Critical && e.Announced.IsZero() && (o.isRepeatedBy(f) || o.beganWith(f))
	})
}

// split ends an episode as it was before it widened, and returns one with its findings.
func (w *Watcher) split(ctx context.Context, now time.Time, e *episode) *episode {
	at := e.narrow.at
	for _, f := range e.findings {
		if f.spread.After(e.detected) && at.Sub(f.spread) < time.Minute {
			at = earliest(at, f.spread.Truncate(exportInterval))
		}
	}
	return w.splitAt(ctx, now, e, moment{at, e.narrow.worst, e.narrow.seen}, at)
}

// splitAt ends an episode as it was at some moment, and returns one with its findings that begins at a time.
func (w *Watcher) splitAt(ctx context.Context, now time.Time, e *episode, end moment, at time.Time) *episode {
	next := &episode{findings: e.findings, past: e.past.and(end.seen, -1), floor: at, detected: now}
	next.Since = at.UTC()
	next.Announced = now.UTC()
	found, _, _ := describe(next.findings, w.names(), "")
	next.name(w.changeBefore(ctx, &found, beginning{since: at, seen: at.Add(exportInterval)}))
	e.findings = nil
	e.worst = end.worst
	e.seen = end.seen
	e.past = end.seen
	e.close(end.at)
	return next
}

// close ends an episode with the sentence of its worst moment.
func (e *episode) close(at time.Time) {
	e.record = e.atWorst()
	e.end(at)
}

// atWorst returns the record of the worst moment, with the present times and counts.
func (e *episode) atWorst() record {
	r := e.record
	if e.lasts() && e.worst.Severity != "" {
		r.describeAs(&e.worst)
		r.Causes = e.Causes
	}
	return r
}

// word writes an episode's sentence anew if that is due.
func (w *Watcher) word(ctx context.Context, now time.Time, in *incident, e *episode) {
	var got record
	got.Incident, got.Wording, got.Size = describe(e.findings, w.names(), w.agents.of(in.Key))
	w.takeTracedCause(ctx, now, e, &got)
	if e.Severity == api.Critical { // going back would resolve its alert and fire another
		got.Severity = api.Critical
	}
	unknown := len(got.Endpoints) == 0 && len(e.Endpoints) > 0 && !e.worded.IsZero() // as after a restart
	if got.Severity == e.Severity && !got.Size.exceeds(e.Size) && ((now.Sub(e.worded) < rewordEvery && !got.hasMoved(&e.record)) || unknown) {
		return
	}
	got.Since = e.Since
	got.Causes = e.findings.causes()
	harmed := setLinks(&got.Incident, e.findings.lead())
	if harmed.Slow && slices.ContainsFunc(got.Groups, w.isUnmanaged) { // Only Binnacle's gateway marks slow requests.
		harmed.Slow = false
		harmed.MinDuration = e.findings.lead().slowFrom()
		got.Examples = strings.Replace(got.Examples, "slow=true", "min="+harmed.MinDuration.String(), 1)
	}
	if e.findings.mayShareAgent() {
		got.harmed = harmed
	}
	e.describeAs(&got)
	// What is left after some causes have ended is no better explanation.
	e.worded = now
	if e.replaces(&e.worst) && (e.past.requests <= 0 || e.Size.Endpoints >= e.worst.Size.Endpoints || e.Severity != e.worst.Severity) {
		e.worst = e.record
	}
}
