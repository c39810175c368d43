package deploys

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

var stories = flag.Uint64("deploys.stories", 2, "the number of seeded stories, from -deploys.seed on")

// TestStories checks the exit codes of seeded stories against these rules:
//
//   - Harm that nobody accepted, that still lasts under the last deploy, and that would fail a deploy alone,
//     gives 4 to some job.
//   - A harmless deploy gets no 4, unless it follows a harmful one that was cut short, or the old processes
//     exported fewer than three failures of the outage. One that keeps the failing requests of an earlier one may get 4 for those.
//   - A deploy that keeps the failures for which an earlier job got 4 gets 4 as well, if it fails ten such requests.
//   - So does one that adds an endpoint and fails ten of its requests, which are all.
func TestStories(t *testing.T) {
	playStories(t, *firstSeed, *stories)
}

func playStories(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { drawStory(seed).check(t) })
	}
}

func (s story) run(t *testing.T) (accounts []account) {
	synctest.Test(t, func(t *testing.T) { accounts = s.play(newWorld(t, s.seed)) })
	return accounts
}

func (s story) check(t *testing.T) {
	accounts := s.run(t)
	if endpoint := s.hiddenHarm(t, accounts); endpoint != "" {
		t.Errorf("hidden harm: no job exits with 4 for %s", endpoint)
	}
	for i := range s.releases {
		if accounts[i+1].code == exitHarm && s.isBlameless(t, i, accounts) {
			t.Errorf("false blame: the job of release %d exits with 4", i+1)
		}
		if accounts[i+1].code == exitHarm || !s.runsLongEnough(i) {
			continue
		}
		const enough = 10
		for endpoint, n := range accounts[i+1].earlyFailures {
			isNew := endpoint == holds && !slices.ContainsFunc(s.releases[:i], func(r release) bool { return r.hasHolds })
			switch {
			case n >= enough && s.hasFailedFor(endpoint, i, accounts):
				t.Errorf("returned harm: the job of release %d does not exit with 4 for %s", i+1, endpoint)
			case n >= enough && isNew:
				t.Errorf("unjudged endpoint: the job of release %d does not exit with 4 for %s", i+1, endpoint)
			}
		}
	}
	t.Log(s.describe(accounts))
}

// runsLongEnough reports whether the i-th release has a trial of its own, and the time for it.
func (s story) runsLongEnough(i int) bool {
	isLast := i == len(s.releases)-1
	return !s.looksLikeCrash(i) && (isLast || time.Duration(s.releases[i+1].at-s.releases[i].at)*time.Second > judgedFor)
}

// hasFailedFor reports whether a job before the i-th got 4 for the failures of an endpoint.
func (s story) hasFailedFor(endpoint string, i int, accounts []account) bool {
	return slices.ContainsFunc(accounts[1:i+1], func(a account) bool { return a.hasFailedFor(endpoint) })
}

func (a account) hasFailedFor(endpoint string) bool {
	followUp := cmp.Or(a.deploy.FollowUp, new(api.DeployFollowUp))
	return a.code == exitHarm && slices.ContainsFunc(slices.Concat(a.deploy.Harm, followUp.Harm), func(f api.DeployFinding) bool {
		return f.What == whatFailing && f.Endpoint == endpoint
	})
}

// hiddenHarm returns an endpoint that breaks the first rule, or "".
func (s story) hiddenHarm(t *testing.T, accounts []account) string {
	last := s.releases[len(s.releases)-1]
	for _, endpoint := range slices.Sorted(maps.Keys(last.harm)) {
		began := slices.IndexFunc(s.releases, func(r release) bool { return r.harm[endpoint] == last.harm[endpoint] })
		for s.looksLikeCrash(began) {
			began--
		}
		if slices.ContainsFunc(accounts[began+1:], func(a account) bool { return a.code == exitHarm }) {
			continue
		}
		// The same clients meet only this harm, in a single deploy at the time of the last one. In thin traffic, the
		// verdict depends on the requests before it, so those are the ones of the last release that was judged.
		for began > 0 && s.wasCutShort(began-1, accounts) {
			began--
		}
		single := original
		single.at = last.at
		single.version = last.version
		single.rollSeconds = last.rollSeconds
		single.hasHolds = last.hasHolds
		single.harm = map[string]string{endpoint: last.harm[endpoint]}
		alone := s
		alone.outage = nil
		alone.delay = last.at - s.releases[began].at
		alone.startAt = s.before(began).at + alone.delay
		alone.releases = []release{single}
		if alone.run(t)[1].code == exitHarm {
			return endpoint
		}
	}
	return ""
}

// isBlameless reports whether the second rule protects the i-th release.
func (s story) isBlameless(t *testing.T, i int, accounts []account) bool {
	if len(added(s.releases[i].harm, s.before(i).harm)) > 0 {
		return false
	}
	for endpoint, what := range s.releases[i].harm {
		if what == whatFailing && accounts[i+1].hasFailedFor(endpoint) {
			return false
		}
	}
	if s.looksLikeCrash(i) || s.looksLikeCrash(i+1) {
		t.Logf("exempt: release %d shares its verdict with another", i+1)
		return false
	}
	if s.skipsARename(i) {
		t.Logf("exempt: release %d undoes two renames at once", i+1)
		return false
	}
	return !s.followsUnjudgedHarm(i, accounts) && !s.hasUnseenOutage(i, accounts)
}

// looksLikeCrash reports whether the i-th release replaces processes of its own version so soon that no telemetry
// tells it from their crash. The manual says that both are then one deploy.
func (s story) looksLikeCrash(i int) bool {
	if i == 0 || i == len(s.releases) || s.releases[i].version != s.before(i).version {
		return false
	}
	// The life of a process is known only up to its last export.
	const unseen = 10 * time.Second
	return time.Duration(s.releases[i].at-s.before(i).at)*time.Second <= shortLife+unseen
}

// skipsARename reports whether the i-th release drops the environment, and takes another name than the service had
// when it got that. The manual says that the manager does not recognize this.
func (s story) skipsARename(i int) bool {
	r := s.releases[i]
	gained := slices.IndexFunc(s.releases, func(r release) bool { return r.environment != "" })
	return r.environment == "" && s.before(i).environment != "" && (r.service != s.before(gained).service || r.service != s.before(i).service)
}

// followsUnjudgedHarm reports whether the i-th release has a change of an earlier one that was replaced before
// its job had a verdict. The manager does not know what that job has accepted, so a removal on purpose counts too.
func (s story) followsUnjudgedHarm(i int, accounts []account) bool {
	r := s.releases[i]
	for k := i - 1; k >= 0 && s.wasCutShort(k, accounts); k-- {
		before := s.before(k)
		if len(added(r.harm, before.harm))+len(added(r.meant, before.meant)) > 0 {
			return true
		}
	}
	return false
}

func (s story) wasCutShort(i int, accounts []account) bool {
	a := accounts[i+1]
	untilNext := time.Duration(s.releases[i+1].at-s.releases[i].at) * time.Second
	return a.code != exitPass && a.code != exitHarm && a.took > untilNext
}

// hasUnseenOutage reports whether the i-th release was failed for an outage of which the old processes have
// exported fewer than three failures. A release that began in the outage and was cut short is no witness of it.
// Neither is one that was failed for it, until the version before it is seen to fail too.
func (s story) hasUnseenOutage(i int, accounts []account) bool {
	for k := range i {
		wasBlamed := slices.ContainsFunc(s.outage, func(endpoint string) bool { return s.hasFailedFor(endpoint, k+1, accounts) })
		if !wasBlamed {
			continue
		}
		goesBack := func(r release) bool { return r.version == s.before(k).version }
		if !slices.ContainsFunc(s.releases[k+1:i+1], goesBack) {
			return true
		}
		break
	}
	for i > 0 && s.wasCutShort(i-1, accounts) && s.before(i).at >= s.outageAt {
		i--
	}
	var exported int
	for _, a := range accounts[:i+1] {
		for _, n := range a.outageFailures {
			exported += n
		}
	}
	return s.outage != nil && exported < minBad
}
