package truth

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file draws faults that are one although they look like several, or several although they look like one.

// relatedFaults happen to a wide team.
type relatedFaults struct {
	severalFaults
	// deploys has the times at which the versions from 2 on replace all replicas.
	deploys []time.Duration
}

// relatedKinds has a row for each kind, which draws its faults. It may change the team.
var relatedKinds = []func(dice, *teamSetup) relatedFaults{
	dice.sharedDependency, dice.faultOfOneGateway, dice.faultAfterAllClear, dice.badDeploys,
}

func drawRelated(seed uint64) (teamSetup, relatedFaults) {
	d := dice{rand.New(rand.NewPCG(seed, 11))}
	setup := teamSetup{
		replicas:     pick(d.Rand, 1, 2),
		period:       pick(d.Rand, 10*sec, 10*sec, 30*sec),
		rate:         pick(d.Rand, 3., 5, 10),
		warmUp:       d.between(8*minute, 12*minute),
		isWide:       true,
		acknowledges: d.IntN(2) == 0,
	}
	s := relatedKinds[seed%uint64(len(relatedKinds))](d, &setup)
	return setup, s
}

// backends returns some different ones of a wide team.
func (d dice) backends(n int) (all []binnacle.BackendID) {
	endpoints := []*endpoint{products, getCart, getSearch, getOrders, getWallet}
	for _, i := range d.Perm(len(endpoints))[:n] {
		all = append(all, endpoints[i].backend)
	}
	return all
}

// sharedDependency fails some backends in the same second. One may recover later, or be under announced work.
func (d dice) sharedDependency(setup *teamSetup) (s relatedFaults) {
	setup.rate = pick(d.Rand, 0.7, setup.rate, setup.rate)
	lasting := d.between(3*minute, 6*minute)
	got := pick(d.Rand, unavailable, refused)
	for _, b := range d.backends(pick(d.Rand, 2, 2, 3)) {
		f := newFault(0, lasting, b, 1, []response{pick(d.Rand, got, got, unavailable)})
		f.until += pick(d.Rand, 0, 0, 4*minute)
		s.faults = append(s.faults, *f)
	}
	for _, e := range []*endpoint{products, getSearch, getOrders, getWallet} {
		if e.backend == s.faults[0].backend && d.IntN(3) == 0 {
			s.silenced = e
		}
	}
	return s
}

// faultOfOneGateway fails all calls of one replica. After its all-clear that returns, or the other replica or a backend fails.
func (d dice) faultOfOneGateway(setup *teamSetup) (s relatedFaults) {
	setup.replicas = 2
	first := newFault(0, d.between(2*minute, 4*minute), "", 1, []response{refused})
	first.replica = 1 + d.IntN(setup.replicas)
	second := *first
	second.from = first.until + d.between(3*minute, 7*minute)
	second.until = second.from + d.between(2*minute, 4*minute)
	switch d.IntN(4) {
	case 0: // It returns.
	case 1:
		second.replica = 3 - first.replica
	default:
		second.replica, second.backend = 0, d.backends(1)[0]
	}
	s.faults = []fault{*first, second}
	return s
}

// faultAfterAllClear fails a backend, and soon after its all-clear that one or another.
func (d dice) faultAfterAllClear(*teamSetup) (s relatedFaults) {
	backends := d.backends(2)
	first := newFault(0, d.between(2*minute, 4*minute), backends[0], 1, []response{refused})
	from := first.until + d.between(3*minute, 7*minute)
	second := newFault(from, from+d.between(2*minute, 4*minute), pick(d.Rand, backends...), 1, []response{pick(d.Rand, refused, refused, unavailable)})
	s.faults = []fault{*first, *second}
	return s
}

// badDeploys breaks a backend's endpoints in one way, then in another, and then mends them.
func (d dice) badDeploys(*teamSetup) (s relatedFaults) {
	b := pick(d.Rand, products, getSearch, getOrders).backend
	mistakes := pick(d.Rand,
		[]response{noRoute, wrongPath}, []response{noRoute, refused}, []response{notFound, wrongPath}, []response{lockedOut, wrongPath})
	var at time.Duration
	for i, got := range mistakes {
		s.deploys = append(s.deploys, at)
		f := newFault(at, at+d.between(3*minute, 5*minute), b, 1, []response{got})
		f.version, at = strconv.Itoa(i+2), f.until
		f.until += minute // The replicas are replaced in turn.
		s.faults = append(s.faults, *f)
	}
	s.deploys = append(s.deploys, at)
	return s
}

func (s relatedFaults) addTo(w *team) {
	s.severalFaults.addTo(w)
	for n, at := range s.deploys {
		for i := range w.replicas {
			w.at(at+time.Duration(i)*5*sec, func() {
				w.forgetUnexported(i)
				w.replace(i, strconv.Itoa(n+2))
			})
		}
	}
}

// forgetUnexported takes from the log what a replica is about to lose, because no manager could count that.
func (w *team) forgetUnexported(replica int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.gateways[replica]
	exported := g.started.Add(time.Since(g.started).Truncate(g.interval))
	w.visits = slices.DeleteFunc(w.visits, func(v visit) bool { return v.replica == replica+1 && v.at.After(exported) })
}

func playRelated(t *testing.T, seed uint64, setup teamSetup, s relatedFaults) {
	readChat(t, seed, setup, s, func(r *reading) {
		a := r.accountOf(s.severalFaults, "")
		a.checkAll()
		a.checkRelations()
	})
}

func (a *account) hasLostRoute() bool {
	return slices.ContainsFunc(a.harms, func(h harm) bool { return h.visits[0].response == noRoute })
}

func (a *account) isOnFaultyReplica(v visit) bool {
	return slices.ContainsFunc(a.harms, func(h harm) bool {
		return h.fault().replica == v.replica && v.at.After(h.since.Add(-a.blur())) && v.at.Before(h.until.Add(a.blur()))
	})
}

func (h harm) fault() *fault { return h.visits[0].fault }

// repeats reports whether a harm has the cause of an earlier one, in the same place.
func (h harm) repeats(earlier harm) bool {
	f, g := h.fault(), earlier.fault()
	return f != g && f.backend == g.backend && f.replica == g.replica && f.responses[0] == g.responses[0]
}

// episodeOf returns the one that has the middle of a harm, or nil.
func (a *account) episodeOf(h harm) *api.IncidentEpisode {
	v := h.visits[len(h.visits)/2]
	for _, in := range a.incidents {
		for _, e := range in.Episodes {
			if covers(&api.Incident{Endpoints: e.Endpoints, Episodes: []api.IncidentEpisode{e}}, v, 0) {
				return &e
			}
		}
	}
	return nil
}

func (a *account) checkRelations() {
	var hasReturn bool
	for i, h := range a.harms {
		a.checkOwnEpisode(h)
		for _, later := range a.harms[i+1:] {
			a.checkRelation(h, later)
			hasReturn = hasReturn || later.repeats(h)
		}
	}
	for _, l := range a.lines {
		if l.state == "RETURNED" && !hasReturn {
			a.untrue(l, "calls another fault a return")
		}
		if l.has("status 500; the gateway does not report the reason") {
			a.untrue(l, "lacks the reason that all failed calls have")
		}
	}
	a.checkPagesOnce()
}

// checkOwnEpisode wants the end and the deploy of a harm, whatever has happened beside it.
func (a *account) checkOwnEpisode(h harm) {
	e := a.episodeOf(h)
	if e == nil || !a.isDue(h) {
		return
	}
	isRepeated := slices.ContainsFunc(a.harms, func(later harm) bool { return later.since.After(h.until) && later.repeats(h) })
	if e.Until.Sub(h.until).Abs() > a.slackOf(h)+a.period && !isRepeated {
		a.fail("the harm in %v is told to end at %s", h.period, e.Until.Format(time.TimeOnly))
	}
	if version := h.fault().version; version != "" && !strings.Contains(e.Sentence(time.Time.String), "Version "+version+" of") {
		a.fail("the harm in %v is not told with version %s", h.period, version)
	}
}

// checkRelation wants one incident for what begins together or returns, and two for what follows an all-clear.
func (a *account) checkRelation(first, second harm) {
	const together, longestGap = 15 * sec, 20 * sec

	one, other := a.incidentOf(first), a.incidentOf(second)
	if one == nil || other == nil {
		return
	}
	isDated := func(h harm) bool { return h.until.Sub(h.since)/time.Duration(len(h.visits)) <= longestGap }
	pause := second.since.Sub(first.until)
	switch {
	case second.since.Sub(first.since).Abs() <= together && isDated(first) && isDated(second):
		if one.ID != other.ID {
			a.fail("the harm in %v has begun with that in %v, but has another incident", second.period, first.period)
		}
	case pause < alerting.AllClearAfter(0):
	case second.repeats(first) != (one.ID == other.ID):
		a.fail("the harm in %v repeats that in %v: %t; their incidents are %s and %s", second.period, first.period, second.repeats(first), one.ID, other.ID)
	}
}

// checkPagesOnce allows a further page only two minutes after the last, and wants one after an all-clear.
func (a *account) checkPagesOnce() {
	for i := 1; i < len(a.pages); i++ {
		if a.pages[i].at.Sub(a.pages[i-1].at) < 2*minute {
			a.fail("the page of %s follows another within two minutes", a.pages[i].at.UTC().Format(time.TimeOnly))
		}
	}
	for _, h := range a.harms {
		followsAllClear := slices.ContainsFunc(a.lines, func(l line) bool { return l.isEnd() && l.at.Before(h.since) })
		hasPaged := slices.ContainsFunc(a.pages, func(page line) bool { return page.at.After(h.since) })
		if followsAllClear && a.isDue(h) && !hasPaged {
			a.fail("the harm in %v follows an all-clear, and pages nobody", h.period)
		}
	}
}
