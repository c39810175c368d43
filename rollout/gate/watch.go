package gate

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// The other comparisons need 20 requests in one step. An endpoint that a revision changes is
// also watched for gross harm, from its first request and over all steps.

const (
	// grossHarm is the excess share of harmed requests that fails a watched endpoint.
	grossHarm = 0.5
	// An endpoint that worked is dead if deadShare of at least deadRequests are harmed. Each doubling
	// of the watched endpoints adds deadPerDoubling. This needs no more of its past than one request.
	deadShare, deadRequests, deadPerDoubling = 0.95, 24, 4
	// maxWatched bounds the endpoints whose counts are stored with a rollout. The most suspect stay.
	maxWatched = 500
	// maxUntested bounds the endpoints that a verdict lists as untested.
	maxUntested = 50
)

// Changes is what a revision changes. The zero value means that it is not known.
type Changes struct {
	// Added, Changed and Removed are sorted names of endpoints, such as "GET /users/{id}".
	Added, Changed, Removed []string
	// Confined is set if nothing else changes that could affect requests.
	Confined bool
	// Renamed maps the old names of endpoints to their new ones, and RenamedKeys those of API keys.
	Renamed, RenamedKeys map[string]string
	// HidesKeys says that API keys may have been lost in a way that the files do not show: they are
	// references, or the nodes ran files of their own.
	HidesKeys bool
}

func (c Changes) adds(endpoint string) bool {
	_, ok := slices.BinarySearch(c.Added, endpoint)
	return ok
}

func (c Changes) names(endpoint string) bool {
	_, ok := slices.BinarySearch(c.Changed, endpoint)
	return ok || c.adds(endpoint)
}

// Affects reports whether the revision can change how an endpoint responds.
func (c Changes) Affects(endpoint string) bool { return !c.Confined || c.names(endpoint) }

// watched returns the affected endpoints among those with requests.
func (c Changes) watched(withRequests []string) []string {
	return slices.DeleteFunc(slices.Clone(withRequests), func(name string) bool { return !c.Affects(name) })
}

// peers returns a function that says among how many of the endpoints chance can single one out.
// Those that the revision names are counted apart from the others.
func (c Changes) peers(endpoints []string) func(endpoint string) float64 {
	count := map[bool]float64{}
	for _, name := range endpoints {
		count[c.names(name)]++
	}
	return func(endpoint string) float64 { return count[c.names(endpoint)] }
}

// untested returns the named endpoints that are not among those with requests, which are sorted.
func (c Changes) untested(withRequests []string) []string {
	out := slices.DeleteFunc(slices.Concat(c.Changed, c.Added), func(name string) bool {
		_, ok := slices.BinarySearch(withRequests, name)
		return ok
	})
	return out[:min(len(out), maxUntested)]
}

// served returns the sorted names of the endpoints that had requests on the canary, in this
// look or in earlier steps.
func served(l Look, earlier map[string]pair) []string {
	names := slices.Collect(maps.Keys(earlier))
	for name, s := range l.Endpoints {
		if _, ok := earlier[name]; !ok && s.Canary.Requests > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// harmOn returns the harm of both cohorts and of the baseline on one endpoint. A new endpoint
// has no past, so only its failures count, against those of all traffic.
func (l Look) harmOn(endpoint string) (now pair, baseline Counts) {
	s := l.Endpoints[endpoint]
	if l.Changes.adds(endpoint) {
		return pair{s.Canary.failed(), l.All.Control.failed()}, l.All.Baseline.failed()
	}
	return pair{s.Canary.harmed(s), s.Control.harmed(s)}, s.Baseline.harmed(s)
}

// watch is the state of one watched endpoint.
type watch struct {
	// Total holds the counts of all steps so far.
	Total pair `json:"total"`
	// Looks counts the latest looks that showed gross harm.
	Looks int `json:"looks,omitempty"`
}

// watchChanges adds a look to the watched endpoints. It returns the comparisons that fail or
// hold the step, and the changed endpoints without requests.
func (g *State) watchChanges(l Look) (found []api.Comparison, untested []string) {
	withRequests := served(l, g.Earlier)
	names := l.Changes.watched(withRequests)
	watched, peers := make(map[string]watch, len(names)), l.Changes.peers(names)
	// Among many endpoints, chance makes some suspect. So a step is held by the mean of their
	// e-values, which is an e-value too.
	evidence := map[bool]float64{}
	for _, name := range names {
		now, baseline := l.harmOn(name)
		earlier, past := g.Earlier[name], l.Endpoints[name].Past
		w := watch{Total: pair{earlier.Canary.plus(now.Canary), earlier.Control.plus(now.Control)}}
		if past.Requests > baseline.Requests && !l.Changes.adds(name) {
			baseline = past
		}
		canary, usual := w.Total.Canary, w.Total.Control.plus(baseline)
		if g.Before && baseline.Requests > w.Total.Control.Requests { // it overlaps with the control of earlier steps
			usual = baseline
		} else if g.Before {
			usual = w.Total.Control
		}
		if canary.Share()-max(usual.Share(), w.Total.Control.Share(), l.Endpoints[name].Spell) >= grossHarm &&
			(l.Endpoints[name].Canary.failed().Share() >= grossHarm/2 || !g.rejectionsAreOnTop(name, l)) {
			w.Looks = g.Watched[name].Looks + 1
		}
		watched[name] = w
		e := exactEvidence(canary, usual)
		dead := usual.Requests > 0 && canary.Share() >= deadShare && canary.Bad >= deadRequests+deadPerDoubling*math.Log2(peers(name))
		// One rejection says nothing about an endpoint that has some anyway.
		single := canary.Bad < 2 && usual.Bad > 0 && l.Endpoints[name].Canary.failed().Bad == 0
		if w.Looks == 0 || single || e < suspectEvidence && !dead {
			continue
		}
		c := api.Comparison{
			What: whatHarmed, Endpoint: name, Canary: api.Sample(canary), Control: api.Sample(usual),
			Evidence: math.Exp(min(e, 700)), Needed: peers(name) / budgetWatched, Result: api.VerdictInconclusive,
			Note: "includes earlier steps, and the control includes the time before the rollout",
		}
		if dead && c.Evidence < c.Needed {
			c.Note += "; the endpoint worked, and has failed too often to wait for more evidence"
		}
		if w.Looks > forgivenLooks && (dead || c.Evidence >= c.Needed) {
			c.Result = api.VerdictFail
		}
		evidence[l.Changes.names(name)] += c.Evidence
		found = append(found, c)
	}
	found = slices.DeleteFunc(found, func(c api.Comparison) bool {
		return c.Result != api.VerdictFail && math.Log(evidence[l.Changes.names(c.Endpoint)]/peers(c.Endpoint)) < suspectEvidence
	})
	g.Watched = mostSuspect(watched, names, l.Changes)
	return found, l.Changes.untested(withRequests)
}

// mostSuspect removes all but maxWatched endpoints. It reorders names.
func mostSuspect(watched map[string]watch, names []string, c Changes) map[string]watch {
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(watched[b].Looks, watched[a].Looks),
			cmp.Compare(indicator(c.names(b)), indicator(c.names(a))), cmp.Compare(watched[b].Total.Canary.Bad, watched[a].Total.Canary.Bad))
	})
	for _, name := range names[min(len(names), maxWatched):] {
		delete(watched, name)
	}
	return watched
}

// Carry returns the state with which the next gate of the rollout begins. passed says that
// this gate has passed. g may be nil.
func (g *State) Carry(passed bool) *State {
	if g == nil {
		return nil
	}
	next := &State{Proven: g.Proven || passed && !g.Before, Earlier: make(map[string]pair, len(g.Watched))}
	if g.Looks == 0 {
		maps.Copy(next.Earlier, g.Earlier)
	}
	for name, w := range g.Watched {
		next.Earlier[name] = w.Total
	}
	return next
}

// slowdownIsShared reports whether a latency comparison against the past also shows on
// endpoints that the revision does not change. Then the machine or the network may be the cause.
func (g *State) slowdownIsShared(r *run, l Look) bool {
	if !g.Before || !l.Changes.Confined || r.What != whatSlow50 && r.What != whatSlow99 {
		return false
	}
	if r.Endpoint != "" && !l.Changes.names(r.Endpoint) {
		return true
	}
	var unchanged pair
	changed := 0.0
	for name, s := range l.Endpoints {
		if l.Changes.names(name) {
			changed += s.Canary.Requests
		} else if _, ok := g.Slow[name]; ok {
			unchanged = pair{unchanged.Canary.plus(s.Canary.of(r.What)), unchanged.Control.plus(s.Baseline.of(r.What))}
		}
	}
	all := l.All.Canary.of(r.What)
	excess := all.Bad - l.All.Baseline.of(r.What).Share()*all.Requests
	return excess > changed || unchanged.Canary.Share()-unchanged.Control.Share() >= limitsOf(r.What).effect
}
