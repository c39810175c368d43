package gate

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// gateBudget is the highest probability that a gate fails a good canary.
const gateBudget = 0.01

// Shares of the budget. The exact tests get most of it (exact.go). E-values grow
// with every request, so a tenth of the budget costs them only a quarter more
// traffic.
const (
	budgetErrors    = 0.0001
	budgetStatus    = 0.00005 // each of four classes of client errors
	budgetSlow      = 0.0001  // each of two quantiles
	budgetEndpoints = 0.0002  // all endpoints together, and 6 % more for the kinds of ofResponses
	budgetResponses = 0.00001 // each kind of ofResponses
	budgetWatched   = 0.00004 // the endpoints that a revision names, and again all others
	budgetConsumers = 0.00001 // all consumers together
)

const (
	// EnoughRequests is the minimum per cohort for a pass. It takes 190 requests
	// without an error to show a rate below 2 %.
	EnoughRequests = 200
	// minRequests is the minimum per cohort for a comparison.
	minRequests = 20
	// suspicion blocks a pass once the evidence reaches 1/suspicion of a failure's.
	suspicion = 10
	// forgivenLooks is how many of the canary's worst looks each comparison ignores,
	// because trouble comes in bursts. A node that stalls for a second slows all its
	// requests. Nodes also export at different moments, so one cohort shows a
	// backend's outage a look earlier. A bad revision is worse at every look.
	forgivenLooks = 2
	// maxGateEndpoints bounds the endpoints that are compared.
	maxGateEndpoints = 100
)

// Sides holds both cohorts of a comparison. Baseline is what the group served before
// the step. Spell is an error rate that the canary must exceed, whatever the control
// has. It comes from WorstSpell if the baseline is the control, and from OwnShare
// otherwise.
type Sides struct {
	Canary, Control, Baseline Tally
	Spell                     float64
	// Past counts the harmed requests of a longer time, for an endpoint with a thin baseline.
	Past Counts
}

// Look is the data for one interim analysis.
type Look struct {
	At  time.Time
	All Sides
	// Endpoints by "GET /users/{id}".
	Endpoints map[string]Sides
	// History covers the hours before the rollout. It is nil if it was not read.
	History *History
	Changes Changes
}

// sides returns those of an endpoint, or of all traffic for "".
func (l Look) sides(endpoint string) Sides {
	if endpoint == "" {
		return l.All
	}
	return l.Endpoints[endpoint]
}

// State is what a gate remembers between looks. It is stored with the rollout, so a
// restarted manager continues from it. If a look is lost, the next one covers more
// time.
type State struct {
	Looks int `json:"looks"`
	// Before is true when the minutes before the step are the control.
	Before bool `json:"before,omitempty"`
	// Slow has the thresholds of latency in seconds, p50 and p99, by endpoint;
	// "" is all traffic.
	Slow map[string][2]float64 `json:"slow,omitempty"`
	Runs []*run                `json:"runs,omitempty"`
	// Milestones counts the milestones reached. Due is the test that is still to
	// run, and Exact holds the finished ones.
	Milestones int           `json:"milestones,omitempty"`
	Due        *due          `json:"due,omitempty"`
	Exact      []exactResult `json:"exact,omitempty"`
	// Endpoints in the order in which they had enough requests to be compared.
	Endpoints []string `json:"endpoints,omitempty"`
	// Proven is set if an earlier step has passed against control nodes.
	Proven bool `json:"proven,omitempty"`
	// Watched holds the endpoints that the revision affects, and Earlier their counts in earlier
	// steps. Both are replaced, never modified.
	Watched map[string]watch `json:"watched,omitempty"`
	Earlier map[string]pair  `json:"earlier,omitempty"`
	// LockoutLooks counts the latest looks at which a consumer seemed locked out.
	LockoutLooks int `json:"lockout_looks,omitempty"`
	// best replaces bestTest if it is set. Simulations use it to cache tests.
	best func(n, m int, alpha float64, e expected) test
}

// due is a test to run at the next look, on the canary's counts from this one.
type due struct {
	Milestone int    `json:"milestone"`
	Canary    Counts `json:"canary"`
}

// Clone returns a copy that can be changed.
func (g *State) Clone() *State {
	c := *g
	c.Endpoints = slices.Clone(g.Endpoints)
	c.Runs = make([]*run, len(g.Runs))
	for i, r := range g.Runs {
		cp := *r
		c.Runs[i] = &cp
	}
	return &c
}

// Judge adds one look to g and returns the verdict on all looks so far. It depends
// only on g and l.
func (g *State) Judge(l Look) api.Verdict {
	g.Looks++
	for _, what := range []string{whatErrors, what401, what403, what404, whatClient} {
		g.observe(what, "", l.All)
	}
	g.runExactTest(l)
	g.observeLatency("", l.All)
	g.observeResponses("", l.All)
	for _, name := range g.admit(l) {
		s := l.Endpoints[name]
		g.observe(whatErrors, name, s)
		g.observe(whatAnyClient, name, s)
		g.observeLatency(name, s)
		g.observeResponses(name, s)
	}

	v := api.Verdict{At: l.At, Looks: g.Looks, Budget: gateBudget, Control: controlNodes, Test: testName}
	if g.Before {
		v.Control, v.Test = controlBefore, testBefore
	}
	all, peers := make([]api.Comparison, 0, len(g.Runs)), l.Changes.peers(g.Endpoints)
	for _, r := range g.Runs {
		c := g.compare(r, l.sides(r.Endpoint), peers(r.Endpoint))
		if c.Result != api.VerdictPass && g.slowdownIsShared(r, l) {
			c.Result, c.Note = api.VerdictPass, "not blamed on the revision, because unchanged endpoints are slower too"
		}
		if c.Result != api.VerdictPass && strings.HasPrefix(r.What, whatAnyClient) && g.rejectionsAreOnTop(r.Endpoint, l) {
			c.Result, c.Note = api.VerdictPass, "not blamed on the revision, because the rejections came on top of the usual requests"
		}
		if c.Result != api.VerdictPass && g.followsFromRepair(r, l) {
			c.Result, c.Note = api.VerdictPass, "not blamed on the revision, because these requests used to fail"
		}
		if c.Result == api.VerdictFail && g.beganEarlier(r, l) {
			c.Result, c.Note = api.VerdictInconclusive, "the revision cannot be judged, because unchanged endpoints began to fail in this way before it"
		}
		all = append(all, c)
	}
	watched, untested := g.watchChanges(l)
	all, v.Untested = append(all, watched...), untested
	v.Result, v.Reason = g.conclude(all, l)
	if g.Due != nil && v.Result == api.VerdictPass {
		v.Result, v.Reason = api.VerdictInconclusive, "the next evaluation will test this"
	}
	v.History = l.History.Evidence(l.All.Baseline.of(whatErrors))
	v.Comparisons, v.LeftOut = selectEvidence(all)
	return v
}

// control returns the cohort that the canary is compared with.
func (g *State) control(s Sides) Tally {
	if g.Before {
		return s.Baseline
	}
	return s.Control
}

// observe adds a look to one comparison, starting the comparison if necessary.
func (g *State) observe(what, endpoint string, s Sides) {
	g.observeFrom(what, endpoint, s, [2]Counts{})
}

// observeResponses adds a look to the comparisons of ofResponses that have begun or begin now.
func (g *State) observeResponses(endpoint string, s Sides) {
	for _, what := range ofResponses {
		if s.Canary.of(what).Bad > 0 {
			g.observe(what, endpoint, s)
		}
	}
}

// observeLatency adds a look to the latency comparisons, once there are thresholds. If the
// thresholds came from the bake's own traffic, only later requests count.
func (g *State) observeLatency(endpoint string, s Sides) {
	if _, ok := g.Slow[endpoint]; !ok {
		return
	}
	for _, what := range []string{whatSlow50, whatSlow99} {
		var begin [2]Counts
		if g.find(what, endpoint) == nil && s.Baseline.Requests < EnoughRequests {
			begin = [2]Counts{s.Canary.of(what), s.Control.of(what)}
		}
		g.observeFrom(what, endpoint, s, begin)
	}
}

func (g *State) observeFrom(what, endpoint string, s Sides, begin [2]Counts) {
	r := g.find(what, endpoint)
	if r == nil {
		r = &run{What: what, Endpoint: endpoint, Alpha: g.alpha(what, endpoint), Begin: begin, Canary: begin[0], Control: begin[1]}
		g.Runs = append(g.Runs, r)
	}
	if g.Before {
		canary := s.Canary.of(what)
		r.trackWorst(pair{Canary: canary.since(r.Canary)})
		r.Canary = canary
		return
	}
	canary, control := s.Canary.of(what), s.Control.of(what)
	dx, dy := canary.since(r.Canary), control.since(r.Control)
	if dx.Requests == 0 || dy.Requests == 0 {
		return // wait for a look at which both cohorts have new requests
	}
	r.Ratios.add(dx, dy)
	r.trackWorst(pair{dx, dy})
	r.Canary, r.Control = canary, control
}

// runExactTest runs the exact test when a look reaches a new milestone. A skipped
// milestone is not made up. The control is read one look later than the canary, so
// that it shows any trouble that hit both.
func (g *State) runExactTest(l Look) {
	s := l.All
	if d := g.Due; d != nil {
		g.Due = nil
		e := expected{share: -1}
		if b := s.Baseline; b.Requests >= EnoughRequests {
			e.share = b.Errors / b.Requests
		}
		if k := (&prior{l.History, s.Baseline.of(whatErrors)}); l.History.Enough() && !k.departed() {
			e.prior, e.share = k, k.share()
		}
		if e.best = g.best; e.best == nil {
			e.best = bestTest
		}
		g.Exact = append(g.Exact, exactTest(d.Canary, withFloor(s.Control.of(whatErrors), s.Spell), milestones[d.Milestone-1].alpha(e.share), e))
	}
	control := g.control(s)
	at := milestoneAt(min(s.Canary.Requests, control.Requests))
	if at <= g.Milestones {
		return
	}
	g.Milestones = at
	if g.Before {
		g.Exact = append(g.Exact, exactTest(s.Canary.of(whatErrors), withFloor(control.of(whatErrors), s.Spell), milestones[at-1].alpha(-1), expected{before: true}))
		return
	}
	g.Due = &due{at, s.Canary.of(whatErrors)}
}

func (g *State) find(what, endpoint string) *run {
	for _, r := range g.Runs {
		if r.What == what && r.Endpoint == endpoint {
			return r
		}
	}
	return nil
}

// alpha returns a comparison's share of the budget. The i-th endpoint gets
// 1/(i(i+1)) of the endpoints' budget, so the sum never exceeds it.
func (g *State) alpha(what, endpoint string) float64 {
	if endpoint != "" {
		i := float64(slices.Index(g.Endpoints, endpoint) + 1)
		share := budgetEndpoints / (i * (i + 1))
		if what == whatErrors {
			return share * 0.4
		}
		if slices.Contains(ofResponses, what) {
			return share * 0.02
		}
		return share * 0.2
	}
	switch what {
	case whatErrors:
		return budgetErrors
	case whatSlow50, whatSlow99:
		return budgetSlow
	case whatIncomplete, whatEmpty, whatRedirects, whatCalls:
		return budgetResponses
	}
	return budgetStatus
}

// admit returns the endpoints to compare. It appends those that now have enough
// requests, changed ones first and then the busiest, and never removes one.
func (g *State) admit(l Look) []string {
	all := l.Endpoints
	var fresh []string
	for name, s := range all {
		if s.Canary.Requests >= minRequests && g.control(s).Requests >= minRequests && !slices.Contains(g.Endpoints, name) {
			fresh = append(fresh, name)
		}
	}
	rank := func(name string) int {
		if l.Changes.names(name) {
			return 0
		}
		return 1
	}
	slices.SortFunc(fresh, func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(all[b].Canary.Requests, all[a].Canary.Requests), strings.Compare(a, b))
	})
	fresh = fresh[:min(len(fresh), maxGateEndpoints-len(g.Endpoints))]
	g.Endpoints = append(g.Endpoints, fresh...)
	return g.Endpoints
}
