package episodes

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// An episode is harm with one cause and one start at some endpoints. Its maps and slices are replaced, never changed,
// apart from its findings.
type episode struct {
	// Record is how it is at present, and worst how it was at its worst moment.
	history.Record
	worst history.Record
	// former has what was worst at earlier moments, the oldest first.
	former []moment
	id     int

	// findings has the latest of each cause that lasts. isShared says that other episodes have some of them too.
	findings harm.Cluster
	isShared bool
	// past sums the findings that are over. harm is its count by the store, or else by all findings.
	past, harm harm.Sum
	// endpoints has those that findings have named, and suspects the others that they can harm.
	endpoints, suspects limits
	// blamed has the backends that findings have named, and told those that people have heard of with it.
	blamed, told []binnacle.BackendID
	// lockedOut has the digests of the consumers that findings were confined to.
	lockedOut []string

	// began is the beginning of the finding that has begun or last reopened it, or zero.
	began  harm.Beginning
	change harm.Change
	// lookUp is set while the change before another start than that of its findings is not known.
	lookUp harm.Beginning
	// floor is the earliest start that the counts may give it, or zero. reached is the latest end of its findings.
	floor, reached time.Time
	// detected is when it was found. recovered is when its findings have last ended, and zero if it was cut off.
	detected, recovered time.Time
	// resumed is when the manager has started again, if it began before that. toldUntil is the time of its record then.
	resumed, toldUntil time.Time

	figures figures
	// isMeasured says that the figures have its requests, and isSettled that they are those of the history.
	isMeasured, isSettled bool
	// isUnproven says that its findings have ended without a recovery.
	isUnproven bool
	// isNews says that people are still to hear of it.
	isNews bool
	worded time.Time
	// exposures has what it has done at each endpoint, and raised is when it became critical.
	exposures []importance.Exposure
	raised    time.Time
	// isOptional says that marks keep it from becoming critical, and isImminent that they are about to make it so.
	isOptional, isImminent bool

	// searches find its requests at each of its endpoints.
	searches []api.RequestQuery
	trail    trail
	traced   TracedCause
	// failedAt has the addresses at which spans have shown its calls to fail.
	failedAt []binnacle.BackendID
}

// limits has endpoints, with the durations in seconds from which their requests are slow. Those are 0 if not known.
type limits map[api.IncidentEndpoint]float64

func (l limits) has(at api.IncidentEndpoint) bool {
	_, isThere := l[at]
	return isThere
}

// with returns l with further endpoints. The first limit of each stays, because later ones have learned the harm.
func (l limits) with(more limits) limits {
	maps.DeleteFunc(more, func(at api.IncidentEndpoint, limit float64) bool { return l[at] > 0 || (l.has(at) && limit == 0) })
	if len(more) == 0 {
		return l
	}
	all := limits{}
	maps.Copy(all, l)
	maps.Copy(all, more)
	return all
}

func (l limits) sorted() []api.IncidentEndpoint {
	return slices.SortedFunc(maps.Keys(l), compareEndpoints)
}

func compareEndpoints(a, b api.IncidentEndpoint) int {
	return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Group, b.Group))
}

type moment struct {
	at    time.Time
	worst history.Record
}

func (e *episode) lasts() bool { return e.Until.IsZero() }

func (e *episode) kind() api.HarmKind { return e.Wording.HarmKind(e.Kind) }

// has reports whether findings or counts have shown harm at an endpoint.
func (e *episode) has(s harm.Subject) bool {
	return e.endpoints.has(s.Endpoint()) || e.figures.atEndpoints[s.Endpoint()] > 0
}

// harmedEndpoints returns those in order.
func (e *episode) harmedEndpoints() []api.IncidentEndpoint {
	all := slices.Concat(e.endpoints.sorted(), slices.Collect(maps.Keys(e.figures.atEndpoints)))
	slices.SortFunc(all, compareEndpoints)
	return slices.Compact(all)
}

// own returns its part of its findings.
func (e *episode) own(findings harm.Cluster) harm.Cluster {
	findings = slices.Clone(findings)
	for i := 0; e.isShared && i < len(findings); i++ {
		findings[i] = findings[i].At(e.has)
	}
	slices.SortStableFunc(findings, harm.ByWeight)
	return findings
}

// name sets the change before an episode, which cannot have begun earlier.
func (e *episode) name(c harm.Change) {
	e.setChange(c)
	e.Since = timerange.Later(e.Since, c.At.UTC())
}

// setChange replaces the whole change. nameBackendDeploys then adds the deploy of a backend again.
func (e *episode) setChange(c harm.Change) {
	e.change = c
	e.Change = c.Phrases
	e.Rollout = c.Rollout
	e.BackendDeploy = 0
}

// add takes the latest finding of a cause.
func (e *episode) add(f *harm.Finding) {
	isFirstCause := len(e.findings) > 0 && f.Beginning.Since.Sub(e.Since) <= harm.Together
	if f.Change.IsLate && isFirstCause && f.Change.At.After(e.change.At) {
		e.name(f.Change)
		e.worded = time.Time{}
	}
	e.noteSearch(f)
	e.findings = append(slices.DeleteFunc(e.findings, func(old harm.Finding) bool { return old.ID == f.ID }), *f)
}

// reopen continues an episode that has ended. It reports false if the finding is only a late report of its time.
func (e *episode) reopen(f *harm.Finding) (hasReturned bool) {
	// A second try of a rollout is named. A cause that keeps returning needs no change to explain it.
	if c := f.Change; e.Returns == 0 && c.At.After(e.Until) {
		e.setChange(c)
	}
	// The same symptom may now have another origin.
	e.trail = trail{paused: e.Until, resumed: timerange.Later(f.Beginning.Since, e.Until)}
	if former := api.CertainOrigins(e.Origins); len(former) > 0 {
		e.Origins, e.FormerOrigins = nil, former
	}
	hasReturned = f.Until.After(e.Until) && !(f.IsLate && f.Beginning.Since.Sub(e.Until) <= harm.Together)
	if hasReturned {
		e.Returns++
		e.began = f.Beginning
		e.Returned = e.trail.resumed.UTC()
		e.NotePause(history.Pause{Since: e.Until, Until: e.Returned})
	}
	e.reached = e.Until
	e.Until = time.Time{}
	e.Ending = ""
	e.worded = time.Time{}
	e.isSettled = false
	return hasReturned
}

// cover adds a finding to what an episode counts. Endpoints that another episode has for that symptom
// stay there.
func (m *maker) cover(e *episode, f *harm.Finding) {
	s := scopeOf(f)
	switch known := slices.ContainsFunc(e.Scopes, func(o history.Scope) bool { return o.Place == s.Place && o.Symptom == s.Symptom }); {
	case known:
	case len(e.Scopes) < harm.MaxSaved:
		e.Scopes = append(slices.Clip(e.Scopes), s)
	default: // The last one keeps the symptom of all further places.
		s.Place = harm.Subject{Group: s.Place.Group}
		e.Scopes = append(e.Scopes[:harm.MaxSaved:harm.MaxSaved], s)
	}
	named, suspected := limits{}, limits{}
	for _, h := range f.Endpoints {
		isElsewhere := e.isShared && m.hasEpisode(func(o *episode) bool {
			return o != e && o.isShared && o.endpoints.has(h.Endpoint()) && o.hasSymptom(f) && (o.lasts() || o.Until.After(e.Since))
		})
		if !isElsewhere && !e.endpoints.has(h.Endpoint()) && m.isInOtherStrand(e, f, h.Endpoint()) {
			isElsewhere, e.isShared = true, true
		}
		if !isElsewhere {
			named[h.Endpoint()] = cmp.Or(e.suspects[h.Endpoint()], f.Limits[h.Subject])
		}
	}
	for at, limit := range f.Limits {
		suspected[at.Endpoint()] = limit
	}
	e.endpoints = e.endpoints.with(named)
	e.suspects = e.suspects.with(suspected)
	e.blamed = harm.Union(e.blamed, blamedBy(f))
	if c := f.Place.Consumer; c != "" {
		e.lockedOut = harm.Union(e.lockedOut, []string{c})
	}
	e.Flooder = cmp.Or(e.Flooder, f.Flood)
}

func blamedBy(f *harm.Finding) (backends []binnacle.BackendID) {
	for _, h := range f.Backends {
		backends = append(backends, h.Backend)
	}
	return backends
}

func scopeOf(f *harm.Finding) history.Scope {
	const (
		// Stored counts include the usual rejections, so they stand for lost requests only if those are this
		// many times more.
		rateOverUsual = 10
		// The same holds for a share beside the usual share of strangers.
		shareOverUsual = 5
	)

	if f.Rate > 0 { // its requests have lost their endpoint or their consumer
		isEstimated := f.Symptom.Class == harm.Missing || f.Usual > f.Rate/rateOverUsual
		return history.Scope{Place: harm.Subject{Group: f.Place.Group}, Symptom: f.Symptom, Usual: 1, Estimated: isEstimated}
	}
	isAmongStrangers := f.Symptom.Class.MayBeStrangers() && f.Usual > f.Share/shareOverUsual && f.HarmKind() != api.HarmFailed
	return history.Scope{Place: f.Place, Symptom: f.Symptom, Usual: f.Usual, Estimated: isAmongStrangers}
}

// follow ends an episode whose findings are all over, and otherwise describes it.
func (m *maker) follow(in *Incident, e *episode) {
	over := slices.DeleteFunc(slices.Clone(e.findings), func(f harm.Finding) bool { return !f.Over })
	e.findings = slices.DeleteFunc(e.findings, func(f harm.Finding) bool { return f.Over })
	e.past = e.past.Plus(e.own(over))
	for _, f := range over {
		e.reached = timerange.Later(e.reached, f.Until)
	}
	if len(e.findings) > 0 {
		m.describe(in, e)
		return
	}
	last := slices.MaxFunc(over, func(a, b harm.Finding) int { return a.Until.Compare(b.Until) })
	e.close(e.reached)
	e.recovered = m.Now
	e.Ending, e.isUnproven = last.Ending, last.Ending != ""
	if last.Accepted {
		e.UsualSince = m.Now.UTC()
	}
}

// close ends an episode with the sentence of its worst moment.
func (e *episode) close(at time.Time) {
	e.Record = e.atWorst()
	e.findings = nil
	e.reached = at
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

// Declared returns the findings whose level an operator has declared usual. The detector must accept them.
func (s *State) Declared(stored map[string]history.Record) (all harm.Cluster) {
	for in, e := range s.lasting() {
		r := stored[in.Key]
		declared := r.UsualSince
		if d := r.DeclarationOf(&e.Record); d != nil && d != r.Declared {
			declared = d.At
		}
		if r.Group == in.Group && declared.After(timerange.Later(e.Since, e.Announced)) {
			all = append(all, e.findings...)
		}
	}
	return all
}
