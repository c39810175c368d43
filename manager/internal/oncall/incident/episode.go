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
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// maxEpisodes bounds the episodes of an incident. The last one takes all further causes.
	maxEpisodes = 12
	// together is how far apart the symptoms of one event may begin.
	together = 15 * time.Second
	// settleWithin is how long an episode takes to show its extent, unless its gateways export less often.
	settleWithin = 15 * time.Second
)

// An episode is the part of an incident with one cause and one extent.
type episode struct {
	// record is how it is at present, and worst how it was at its worst moment.
	history.Record
	worst history.Record
	// findings has the latest of each cause that lasts. Those that are over are summed in past.
	findings harm.Cluster
	past     harm.Sum
	// seen is all harm by the detector's count, and harm that by the store's, once there is one.
	seen, harm harm.Sum
	// endpoints has the harmed ones with their limits of latency. It is replaced, never changed.
	endpoints map[harm.Subject]float64
	change    harm.Change
	// floor is the end of the last episode with the same symptom and group.
	floor time.Time
	// reached is the latest end of its causes. One that arrives late can have ended before another.
	reached time.Time
	// recovered is when the detector has last seen its end.
	recovered time.Time
	// blamed has the backends of its failures. It is nil if some blame none, which blamesNone remembers.
	blamed     []binnacle.BackendID
	blamesNone bool
	// figures are the latest from the store. isMeasured says that they have its requests.
	figures    figures
	isMeasured bool
	// resumed is when the manager has started again, if it began before that.
	resumed time.Time
	// searches find its requests at each of its endpoints.
	searches []api.RequestQuery

	// narrow is its last moment at about its first width.
	narrow moment
	// unmixed is its last moment before another reason joined.
	unmixed moment
	trail   trail
	traced  tracedCause

	detected, worded time.Time
}

type moment struct {
	at    time.Time
	worst history.Record
	seen  harm.Sum
}

func (e *episode) lasts() bool { return e.Until.IsZero() }

func (e *episode) isResumed() bool { return !e.resumed.IsZero() }

// hasSymptom reports whether a finding fails as the episode has.
func (e *episode) hasSymptom(f *harm.Finding) bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom == f.Symptom || s.Symptom.SameCall(&f.Symptom) })
}

// isRepeatedBy reports whether a finding is the return of an episode's cause.
func (e *episode) isRepeatedBy(f *harm.Finding) bool {
	_, isThere := e.endpoints[harm.Subject{Group: f.Place.Group, Method: f.Place.Method, Route: f.Place.Route}]
	wasWider := slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return !s.Place.IsEndpoint() })
	isElsewhere := f.Place.IsEndpoint() && !isThere && len(e.endpoints) > 0 && !wasWider
	return e.hasSymptom(f) && !isElsewhere && e.UsualSince.IsZero() && !e.isDwarfedBy(f)
}

func (e *episode) isDwarfedBy(f *harm.Finding) bool { return harm.Cluster{*f}.Width().Dwarfs(e.Width) }

// beganWith reports whether a finding is of the event that began an episode.
func (e *episode) beganWith(f *harm.Finding) bool {
	isOfSameRollout := f.Change.Prompt && e.change.Prompt && f.Change.Rollout == e.Rollout
	return f.Beginning.Since.Sub(e.Since).Abs() <= together || isOfSameRollout
}

// isFailedBy reports whether a finding fails the requests of an episode for another reason. That is news only if it
// is much wider, follows a new rollout, or lasts; see splitAtChange.
func (e *episode) isFailedBy(f *harm.Finding) bool {
	alternates := slices.ContainsFunc(e.findings, func(o harm.Finding) bool { return f.AlternatesWith(&o) })
	if f.Symptom.Class == harm.Incomplete { // The endpoints that merge go with the failures of their backend.
		isElsewhere := func(h harm.Hit) bool {
			_, isHarmed := e.endpoints[h.Subject]
			return !isHarmed
		}
		alternates = e.isOfFailures() && e.findings.Includes(f) && !slices.ContainsFunc(f.Endpoints, isElsewhere)
	}
	hasOwnRollout := f.Change.Prompt && f.Change.Rollout != e.Rollout
	return alternates && !hasOwnRollout && (e.hadAllAlong(f) || !e.isDwarfedBy(f))
}

// hadAllAlong reports whether a finding had begun when an episode was found.
func (e *episode) hadAllAlong(f *harm.Finding) bool { return f.Beginning.Since.Before(e.detected) }

// takes reports whether a finding is another side of an episode that lasts.
func (e *episode) takes(f *harm.Finding) bool {
	// A finding that reaches this many times fewer requests is a side effect.
	const minorRatio = 10

	if len(e.findings) == 0 {
		return false
	}
	related := e.findings.Includes(f) || slices.ContainsFunc(e.findings, func(o harm.Finding) bool {
		return len(f.Endpoints) == 0 || len(o.Endpoints) == 0 || max(f.Within(&o), o.Within(f)) >= harm.Majority
	})
	minor := f.Rank() >= e.findings[0].Rank() && f.Reach < e.findings.Reach()/minorRatio
	return e.hasSymptom(f) || e.isFailedBy(f) || (related && (minor || e.beganWith(f)))
}

// episodeOf returns the episode of a finding, which may be a new one.
func (in *incident) episodeOf(f *harm.Finding, now time.Time) *episode {
	for _, fits := range []func(*episode) bool{
		func(e *episode) bool { return e.findings.Has(f) },
		func(e *episode) bool { return e.takes(f) },
		func(e *episode) bool { return e.hasLatePart(f) },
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
		if old.hasSymptom(f) {
			e.floor = old.Until
		}
	}
	e.Since = timerange.Later(f.Beginning.Since, e.floor).UTC()
	e.name(f.Change)
	if in.isBurn() {
		e.Since, e.Severity = in.Since, in.Severity
	}
	in.episodes = append(in.episodes, e)
	return e
}

// name sets the change before an episode, which cannot have begun earlier.
func (e *episode) name(c harm.Change) {
	e.change = c
	e.Change = c.Phrases
	e.Rollout = c.Rollout
	e.Since = timerange.Later(e.Since, c.At.UTC())
}

// add takes the latest finding of a cause.
func (e *episode) add(f harm.Finding) {
	if !e.lasts() {
		// A second try of a rollout is named. A cause that keeps returning needs no change to explain it.
		if c := f.Change; e.Returns == 0 && c.At.After(e.Until) {
			e.change = c
			e.Change = c.Phrases
			e.Rollout = c.Rollout
		}
		// The same symptom may now have another origin.
		e.trail = trail{pause: moment{e.Until, e.worst, e.seen}, resumed: timerange.Later(f.Beginning.Since, e.Until)}
		if former := api.CertainOrigins(e.Origins); len(former) > 0 {
			e.Origins, e.FormerOrigins = nil, former
		}
		if f.Until.After(e.Until) && !e.hasLatePart(&f) { // Otherwise it is a late report of the same time.
			e.Returns++
			e.Returned = timerange.Later(f.Beginning.Since, e.Until).UTC()
			e.NotePause(history.Pause{Since: e.Until, Until: e.Returned})
		}
		e.reached = e.Until
		e.Until = time.Time{}
		e.UsualSince = time.Time{}
		e.Ending = ""
		e.worded = time.Time{}
	}
	isFirstCause := len(e.findings) > 0 && f.Beginning.Since.Sub(e.Since) <= together
	if f.Change.IsLate && isFirstCause && f.Change.At.After(e.change.At) {
		e.name(f.Change)
		e.worded = time.Time{}
	}
	e.noteSearch(&f)
	if len(e.findings) > 0 && !e.hasSymptom(&f) && f.Symptom.Class == harm.Failed {
		e.unmixed = moment{f.Beginning.Since, e.atWorst(), e.seen}
		if e.hadAllAlong(&f) { // The first cause had only a part of the width.
			e.Width = append(slices.Clone(e.findings), f).Width()
		}
	}
	e.findings = append(slices.DeleteFunc(e.findings, func(old harm.Finding) bool { return old.ID == f.ID }), f)
	if e.Scopes == nil {
		e.cover()
	}
}

// blame notes the backends of some failures.
func (e *episode) blame(f *harm.Finding) {
	if !isFailure(scopeOf(f)) || len(f.Endpoints) == 0 {
		return
	}
	e.blamesNone = e.blamesNone || len(f.Backends) == 0
	for _, h := range f.Backends {
		e.blamed = harm.Union(e.blamed, []binnacle.BackendID{h.Backend})
	}
	if e.blamesNone {
		e.blamed = nil
	}
}

// cover adds the findings to what the episode counts.
func (e *episode) cover() {
	endpoints := map[harm.Subject]float64{}
	for _, f := range e.findings {
		s := scopeOf(&f)
		switch known := slices.ContainsFunc(e.Scopes, func(o history.Scope) bool { return o.Place == s.Place && o.Symptom == s.Symptom }); {
		case known:
		case len(e.Scopes) < harm.MaxSaved:
			e.Scopes = append(slices.Clip(e.Scopes), s)
		default:
			s.Estimated = true
			e.Scopes = append(e.Scopes[:harm.MaxSaved:harm.MaxSaved], s)
		}
		for _, h := range f.Endpoints {
			if _, known := e.endpoints[h.Subject]; !known {
				endpoints[h.Subject] = f.Limits[h.Subject]
			}
		}
		e.blame(&f)
		e.Flooder = cmp.Or(e.Flooder, f.Flood)
	}
	if len(endpoints) > 0 {
		maps.Copy(endpoints, e.endpoints)
		e.endpoints = endpoints
	}
}

// hasNarrowed reports whether the 4xx of a young episode were first placed at a whole group, and now at a part of it.
// The first few requests cannot tell the new 4xx from those that other endpoints always have.
func (e *episode) hasNarrowed(now time.Time) bool {
	// Two more exports of a stock gateway arrive in this time.
	const young = time.Minute

	if len(e.Scopes) != 1 || len(e.findings) != 1 || e.isResumed() || e.past.Requests > 0 {
		return false
	}
	first := e.Scopes[0]
	latest := &e.findings[0]
	isSame := first.Symptom == latest.Symptom && first.Symptom.IsClientStatus()
	isSmaller := !latest.Place.IsGroup() || len(latest.Endpoints) < len(e.endpoints)
	return isSame && first.Place.IsGroup() && isSmaller && len(latest.Endpoints) > 0 && now.Sub(e.detected) <= young
}

// advance takes over the findings of one tick. It returns the next episode if they have become much wider,
// or have another origin.
func (w *Watcher) advance(ctx context.Context, now time.Time, in *incident, e *episode) *episode {
	// The reach of an episode can vary by this factor without having become wider.
	const steadyGrowth = 1.5

	slices.SortStableFunc(e.findings, harm.ByWeight)
	e.seen = e.past.Plus(e.findings)
	over := slices.DeleteFunc(slices.Clone(e.findings), func(f harm.Finding) bool { return !f.Over })
	e.findings = slices.DeleteFunc(e.findings, func(f harm.Finding) bool { return f.Over })
	e.past = e.past.Plus(over)
	for _, f := range over {
		e.reached = timerange.Later(e.reached, f.Until)
	}
	if len(e.findings) == 0 {
		last := slices.MaxFunc(over, func(a, b harm.Finding) int { return a.Until.Compare(b.Until) })
		e.close(e.reached)
		e.recovered = now
		e.Ending = last.Ending
		if last.Accepted {
			e.UsualSince = now.UTC()
		}
		return nil
	}
	is := e.findings.Width()
	if now.Sub(e.detected) <= max(settleWithin, e.figures.blur/2) && is.Reach > e.Width.Reach {
		e.Width = is
	}
	if is.Dwarfs(e.Width) && len(in.episodes) < maxEpisodes {
		return w.split(ctx, now, e)
	}
	if next := w.splitAtChange(ctx, now, in, e); next != nil {
		return next
	}
	if e.hasNarrowed(now) {
		e.Scopes = nil
		e.endpoints = nil
	}
	e.cover()
	severity := e.Severity
	w.word(ctx, now, in, e)
	if e.detected.Equal(now) {
		w.measureFirst(ctx, e, now)
	}
	w.takeFigures(ctx, e)
	// The severity of an incident cannot rise twice, so this would tell nobody.
	if severity == api.Warning && e.Severity == api.Critical && in.Severity == api.Critical && !in.hasPagedFor(e) {
		e.Announced = now.UTC()
	}
	if is.Reach <= steadyGrowth*e.Width.Reach {
		e.narrow = moment{now.Add(-harm.Tick).Truncate(harm.ExportInterval), e.worst, e.seen}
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
		if f.Spread.After(e.detected) && at.Sub(f.Spread) < time.Minute {
			at = timerange.Earlier(at, f.Spread.Truncate(harm.ExportInterval))
		}
	}
	return w.splitAt(ctx, now, e, moment{at, e.narrow.worst, e.narrow.seen}, at)
}

// splitAtChange ends an episode where its leading reason has given way for good, and returns that of the new reason.
func (w *Watcher) splitAtChange(ctx context.Context, now time.Time, in *incident, e *episode) *episode {
	end := e.unmixed
	isFound := e.hasMeasuredFailures() && e.figures.Changed.After(e.Since)
	if !isFound || end.at.IsZero() || len(in.episodes) >= maxEpisodes {
		return nil
	}
	end.at = e.figures.Changed
	next := w.splitAt(ctx, now, e, end, end.at)
	e.Scopes = end.worst.Scopes
	e.passOnOrigins(next)
	isKnown := func(o *episode) bool {
		return o != e && o.isRepeatedBy(&next.findings[0]) && o.Severity == e.Severity
	}
	if slices.ContainsFunc(in.episodes, isKnown) {
		next.Announced = time.Time{}
	}
	return next
}

// splitAt ends an episode as it was at some moment, and returns one with its findings that begins at a time.
func (w *Watcher) splitAt(ctx context.Context, now time.Time, e *episode, end moment, at time.Time) *episode {
	next := &episode{findings: e.findings, past: e.past.And(end.seen, -1), floor: at, detected: now}
	next.Since = at.UTC()
	next.Announced = now.UTC()
	found, _, _ := wording.Describe(next.findings, w.names(), "")
	next.name(w.changeBefore(ctx, &found, beginningAt(at, next.findings)))
	e.findings = nil
	e.worst = end.worst
	e.seen = end.seen
	e.past = end.seen
	e.close(end.at)
	return next
}

// beginningAt describes the start of an episode that has split from another. Only a finding that began then knows
// which revisions had the harm, and how long its place had served. An older one knows that of the earlier episode.
func beginningAt(at time.Time, findings harm.Cluster) harm.Beginning {
	b := harm.Beginning{Since: at, Seen: at.Add(harm.ExportInterval)}
	for _, f := range findings {
		if f.Beginning.Since.Sub(at).Abs() <= together {
			b.Under = harm.Union(b.Under, f.Beginning.Under)
			b.Sound = timerange.Later(b.Sound, f.Beginning.Sound)
		}
	}
	return b
}

// close ends an episode with the sentence of its worst moment.
func (e *episode) close(at time.Time) {
	e.Record = e.atWorst()
	e.End(at)
}

// atWorst returns the record of the worst moment, with the present times and counts.
func (e *episode) atWorst() history.Record {
	r := e.Record
	if e.lasts() && e.worst.Severity != "" {
		r.DescribeAs(&e.worst)
		r.Causes = e.Causes
	}
	return r
}

// word writes an episode's sentence anew if that is due.
func (w *Watcher) word(ctx context.Context, now time.Time, in *incident, e *episode) {
	var got history.Record
	findings := e.leadByReason()
	got.Incident, got.Wording, got.Size = wording.Describe(findings, w.names(), w.agents.of(in.Key))
	w.takeTracedCause(ctx, now, e, &got)
	got.Since = e.Since
	if got.Wording.Past == wording.Failed && (!e.isMeasured || e.figures.lacksSome(e.endpoints)) {
		got.Wording.Subject = wording.Estimated(got.Wording.Subject, got.Size.Share)
	}
	w.takeShare(e, &got)
	if e.Severity == api.Critical { // going back would resolve its alert and fire another
		got.Severity = api.Critical
	}
	unknown := len(got.Endpoints) == 0 && len(e.Endpoints) > 0 && !e.worded.IsZero() // as after a restart
	isWorse := got.Severity != e.Severity || got.Size.Exceeds(e.Size)
	isDue := now.Sub(e.worded) >= rewordEvery || got.HasMoved(&e.Record) || got.Wording.Others != e.Wording.Others
	if !isWorse && (!isDue || unknown) {
		return
	}
	got.Causes = e.findings.Causes()
	harmed := wording.SetLinks(&got.Incident, findings.Lead(), w.groups > 1)
	if harmed.Slow && slices.ContainsFunc(got.Groups, w.isUnmanaged) { // Not all other gateways have their slow requests marked.
		harmed.Slow = false
		harmed.MinDuration = e.findings.Lead().SlowFrom()
		got.Examples = strings.Replace(got.Examples, "slow=true", "min="+harmed.MinDuration.String(), 1)
	}
	if e.findings.MayShareAgent() {
		got.Selector = harmed
	}
	e.DescribeAs(&got)
	// What is left after some causes have ended is no better explanation.
	e.worded = now
	isWhole := e.past.Requests <= 0 || e.Size.Endpoints >= e.worst.Size.Endpoints || e.Severity != e.worst.Severity
	// The leading reason is that of all its failures so far.
	hasOtherReason := e.hasMeasuredFailures() && e.Cause != e.worst.Cause && slices.Equal(e.Backends, e.worst.Backends) && !e.HasMoved(&e.worst)
	if (e.Replaces(&e.worst) || hasOtherReason) && isWhole {
		e.worst = e.Record
	}
}

// hasLatePart reports whether a finding has late harm with the symptom, an endpoint and the time of an episode.
// Its place can differ, because other gateways had reported then. A second incident would count the same requests.
func (e *episode) hasLatePart(f *harm.Finding) bool {
	// The reports that touch the episode have lost their symptom to dismissKnownHarm.
	isEarlier := e.Since.Sub(f.Until) > together
	isLater := !e.lasts() && f.Beginning.Since.Sub(e.Until) > together
	if !f.IsLate || !e.hasSymptom(f) || isEarlier || isLater {
		return false
	}
	return slices.ContainsFunc(f.Endpoints, func(h harm.Hit) bool {
		_, isShared := e.endpoints[h.Subject]
		return isShared
	})
}
