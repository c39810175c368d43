package deploys

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	// Harm must show for lastingFor, and in lastingLooks. The store spreads an export over two looks, and
	// replicas export at different moments, so one burst can show in three.
	lastingFor   = 50 * time.Second
	lastingLooks = 4
	// A deploy is judged for at most judgedFor, or judgedLooks if that is longer.
	judgedFor   = 5 * time.Minute
	judgedLooks = 10
	// allTraffic is what the gate calls all endpoints together.
	allTraffic = ""
)

// advance reads the looks that have become whole, and sets the result of the deploy once that is final.
func (t *trial) advance(ctx context.Context, r tally.Reader, f *fleet, c course) error {
	d := &t.deploy
	whole := t.wholeUntil(f, c)
	for d.Result == "" && !t.read.Add(t.look).After(whole) && t.read.Before(t.deadline()) {
		if isPending, err := t.awaitsFirstLook(ctx, r, f); isPending || err != nil {
			return err
		}
		if t.before == nil {
			if err := t.readBefore(ctx, r, f); err != nil {
				return err
			}
		}
		if err := t.readLook(ctx, r, f); err != nil {
			return err
		}
		if err := t.readPast(ctx, r, f); err != nil {
			return err
		}
		if err := t.readMonth(ctx, r); err != nil {
			return err
		}
		if err := t.readLostBackends(ctx, r, f); err != nil {
			return err
		}
		if t.hasCaughtUp() {
			t.judge(f, c)
		}
	}
	deadline := t.deadline()
	isOver := !t.read.Before(deadline) || f.now.Sub(timerange.Later(deadline, f.watchedSince)) > lastingLooks*t.look
	switch {
	case d.Result != "":
	case c.renewals >= loopRenewals:
		d.Result = api.VerdictFail
		d.CrashLoop = true
		d.Reason = "the new processes keep restarting"
	case c.next != nil:
		d.Result = api.VerdictInconclusive
		d.CutShort = true
		d.Reason = "the next deploy began before there was a verdict"
	case t.isGone(f, isOver):
		d.Result = api.VerdictFail
		d.Reason = "the new processes have stopped reporting, and no other process reports"
	case isOver && !t.hasRunningProcess(f):
		d.Result = api.VerdictInconclusive
		d.Reason = "the new processes have stopped reporting"
	case isOver && t.opinion == api.VerdictPass:
		t.pass()
	case isOver:
		d.Result = api.VerdictInconclusive
	}
	if d.Result == "" || t.isConcluded {
		return nil
	}
	if t.before == nil {
		if err := t.readBefore(ctx, r, f); err != nil {
			d.Result = ""
			return err
		}
	}
	if gap := t.describeGap(r); gap != "" && d.Result == api.VerdictPass {
		d.Result = api.VerdictInconclusive
		d.Reason += ", but " + gap
	}
	if d.Result != api.VerdictFail {
		d.Reason += describeExcused(d.Excused, d.MoreExcused)
	}
	t.isConcluded = true
	d.Notices = t.stoppedDenials()
	d.Seen = t.seen()
	return nil
}

// deadline returns the time up to which the trial reads looks.
func (t *trial) deadline() time.Time {
	usual := t.since.Add(max(judgedFor, judgedLooks*t.look))
	return timerange.Later(usual, timerange.Earlier(t.lastUnanswered.Add(judgedAfterAnswer), t.since.Add(awaitedFor)))
}

// isGone reports whether no process of the service has reported for longer than a restart takes, or until the trial is over.
func (t *trial) isGone(f *fleet, isOver bool) bool {
	if t.hasRunningProcess(f) {
		return false
	}
	p := t.presence()
	return p.State == api.PresenceGone && (isOver || f.now.Sub(p.LastExport) > longestPause)
}

func (t *trial) hasRunningProcess(f *fleet) bool {
	return f.has(func(p *process) bool { return t.isNew(p) && !p.hasEnded })
}

// wholeUntil returns the time up to which all processes have reported, and no other deploy has begun.
func (t *trial) wholeUntil(f *fleet, c course) time.Time {
	// The rest of a split export follows within this time.
	const parts = time.Second

	if c.next != nil {
		return c.next.new.Start
	}
	// After a restart of the manager, only its next export says whether a process is old or new.
	isUnknown := f.now.Sub(f.watchedSince) < lastLooks*t.look && f.has(func(p *process) bool { return p.IsRestored && p.isStartEstimated })
	if c.isUnsure || isUnknown || !t.hasRunningProcess(f) {
		return t.read
	}
	until := f.now
	for _, p := range f.processes {
		reported := p.Newest
		if f.now.Sub(p.Heard) < parts {
			reported = reported.Add(-p.Interval)
		}
		if !p.hasEnded && reported.Before(until) {
			until = reported
		}
	}
	return until
}

// judge gives the deploy the verdict on all looks so far.
func (t *trial) judge(f *fleet, c course) {
	e := t.weigh()
	v := e.askGate()
	d := &t.deploy
	d.Control = v.Control
	d.Shared = largest(e.shared)
	lost, mayBeLost := t.lostPreflights()
	d.Harm = largest(slices.Concat(e.allHarm(v), lost))
	if t.noteLaterHarm() {
		t.judge(f, c)
		return
	}
	d.Excused, d.MoreExcused = e.excused(d.Harm)
	t.hasOutage = e.hasOutage
	t.opinion = v.Result
	unanswered := e.unanswered()
	if len(unanswered) > 0 {
		t.lastUnanswered = t.read
	}
	if e.mayHaveVanished || mayBeLost || e.hasDoubtfulFailures() || len(unanswered) > 0 {
		t.opinion = api.VerdictInconclusive
	}
	requests := sum(t.new).routed().requests
	hasOld := f.has(func(p *process) bool { return isOld(p, t.since) && !p.hasEnded })
	isRolling := hasOld && t.read.Sub(timerange.Later(c.lastStep, c.since)) <= longestPause
	isWarm := t.read.Sub(t.since) >= warmUp+lastingLooks*t.look
	switch {
	case len(d.Harm) > 0:
		d.Result = api.VerdictFail
		d.Reason = describeEach(d.Harm, e.describeHarm) + e.describeReturn(f, d.Harm)
	case len(unanswered) > 0:
		d.Reason = describeUnanswered(unanswered)
	case requests < gate.EnoughRequests:
		d.Reason = fmt.Sprintf("too little traffic: the new processes have served %.0f of the %d requests that are needed", requests, gate.EnoughRequests)
	case len(e.undecided) > 0:
		d.Reason = e.describeUndecided()
	case t.opinion != api.VerdictPass:
		d.Reason = fmt.Sprintf("%.0f requests neither show nor rule out harm", requests)
	case isRolling:
		d.Reason = "no harm so far, but old processes still run"
	case !isWarm || e.looksSlow():
		d.Reason = "no harm so far, but it is too early to compare latency"
	default:
		t.pass()
	}
}

// pass ends a trial that has found no harm. An outage can hide some, so it leaves the deploy inconclusive.
func (t *trial) pass() {
	d := &t.deploy
	d.Result = api.VerdictPass
	d.Reason = fmt.Sprintf("no harm found in %.0f requests", sum(t.new).routed().requests)
	if t.hasOutage {
		d.Result = api.VerdictInconclusive
		d.Reason += ", but an outage that began before the deploy can hide some"
	}
}

// askGate plays all looks to a new gate, because a later look can change what is blamed in earlier ones.
func (e *evidence) askGate() (v api.Verdict) {
	g := gate.State{Before: !e.isBeside, Slow: map[string][2]float64{}}
	for endpoint, after := range e.thresholds {
		g.Slow[endpoint] = after
		g.Slow[allTraffic] = [2]float64{} // Each request is measured by the thresholds of its endpoint.
	}
	canary, control := traffic{}, traffic{}
	for i := range e.canary {
		canary.add(e.canary[i])
		control.add(e.control[i])
		look := gate.Look{All: sides(canary.routed(), control.routed(), e.usual.routed()), Endpoints: map[string]gate.Sides{}}
		for endpoint, c := range canary {
			if isEndpoint(endpoint) {
				look.Endpoints[endpoint] = sides(c, control[endpoint], e.usual[endpoint])
			}
		}
		v = g.Judge(look)
	}
	return v
}

func sides(canary, control, usual counts) gate.Sides {
	of := func(c counts) gate.Tally {
		return gate.Tally{Requests: c.requests, Errors: c.bad[failed], Client: c.bad[rejected], Slow50: c.bad[slow], Slow99: c.bad[verySlow]}
	}
	return gate.Sides{Canary: of(canary), Control: of(control), Baseline: of(usual)}
}

// symptomOf returns what a comparison is about. canary has the counts of its endpoint.
func symptomOf(c api.Comparison, canary counts) symptom {
	switch {
	case c.What == "slower_than_p50":
		return slow
	case c.What == "slower_than_p99":
		return verySlow
	case strings.HasPrefix(c.What, "client_errors"), c.What == "harmed" && canary.bad[rejected] > canary.bad[failed]:
		return rejected
	}
	return failed
}

// at returns the counts of an endpoint, or of allTraffic.
func (t traffic) at(endpoint string) counts {
	if endpoint == allTraffic {
		return t.routed()
	}
	return t[endpoint]
}

// reference returns the traffic with which the gate has compared.
func (e *evidence) reference() traffic {
	if e.isBeside {
		return sum(e.control)
	}
	return e.usual
}

// allHarm returns the findings of the gate, and those of the endpoints that it cannot compare.
func (e *evidence) allHarm(v api.Verdict) []api.DeployFinding {
	direct := slices.Concat(e.returnedHarm(), e.brokenEndpoints())
	// These have the better old sample, and name the endpoint behind failures of all traffic.
	gated := slices.DeleteFunc(e.harm(v), func(f api.DeployFinding) bool {
		return f.What == whatFailing && slices.ContainsFunc(direct, func(other api.DeployFinding) bool {
			return f.Endpoint == other.Endpoint || f.Endpoint == allTraffic
		})
	})
	return slices.Concat(direct, gated)
}

// harm returns the findings of a verdict, unless none of its failed comparisons lasts.
func (e *evidence) harm(v api.Verdict) (found []api.DeployFinding) {
	canary, reference := sum(e.canary), e.reference()
	var overall []api.DeployFinding
	for _, c := range v.Comparisons {
		fresh, old := canary.at(c.Endpoint), reference.at(c.Endpoint)
		s := symptomOf(c, fresh)
		switch {
		case c.Result != api.VerdictFail || !e.lasts(c.Endpoint, s, fresh.share(s), old.share(s)):
		case c.Endpoint == allTraffic:
			overall = append(overall, e.finding(allTraffic, s, fresh, old))
		default:
			found = append(found, e.finding(c.Endpoint, s, fresh, old))
		}
	}
	if len(found)+len(overall) == 0 {
		return nil
	}
	// The deploy has failed, so the report does not wait for proof about each endpoint. If the harm may have been
	// meant, a guess could fail a job that has accepted it. The follow-up then looks for that proof.
	mayBeMeant := areAcceptable(found) && areAcceptable(overall)
	lacksEndpoint := len(found) == 0 && len(e.vanished) == 0
	for endpoint, fresh := range canary {
		for s := range symptoms {
			mayGuess := !mayBeMeant || (s == rejected && lacksEndpoint)
			hasVanished := s == rejected && e.vanished[endpoint]
			if hasVanished || (isEndpoint(endpoint) && mayGuess && standsOut(s, fresh, reference[endpoint])) {
				found = append(found, e.finding(endpoint, s, fresh, reference[endpoint]))
			}
		}
	}
	if len(found) == 0 {
		return overall
	}
	return found
}

// standsOut reports whether a symptom is far more common than it was, in more than a few requests.
func standsOut(s symptom, fresh, old counts) bool {
	return fresh.bad[s] >= 2*minBad && isFarMoreCommon(s, fresh, old)
}

func isFarMoreCommon(s symptom, fresh, old counts) bool {
	const times, points = 4, 0.05
	return fresh.share(s) >= times*old.share(s)+points
}

// looksSlow reports whether an endpoint is slow in the last looks. The requests of the warm-up can hide that from the gate.
func (e *evidence) looksSlow() bool {
	reference := e.reference()
	for endpoint, fresh := range sum(last(e.canary, lastLooks)) {
		old := reference[endpoint]
		isMostlySlow := fresh.bad[slow] >= 2*minBad && fresh.share(slow) > (1+old.share(slow))/2
		if isMostlySlow || standsOut(verySlow, fresh, old) {
			return true
		}
	}
	return false
}

// lasts reports whether enough looks, and the latest with requests, are closer to the new share than to the old.
func (e *evidence) lasts(endpoint string, s symptom, newShare, oldShare float64) bool {
	var looks int
	var isHarmed bool
	for _, look := range e.canary {
		c := look.at(endpoint)
		if c.requests == 0 {
			continue
		}
		isHarmed = c.share(s) > (newShare+oldShare)/2
		if isHarmed {
			looks++
		}
	}
	return isHarmed && looks >= e.looksToLast()
}

// looksToLast returns the number of looks in which harm must show.
func (t *trial) looksToLast() int { return max(lastingLooks, int(lastingFor/t.look)) }
