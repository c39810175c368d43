package incident

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestReasonsThatAlternateAreOneEpisode(t *testing.T) {
	for _, each := range []time.Duration{10 * time.Second, 40 * time.Second} {
		scene(t, each.String(), func(f *fleet) {
			r, failed := f.route("/a", 5), uint64(0)
			f.hold(0, 2*time.Minute)
			for i := range 8 {
				r.fail = counting(&failed, []failure{noConnection, status(503)}[i%2])
				f.run(each)
			}
			r.fail = nil
			f.run(time.Minute)
			in := f.only(1)
			f.want(in.Sentence(clock), "^All requests to GET /a failed .1")
			if in.Requests != failed || in.Returns > 0 {
				f.t.Errorf("got %d requests and %d returns; want %d and none", in.Requests, in.Returns, failed)
			}
		})
	}
}

// A stock KrakenD's counts are the same for both reasons, and a search reads only its newest requests.
func TestTracedReasonsThatAlternateAreBothNamed(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		newest := reason.BackendTimeout
		f.watcher.o.Requests = func(_ context.Context, q api.RequestQuery) (api.RequestList, error) {
			return api.RequestList{Items: []api.KeptRequest{{Group: q.Group, Status: 500, Reason: string(newest), Backend: "b:80"}}}, nil
		}
		r := f.route("/a", 5)
		f.hold(0, time.Minute)
		r.fail = f.share(1, failure{reason: reason.NoResponse, status: 500, derived: true})
		f.run(time.Minute)
		in := f.only(1)
		f.want(in.Sentence(clock), `timeout of backend \S+\.`)
		newest = reason.ConnectionRefused
		f.run(time.Minute)
		r.fail = nil
		f.run(time.Minute)
		in = f.only(1)
		f.want(in.Sentence(clock), `failed \(.*\): connection refused .*; earlier also timeout of backend b:80\.`)
	})
}

func TestLastingChangeOfTheReasonIsNews(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 5)
		f.hold(0, time.Minute)
		r.fail = f.share(1, noConnection)
		f.run(40 * time.Second)
		changed := f.now
		r.fail = f.share(1, status(503))
		f.run(2 * time.Minute)
		in := f.only(2)
		f.want(in.Episodes[0].Sentence(clock), "^All requests to GET /a failed .*connection refused")
		f.want(in.News().Sentence(clock), "^All requests to GET /a fail .*status 503")
		if since := in.News().Since; since.Sub(changed).Abs() > harm.ExportInterval {
			f.t.Errorf("got a second episode since %v; want %v", since, changed)
		}
	})
}

// A response that cannot be decoded fails no call, so neither finding blames the backend.
func TestFailedAndIncompleteResponsesAreOneIncident(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		alone, merged := f.route("/orders", 5), f.route("/home", 5)
		f.hold(0, time.Minute)
		alone.fail = f.share(1, failure{reason: reason.Unknown, status: 500, derived: true})
		merged.fail = f.share(1, failure{reason: reason.Incomplete, status: 200, derived: true})
		f.run(time.Minute)
		in := f.only(1)
		f.want(in.Sentence(clock), `^All requests to GET /orders fail .* Requests to GET /home are incomplete\.`)
	})
}

func TestKnownCauseReturnsWithThreeFailures(t *testing.T) {
	for pause, counted := range map[time.Duration]bool{3 * time.Minute: true, 11 * time.Minute: false} {
		scene(t, pause.String(), func(f *fleet) {
			r, failed := f.route("/a", 0.1), uint64(0)
			f.route("/b", 1).backend = "other:80"
			f.hold(0, 10*time.Minute)
			failUpTo := func(n uint64) {
				r.fail = counting(&failed, noConnection)
				for failed < n {
					f.second()
				}
				r.rate = 0 // No success may share their export.
				f.run(harm.ExportInterval)
				r.rate, r.fail = 0.1, nil
			}
			failUpTo(12)
			f.await(0, 5*time.Minute)
			want := failed
			f.run(pause)
			r.rate = 0
			f.run(harm.ExportInterval)
			r.rate = 0.1
			failUpTo(failed + 3)
			f.run(5 * time.Minute)
			if counted {
				want = failed
			}
			if in := f.only(1); in.Requests != want {
				f.t.Errorf("got %d requests; want %d", in.Requests, want)
			}
		})
	}
}

func TestNewFaultAfterAnOutageIsFoundAsPromptly(t *testing.T) {
	for seed := range uint64(6) {
		timeToFind := func(hadOutage bool) time.Duration {
			f := newFleet(t, seed, 1)
			r := f.route("/a", 30)
			f.run(20 * time.Second)
			if hadOutage {
				r.fail = func(int) failure { return noConnection }
			}
			f.run(20 * time.Second)
			r.fail = nil
			f.run(2 * time.Minute)
			began := f.now
			r.fail = f.share(0.18, status(500))
			f.await(1, 3*time.Minute)
			return f.now.Sub(began)
		}
		if first, second := timeToFind(false), timeToFind(true); second > first {
			t.Errorf("seed %d: found it after %v; want %v, as without the outage", seed, second, first)
		}
	}
}

func TestShareOfOneNodeNamesItsEndpoints(t *testing.T) {
	f := newFleet(t, 1, 2)
	routes := f.manyRoutes(12, 3)
	f.hold(0, time.Minute)
	failAll(routes[:6], onFirstNode(f.share(1, unknownKey)))()
	f.run(time.Minute)
	f.want(f.lines()[0], `and 5 more endpoints are rejected, only on gw-1`)
}

func TestFailuresWithoutAStoreSayAbout(t *testing.T) {
	withSite(t, func(s *site) {
		a := s.gateway("a", "shop", 10*time.Second)
		s.run(time.Minute)
		a.failed = true
		s.want(time.Minute, `critical About 100 % of requests to GET /a fail .*`)
		if harm := s.watcher.Current()[0].Harm(); !strings.HasPrefix(harm, "Affected: about") {
			t.Errorf("got %q; want an estimate", harm)
		}
	})
}

func TestWhatHasEndedIsInThePastTense(t *testing.T) {
	present := regexp.MustCompile(`\b(is|are|has|have|take|does|floods)\b`)
	for name, harm := range map[string]func(*fleet, *route){
		"slow":    func(_ *fleet, r *route) { r.latency = time.Second },
		"missing": func(_ *fleet, r *route) { r.rate = 0 },
		"empty":   func(f *fleet, r *route) { r.fail = f.share(1, failure{empty: true}) },
		"no cause": func(f *fleet, r *route) {
			r.fail = f.share(1, failure{reason: reason.TokenInvalid, status: 401, derived: true})
		},
	} {
		f := newFleet(t, 1, 1)
		r := f.route("/a", 10)
		sound := *r
		f.hold(0, 5*time.Minute)
		harm(f, r)
		f.await(1, time.Minute)
		*r = sound
		f.await(0, 2*time.Minute)
		in := f.history()[0]
		if text := in.Brief.Headline; present.MatchString(text) {
			t.Errorf("%s: got %q; want the past tense", name, text)
		}
	}
}

func TestAReasonNeedsNoBackend(t *testing.T) {
	at := func(backend binnacle.BackendID, why reason.Reason) api.KeptRequest {
		return api.KeptRequest{Status: 500, Reason: string(why), Backend: backend}
	}
	const refused, timeout = reason.ConnectionRefused, reason.BackendTimeout
	for want, failed := range map[string][]api.KeptRequest{
		"connection_refused at ":  {at("a", refused), at("b", refused), at("c", refused)},
		"connection_refused at b": {at("a", refused), at("b", refused), at("b", refused)},
		" at ":                    {at("a", refused), at("b", timeout)},
	} {
		found := sharedCause(failed, true)
		if got := fmt.Sprint(found.Reason, " at ", found.Backend); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
