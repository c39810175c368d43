package deploys

import (
	"maps"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/strangers"
)

// A rollout has control nodes, and knows what its revision changes. A deploy often has neither, so this file
// decides which bad requests the gate gets to see.

const (
	// minBad is the number of bad requests from which they are more than an accident.
	minBad = 3
	// lastLooks is the number of looks that show how processes did at their end, or do now.
	lastLooks = 3
	// These are probabilities that steady requests have stopped by chance.
	suspect, certain = 0.05, 0.001
	// An endpoint with this share of failures was broken before, however usual that had become.
	broken = 0.5
)

// evidence is a trial's traffic as the gate gets it.
type evidence struct {
	*trial
	// isBeside says that the old processes still serve, and so are the control.
	isBeside bool
	// canary and control are copies of new and old, and usual is the sum of before.
	canary, control []traffic
	usual           traffic
	// vanished has the endpoints whose requests now find no route, and removed those of which that has been reported.
	vanished, removed map[string]bool
	// mayHaveVanished says that it is too early to tell that of some endpoint.
	mayHaveVanished bool
	shared          []api.DeployFinding
	// why says why some symptoms do not count.
	why map[complaint]string
	// hasOutage says that only an earlier outage excuses some failures.
	hasOutage bool
	// standing has the known harm that excuses nothing, by endpoint.
	standing map[string]knownHarm
	// undecided has the requests to the endpoints that may be broken, and need more of them.
	undecided map[string]counts
}

func (t *trial) weigh() *evidence {
	// minControl is the part of the new processes' requests that the old ones must have to be a control.
	const minControl = 0.1

	e := &evidence{trial: t, usual: sum(t.before), vanished: map[string]bool{}, why: map[complaint]string{}}
	e.standing = t.standingHarm()
	e.undecided = map[string]counts{}
	for i := range t.new {
		e.canary = append(e.canary, maps.Clone(t.new[i]))
		e.control = append(e.control, maps.Clone(t.old[i]))
	}
	e.isBeside = sum(last(t.old, 1)).routed().requests > minControl*sum(last(t.new, 1)).routed().requests
	all := sum(t.new)
	e.removed = e.excuseReported(all)
	oldLooks := t.lastOldLooks()
	for endpoint, c := range all {
		for s := range symptoms {
			if !isEndpoint(endpoint) || c.bad[s] < minBad || e.why[complaint{endpoint, s}] != "" {
				continue
			}
			old, isShared := e.sharedBy(oldLooks, endpoint, s, c)
			isKnown := s == failed && e.standsAt(endpoint)
			switch {
			case isShared && !isKnown && !t.wasRepaired(endpoint, s, c):
				e.share(endpoint, s, c, old)
			case e.hasPassed(endpoint, s, c):
				e.excuse(endpoint, s, whyEnded)
			case s == rejected && e.areStrangers(endpoint):
				e.excuse(endpoint, s, whyStrangers)
			case s == rejected && e.deniesAsFormerly(endpoint, c):
				e.excuse(endpoint, s, whyDeniesAgain)
			case s == failed && !isKnown:
				e.excuseOutage(endpoint)
			}
		}
	}
	e.forgetRepaired(all)
	e.findVanished(all)
	return e
}

// forgetRepaired takes the failures of the endpoints that the deploy has repaired out of the old sides. In the sum of
// all traffic, they would make up for new failures elsewhere.
func (e *evidence) forgetRepaired(all traffic) {
	for endpoint, c := range all {
		if isEndpoint(endpoint) && c.bad[failed] == 0 && e.usual[endpoint].share(failed) > broken {
			e.excuse(endpoint, failed, whyEnded)
		}
	}
}

// share excuses a symptom that the old processes had too, and lists it if it matters.
func (e *evidence) share(endpoint string, s symptom, fresh, old counts) {
	if s == failed || standsOut(s, fresh, e.usual[endpoint]) {
		e.shared = append(e.shared, e.finding(endpoint, s, fresh, old))
	}
	e.excuse(endpoint, s, whyShared)
}

func last(looks []traffic, n int) []traffic { return looks[max(0, len(looks)-n):] }

// lastOldLooks returns the looks of the old processes since shortly before the deploy.
func (t *trial) lastOldLooks() []traffic { return slices.Concat(last(t.before, lastLooks), t.old) }

// sharedBy reports whether the old processes had a fault of the new ones at their end, and returns those counts.
func (e *evidence) sharedBy(oldLooks []traffic, endpoint string, s symptom, fresh counts) (old counts, _ bool) {
	// A fault that began within the last export of a process is diluted there.
	const nearly, diluted = 0.75, 0.4

	usual := e.usual[endpoint].share(s)
	part := diluted
	if e.isBeside {
		part = nearly
	}
	var wasSound bool
	for _, look := range slices.Backward(oldLooks) {
		old = old.plus(look[endpoint])
		expected := usual * old.requests
		isUnusual := old.bad[s] >= expected+3*math.Sqrt(expected)+minBad || (s == failed && old.share(s) > broken && old.bad[s] >= minBad)
		if isUnusual && !wasSound && old.share(s)-usual >= part*(fresh.share(s)-usual) {
			return old, true
		}
		wasSound = wasSound || (old.bad[s] == 0 && fresh.share(s)*old.requests >= 3*minBad)
	}
	return old, false
}

// hasPassed reports whether bad requests were a burst, such as that of a cold start. A longer trial dilutes the
// burst, so this takes as many of the last looks as it needs to tell.
func (e *evidence) hasPassed(endpoint string, s symptom, all counts) bool {
	usual := e.usual[endpoint].share(s)
	var recent counts
	for i, look := range slices.Backward(e.new) {
		recent = recent.plus(look[endpoint])
		ifLasting := (all.share(s) - usual) * recent.requests
		if ifLasting >= 2*minBad && len(e.new)-i >= lastLooks {
			return recent.bad[s]-usual*recent.requests <= ifLasting/10
		}
	}
	return false
}

// areStrangers reports whether the rejections of an endpoint came on top of its usual requests.
func (e *evidence) areStrangers(endpoint string) bool {
	// drift is the square of the relative change of traffic from one minute to the next.
	const drift = 0.01

	usual := e.usual[endpoint]
	admitted := usual.requests - usual.bad[rejected]
	if e.isBeside || len(e.new) < 2 || e.usual.routed().requests == 0 {
		return false
	}
	if admitted == 0 {
		return true // It had no clients to lose.
	}
	var now counts
	for i := 1; i < len(e.new); i++ { // The first look lacks the last requests of the old processes.
		now = now.plus(e.new[i][endpoint]).plus(e.old[i][endpoint])
	}
	scale := float64(len(e.new)-1) / float64(len(e.before))
	sample := strangers.Sample{
		Expected: admitted * scale, Admitted: now.requests - now.bad[rejected],
		Added: now.bad[rejected] - usual.bad[rejected]*scale, Variation: 1/admitted + drift,
	}
	return sample.Displaced() < -2 || sample.Outnumbered()
}

// excuse takes one symptom of an endpoint out of all sides.
func (e *evidence) excuse(endpoint string, s symptom, why string) {
	e.why[complaint{endpoint, s}] = why
	for _, side := range slices.Concat(e.canary, e.control, []traffic{e.usual}) {
		if c, ok := side[endpoint]; ok {
			c.bad[s] = 0
			side[endpoint] = c
		}
	}
}

// findVanished gives the additional requests without a route to the steady endpoints that have lost all of
// theirs. Any others are those of scanners, and do not count. Neither do those of the endpoints whose removal
// has been reported.
func (e *evidence) findVanished(all traffic) {
	usualTotal, total := e.usual.everything(), all.everything()
	if usualTotal == 0 {
		return
	}
	usualShare := e.usual[unrouted].requests / usualTotal
	excess := all[unrouted].requests - usualShare*total
	var lost float64 // of the usual requests
	for endpoint, c := range e.usual {
		expected := c.requests / usualTotal * total
		if !isEndpoint(endpoint) || all[endpoint].requests > 0 || excess < max(expected/2, minBad) {
			continue
		}
		if e.removed[endpoint] {
			lost += c.requests
			continue
		}
		idle := e.idleShare(func(look traffic) float64 { return look[endpoint].requests })
		chance := max(math.Exp(-expected), math.Pow(idle, float64(len(e.new)-1)))
		if chance < certain {
			e.vanished[endpoint] = true
			lost += c.requests
		}
		e.mayHaveVanished = e.mayHaveVanished || chance < suspect
	}
	for _, look := range e.canary {
		n := look[unrouted].requests * excess / all[unrouted].requests
		for endpoint := range e.vanished {
			c := counts{requests: math.Round(n * e.usual[endpoint].requests / lost)}
			c.bad[rejected] = c.requests
			look[endpoint] = c
		}
	}
}

// idleShare returns the share of the looks before the deploy in which a count is zero.
func (t *trial) idleShare(count func(traffic) float64) float64 {
	var idle float64
	for _, look := range t.before {
		if count(look) == 0 {
			idle++
		}
	}
	return idle / float64(len(t.before))
}
