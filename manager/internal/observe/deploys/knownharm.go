package deploys

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
)

// A job rolls a failed deploy back, but the branch keeps the fault, and the next job brings it again. If that job
// replaces the rollback before its first export, the failed processes are the baseline, and their failures look
// usual. This file therefore remembers the failures for which deploys have failed, and lets them excuse nothing.

// standsFor is how long after a verdict its failures excuse no other deploy.
const standsFor = 30 * time.Minute

// A knownHarm is a finding of failing requests for which a deploy has failed. Its old sample is from before the harm.
type knownHarm struct {
	api.DeployFinding
	// failed is the last deploy that has failed for it. Decided is when its job can last have been told.
	failed api.Deploy
	// goodVersion ran without the harm until the time began.
	goodVersion string
	began       time.Time
}

// hasVersions reports whether a rollback can be told from the next deploy.
func (k knownHarm) hasVersions() bool { return k.goodVersion != k.failed.Version }

func (k knownHarm) isAt(endpoint string) bool {
	return route.Identity(k.Endpoint) == route.Identity(endpoint)
}

func shareOf(s api.Sample) float64 { return s.Bad / max(s.Requests, 1) }

// isShownBy reports whether a share of failures is closer to that of the harm than to the one before it.
func (k knownHarm) isShownBy(share float64) bool { return share > (shareOf(k.New)+shareOf(k.Old))/2 }

// knownAt returns the harm for which a deploy or those before it have failed, as the deploy at a time inherits it.
func (d recorded) knownAt(at time.Time) []knownHarm {
	all := slices.DeleteFunc(slices.Clone(d.known), func(k knownHarm) bool {
		// Only harm that no longer stood can have been excused as an outage.
		wasOutage := slices.ContainsFunc(d.Excused, func(f api.DeployFinding) bool {
			return f.What == whatFailing && k.isAt(f.Endpoint) && blamesOutage(f.Why)
		})
		return wasOutage || at.Sub(k.failed.Decided) > historyFor
	})
	followUp := cmp.Or(d.FollowUp, new(api.DeployFollowUp))
	for _, f := range slices.Concat(d.Harm, followUp.Harm) {
		if f.What != whatFailing {
			continue
		}
		k := knownHarm{DeployFinding: f, goodVersion: d.PreviousVersion, began: d.Started}
		k.failed = api.Deploy{ID: d.ID, Version: d.Version, Started: d.Started, Decided: lastFailure(d.Deploy)}
		if d.Seen != nil {
			k.goodVersion = d.Seen.BeforeVersion
		}
		i := slices.IndexFunc(all, func(earlier knownHarm) bool { return earlier.isAt(f.Endpoint) })
		if i < 0 {
			all = append(all, k)
			continue
		}
		if k.wasInBaseline(d.Seen) {
			k.goodVersion = all[i].goodVersion
			k.began = all[i].began
		}
		all[i] = k
	}
	return all
}

func blamesOutage(why string) bool {
	return why == whyShared || why == whyOutage || strings.HasPrefix(why, whyBackendOutage)
}

// wasInBaseline reports whether the processes with which the failed deploy was compared had the harm too.
func (k knownHarm) wasInBaseline(seen *api.DeploySeen) bool {
	if seen == nil {
		return false
	}
	before := seen.Before
	for _, e := range seen.Endpoints {
		if k.isAt(e.Endpoint) {
			before = e.Before
		}
	}
	return k.isShownBy(before.Failed / max(before.Requests, 1))
}

// recentHarm returns the known harm that can count against the deploy. A rollback cannot have it.
func (t *trial) recentHarm() []knownHarm {
	return slices.DeleteFunc(slices.Clone(t.known), func(k knownHarm) bool {
		return t.undoes(k) || t.deploy.Started.Sub(k.failed.Decided) > standsFor
	})
}

// undoes reports whether the deploy brings back the version from before some harm.
func (t *trial) undoes(k knownHarm) bool { return k.hasVersions() && t.deploy.Version == k.goodVersion }

// standingHarm returns the known harm that does count against the deploy, by endpoint.
func (t *trial) standingHarm() map[string]knownHarm {
	standing := map[string]knownHarm{}
	for _, k := range t.recentHarm() {
		endpoint := t.complaintOf(k.DeployFinding).endpoint
		if !t.wasSuperseded(k, endpoint) && !t.lacksBackend[endpoint] {
			standing[endpoint] = k
		}
	}
	return standing
}

// wasSuperseded reports whether processes without the harm have had requests to its endpoint since. Their failures
// are those of an outage, so they are a baseline like any other.
func (t *trial) wasSuperseded(k knownHarm, endpoint string) bool {
	for _, s := range append([]stage{t.past.old}, t.past.between...) {
		if s.deploy <= k.failed.ID {
			continue
		}
		isRollback := k.hasVersions() && s.version == k.goodVersion
		var c counts
		for _, look := range s.looks() {
			c = c.plus(look.at(endpoint))
			// The chance is that of so many successes under the harm.
			chance := math.Pow(1-shareOf(k.New), successesOf(c))
			isRepaired := chance < certain && !k.isShownBy(2*c.share(failed))
			if isRepaired || (isRollback && judgedOf(c) > 0) {
				return true
			}
		}
	}
	return false
}

// standsAt reports whether the failures of an endpoint are those of some standing harm.
func (e *evidence) standsAt(endpoint string) bool {
	if _, stands := e.standing[endpoint]; stands {
		return true
	}
	_, standsEverywhere := e.standing[allTraffic]
	return standsEverywhere && e.usual[endpoint].share(failed) <= broken
}

// returnedHarm returns the standing harm that the new processes have too. It needs less proof than new harm.
// It notes the endpoints of which that cannot be told yet.
func (e *evidence) returnedHarm() (found []api.DeployFinding) {
	canary := sum(e.canary)
	for endpoint, k := range e.standing {
		fresh := canary.at(endpoint)
		old := counts{requests: k.Old.Requests}
		old.bad[failed] = k.Old.Bad
		isHarmed := k.isShownBy(fresh.share(failed)) || standsOut(failed, fresh, old)
		isProven := isWorse(fresh, failed, k.Old) && e.lasts(endpoint, failed, fresh.share(failed), old.share(failed))
		// An endpoint that came with the harm can have gone with it.
		isUntried := fresh.requests == 0 && old.requests > 0
		switch {
		case isHarmed && (isProven || e.keepsFailing(endpoint)):
			found = append(found, e.finding(endpoint, failed, fresh, old))
		case isHarmed || isUntried:
			e.undecided[endpoint] = fresh
		}
	}
	return found
}

// describeHarm says so if a finding's old sample is that of known harm. The rest of the verdict tells of the
// replaced processes, which can have had the harm too.
func (e *evidence) describeHarm(f api.DeployFinding) string {
	k, stands := e.standing[e.complaintOf(f).endpoint]
	isInherited := stands && f.What == whatFailing && f.Old == k.Old
	if !isInherited || f.Old.Requests == 0 {
		return describe(f)
	}
	return strings.TrimSuffix(describe(f), ")") + " from before an earlier deploy that failed)"
}

// describeReturn names the earlier deploy that has failed for some of the harm, and says where a rollback has to go.
// It returns clauses to append to the harm, or "".
func (e *evidence) describeReturn(f *fleet, harm []api.DeployFinding) string {
	for _, finding := range harm {
		endpoint := e.complaintOf(finding).endpoint
		k, stands := e.standing[endpoint]
		if finding.What != whatFailing || !stands {
			continue
		}
		text := "; the deploy of " + clockOf(k.failed.Started) + " has failed for that too"
		if !k.hasVersions() {
			text += " (without versions, its rollback looks like any deploy)"
		}
		switch {
		case len(e.baseline.skipped) > 0 || !k.isShownBy(sum(e.before).at(endpoint).share(failed)):
			return text + e.describeWayBack(harm)
		case e.mayHideRollback(f, k):
			return text + "; unless it was rolled back, going back one step may not help: go back to " + k.goodName()
		}
		return text + ", so going back one step will not help: go back to " + k.goodName()
	}
	return e.describeWayBack(harm)
}

// mayHideRollback reports whether the failed processes have ended as if a job had rolled them back.
func (t *trial) mayHideRollback(f *fleet, k knownHarm) bool {
	ranOn := slices.ContainsFunc(t.baseline.replacedOnes(f), func(p *process) bool {
		return p.Newest.After(t.deploy.Started) || p.Newest.Sub(k.failed.Decided) > longestPause
	})
	return t.baseline.deploy == k.failed.ID && !ranOn
}

// goodName names the processes from before the harm.
func (k knownHarm) goodName() string {
	if k.hasVersions() {
		return "version " + versionName(k.goodVersion)
	}
	return "the processes from before " + clockOf(k.began)
}

func clockOf(t time.Time) string { return t.UTC().Format("15:04:05 UTC") }
