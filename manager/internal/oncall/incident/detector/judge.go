package detector

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// maxProfiles bounds the subjects, which take about 1 KB each. Further ones are judged only as a
	// part of their group. maxSymptoms bounds the symptoms that are told apart.
	maxProfiles, maxSymptoms = 50_000, 2000
	// forgetAfter is how long a subject without requests is remembered.
	forgetAfter = 8 * harm.Day
	// Explanations read the reports of the last keepRows. Beyond maxRows, the group with the most rows loses its oldest.
	keepRows, maxRows = 15 * time.Minute, 75_000
	// displacedEvidence is the log-likelihood ratio that tells strangers from clients who lose service.
	displacedEvidence = 7
)

// A judge finds the causes of harm in successive exports. It has no clock and does no I/O.
type judge struct {
	secret   []byte
	groups   map[binnacle.Group]*group
	profiles int
	symptoms map[harm.Symptom]*harm.Symptom
	splitter splitter

	rows   int // in the reports of all groups
	causes int // ever found
	swept  time.Time
	// saved is the time of the file that it was read from, or zero.
	saved time.Time
}

// A group holds all that is known of the traffic of one group.
type group struct {
	*profile
	all       []*profile // with its own, in order of their appearance
	profiles  map[harm.Subject]*profile
	routes    map[string]*routeCalls
	consumers map[string]*profile // by name
	senders   map[binnacle.NodeID]*sender
	// firstHeard is when this process has had the first of them.
	firstHeard time.Time
	// unmatched counts all requests without a route.
	unmatched float64
	// weight sums those of the senders, and seconds is the time that the reports since the last tick cover.
	weight, seconds float64
	round           round
	// reports has those of its closed rounds, the oldest first, and rows counts their rows.
	reports []*report
	rows    int
	causes  []*cause
	idle    idleness
	// isExpected is set while its gateways are expected to report, also if they do not.
	isExpected bool
	marks      importance.Table
	// recalled is the hour for which the stored history was last read.
	recalled time.Time
	// revision is the one that a node last began to run, and revised is when. newest is the highest of all.
	revision, newest  binnacle.Revision
	revised, compared time.Time
	// declared has the endpoints of the revision declaredBy.
	declared   map[harm.Subject]bool
	declaredBy binnacle.Revision

	// lateReports has the late reports of its round, and late their harm.
	lateReports []*report
	late        map[*harm.Symptom]lateHarm
	// outages has the last critical causes that have ended.
	outages []pastOutage
	known   []knownCause
}

func newJudge(secret []byte) *judge {
	j := &judge{secret: secret, groups: map[binnacle.Group]*group{}, symptoms: map[harm.Symptom]*harm.Symptom{}}
	j.splitter.judge = j
	return j
}

func (j *judge) group(name binnacle.Group) *group {
	g := j.groups[name]
	if g == nil {
		g = &group{
			profile: &profile{Subject: harm.Subject{Group: name}}, profiles: map[harm.Subject]*profile{}, routes: map[string]*routeCalls{},
			consumers: map[string]*profile{}, senders: map[binnacle.NodeID]*sender{},
		}
		j.groups[name] = g
		j.add(g, g.profile)
	}
	return g
}

func (j *judge) add(g *group, p *profile) {
	g.profiles[p.Subject] = p
	g.all = append(g.all, p)
	j.profiles++
	if path := p.Subject.Route; path != "" {
		p.route = cmp.Or(g.routes[path], new(routeCalls))
		p.Latency = cmp.Or(p.Latency, new(latency))
		g.routes[path] = p.route
		p.route.endpoints = append(p.route.endpoints, p)
	}
}

// profile returns the profile of a subject in a group, or nil if there are too many.
func (j *judge) profile(g *group, s harm.Subject) *profile {
	s.Group = g.Subject.Group
	p := g.profiles[s]
	if p == nil && j.profiles < maxProfiles {
		p = &profile{Subject: s}
		j.add(g, p)
	}
	return p
}

// endpoint returns the profile of a known endpoint, or nil.
func (g *group) endpoint(method, path string) *profile {
	if r := g.routes[path]; r != nil {
		for _, p := range r.endpoints {
			if p.Subject.Method == method {
				return p
			}
		}
	}
	return nil
}

func (j *judge) endpoint(g *group, method, path string) *profile {
	if p := g.endpoint(method, path); p != nil || path == "" {
		return p
	}
	return j.profile(g, harm.Subject{Method: method, Route: path})
}

// consumer returns the profile of a consumer, or nil. Half of the profiles are left to other subjects.
func (j *judge) consumer(g *group, name string) *profile {
	p := g.consumers[name]
	if p != nil || name == "" || j.profiles >= maxProfiles {
		return p
	}
	s := harm.Subject{Group: g.Subject.Group, Consumer: harm.DigestOf(j.secret, name)}
	if g.profiles[s] == nil && j.profiles >= maxProfiles/2 {
		return nil
	}
	p = j.profile(g, s)
	p.name, g.consumers[name] = name, p
	return p
}

func (j *judge) intern(s harm.Symptom) *harm.Symptom {
	if j.symptoms[s] == nil && len(j.symptoms) >= maxSymptoms {
		s = harm.Symptom{Class: s.Class}
	}
	if j.symptoms[s] == nil {
		j.symptoms[s] = new(s) // With &s, every call would allocate.
	}
	return j.symptoms[s]
}

// observeUsage keeps a report of usage until its export arrives.
func (j *judge) observeUsage(from binnacle.Origin, u *usage.Report, now time.Time) {
	s := j.group(from.Group).sender(from.Node, now)
	s.usage = append(slices.DeleteFunc(s.usage, func(old *usage.Report) bool { return u.Time.Sub(old.Time) > 2*time.Minute }), u)
}

// observe counts an export.
func (j *judge) observe(x *tally.Export, now time.Time) {
	// The rate of a sender rests on at least this many requests.
	const minRateRequests = 20
	const formerWithin = 200 * time.Millisecond

	g := j.group(x.Group)
	s := g.sender(x.Node, now)
	p := &report{at: now, group: g, node: j.profile(g, harm.Subject{Node: x.Node}), isLate: x.IsLate}
	p.since, p.until = covered(x, now)
	wasOvertaken := x.IsLate && !x.Until.After(s.until)
	// The requests that have outlasted their revision come right after an export of the one that runs.
	mayBeOfFormer := x.Until.Sub(s.until) <= formerWithin
	if !wasOvertaken && !mayBeOfFormer {
		if x.Revision != s.revision && !s.until.IsZero() {
			g.revision, g.revised = x.Revision, now
		}
		g.revision, s.revision = cmp.Or(g.revision, x.Revision), x.Revision
	}
	if x.Revision != 0 {
		p.revision = j.profile(g, harm.Subject{Revision: x.Revision})
		g.newest = max(g.newest, x.Revision)
	}
	j.splitter.split(x, p, s.usage)
	if x.IsLate {
		g.dismissKnownHarm(p)
	}
	var requests float64
	for i := range p.rows {
		g.count(p, &p.rows[i])
		requests += p.rows[i].n
	}
	if x.IsLate {
		g.noteLate(p)
	} else {
		g.noteRelapses()
	}
	j.splitter.holdLatency()
	g.round.reports = append(g.round.reports, p)

	// The exports after a gap cover no time. Their requests follow, from a spool or once the store takes them.
	from := s.until
	switch {
	case wasOvertaken:
		from = x.Since
	case s.until.Sub(x.Until) > time.Minute: // its clock was set back
		s.until, s.covered = x.Until, x.Until
	case requests > 0 || x.Until.Equal(s.until):
		from = s.covered
	}
	seconds := max(0, x.Until.Sub(timerange.Later(x.Since, from)).Seconds())
	if x.Until.After(x.Since) {
		s.covered = timerange.Later(s.covered, x.Until)
	}
	s.until = timerange.Later(s.until, x.Until)
	s.heard, s.isReplaced = now, false
	s.usage = nil
	if !x.IsLate {
		s.interval = max(x.Until.Sub(x.Since), harm.ExportInterval)
		g.succeed(s, now)
	}
	if p.node != nil {
		p.node.seconds += seconds
	}
	before := s.weight()
	if s.rate.Seconds == 0 { // its first report says what its part is
		s.rate.add(requests, seconds, time.Minute, 0)
		g.weight, before = g.weight+s.weight()-before, s.weight()
	}
	p.seconds = seconds * before / max(g.weight, before)
	g.seconds += p.seconds
	s.rate.add(requests, seconds, time.Minute, minRateRequests)
	g.weight += s.weight() - before
}

// count adds a row to the step of its causes and subjects.
func (g *group) count(p *report, r *row) {
	for _, c := range g.causes {
		if c.Rate == 0 {
			c.count(p, r)
		}
	}
	for _, c := range g.causes { // these need to know the owner
		if c.Rate > 0 {
			c.countSilence(p, r)
		}
	}
	if r.unmatched() {
		g.unmatched += r.n
		return
	}
	if r.endpoint != nil {
		r.endpoint.noteResult(p, r)
		r.endpoint.unmatchedBefore = g.unmatched
	}
	f := flow{requests: r.n}
	switch {
	case r.symptom == nil:
		f.admitted = r.n
	case !r.symptom.Class.MayBeStrangers():
		f.admitted, f.troubled = r.n, r.n
	case r.owner != nil:
		f.owned = r.n
	}
	add := func(s *profile, harmed bool) {
		s.step = s.step.plus(f)
		if r.owner != nil {
			s.harmed = p.at
		} else if (harmed || r.unrecognized()) && r.symptom != nil && s.Subject.Revision == 0 {
			s.count(r, g.profile) // the endpoints of a backend often share their keys
		}
	}
	if r.excused = r.owner == nil && r.endpoint.excuses(r.symptom); r.excused {
		add(r.endpoint, true)
		if r.consumer != nil {
			add(r.consumer, true)
		}
		return
	}
	add(g.profile, true)
	p.each(r, add)
}

// An alarm says that a symptom is unusually frequent at a subject.
type alarm struct {
	profile  *profile
	tracker  *tracker
	onset    time.Time
	evidence float64
	// ofClients is the evidence that the requests are not those of strangers.
	ofClients float64
}

// judge takes one tick, and returns all causes that last or have just ended. whole says whether
// all telemetry of a group has arrived.
func (j *judge) judge(now time.Time, whole map[binnacle.Group]bool) (findings []harm.Finding) {
	for _, name := range slices.Sorted(maps.Keys(j.groups)) {
		g := j.groups[name]
		if j.closeRound(g, now) && (g.seconds > 0 || g.step.requests > 0) {
			for _, c := range g.causes {
				c.follow(g, now)
			}
			g.endTogether()
			g.countIdle()
			alarms := g.test(now, whole[name])
			slices.SortStableFunc(alarms, func(a, b alarm) int { return cmp.Compare(b.evidence, a.evidence) })
			j.explainAll(g, alarms, now)
			j.findDown(g, now)
			j.findRelapses(g, now)
			j.compareRevisions(g, now)
			j.compareNodes(g, now)
			j.findSilences(g, now)
			g.seconds = 0
			g.lateReports = nil
			clear(g.late)
		}
		for _, c := range g.causes {
			c.expire(g, now)
			findings = append(findings, c.finding(g))
			g.noteOutage(c)
			g.noteRecovery(c)
		}
		g.causes = slices.DeleteFunc(g.causes, func(c *cause) bool { return c.over })
	}
	if now.Sub(j.swept) >= time.Minute {
		j.sweep(now)
	}
	return findings
}

// test takes the step of each subject of a group.
func (g *group) test(now time.Time, whole bool) (alarms []alarm) {
	const (
		// What an incident displaces is remembered for about two exports, and one tick forgets at most half.
		maxForgotten     = 0.5
		displacedSeconds = 20
		// A smaller share of rejected requests hardly changes the rate.
		minDisplacedShare = 0.1
	)

	bursts := g.findBursts()
	for _, p := range g.all {
		if p.step.requests > 0 {
			p.noteFlow(now)
			p.First, p.Last = cmp.Or(p.First, now), now
		} else if p.First.IsZero() {
			p.seconds = 0
			continue
		}
		seconds := g.seconds
		if p.Subject.Node != "" {
			seconds, p.seconds = p.seconds, 0
		}
		failed := p.failedInStep()
		for _, t := range p.Trackers {
			if t.excused > 0 && p.isCrowdedOut() {
				alarms = append(alarms, alarm{p, t, p.Volume.fall.onset, harm.AlarmEvidence, certain})
			}
			if t.step == 0 && t.excursion == nil {
				continue
			}
			t.isVital = p.Subject.IsEndpoint() && g.marks.IsVital(p.Subject.Group, p.Subject.Method, p.Subject.Route)
			if !whole && t.excursion != nil { // The successes of the other gateways can end it now.
				t.skipLearningClump()
			}
			untested := bursts[t].outside
			if t.Symptom.Class == harm.Failed && untested.Requests == 0 { // Failures with another reason show no calm.
				untested.Requests = failed - t.step
			}
			t.observe(p, untested, seconds, now)
			if t.excursion == nil {
				continue
			}
			t.excursion.addBacklog(cmp.Or(bursts[t].lateHarm, g.late[t.symptom]), now)
			if !whole {
				t.skipLearningClump()
			}
			if c, evidence := t.alarm(now); c != nil {
				if ofClients, ok := g.harms(p, t, c, now); ok {
					alarms = append(alarms, alarm{p, t, c.onset, evidence, ofClients})
				}
			}
		}
		p.Volume.Busy.add(p.step.admitted, seconds)
		if p.step.admitted > 0 {
			p.Admitted = now
		}
		p.dry += seconds
		if p.step.admitted > 0 || p.step.owned > 0 {
			p.dry = 0
		}
		// The rate of a subject whose requests an incident rejects is neither tested nor learned.
		p.displaced = harm.Ratio{Requests: p.displaced.Requests + p.step.requests, Harmed: p.displaced.Harmed + p.step.owned}.Times(1 - min(maxForgotten, seconds/displacedSeconds))
		if !whole || (p.displaced.Harmed > harm.HalfRequest && p.displaced.Share() > minDisplacedShare) {
			p.Volume.fall = fall{}
		} else if !g.hasSilence(p) {
			p.Volume.observe(p.step, seconds, leftByFall(p.Subject), now)
		}
		p.block += p.step.requests
		p.step = flow{}
		// The first blocks are short, so that one report is enough to begin with.
		if length := now.Sub(p.blockStart); p.block > 0 && length >= min(p.blockStart.Sub(p.First), harm.BlockLength) {
			p.learn(min(length, time.Hour), now)
		}
	}
	return alarms
}

// failedInStep counts the failed requests since the last tick that no cause has, whatever their reasons.
func (p *profile) failedInStep() (n float64) {
	for _, t := range p.Trackers {
		if t.Symptom.Class == harm.Failed {
			n += t.step
		}
	}
	return n
}

func (p *profile) learn(length time.Duration, now time.Time) {
	// A tracker goes when its memory has decayed to this part of one request.
	const forgottenHarm = 0.05

	weight := p.Seen.weightOf(p.block)
	p.Trackers = slices.DeleteFunc(p.Trackers, func(t *tracker) bool {
		t.learn(p.block, weight, !p.harmed.Before(p.blockStart), length, now)
		return t.excursion == nil && t.excused == 0 && t.Usual.Single.Harmed < forgottenHarm
	})
	if p.Latency != nil {
		i := slices.IndexFunc(p.Trackers, func(t *tracker) bool { return t.Symptom.Class == harm.Slow && t.excursion != nil })
		if i < 0 || (now.Sub(p.Trackers[i].excursion.began) > time.Minute && p.Latency.tentative()) {
			p.Latency.learn()
		}
	}
	p.Seen = p.Seen.aged(length).plus(momentsOf(harm.Ratio{Requests: p.block}).weighted(weight))
	p.block, p.blockStart = 0, now
}

// reporting counts the groups whose gateways report.
func (j *judge) reporting() (n int) {
	for _, g := range j.groups {
		n += min(len(g.senders), 1)
	}
	return n
}

// nameOf returns the name of a consumer that has called one of some groups lately, or "".
func (j *judge) nameOf(groups []binnacle.Group, digest string) string {
	for _, name := range groups {
		if g := j.groups[name]; g != nil {
			if p := g.profiles[harm.Subject{Group: name, Consumer: digest}]; p != nil && p.name != "" {
				return p.name
			}
		}
	}
	return ""
}

// sweep forgets what has had no requests for long.
func (j *judge) sweep(now time.Time) {
	j.swept = now
	for name, g := range j.groups {
		j.dropOldReports(g, now)
		g.weight = 0
		for id, s := range g.senders {
			if now.Sub(s.heard) > senderSilence {
				delete(g.senders, id)
			} else {
				g.weight += s.weight()
			}
		}
		g.all = slices.DeleteFunc(g.all, func(p *profile) bool {
			keep := forgetAfter
			if p.Subject.Node != "" || p.Subject.Revision != 0 || j.profiles >= maxProfiles/2 {
				keep = time.Hour
			}
			if p == g.profile || p.step.requests > 0 || now.Sub(p.Last) <= keep || g.hasSilence(p) {
				return false
			}
			j.forget(g, p)
			return true
		})
		if len(g.all) == 1 && len(g.senders)+len(g.causes) == 0 {
			delete(j.groups, name)
			j.rows -= g.rows
			j.profiles--
		}
	}
}

func (j *judge) forget(g *group, p *profile) {
	j.profiles--
	delete(g.profiles, p.Subject)
	delete(g.consumers, p.name)
	if r := p.route; r != nil {
		if r.endpoints = slices.DeleteFunc(r.endpoints, func(e *profile) bool { return e == p }); len(r.endpoints) == 0 {
			delete(g.routes, p.Subject.Route)
		}
	}
	if p.Subject.Backend != "" {
		for _, r := range g.routes {
			r.callees = slices.DeleteFunc(r.callees, func(c callee) bool { return c.backend == p })
		}
	}
}
