package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// counting returns a fail function for all requests, which counts them.
func counting(n *uint64, how failure) func(int) failure {
	return func(int) failure {
		*n++
		return how
	}
}

// only returns the one incident of the history.
func (f *fleet) only(episodes int) api.Incident {
	f.t.Helper()
	h := f.history()
	if len(h) != 1 || len(h[0].Episodes) != episodes {
		var got []string
		for _, in := range h {
			for _, e := range in.Episodes {
				got = append(got, in.ID+" "+e.Sentence(clock))
			}
		}
		f.t.Fatalf("got %q; want one incident with %d episodes", got, episodes)
	}
	return h[0]
}

// rollOut gives all nodes the next revision. They report before that.
func (f *fleet) rollOut() {
	for _, n := range f.nodes {
		f.export(n)
		n.pending, n.exported = nil, f.now
	}
	f.revision++
	f.rollouts = append(f.rollouts, api.Rollout{
		ID: fmt.Sprint("r", f.revision), Group: simGroup, From: f.revision - 1, To: f.revision, Started: f.now, Confirmed: []binnacle.NodeID{"gw-1"},
	})
}

func TestEpisodesTellTheStoryInOrder(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		routes := f.manyRoutes(4, 4)
		var failed [2]uint64
		f.hold(0, 63*time.Second)
		routes[0].fail = counting(&failed[0], status(500))
		f.run(time.Minute)
		routes[0].fail = nil
		failAll(routes, counting(&failed[1], noConnection))()
		f.run(time.Minute)
		first := f.only(2).Episodes[0]
		f.restart()
		f.run(time.Minute)
		failAll(routes, nil)()
		routes[1].latency = time.Second
		f.run(time.Minute)
		if f.only(3).Severity != api.Warning {
			f.t.Error("the slowness is critical")
		}
		routes[1].latency = routes[0].latency
		f.run(time.Minute)
		f.restart()
		in := f.only(3)
		e := in.Episodes
		f.want(in.Sentence(clock), `^All requests to 4 endpoints failed .*connection refused.* GET /e0 failed .* status 500 .* were slow`)
		if e[0].Failed != failed[0] || e[1].Failed != failed[1] || e[2].Slow < 180 || e[2].Failed > 0 || in.Requests != failed[0]+failed[1]+e[2].Slow {
			f.t.Errorf("got %d, %d and %d of %d; want %v and the slow ones", e[0].Failed, e[1].Failed, e[2].Slow, in.Requests, failed)
		}
		if e[0].Sentence(clock) != first.Sentence(clock) || !e[0].Announced.IsZero() || e[1].Announced.IsZero() || in.Severity != api.Critical {
			f.t.Errorf("got %+v; want the first episode as it was, and the second announced", e)
		}
	})
}

func TestAnotherCauseAfterTheEndIsAnotherIncident(t *testing.T) {
	scene(t, "before the all-clear", func(f *fleet) {
		routes := f.manyRoutes(4, 4)
		var failed [2]uint64
		f.hold(0, 63*time.Second)
		routes[0].fail = counting(&failed[0], status(500))
		f.run(time.Minute)
		routes[0].fail = nil
		f.run(time.Minute)
		failAll(routes, counting(&failed[1], noConnection))()
		f.run(3 * time.Minute)
		first := f.history()[1]
		if !f.watcher.state.Load().Incidents[0].IsHeld || !first.AllClear.IsZero() {
			f.t.Error("the first incident has its all-clear while its endpoint fails")
		}
		failAll(routes, nil)()
		f.run(3 * time.Minute)
		if h := f.history(); len(h) != 2 || h[1].Requests != failed[0] || h[0].Requests != failed[1] || h[1].AllClear.IsZero() {
			f.t.Errorf("got %d and %d requests, and the all-clear at %v; want %v", h[1].Requests, h[0].Requests, h[1].AllClear, failed)
		}
	})
}

func TestTheNextReasonBlamesNoRolloutThatIsCleared(t *testing.T) {
	for name, revision := range map[string]binnacle.Revision{"the backend has served since": 1, "nobody runs it": 2} {
		scene(t, name, func(f *fleet) {
			f.revision = 1
			r := f.route("/orders", 10)
			rollout := api.Rollout{ID: "r9", Group: simGroup, From: revision - 1, To: revision, Started: f.now}
			rollout.Confirmed = []binnacle.NodeID{"gw-1"}
			if revision == f.revision {
				rollout.Ended = f.now.Add(time.Second)
			}
			f.rollouts = append(f.rollouts, rollout)
			f.run(5 * time.Minute)
			r.fail = f.share(1, noConnection)
			f.run(90 * time.Second)
			r.fail = f.share(1, status(500))
			f.run(2 * time.Minute)
			for _, e := range f.only(2).Episodes {
				f.want(e.Sentence(clock), "No rollout of the last hour can be the cause|It did not begin with a rollout")
			}
		})
	}
}

func TestMuchWiderHarmIsAnEpisode(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Minute} {
		scene(t, pause.String(), func(f *fleet) {
			routes, failed := f.manyRoutes(5, 4), uint64(0)
			f.hold(0, 63*time.Second)
			routes[0].fail = counting(&failed, status(500))
			f.run(time.Minute)
			routes[0].fail = nil
			f.run(pause)
			failAll(routes, counting(&failed, status(500)))()
			f.run(time.Minute)
			failAll(routes, nil)()
			f.run(time.Minute)
			in := f.only(2)
			f.want(in.Episodes[0].Sentence(clock), "^All requests to GET /e0 failed")
			// Without a pause, the first endpoint keeps its own start.
			f.want(in.News().Sentence(clock), fmt.Sprintf("requests to %d endpoints failed", 4+pause/time.Minute))
			if in.Requests != failed {
				f.t.Errorf("got %d requests; want %d", in.Requests, failed)
			}
		})
	}
}

func TestLateReportsCorrectStartAndCount(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r, failed := f.route("/a", 5), uint64(0)
		f.hold(0, time.Minute)
		f.stop()
		f.run(23 * time.Second)
		began := f.now
		r.fail = counting(&failed, noConnection)
		f.run(5 * time.Minute)
		f.restart()
		f.run(time.Minute)
		r.fail = nil
		f.run(time.Minute)
		if in := f.only(1); in.Requests != failed || !in.Since.Equal(began.Truncate(tally.Step)) {
			f.t.Errorf("got %d requests since %v; want %d since %v", in.Requests, in.Since, failed, began)
		}
	})
}

func TestCutOffNodeIsFoundInAnyOrder(t *testing.T) {
	for _, moments := range [][]time.Duration{{10, 10, 10}, {3, 6, 9}, {9, 6, 3}, {5, 1, 10}} {
		f := newFleet(t, 1, 3)
		for i, n := range f.nodes {
			n.next = f.now.Add(moments[i] * time.Second)
		}
		f.route("/products", 54)
		cart := f.route("/cart", 6)
		cart.backend = "cart:80"
		f.hold(0, 40*time.Second)
		cart.fail = onFirstNode(f.share(1, noConnection))
		f.want(f.await(1, 35*time.Second)[0], "GET /cart .* only on gw-1")
	}
}

func TestEarlierHarmClearsAChangeOfThatHarmOnly(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 10)
		f.revision = 1
		f.hold(0, time.Minute)
		r.fail = f.share(1, status(500))
		f.run(3 * time.Second)
		f.rollOut()
		f.run(2 * time.Minute)
		f.rollOut()
		r.fail = f.share(1, failure{reason: reason.BackendTimeout, status: 500, backend: true})
		f.run(time.Minute)
		if in := f.only(2); in.Episodes[0].Rollout != "" || in.Episodes[1].Rollout != "r3" || !in.Since.Before(f.rollouts[0].Started) {
			f.t.Errorf("got %+v; want only the timeouts to name a rollout", in.Episodes)
		}
	})
}

func TestBadRolloutIsOneIncident(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		routes := f.manyRoutes(4, 5)
		f.revision = 1
		f.hold(0, 63*time.Second)
		f.rollOut()
		routes[0].fail, routes[1].fail, routes[2].fail = f.share(1, noConnection), f.share(1, scriptError), f.share(1, unknownKey)
		f.run(30 * time.Second)
		f.revision, f.rollouts[0].State, f.rollouts[0].Ended = 1, api.RolloutFailed, f.now
		failAll(routes, nil)()
		f.run(12 * time.Minute)
		if in := f.only(3); in.Rollout != "r2" || !in.News().Announced.IsZero() || !f.watcher.IsBlamed(&f.rollouts[0]) {
			f.t.Errorf("got %+v; want one message that names the rollout", in)
		}
	})
}

// A leader of an earlier version writes a record back without the fields that it does not know.
func TestRecordOfAnEarlierVersionIsOneEpisode(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 5)
	r.fail = f.share(1, noConnection)
	f.run(time.Minute)
	r.fail = f.share(1, status(503))
	f.run(failures.LastingChange + 2*harm.ExportInterval)
	key := fmt.Sprintf("incidents/records/%010s", f.only(2).ID)
	fields, _, err := state.GetJSON[map[string]any](t.Context(), f.store, key)
	for _, name := range []string{"parts", "scopes", "counted", "slow"} {
		delete(fields, name)
	}
	if _, putErr := state.PutJSON(t.Context(), f.store, key, fields); err != nil || putErr != nil {
		t.Fatal(err, putErr)
	}
	f.restart()
	before := f.only(1).Requests
	f.hold(1, 20*time.Second)
	r.fail = nil
	f.await(0, time.Minute)
	if in := f.only(1); in.Episodes[0].Failed <= before {
		t.Errorf("got %d requests; want more than the stored %d", in.Episodes[0].Failed, before)
	}
}

func TestLaterEpisodeThatBecomesCriticalIsNews(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 30)
	f.hold(0, 6*time.Minute)
	r.fail = f.share(1, noConnection)
	f.run(time.Minute)
	r.fail = f.share(0.07, status(503))
	f.run(3 * time.Minute)
	in, rose := f.only(2), f.now
	r.fail = f.share(0.14, status(503))
	f.run(time.Minute)
	if later := f.only(2); in.News().Severity != api.Warning || later.News().Severity != api.Critical || later.News().Announced.Before(rose) {
		t.Errorf("got %+v and then %+v; want a warning, and a page that is announced anew", in.News(), later.News())
	}
}

func TestHarmThatWidensDuringARestartIsNews(t *testing.T) {
	f := newFleet(t, 1, 1)
	routes := f.manyRoutes(5, 4)
	routes[0].fail = f.share(1, status(500))
	f.run(2 * time.Minute)
	f.restart()
	f.run(time.Minute)
	f.only(1)
	f.restart()
	failAll(routes, routes[0].fail)()
	f.run(time.Minute)
	f.only(2)
}

func TestZoneKeepsItsNodes(t *testing.T) {
	f := newFleet(t, 1, 4)
	r, some := f.route("/a", 40), f.share(0.3, status(503))
	f.hold(0, time.Minute)
	for _, failing := range []int{2, 1, 0} {
		r.fail = func(node int) failure {
			if node < failing {
				return some(node)
			}
			return failure{}
		}
		f.run(90 * time.Second)
	}
	if in := f.only(1); len(in.Nodes) != 2 || in.Severity != api.Critical {
		t.Errorf("got %s, %s; want a page for two nodes", in.Severity, in.Sentence(clock))
	}
}

func TestRotationAfterAFloodHarmsAll(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		c := f.customers(7, 1)
		f.hold(0, time.Minute)
		c[0].rate, c[0].fail = 20, f.share(0.75, failure{reason: reason.RateLimit, status: 429})
		f.hold(0, time.Minute)
		c[0].rate = 1
		failAll(c, f.share(1, unknownKey))()
		f.run(45 * time.Second)
		if f.only(1).ConsumerCount != 7 {
			f.t.Errorf("got %+v; want seven consumers", f.only(1))
		}
	})
}
