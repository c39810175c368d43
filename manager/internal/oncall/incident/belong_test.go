package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestTwoProgramsOnOneHostKeepTheirOwnEndpointsAndStarts(t *testing.T) {
	for later, incidents := range map[time.Duration]int{0: 1, 2 * time.Minute: 2} {
		scene(t, later.String(), func(f *fleet) {
			routes := f.manyRoutes(3, 5)
			routes[0].backend, routes[1].backend, routes[2].backend = "box:8081", "box:8082", "other:80"
			f.hold(0, 2*time.Minute)
			var failed [2]uint64
			var began [2]time.Time
			for i := range failed {
				began[i], routes[i].fail = f.now, counting(&failed[i], noConnection)
				f.run(later)
			}
			f.run(time.Minute)
			failAll(routes, nil)()
			f.run(2 * time.Minute)

			h := f.history()
			var counted uint64
			for _, in := range h {
				counted += in.Requests
				for _, e := range in.Episodes {
					i := map[string]int{"/e1": 1}[e.Endpoints[0].Route]
					if e.Since.Sub(began[i]).Abs() > harm.ExportInterval || (later > 0 && e.EndpointCount != 1) {
						f.t.Errorf("got %q; want one endpoint since %v", e.Sentence(clock), began[i])
					}
				}
			}
			if len(h) != incidents || counted != failed[0]+failed[1] {
				f.t.Errorf("got %d incidents with %d requests; want %d with %v", len(h), counted, incidents, failed)
			}
		})
	}
}

func TestOnlyTheHarmOfARevisionIsBookedUnderIt(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		f.revision = 1
		routes := f.manyRoutes(3, 5)
		routes[1].backend = "stock:80"
		f.hold(0, 3*time.Minute)
		var failed, rejected, later uint64
		f.rollOut()
		routes[0].fail, routes[1].fail = counting(&failed, scriptError), counting(&rejected, failure{reason: reason.TokenExpired, status: 401})
		f.run(time.Minute)
		f.rollOut()
		f.rollouts[1].Ended = f.now.Add(time.Second)
		failAll(routes, nil)()
		f.run(3 * time.Minute)
		routes[0].fail = counting(&later, status(503))
		f.run(time.Minute)
		routes[0].fail = nil
		f.run(2 * time.Minute)

		h := f.history()
		if len(h) != 2 {
			f.t.Fatalf("got %d incidents; want that of the revision, and the outage", len(h))
		}
		want := fmt.Sprint("r2 ", api.HarmCounts{api.HarmFailed: failed, api.HarmRejected: rejected}, ", then ", later)
		if got := fmt.Sprint(h[1].Rollout, " ", h[1].Counts, ", then ", h[0].Rollout, h[0].Requests); got != want {
			f.t.Errorf("got %s; want %s", got, want)
		}
	})
}

func TestACountHasTheRareEndpointsOfItsBackend(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		routes := f.manyRoutes(15, 0.05)
		routes[0].rate = 2
		f.hold(0, 10*time.Minute)
		var slow uint64
		for _, r := range routes {
			r.latency, r.fail = 2*time.Second, counting(&slow, failure{})
		}
		f.run(3 * time.Minute)
		for _, r := range routes {
			r.latency, r.fail = 20*time.Millisecond, nil
		}
		f.run(2 * time.Minute)
		if got := f.only(1).Counts; len(got) != 1 || got[api.HarmSlow] != slow {
			f.t.Errorf("got %v; want %d slow requests", got, slow)
		}
	})
}

func TestAShareOfFewRequestsIsTwoCounts(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 0.7)
		f.hold(0, 5*time.Minute)
		var all, failed int
		r.fail = func(int) failure {
			all++
			if all%3 == 0 || all > 65 {
				return failure{}
			}
			failed++
			return noConnection
		}
		f.run(4 * time.Minute)
		in := f.only(1)
		f.want(in.Sentence(clock), `% of requests to GET /a failed`)
		f.want(brief.Text(brief.Line(in.Brief, api.BriefImpact), clock), fmt.Sprintf(`^%d (of [67]\d )?failed`, failed))
	})
}

// lossyStore has lost the exports of some time.
type lossyStore struct {
	*tallytest.Store
	gap tally.Gap
}

func (s *lossyStore) Traffic() tally.Store            { return s }
func (s *lossyStore) Gaps(_, _ time.Time) []tally.Gap { return []tally.Gap{s.gap} }

func TestACountSaysThatAnExportIsLost(t *testing.T) {
	for after, want := range map[time.Duration]string{0: `^Affected: at least \d+ requests`, time.Minute: `^Affected: \d+ requests`} {
		scene(t, after.String(), func(f *fleet) {
			store := &lossyStore{Store: f.traffic}
			f.watcher.counter.traffic = store
			r := f.route("/a", 5)
			f.hold(0, 2*time.Minute)
			r.fail = f.share(1, noConnection)
			f.run(time.Minute)
			r.fail = nil
			stopped := f.now.Add(after)
			store.gap = tally.Gap{Group: simGroup, Node: "gw-1", Cause: string(api.GapStopped), Since: stopped, Until: stopped.Add(tally.Step)}
			f.run(3 * time.Minute)
			in := f.only(1)
			f.want(in.Harm(), want)
		})
	}
}

func TestABadFixAfterALostRouteIsCounted(t *testing.T) {
	for _, age := range []time.Duration{36 * time.Second, 3 * time.Minute, 20 * time.Minute} {
		simulate(t, age.String(), func(f *fleet) {
			routes := f.manyRoutes(5, 1.3)
			f.hold(0, age)
			routes[0].rate = 0
			lost := f.route("", 1.3)
			lost.fail = f.share(1, noRoute)
			f.run(72 * time.Second)

			var failed uint64
			lost.rate, routes[0].rate = 0, 1.3
			routes[0].fail = counting(&failed, status(404))
			f.run(time.Minute)
			routes[0].fail = nil
			f.run(time.Minute)
			var counted uint64
			for _, in := range f.history() {
				counted += in.Counts[api.HarmClientError]
			}
			// A count of denials can omit a few of the first or last export.
			if counted > failed || counted < failed-4 {
				f.t.Errorf("got %d refused requests in incidents; want %d", counted, failed)
			}
		})
	}
}
