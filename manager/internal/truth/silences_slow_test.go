//go:build slow && !race

package truth

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file plays faults to production and staging under drawn silences. The world's log alone says which harm
// lies within a silence.

// productionHost is that of a receiver which is limited to that environment by its name.
const productionHost = "production.test"

// A place is one harmed request, or a gateway's absence if to is nil.
type place struct {
	environment string
	to          *endpoint
}

// A term is a matcher as a person types it, with what that person means.
type term struct {
	text  string
	means func(place) bool
}

var (
	environmentTerms = []term{
		{"service=" + stockService, func(place) bool { return true }},
		{"environment=production", func(p place) bool { return p.environment == production }},
		{"env=staging", func(p place) bool { return p.environment == staging }},
		{"environment!=production", func(p place) bool { return p.environment != production }},
	}
	harmTerms = []term{
		{"service=~.+", func(place) bool { return true }},
		{"endpoint=/cart*", func(p place) bool { return p.to == getCart || p.to == postCart }},
		{"endpoint=GET /cart", func(p place) bool { return p.to == getCart }},
		{"endpoint=/products/:id", func(p place) bool { return p.to == products }},
		{"endpoint!=/products/{id}", func(p place) bool { return p.to != nil && p.to != products }},
		{"backend=cart", func(p place) bool { return p.to != nil && p.to.backend == "cart" }},
		{"kind=errors", func(p place) bool { return p.to != nil }},
		{"kind=no_traffic", func(p place) bool { return p.to == nil }},
		{"kind=slow", func(place) bool { return false }},
	}
)

// A maintenance is a silence that begins before the scene.
type maintenance struct {
	terms []term
	// window is how long after the scene's start each of its daily windows ends. It is 0 for a continuous silence.
	window time.Duration
}

func (m maintenance) fits(places []place) bool {
	return !slices.ContainsFunc(places, func(p place) bool {
		return slices.ContainsFunc(m.terms, func(t term) bool { return !t.means(p) })
	})
}

// windowEnd returns the end of its window, which is a whole minute.
func (m maintenance) windowEnd(begin time.Time) time.Time {
	if m.window == 0 {
		return begin.Add(24 * time.Hour)
	}
	return begin.Add(m.window).Truncate(minute)
}

func (m maintenance) request(t *testing.T, begin time.Time) api.SilenceRequest {
	r := api.SilenceRequest{Duration: "2d", Reason: "maintenance"}
	for _, term := range m.terms {
		matcher, err := api.ParseMatcher(term.text)
		check(t, err)
		r.Matchers = append(r.Matchers, matcher)
	}
	if m.window != 0 {
		zone, err := time.LoadLocation("Asia/Kathmandu")
		check(t, err)
		clock := func(t time.Time) string { return t.In(zone).Format("15:04") }
		r.Repeat = &api.SilenceRepeat{Weekdays: []string{"day"}, From: clock(begin.Add(-minute)), Until: clock(m.windowEnd(begin)), TimeZone: zone.String()}
	}
	return r
}

// spreadingOutage breaks one backend, and then another.
type spreadingOutage struct{ first, second binnacle.BackendID }

func (s spreadingOutage) addTo(w *team) {
	w.lasting = 5 * minute
	w.faults = append(w.faults, newFault(0, w.lasting, s.first, 1, []response{refused}), newFault(2*minute, w.lasting, s.second, 1, []response{refused}))
}

// restart stops all gateways for some time.
type restart struct{ down time.Duration }

func (s restart) addTo(w *team) {
	for i := range w.replicas {
		w.at(0, func() { w.killReplica(i) })
		w.at(s.down, func() { w.startReplica(i) })
	}
	w.lasting = s.down
}

func drawMaintenance(seed uint64) (teamSetup, scene, neighborhood, []maintenance) {
	d := dice{rand.New(rand.NewPCG(seed, 5))}
	drawScene := func() scene {
		return pick[scene](d.Rand,
			outage{d.backend(), d.between(2*minute, 7*minute), 1, []response{pick(d.Rand, refused, unavailable)}},
			outage{d.backend(), d.between(2*minute, 7*minute), 1, []response{refused}},
			pick(d.Rand, spreadingOutage{"cart", "catalog"}, spreadingOutage{"catalog", "cart"}),
			restart{d.between(3*minute, 6*minute)})
	}
	setup := teamSetup{replicas: pick(d.Rand, 1, 2), period: 10 * sec, rate: pick(d.Rand, 1.5, 3), warmUp: 3 * minute}
	n := neighborhood{setup: setup, scene: drawScene(), offset: d.between(0, 2*minute), isFirst: d.IntN(2) == 0}
	var silences []maintenance
	for range pick(d.Rand, 1, 2) {
		m := maintenance{terms: []term{pick(d.Rand, environmentTerms...), pick(d.Rand, harmTerms[0], pick(d.Rand, harmTerms...), pick(d.Rand, harmTerms...))}}
		m.window = pick(d.Rand, 0, d.between(3*minute, 12*minute))
		silences = append(silences, m)
	}
	return setup, drawScene(), n, silences
}

// TestSilencesHoldBackOnlyWhatTheyName wants harm outside all silences told in the manual's time, and harm that lies
// wholly within one told to nobody.
func TestSilencesHoldBackOnlyWhatTheyName(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+slowSeedCount(); seed++ {
		setup, s, n, silences := drawMaintenance(seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { playMaintenance(t, seed, setup, s, n, silences) })
	}
}

// TestSilenceRegressions plays scenes in which a silence once failed.
func TestSilenceRegressions(t *testing.T) {
	setup := teamSetup{replicas: 1, period: 10 * sec, rate: 1.5, warmUp: 3 * minute}
	ofCart := maintenance{terms: []term{environmentTerms[0], harmTerms[1]}, window: 5 * minute}
	t.Run("an alert outlasts its incident, whose endpoints were silenced", func(t *testing.T) {
		down := outage{"cart", 150 * sec, 1, []response{refused}}
		playMaintenance(t, 1, setup, down, neighborhood{setup: setup, scene: down, offset: 7 * sec}, []maintenance{ofCart})
	})
	t.Run("an outage spreads from a silenced endpoint to another", func(t *testing.T) {
		ofProducts := maintenance{terms: []term{environmentTerms[0], harmTerms[3]}}
		spreads := spreadingOutage{"catalog", "cart"}
		playMaintenance(t, 1, setup, spreads, neighborhood{setup: setup, scene: spreads, offset: 33 * sec}, []maintenance{ofProducts})
	})
}

func playMaintenance(t *testing.T, seed uint64, setup teamSetup, s scene, n neighborhood, silences []maintenance) {
	t.Parallel()
	var w *team
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(10 * time.Hour)
		w = &team{teamSetup: setup, t: t, rng: rand.New(rand.NewPCG(seed, 2)), manager: newManager(t, false)}
		s.addTo(w)
		r := &w.manager.receivers
		r.Webhooks = append(r.Webhooks, "slack=http://"+productionHost)
		r.Environments = []string{"slack-2=" + production}
		w.at(-2*minute, func() {
			for _, m := range silences {
				_, err := w.manager.silences.Create(t.Context(), m.request(t, w.begin), "test")
				check(t, err)
			}
		})
		w.runBeside(n, seed, false)
	})

	inboxes := &w.manager.inboxes
	both := slices.Concat(w.harms(), w.neighbor.harms())
	for _, of := range []*team{w, w.neighbor} {
		chat := slices.DeleteFunc(inboxes.read(chatHost), func(l line) bool { return !l.has(of.environment) })
		alerts := slices.DeleteFunc(inboxes.read(jsonHost), func(l line) bool {
			return l.rule == alerting.BackendErrorsRule || l.group != string(n.groupOf(of.environment))
		})
		receivers := map[string][]line{"the chat": chat, "the JSON webhook": alerts}
		if of == w {
			receivers["the receiver of production"] = inboxes.read(productionHost)
		}
		for name, lines := range receivers {
			for _, fault := range of.judgeUnder(silences, w.begin, both, lines) {
				t.Errorf("%s, at %s: %s", of.environment, name, fault)
			}
		}
	}
	for _, l := range inboxes.read(productionHost) {
		if l.has(staging) {
			t.Errorf("the receiver of production got %v", l)
		}
	}
	if t.Failed() || testing.Verbose() {
		for _, m := range silences {
			t.Logf("the silence %s, %s holds until %v", m.terms[0].text, m.terms[1].text, m.windowEnd(w.begin))
		}
		t.Logf("production has %s from %v, and its neighbor %s", literalOf(s), w.begin, literalOf(n))
		(&reading{team: &team{t: t, manager: w.manager}, harms: both, lines: inboxes.read(chatHost)}).print()
	}
}

func (w *team) placesOf(h harm) []place {
	if h.topic == ofSilence {
		return []place{{w.environment, nil}}
	}
	var places []place
	for _, v := range h.visits {
		places = append(places, place{w.environment, v.to})
	}
	return places
}

// judgeUnder compares the lines about one environment with its harms and the silences. both has the harms of
// both environments.
func (w *team) judgeUnder(silences []maintenance, begin time.Time, both []harm, lines []line) (faults []string) {
	// A receiver looks at a silence this often, and the manager learns this late that harm has ended.
	const noticedWithin = 6 * sec
	endKnownWithin := w.reportingDelay()

	harms := w.harms()
	// heldUntil returns until when some places all lie within one silence, or zero.
	heldUntil := func(places []place) (until time.Time) {
		for _, m := range silences {
			if end := m.windowEnd(begin); m.fits(places) && end.After(until) {
				until = end
			}
		}
		return until
	}

	// Harms that overlap can be one incident, which a silence must fit as a whole.
	for _, l := range lines {
		begun := slices.DeleteFunc(slices.Clone(harms), func(h harm) bool { return h.since.After(l.at) })
		var places []place
		for _, h := range begun {
			places = append(places, w.placesOf(h)...)
		}
		if l.topic() == ofSilence && l.has(production) && l.has(staging) { // They have fallen silent together.
			places = []place{{production, nil}, {staging, nil}}
			begun = both
		}
		until := heldUntil(places)
		outlasts := slices.ContainsFunc(begun, func(h harm) bool { return h.until.Add(endKnownWithin).After(until) })
		if len(begun) == 0 || l.at.Before(until) || !outlasts {
			faults = append(faults, fmt.Sprintf("got %v; want nothing, because all harm lies within a silence", l))
		}
	}
	for _, h := range harms {
		until := heldUntil(w.placesOf(h))
		if h.critical.IsZero() || h.until.Before(until.Add(noticedWithin)) {
			continue
		}
		due := h.critical.Add(h.within)
		if until.After(due) {
			due = until
		}
		isTold := slices.ContainsFunc(lines, func(l line) bool {
			// An incident that is told already needs no second message within seconds, but one that was held back does.
			isHeldAlone := slices.ContainsFunc(harms, func(other harm) bool { return heldUntil(w.placesOf(other)).After(due) })
			isNews := l.at.After(h.since) && (h.topic == ofSilence || namesEndpointOf(l, h))
			return l.state == "CRITICAL" && l.at.Before(due.Add(noticedWithin)) && (isNews || !isHeldAlone)
		})
		if !isTold {
			faults = append(faults, fmt.Sprintf("got no critical line about %s in %v; want one by %v", h.topic, h.period, due))
		}
	}
	return faults
}

// namesEndpointOf reports whether a line names a harmed endpoint.
func namesEndpointOf(l line, h harm) bool {
	return slices.ContainsFunc(h.visits, func(v visit) bool { return l.has(v.to.String()) })
}
