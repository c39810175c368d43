package deploys

import (
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A deploy that the next one has cut short was never cleared. If the next one were compared with it, harm that both
// have would look usual. This file therefore goes back to the processes before such a deploy.

// skipWithin bounds how far back a baseline lies. Its processes must still be known at the end of the trial.
const skipWithin = runsWithin / 2

// A baseline is the processes with which those of a deploy are compared.
type baseline struct {
	// successor is the deploy that has replaced them. It is the judged one, or the first of skipped.
	successor api.Deploy
	// skipped has the deploys between them and the judged one, the oldest first.
	skipped []api.Deploy
	// deploy is the ID of their own deploy, and began is when its processes started. Both can be zero.
	deploy uint64
	began  time.Time
	// soundSince is the start of the first deploy after the last one before them that has failed or was cut short.
	// The failures of older processes can be the harm of that deploy.
	soundSince time.Time
	// hasFailed says that their own deploy has failed.
	hasFailed bool
}

func (r recorded) baseline() baseline {
	first := r.firstSkipped()
	b := baseline{successor: r.Deploy, skipped: r.earlier[first:]}
	if len(b.skipped) > 0 {
		b.successor = b.skipped[0]
	}
	for i, d := range r.earlier[:first] {
		b.deploy = d.ID
		b.began = timerange.Later(d.Started, d.Renewed)
		b.hasFailed = d.Result == api.VerdictFail
		if i > 0 && isSuspect(r.earlier[i-1]) {
			b.soundSince = d.Started
		}
	}
	return b
}

func isSuspect(d api.Deploy) bool { return d.CutShort || d.Result == api.VerdictFail }

// firstSkipped returns the index of the first of the earlier deploys that are no baseline. These are the ones that
// were cut short, and failed ones among or just before them, which a hasty rollback may have repaired.
func (r recorded) firstSkipped() int {
	all := len(r.earlier)
	first := all
	for first > 0 && isSuspect(r.earlier[first-1]) && r.Started.Sub(r.earlier[first-1].Started) <= skipWithin {
		first--
	}
	// The failed deploy is too old to go back beyond it, but its rollback runs the version from before it.
	if 0 < first && first < all && isSuspect(r.earlier[first-1]) && undoes(r.earlier[first], r.earlier[first-1]) {
		first++
	}
	if !slices.ContainsFunc(r.earlier[first:], func(d api.Deploy) bool { return d.CutShort }) {
		return all
	}
	if r.earlier[all-1].CutShort || undoes(r.Deploy, r.earlier[first]) {
		return first
	}
	return all
}

// undoes reports whether a deploy brings back the version that an earlier one has replaced.
func undoes(d, earlier api.Deploy) bool {
	return d.Version == earlier.PreviousVersion && d.Version != earlier.Version
}

// withoutSkipping returns the baseline of the processes that d has replaced.
func (b baseline) withoutSkipping(d api.Deploy) baseline {
	previous := b.skipped[len(b.skipped)-1]
	return baseline{successor: d, deploy: previous.ID, began: timerange.Later(previous.Started, previous.Renewed), soundSince: previous.Started}
}

// isEarlier reports whether a process is from before the successor, or has gone on with an old version beside it.
func (b baseline) isEarlier(p *process) bool {
	d := b.successor
	if len(b.skipped) > 0 && !p.Start.Before(d.Started) {
		return false // It can be of any later deploy.
	}
	return isOld(p, d.Started) || p.Version != d.Version
}

// oldOnes returns the processes that served when the successor began.
func (b baseline) oldOnes(f *fleet) []*process {
	return b.lastOnes(f, f.where(b.isEarlier))
}

// replacedOnes returns the processes of the version that the successor has replaced. One that never had a request, as
// that of a failed deploy, has replaced none.
func (b baseline) replacedOnes(f *fleet) []*process {
	hasServed := func(p *process) bool { return b.isEarlier(p) && (!p.isStartEstimated || p.IsRestored) }
	old := b.lastOnes(f, f.where(hasServed))
	version := b.successor.PreviousVersion
	old = slices.DeleteFunc(old, func(p *process) bool { return p.Start.After(b.successor.Started) })
	if len(old) > 0 && !slices.ContainsFunc(old, func(p *process) bool { return p.Version == version }) {
		version = old[len(old)-1].Version
	}
	return slices.DeleteFunc(old, func(p *process) bool { return p.Version != version })
}

// lastOnes takes over some processes, and returns those that ran last before the successor.
func (b baseline) lastOnes(f *fleet, all []*process) []*process {
	d := b.successor
	var lastServed time.Time
	for _, p := range all {
		lastServed = timerange.Later(lastServed, p.Newest)
	}
	if lastServed.After(d.Started) {
		lastServed = d.Started
	}
	replaced := f.replacements()
	return slices.DeleteFunc(all, func(p *process) bool {
		// A replica that has just joined older ones can be the first new one, whose start looked like scaling or a crash.
		hasJoined := f.has(func(e *process) bool {
			isOfSameRoll := replaced[p] != nil && p.Start.Sub(e.Start) <= longestPause
			return e.First.Before(p.Start) && e.ranAt(lastServed) && !isOfSameRoll
		})
		mayBeNew := hasJoined && p.Version == d.Version && d.Started.Sub(p.Start) <= longestPause
		return mayBeNew || p.overdueAt().Before(lastServed)
	})
}

// baselineName names the processes of a baseline that skips deploys. Their version alone may not tell them apart.
func (t *trial) baselineName() string {
	successor := t.baseline.successor
	if t.servedVersion != successor.Version {
		return "version " + versionName(t.servedVersion)
	}
	return "the processes from before " + clockOf(successor.Started)
}

// restoresBaseline reports whether the deploy brings back the version with which it is compared.
func (t *trial) restoresBaseline() bool {
	return t.servedVersion == t.deploy.Version && t.deploy.Version != t.deploy.PreviousVersion
}

// describeWayBack says where a rollback has to go if the replaced processes were never cleared. It returns a clause
// to append to the harm, or "".
func (t *trial) describeWayBack(harm []api.DeployFinding) string {
	if len(t.baseline.skipped) == 0 || t.restoresBaseline() {
		return ""
	}
	replaced := t.past.stageOf(t.baseline.skipped[len(t.baseline.skipped)-1])
	var isUnknown bool
	for _, f := range harm {
		has, isKnown := t.shows(replaced, f)
		if has {
			return fmt.Sprintf("; the deploy before this one has that harm too, so going back one step will not help: go back to %s", t.baselineName())
		}
		isUnknown = isUnknown || !isKnown
	}
	if isUnknown {
		return fmt.Sprintf("; the deploy before this one was never cleared, so going back one step may not help: go back to %s", t.baselineName())
	}
	return ""
}

// shows reports whether the processes of a stage had a finding. isKnown is false if they had too few requests to tell.
func (t *trial) shows(s stage, f api.DeployFinding) (has, isKnown bool) {
	all := sum(s.looks())
	endpoint, what := t.complaintOf(f).endpoint, t.complaintOf(f).symptom
	c := all.at(endpoint)
	switch {
	case f.What == whatVanished:
		has = c.requests == 0 && all[unrouted].requests >= minBad
		return has, has || c.requests > 0
	case f.What == whatUnanswered:
		return answeredIn(all) == 0 && c.requests > 0, c.requests > 0
	case c.requests == 0:
		return false, false
	}
	newShare := f.New.Bad / max(f.New.Requests, 1)
	oldShare := f.Old.Bad / max(f.Old.Requests, 1)
	has = c.share(what) > (newShare+oldShare)/2
	return has, has || newShare*c.requests >= 1
}

// wasRepaired reports whether the processes since the baseline have ended without a symptom that the new ones have.
// It is then not shared, although the baseline had it.
func (t *trial) wasRepaired(endpoint string, s symptom, fresh counts) bool {
	for _, between := range slices.Backward(t.past.between) {
		end := sum(last(between.looks(), lastLooks))[endpoint]
		if end.requests > 0 {
			return end.bad[s] == 0 && fresh.share(s)*end.requests >= 1
		}
	}
	return false
}
