package detector

import (
	"cmp"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func (c *cause) finding(g *group) harm.Finding {
	f := harm.Finding{
		Cause: c.Cause, ID: c.id, Beginning: c.beginning, Until: cmp.Or(c.last, c.until),
		Harmed: c.harmed, Over: c.over, Accepted: c.accepted, Ending: c.ending,
		EndpointShare: min(1, c.Share*c.concentration()), Consumers: map[string]float64{}, Status: c.status, Harmless: c.isHarmless(),
	}
	if c.Rate > 0 {
		f.Reach = min(1, c.Rate*c.Share/max(g.Volume.Level.perSecond(), c.Rate))
		c.describeSilence(&f)
		return f
	}
	f.Reach = harm.Ratio{Requests: c.around, Harmed: c.recent.Harmed}.Share()
	f.Harmed += (c.unseen-c.madeUp)*c.all.Excess(c.Usual)/max(c.seconds, 1) - min(c.harmed, c.all.Harmed-c.all.Excess(c.Usual))
	f.MayBeCritical = !c.mayBeClump && c.injury(g) != nuisance
	f.IsOnTop = c.Symptom.IsEarned() && c.lostOf(g, extent{share: c.Share, requests: c.harmed}) == 0
	c.isReported = true
	f.IsImminent = c.isImminent && !c.Critical
	if c.isServedAgain() {
		f.CalmSince = timerange.Later(c.last, c.relapse)
	}
	f.IsLate = c.late > harm.Majority*c.harmed
	f.IsRestored = c.unseen > 0 && c.harmed == c.late
	if times := c.onSomeNodes(); times > 0 {
		f.Confined = !f.IsLate // Otherwise the requests of the others are of another time; see sparedOtherNodes.
		f.EndpointShare = max(f.EndpointShare, min(1, c.Share*times))
	}
	for p, r := range c.subjects {
		if !c.hits(r) || c.isUsualAt(p, r) {
			continue
		}
		h := harm.Hit{Subject: p.Subject, Ratio: r.Times(1 / max(c.seconds, 1))}
		switch {
		case h.IsEndpoint():
			f.Endpoints = append(f.Endpoints, h)
		case h.Backend != "":
			f.Backends = append(f.Backends, h)
		case h.Node != "":
			f.Nodes = append(f.Nodes, h)
		case h.Consumer != "":
			f.Consumers[h.Consumer] = max(c.consumers[p], r.Harmed)
		}
	}
	for _, list := range [][]harm.Hit{f.Endpoints, f.Backends, f.Nodes} {
		slices.SortFunc(list, func(a, b harm.Hit) int { return cmp.Or(cmp.Compare(b.Harmed, a.Harmed), a.Compare(b.Subject)) })
	}
	if c.Symptom.IsClientStatus() {
		f.Status = cmp.Or(c.statusAt(g, f.Endpoints), f.Status)
	}
	f.Callees = g.sharedCallees(f.Endpoints)
	f.Backends = c.blamed(f.Backends, f.Callees)
	f.Limits = c.limitsOf(g, f.Backends)
	if len(f.Nodes) >= g.serving() {
		f.Nodes, f.Confined = nil, false // none stands out
	}
	c.lockout.name(&f)
	if c.flooder != nil {
		f.Flood = c.flooder.Subject.Consumer
		f.Harmed = max(0, f.Harmed-c.consumers[c.flooder])
		delete(f.Consumers, f.Flood)
	}
	if len(f.Endpoints) > 0 && c.Symptom.Class == harm.Slow {
		if p := g.profiles[f.Endpoints[0].Subject]; p != nil && c.octaves[p].Requests > 0 {
			f.Took = math.Exp2(c.octaves[p].Harmed / c.octaves[p].Requests)
			f.Usually = p.Latency.Median
		}
	}
	return f
}

// limitsOf returns the endpoints of a cause's place, and those that call some backends. The rare ones have too few
// requests to show the harm here.
func (c *cause) limitsOf(g *group, backends []harm.Hit) map[harm.Subject]float64 {
	limits := map[harm.Subject]float64{}
	isBlamed := func(called callee) bool {
		return slices.ContainsFunc(backends, func(b harm.Hit) bool { return b.Backend == called.backend.Subject.Backend })
	}
	for _, r := range g.routes {
		callsBlamed := slices.ContainsFunc(r.callees, isBlamed)
		for _, p := range r.endpoints {
			own := c.subjects[p]
			switch {
			case own == nil && !callsBlamed:
			case c.Symptom.Class != harm.Slow:
				limits[p.Subject] = 0
			case own != nil && c.hits(own):
				limits[p.Subject] = p.Latency.Limit
			default:
				limits[p.Subject] = p.Latency.likelyLimit()
			}
		}
	}
	return limits
}

// statusAt returns the worst status that clients get for a backend's 4xx at the harmed endpoints, or 0. Other
// endpoints may treat their 4xx differently, and a cause can have owned those before it found its place.
func (c *cause) statusAt(g *group, endpoints []harm.Hit) (worst int) {
	if c.Place.IsGroup() { // Only the first is certainly no bystander.
		endpoints = endpoints[:min(len(endpoints), 1)]
	}
	for _, e := range endpoints {
		worst = max(worst, c.statuses[g.profiles[e.Subject]])
	}
	return worst
}

// blamed returns the harmed backends that are to blame. A cause at a node, a revision or a
// consumer shows at all their backends, and blames one only if it shows nowhere else. callees has those that all
// harmed endpoints call.
func (c *cause) blamed(backends []harm.Hit, callees []binnacle.BackendID) []harm.Hit {
	if c.Place.Backend != "" && !c.Symptom.OfCredentials() {
		return []harm.Hit{{Subject: harm.Subject{Group: c.Place.Group, Backend: c.Place.Backend}}}
	}
	all := c.all.Excess(c.Usual) / max(c.seconds, 1)
	blamed := 0.0
	for _, b := range backends {
		blamed += b.Harmed
	}
	areHostsOfOne := !slices.ContainsFunc(backends, func(b harm.Hit) bool { return !slices.Contains(callees, b.Backend) })
	isOfEverybody := c.Place.Node == "" && c.Place.Revision == 0 && c.Place.Consumer == ""
	switch {
	case blamed < all/2:
		return nil
	case isOfEverybody && (areHostsOfOne || !c.Symptom.Class.MayBeStrangers()), len(backends) == 1:
		return backends
	}
	return nil
}

// sharedCallees returns the backends that all of some endpoints call.
func (g *group) sharedCallees(endpoints []harm.Hit) (shared []binnacle.BackendID) {
	for i, e := range endpoints {
		r := cmp.Or(g.routes[e.Route], new(routeCalls))
		for j := 0; i == 0 && j < len(r.callees); j++ {
			shared = append(shared, r.callees[j].backend.Subject.Backend)
		}
		shared = slices.DeleteFunc(shared, func(id binnacle.BackendID) bool { return r.callee(id) == nil })
	}
	return shared
}
