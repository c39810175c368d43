//go:build slow && !race

package truth

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// TestNeighborsHideNothing plays a scene to production, alone and beside staging. Each harm that is told alone must
// be told beside staging too, as severely and at most one export later.
func TestNeighborsHideNothing(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+slowSeedCount(); seed++ {
		setup, s, n := drawNeighbors(seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { playNeighbors(t, seed, setup, s, n) })
	}
}

// TestNeighborRegressions plays scenes in which staging once hid something.
func TestNeighborRegressions(t *testing.T) {
	busy := teamSetup{replicas: 1, period: 10 * sec, rate: 3, warmUp: 6 * minute}
	thin := teamSetup{replicas: 1, period: 10 * sec, rate: 0.7}
	down := outage{"cart", 3 * minute, 1, []response{refused}}
	longDown := outage{"cart", 8 * minute, 1, []response{refused}}
	steady := steadyFault{0.16, unavailable}
	gone := replicasLeave{minute, 4 * minute}
	for name, c := range map[string]struct {
		scene scene
		neighborhood
	}{
		"the same backend fails in staging first": {
			down, neighborhood{setup: thin, scene: longDown, offset: -4 * minute},
		},
		"it fails in both at once, and staging is silenced": {
			down, neighborhood{setup: busy, scene: down, isFirst: true, reaction: silencesGroup},
		},
		"it has failed in staging, and somebody has acknowledged that": {
			down, neighborhood{setup: busy, scene: down, offset: -5 * minute, reaction: acknowledges},
		},
		"its label was silenced for an earlier incident of staging": {
			outage{"cart", 3 * minute, 1, []response{refused}},
			neighborhood{setup: busy, scene: outage{"cart", minute, 1, []response{refused}}, offset: -25 * minute, reaction: silencesLabel},
		},
		"a fixed rule yields to the incident of staging": {
			steady, neighborhood{setup: busy, scene: outage{"catalog", 12 * minute, 1, []response{refused}}, offset: -8 * minute, isFirst: true},
		},
		"a healthy staging dilutes the failures of a backend": {
			steady, neighborhood{setup: teamSetup{replicas: 1, period: 10 * sec, rate: 15}, scene: calm{}, isFirst: true},
		},
		"production falls silent after staging, whose incident is silenced": {
			gone, neighborhood{setup: busy, scene: replicasLeave{minute, 7 * minute}, offset: -70 * sec, isFirst: true, reaction: silencesID},
		},
	} {
		setup := busy
		setup.warmUp = max(setup.warmUp, -c.offset)
		t.Run(name, func(t *testing.T) { playNeighbors(t, 1, setup, c.scene, c.neighborhood) })
	}
}

func playNeighbors(t *testing.T, seed uint64, setup teamSetup, s scene, n neighborhood) {
	t.Parallel()
	play := func(isAlone bool) (w *team) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(10 * time.Hour)
			w = &team{teamSetup: setup, t: t, rng: rand.New(rand.NewPCG(seed, 2)), manager: newManager(t, false)}
			s.addTo(w)
			w.runBeside(n, seed, isAlone)
		})
		w.t = t
		return w
	}
	alone, beside := play(true), play(false)
	if len(alone.visits) != len(beside.visits) {
		t.Fatalf("got %d requests alone, and %d beside staging; want the same log", len(alone.visits), len(beside.visits))
	}

	want := alone.readingAt(chatHost, "")
	chat := beside.readingAt(chatHost, production)
	readings := map[string]*reading{"the chat": chat}
	chat.checkHears(want)
	group := n.groupOf(production)
	if group != "" {
		limited := beside.readingAt(limitedHost, "")
		limited.checkHears(want)
		limited.checkIsOnlyOfProduction()
		readings["the limited receiver"] = limited
	}
	webhook := beside.alertsOf(group)
	webhook.checkHears(alone.alertsOf(""))
	readings["the JSON webhook"] = webhook

	// The sentences must be true too. Those of steady faults have no start that a log could confirm.
	_, isSteady := s.(steadyFault)
	want.checkAll()
	if len(want.faults) == 0 && !isSteady {
		chat.checkOwnLines()
		if limited := readings["the limited receiver"]; limited != nil {
			limited.checkAll()
		}
	}
	for name, r := range readings {
		for _, fault := range r.faults {
			t.Errorf("at %s: %s", name, fault)
		}
	}
	if t.Failed() || testing.Verbose() {
		want.print()
		beside.readingAt(chatHost, "").print()
		t.Logf("to keep this scene, give it a name among the regressions: %d, %s, %s, %s", seed, literalOf(setup), literalOf(s), literalOf(n))
	}
}

// readingAt returns a reading of the lines at a receiver that have a name.
func (w *team) readingAt(host, name string) *reading {
	lines := slices.DeleteFunc(w.manager.inboxes.read(host), func(l line) bool {
		return !l.has(name) && w.hasNeighborAt(l.at)
	})
	return &reading{team: w, harms: w.harms(), lines: lines}
}

// hasNeighborAt reports whether staging has served a request by some time. Until then, production needs no name.
func (w *team) hasNeighborAt(t time.Time) bool {
	return w.neighbor != nil && slices.ContainsFunc(w.neighbor.visits, func(v visit) bool { return v.at.Before(t) })
}

// alertsOf returns a reading of the alerts that a route for a group gets from the JSON webhook.
func (w *team) alertsOf(group binnacle.Group) *reading {
	r := w.readingAt(jsonHost, "")
	r.lines = slices.DeleteFunc(r.lines, func(l line) bool {
		if l.rule == alerting.BackendErrorsRule { // It has no group, so it counts only if nothing else fails.
			return w.neighbor != nil && w.neighbor.hasFailedBefore(l.at)
		}
		return l.group != string(group)
	})
	return r
}

func (w *team) hasFailedBefore(t time.Time) bool {
	return slices.ContainsFunc(w.visits, func(v visit) bool {
		return v.fault != nil && v.at.Before(t) && t.Sub(v.at) < 5*minute
	})
}

// firstTold returns the first line about a harm that has one of some states, or nil.
func (r *reading) firstTold(h harm, states []string) *line {
	for i, l := range r.lines {
		isOfHarm := l.topic() == h.topic && l.at.After(h.since) && l.at.Before(h.until.Add(2*r.reportingDelay()))
		if isOfHarm && slices.Contains(states, l.state) {
			return &r.lines[i]
		}
	}
	return nil
}

// checkHears wants each harm to be told as it is in another reading.
func (r *reading) checkHears(alone *reading) {
	// A line can also wait this long for the next evaluation of the incidents.
	const tick = 2 * sec

	for _, h := range r.harms {
		for _, states := range [][]string{{"WARNING", "CRITICAL", "RETURNED"}, {"CRITICAL"}} {
			want := alone.firstTold(h, states)
			if want == nil {
				continue
			}
			got := r.firstTold(h, states)
			if got == nil || got.at.Sub(want.at) > r.period+tick {
				r.fail("got %v about %s in %v; want it as alone: %v", got, h.topic, h.period, want)
			}
		}
	}
}

func (r *reading) checkIsOnlyOfProduction() {
	for _, l := range r.lines {
		if !l.has(production) || l.has(staging) {
			r.untrue(l, "is not about production alone")
		}
	}
}

// checkOwnLines is checkAll without silent gateways, whose incident the environments can share.
func (r *reading) checkOwnLines() {
	r.harms = slices.DeleteFunc(slices.Clone(r.harms), func(h harm) bool { return h.topic == ofSilence && !r.isAloneIn(h) })
	isChecked := slices.ContainsFunc(r.harms, func(h harm) bool { return h.topic == ofSilence })
	r.lines = slices.DeleteFunc(r.lines, func(l line) bool {
		return !isChecked && (l.topic() == ofSilence || l.topic() == ofAbsence)
	})
	r.checkAll()
}

// isAloneIn reports whether staging has run all the time around a silence.
func (r *reading) isAloneIn(h harm) bool {
	return !slices.ContainsFunc(r.neighbor.silences(), func(other harm) bool {
		return other.since.Sub(h.since).Abs() < 15*minute
	})
}
