package deploys

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A job can accept that an endpoint vanishes or rejects requests, but it only reads, so the manager never learns of
// that. Such findings therefore fail the deploy at once. A second trial, the follow-up, then judges the same traffic
// without them, and each job decides for itself what the findings of both mean.

// areAcceptable reports whether a job can accept all of some findings.
func areAcceptable(findings []api.DeployFinding) bool {
	return !slices.ContainsFunc(findings, func(f api.DeployFinding) bool { return f.Impact() == "" })
}

// isOpen reports whether a deploy lacks its verdict, or the result of its follow-up.
func isOpen(d api.Deploy) bool {
	return d.Result == "" || (d.FollowUp != nil && d.FollowUp.Result == "")
}

// lastFailure returns when a job can last have been told that a deploy has failed.
func lastFailure(d api.Deploy) time.Time {
	if d.FollowUp != nil && d.FollowUp.Result == api.VerdictFail {
		return d.FollowUp.Decided
	}
	return d.Decided
}

func (t *trial) isFollowUp() bool { return t.failed.Result != "" }

// hasCaughtUp reports whether a trial has read all that the verdict before it has seen.
func (t *trial) hasCaughtUp() bool {
	return !t.isFollowUp() || !t.read.Before(t.failed.Seen.AfterUntil)
}

// noteLaterHarm moves the harm of a follow-up to its later findings, if a job can accept those too. It reports
// whether the rest must be judged again.
func (t *trial) noteLaterHarm() bool {
	harm := t.deploy.Harm
	hasRoom := len(t.laterHarm)+len(harm) < maxFindings
	if !t.isFollowUp() || len(harm) == 0 || !areAcceptable(harm) || !hasRoom {
		return false
	}
	t.laterHarm = append(t.laterHarm, harm...)
	return true
}

// report returns the deploy as the API and the events have it.
func (t *trial) report() api.Deploy {
	own := t.deploy
	if !t.isFollowUp() {
		// A full list may have left out some harm, so no job accepts it.
		if len(own.Harm) > 0 && len(own.Harm) < maxFindings && areAcceptable(own.Harm) {
			own.FollowUp = &api.DeployFollowUp{Reason: "they are still being judged"}
		}
		return own
	}
	d := t.failed
	d.FollowUp = &api.DeployFollowUp{Result: own.Result, Reason: own.Reason, Harm: largest(slices.Concat(t.laterHarm, own.Harm))}
	if len(t.laterHarm) > 0 {
		d.FollowUp.Reason = describeAll(t.laterHarm) + t.describeWayBack(t.laterHarm) + "; apart from that, " + own.Reason
	}
	d.CutShort = own.CutShort
	d.Shared = own.Shared
	d.Excused = own.Excused
	d.MoreExcused = own.MoreExcused
	if t.hasCaughtUp() {
		d.Notices = own.Notices
		d.Seen = own.Seen
	}
	return d
}

// complaintOf returns the endpoint and the symptom of a finding.
func (t *trial) complaintOf(f api.DeployFinding) complaint {
	c := complaint{endpoint: f.Endpoint, symptom: rejected}
	if isEndpoint(f.Endpoint) {
		c.endpoint = route.Identity(f.Endpoint)
	}
	for endpoint, name := range t.names {
		if len(name) > maxText && words.Clip(name, maxText) == f.Endpoint {
			c.endpoint = endpoint
		}
	}
	switch {
	case f.What == whatFailing:
		c.symptom = failed
	case f.What == whatSlow && f.Threshold > t.thresholds[c.endpoint][0]:
		c.symptom = verySlow
	case f.What == whatSlow:
		c.symptom = slow
	}
	return c
}

// excuseReported takes out the findings for which this deploy or a skipped one has failed already. all is the traffic
// of the new processes. It returns the endpoints among them that have vanished.
func (e *evidence) excuseReported(all traffic) (removed map[string]bool) {
	removed = map[string]bool{}
	for _, f := range slices.Concat(e.failed.Harm, e.laterHarm) {
		c := e.complaintOf(f)
		if f.What == whatVanished {
			removed[c.endpoint] = true
			continue
		}
		for endpoint := range all {
			if endpoint == c.endpoint || c.endpoint == allTraffic {
				e.excuse(endpoint, c.symptom, whyReported)
			}
		}
	}
	for _, f := range e.inheritedHarm() {
		c := e.complaintOf(f)
		switch {
		case f.What == whatVanished:
			removed[c.endpoint] = true
		case f.What == whatFailing && e.standsAt(c.endpoint):
		case f.What == whatSlow:
			e.excuse(c.endpoint, slow, whyShared)
			e.excuse(c.endpoint, verySlow, whyShared)
		case isEndpoint(c.endpoint) && all[c.endpoint].bad[c.symptom] > 0 && !isWorse(all[c.endpoint], c.symptom, f.New):
			old := counts{requests: f.New.Requests}
			old.bad[c.symptom] = f.New.Bad
			e.share(c.endpoint, c.symptom, all[c.endpoint], old)
		}
	}
	return removed
}

// isWorse reports whether a symptom is more common than chance can make it, given an earlier sample.
func isWorse(fresh counts, s symptom, earlier api.Sample) bool {
	// The earlier share is an estimate from few requests.
	const tolerance = 1.25

	expected := tolerance * earlier.Bad / max(earlier.Requests, 1) * fresh.requests
	return fresh.bad[s] > expected+3*math.Sqrt(expected)+minBad
}

// inheritedHarm returns the findings of the skipped deploys that nothing has repaired since. Their own jobs have
// accepted them or have failed, and the baseline is from before them.
func (t *trial) inheritedHarm() (lasting []api.DeployFinding) {
	skipped := t.baseline.skipped
	for i, d := range skipped {
		followUp := cmp.Or(d.FollowUp, new(api.DeployFollowUp))
		for _, f := range slices.Concat(d.Harm, followUp.Harm) {
			repairs := func(next api.Deploy) bool {
				has, isKnown := t.shows(t.past.stageOf(next), f)
				return undoes(next, d) || (isKnown && !has)
			}
			if !slices.ContainsFunc(skipped[i+1:], repairs) {
				lasting = append(lasting, f)
			}
		}
	}
	return lasting
}
