//go:build slow && !race

package truth

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file plays a team's production beside its staging, which has the same names of backends and endpoints.

const (
	production, staging = "production", "staging"
	// The receiver at limitedHost gets only the alerts of production, if that has a group with a name.
	limitedHost, jsonHost = "limited.test", "json.test"
)

// A neighborhood says what staging runs, and what happens to it.
type neighborhood struct {
	setup teamSetup
	scene scene
	// offset is how long after the scene of production its own begins.
	offset time.Duration
	// isFirst says that it reports first, and so has the unnamed group.
	isFirst bool
	// reaction is what somebody does about its incidents, once they have lasted for reactsAfter.
	reaction    reaction
	reactsAfter time.Duration
}

type reaction int

const (
	ignores reaction = iota
	acknowledges
	silencesGroup
	silencesID
	silencesLabel
	declaresUsual
	numReactions
)

// drawNeighbors returns a scene for production, and a neighbor. Half of the neighbors have the same scene.
func drawNeighbors(seed uint64) (teamSetup, scene, neighborhood) {
	d := dice{rand.New(rand.NewPCG(seed, 3))}
	drawn := func(s scene) scene {
		// The disk is that of the manager. Only fixed rules find the faults that take its place.
		if _, isOfManager := s.(diskFills); isOfManager {
			return steadyFault{pick(d.Rand, 0.16, 0.4), unavailable}
		}
		return s
	}
	setup, s := drawTeam(seed)
	s = drawn(s)
	n := neighborhood{
		setup: teamSetup{
			replicas: pick(d.Rand, 1, 2),
			period:   pick(d.Rand, setup.period, setup.period, 10*sec, 30*sec),
			rate:     setup.rate * pick(d.Rand, 0.1, 0.3, 1, 3, 10),
			usual:    pick(d.Rand, no4xx, setup.usual),
		},
		scene:       pick(d.Rand, s, drawn(pick(d.Rand, scenes...)(d))),
		offset:      pick(d.Rand, 0, -d.between(sec, 90*sec), -d.between(minute, 9*minute), d.between(sec, 9*minute)),
		isFirst:     d.IntN(2) == 0,
		reaction:    reaction(d.IntN(int(numReactions))),
		reactsAfter: d.between(sec, minute),
	}
	return setup, s, n
}

// groupOf returns the group of an environment.
func (n neighborhood) groupOf(environment string) binnacle.Group {
	if n.isFirst == (environment == staging) {
		return ""
	}
	return binnacle.Group(stockService + "-" + environment)
}

// runBeside plays a team's scene, with its neighbor or alone. The team has the same log either way.
func (w *team) runBeside(n neighborhood, seed uint64, isAlone bool) {
	w.addReceivers(n, isAlone)
	w.manager.start()
	otherStartsAfter := headStart
	if n.isFirst {
		otherStartsAfter = -headStart
	}
	w.playBeside(n, seed, isAlone, otherStartsAfter)
	w.manager.stop()
}

// headStart is a time in which the first environment has exported a request.
const headStart = 3 * minute

// playBeside is runBeside for a manager that runs. The neighbor starts some time after the team.
func (w *team) playBeside(n neighborhood, seed uint64, isAlone bool, otherStartsAfter time.Duration) {
	other := &team{teamSetup: n.setup, t: w.t, rng: rand.New(rand.NewPCG(seed, 4)), manager: w.manager}
	other.environment = staging
	other.subnet = 1
	n.scene.addTo(other)
	w.environment = production
	w.lasting = max(w.lasting, n.offset+other.lasting)

	starts := time.Now().Add(headStart)
	otherStarts := starts.Add(otherStartsAfter)
	// Replicas start within an export each, so the scene has a fixed time.
	w.warmUp += 2 * headStart
	w.schedule()
	other.begin = w.begin.Add(n.offset)
	other.end = w.end

	var playing sync.WaitGroup
	if !isAlone {
		w.neighbor = other
		w.addReactions(n)
		playing.Go(func() { other.startAndPlay(otherStarts) })
	}
	w.startAndPlay(starts)
	playing.Wait()
}

func (w *team) startAndPlay(at time.Time) {
	time.Sleep(time.Until(at))
	w.startGateways()
	w.play()
}

func (w *team) addReceivers(n neighborhood, isAlone bool) {
	r := &w.manager.receivers
	r.Webhooks = append(r.Webhooks, "json=http://"+jsonHost)
	if group := n.groupOf(production); group != "" && !isAlone {
		r.Webhooks = append(r.Webhooks, "slack=http://"+limitedHost)
		r.Groups = []string{fmt.Sprintf("slack-%d=%s", len(r.Webhooks)-1, group)}
	}
}

// addReactions has somebody look at the incidents again and again, and react once to each that only staging has.
func (w *team) addReactions(n neighborhood) {
	const lookEvery = 5 * sec

	seen := map[string]time.Time{}
	done := map[string]bool{}
	look := func() {
		if !w.manager.running {
			return
		}
		for _, in := range w.manager.incidents.Current() {
			isOfStaging := slices.Equal(in.Groups, []binnacle.Group{n.groupOf(staging)})
			if !isOfStaging || in.ID == "" || !in.Until.IsZero() || done[in.ID] {
				continue
			}
			if seen[in.ID].IsZero() {
				seen[in.ID] = time.Now()
			}
			if time.Since(seen[in.ID]) >= n.reactsAfter {
				done[in.ID] = true
				w.react(n.reaction, in)
			}
		}
	}
	for after := n.offset; after < w.lasting+5*minute; after += lookEvery {
		w.at(after, look)
	}
}

func (w *team) react(how reaction, in api.Incident) {
	silence := func(matchers ...api.Matcher) {
		request := api.SilenceRequest{Matchers: matchers, Duration: "1d", Reason: "It is only staging."}
		_, err := w.manager.silences.Create(w.t.Context(), request, "test")
		check(w.t, err)
	}
	switch how {
	case acknowledges:
		_, err := w.manager.silences.Acknowledge(w.t.Context(), in, "test", "")
		check(w.t, err)
	case silencesGroup:
		anyAlert := api.Matcher{Name: "alertname", Op: "=~", Value: ".+"}
		silence(anyAlert, api.Matcher{Name: binnacle.LabelGroup, Value: string(in.Groups[0])})
	case silencesID:
		silence(api.Matcher{Name: "incident_id", Value: in.ID})
	case silencesLabel:
		silence(api.Matcher{Name: "incident", Value: in.Key[len("incident/"):]})
	case declaresUsual:
		w.declareUsual(in.ID)
	}
}

// declareUsual calls the route as an operator. It refuses some incidents, such as outages.
func (w *team) declareUsual(id string) {
	ctx := feature.WithCall(w.t.Context(), &feature.Call{Caller: access.Principal{Name: "test", Role: access.Operator}})
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
	req.SetPathValue("id", id)
	err := w.manager.incidents.Feature().Routes[0].Handler.Serve(httptest.NewRecorder(), req)
	if problem, ok := errors.AsType[*api.Problem](err); !ok || problem.Status != http.StatusConflict {
		check(w.t, err)
	}
}
