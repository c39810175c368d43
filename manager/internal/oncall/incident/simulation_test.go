package incident

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

var seeds = flag.Uint64("seeds", 3, "how many seeds each simulation plays")

var (
	noConnection = failure{reason: reason.ConnectionRefused, status: 500, backend: true}
	unknownKey   = failure{reason: reason.UnknownKey, status: 401}
	invalidKey   = failure{reason: reason.APIKeyInvalid, status: 401}
	tokenMissing = failure{reason: reason.TokenMissing, status: 401}
	scriptError  = failure{reason: reason.ScriptError, status: 500}
	noRoute      = failure{reason: reason.NoRoute, status: 404}
)

// simulate plays a function with each seed, on one, two and three nodes in turn.
func simulate(t *testing.T, name string, play func(*fleet)) {
	for seed := range testkit.Size(*seeds, 1) {
		t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) { play(newFleet(t, seed, 1+int(seed%3))) })
	}
}

func (f *fleet) want(got, pattern string) {
	f.t.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		f.t.Errorf("got  %s\nwant %s", got, pattern)
	}
}

// manyRoutes adds n endpoints.
func (f *fleet) manyRoutes(n int, rate float64) (routes []*route) {
	for i := range n {
		routes = append(routes, f.route(fmt.Sprint("/e", i), rate))
	}
	return routes
}

func failAll(routes []*route, fail func(int) failure) func() {
	return func() {
		for _, r := range routes {
			r.fail = fail
		}
	}
}

func onFirstNode(fail func(int) failure) func(int) failure {
	return func(node int) failure {
		if node == 0 {
			return fail(node)
		}
		return failure{}
	}
}

func TestIncidentsAreNamed(t *testing.T) {
	const promise, short, long = 30 * time.Second, 15 * time.Second, 3 * time.Minute
	for _, tt := range []struct {
		name            string
		history, within time.Duration
		setUp           func(*fleet) (begin func())
		// want matches the sentence a minute after it appeared.
		want string
	}{
		{"rotated keys", short, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(4, 5), f.share(1, unknownKey))
		}, `^All requests to GET /e\d and 3 more endpoints are rejected \(since 10:00\): unknown signing key\. Impact: .*also GET .*\. No rollout in the last hour\.$`},
		{"rotated keys beside steady 401s", long, promise, func(f *fleet) func() {
			routes := f.manyRoutes(1, 10)
			routes[0].fail = f.share(0.2, tokenMissing)
			return failAll(routes, func(int) failure {
				if f.rand.Float64() < 0.2 {
					return tokenMissing
				}
				return unknownKey
			})
		}, `^(At least|About) [678]\d % of requests to GET /e0 are rejected \(since 10:0[23]\): unknown signing key\.`},
		{"a dead backend behind four endpoints", short, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(4, 2), f.share(1, noConnection))
		}, `^All requests to 4 endpoints fail at backend orders:80 \(since 10:00\): connection refused \(backend orders:80\)\.`},
		{"many backends for one reason", long, promise, func(f *fleet) func() {
			routes := f.manyRoutes(6, 3)
			for i, r := range routes {
				r.backend = binnacle.MakeBackendID("b", i+1)
			}
			return failAll(routes, f.share(1, failure{reason: reason.DNS, status: 500, backend: true}))
		}, `^All requests to GET /e\d and 5 more endpoints fail \(since .*\): DNS lookup failed \(6 backends\)\.`},
		{"5xx from the first request", short, promise, func(f *fleet) func() {
			r := f.route("/new", 0)
			return func() { r.rate, r.fail = 2, f.share(1, scriptError) }
		}, `^All requests to GET /new fail \(since 10:00\): script error\.`},
		{"a hang from the first request", short, promise + harm.ExportInterval, func(f *fleet) func() {
			r := f.route("/new", 0)
			return func() {
				r.rate, r.fail = 5, f.share(1, failure{reason: reason.ClientGaveUp, status: 499, backend: true})
			}
		}, `^All requests to GET /new go unanswered \(since 10:00\): client gave up waiting for backend orders:80\.`},
		{"a hang that holds clients back", long, promise + harm.ExportInterval, func(f *fleet) func() {
			r := f.route("/a", 20)
			return func() { r.rate, r.fail = 0.7, f.share(1, failure{reason: reason.ClientGaveUp, status: 499}) }
		}, `requests to GET /a go unanswered \(since .*\): client gave up\.`},
		{"a partial failure", long, promise + harm.ExportInterval, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 20), f.share(0.2, noConnection))
		}, `^About [123]\d % of requests to GET /e0 fail`},
		{"a few even failures after a short history", long, 2 * time.Minute, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 30), f.share(0.05, noConnection))
		}, `^About \d+ % of requests to GET /e0 fail`},
		{"half of the tokens have expired", harm.BlockLength, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 20), f.share(0.5, failure{reason: reason.TokenExpired, status: 401}))
		}, `^(About [45]5 % of|Half of) requests to GET /e0 are rejected \(since 10:00\): token expired`},
		{"all tokens are missing", short, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 5), f.share(1, tokenMissing))
		}, `^All requests to GET /e0 are rejected \(since 10:00\): token missing`},
		{"incomplete responses", short, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 10), f.share(1, failure{reason: reason.Incomplete, status: 200, backend: true}))
		}, `^All requests to GET /e0 are incomplete \(since 10:00\): connection refused \(backend orders:80\)\.`},
		{"one request a minute", 20 * time.Minute, 20 * time.Minute, func(f *fleet) func() {
			f.route("/busy", 1)
			return failAll(f.manyRoutes(1, 1.0/60), f.share(1, scriptError))
		}, `^All requests to GET /e0 fail`},
		{"many endpoints with little traffic", long, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(100, 0.02), f.share(1, unknownKey))
		}, `^All requests to GET /e\d+ and \d+ more endpoints are rejected \(since .*\): unknown signing key\.`},
		{"one node of forty", time.Minute, promise, func(f *fleet) func() {
			*f = *newFleet(f.t, f.rand.Uint64(), 40)
			f.restart()
			return failAll(f.manyRoutes(1, 100), func(node int) failure {
				if node == 6 {
					return unknownKey
				}
				return failure{}
			})
		}, `^All requests to GET /e0 are rejected, only on gw-7 \(since .*\): unknown signing key\.`},
		{"a gateway without reasons", short, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 10), f.share(1, failure{reason: reason.TokenInvalid, status: 401, derived: true}))
		}, `rejected \(since 10:00\): status 401; the gateway does not report the reason\.`},
		{"a gateway that reports once a minute", long, 2*time.Minute + promise, func(f *fleet) func() {
			f.interval = time.Minute
			return failAll(f.manyRoutes(1, 5), f.share(1, failure{reason: reason.NoResponse, status: 500, derived: true, backend: true}))
		}, `fail \(since .*\): no response from backend orders:80\.`},
		{"one consumer", long, promise, func(f *fleet) func() {
			f.route("/a", 30).consumer = "acme"
			r := f.route("/a", 1)
			r.consumer = "globex"
			return func() { r.fail = f.share(1, failure{reason: reason.BackendStatus, status: 403, backend: true}) }
		}, `^All requests of one consumer to GET /a are refused \(since .*\): status 403 from backend orders:80\.`},
		{"one consumer's key", long, promise + harm.ExportInterval, func(f *fleet) func() {
			f.route("/a", 30).consumer = "acme"
			r := f.route("/a", 1)
			r.consumer = "globex"
			return func() { r.fail = f.share(1, invalidKey) }
		}, `^shop: all requests of one consumer are rejected \(since .*\): invalid API key\.`},
		{"a consumer's outage behind a bot", long, promise, func(f *fleet) func() {
			denied := f.share(1, failure{reason: reason.BackendStatus, status: 403, backend: true})
			f.route("/a", 30)
			acme, bot := f.route("/a", 1.5), f.route("/a", 0)
			acme.consumer, bot.fail = "acme", denied
			f.hold(0, time.Minute)
			bot.rate = 20
			return func() { acme.fail = denied }
		}, `^All requests of one consumer to GET /a are refused`},
		{"an outage behind a bot", 0, promise, func(f *fleet) func() {
			denied := f.share(1, failure{reason: reason.BackendStatus, status: 401, backend: true})
			users := f.route("/login", 8)
			f.hold(0, 25*time.Second)
			f.route("/login", 5).fail = denied
			f.hold(0, 80*time.Second)
			return func() { users.fail = denied }
		}, `^All requests to GET /login are refused \(since 10:01\): status 401 from backend orders:80\.`},
		{"a dead backend beside a bot", long, promise + harm.ExportInterval, func(f *fleet) func() {
			f.route("/e0", 15).fail = f.share(1, tokenMissing)
			return failAll(f.manyRoutes(1, 4), f.share(1, noConnection))
		}, `^All admitted requests to GET /e0 fail`},
		{"empty responses", long, promise, func(f *fleet) func() {
			return failAll(f.manyRoutes(1, 5), f.share(1, failure{empty: true}))
		}, `^All requests to GET /e0 have empty responses \(since`},
		{"most of the traffic is lost", 12 * time.Minute, promise + harm.ExportInterval, func(f *fleet) func() {
			r := f.route("/a", 30)
			return func() { r.rate = 9 }
		}, `^shop: about [67]\d % of requests are missing \(since`},
		{"a slow backend", short, promise, func(f *fleet) func() {
			a, b := f.route("/a", 10), f.route("/b", 10)
			return func() { a.latency, b.latency = time.Second, time.Second }
		}, `^Requests to 2 endpoints are slow at backend orders:80, up to about .*s instead of \d\d ms \(since 10:00\): slow responses from backend orders:80\. Impact: GET /a, GET /b\.`},
		{"a slow backend after a cold start", 0, time.Minute + harm.ExportInterval, func(f *fleet) func() {
			r := f.route("/a", 3)
			r.latency = time.Second
			f.run(time.Second)
			r.latency = 20 * time.Millisecond
			f.run(20 * time.Second)
			return func() { r.latency = time.Second }
		}, `^Requests to GET /a are slow`},
		{"latency that holds clients back", long, promise, func(f *fleet) func() {
			r := f.route("/a", 10)
			return func() { r.rate, r.latency = 1.5, time.Second }
		}, `^Requests to GET /a are slow`},
		{"traffic stops", 25 * time.Second, promise, func(f *fleet) func() {
			r := f.route("/a", 10)
			return func() { r.rate = 0 }
		}, `^No requests to GET /a arrive \(since 10:00\): unknown, the gateways kept reporting\. Impact: about [\d.]+ per second before\.`},
		{"only a probe is left", long, promise, func(f *fleet) func() {
			routes := f.manyRoutes(3, 10)
			return func() { routes[0].rate, routes[1].rate, routes[2].rate = 0.1, 0, 0 }
		}, `o requests (to GET /e\d and 2 more endpoints )?arrive`},
		{"some rejections on a canary", long, time.Minute, func(f *fleet) func() {
			*f = *newFleet(f.t, f.rand.Uint64(), 3)
			f.restart()
			r := f.route("/a", 20)
			f.revision = 1
			return func() { f.nodes[0].canary, r.fail = 2, onFirstNode(f.share(0.12, tokenMissing)) }
		}, `rejected, only with revision 2 on gw-1 \(since .*\): token missing\.`},
		{"a removed route behind a scanner", long, promise + harm.ExportInterval, func(f *fleet) func() {
			r, lost := f.manyRoutes(2, 2)[0], f.route("", 30)
			f.revision, lost.fail = 1, f.share(1, noRoute)
			return func() { f.revision, r.rate, lost.rate = 2, 0, 32 }
		}, `^All requests to GET /e0 are rejected \(since .*\): the route has vanished \(no route, status 404\)\.`},
		{"a removed route", long, promise, func(f *fleet) func() {
			r, lost := f.manyRoutes(2, 5)[0], f.route("", 1)
			lost.fail = f.share(1, noRoute)
			return func() {
				r.rate, lost.rate = 0, 6
				f.rollouts = []api.Rollout{{ID: "r7", Group: simGroup, To: 7, State: api.RolloutCompleted, Started: f.now, Confirmed: []binnacle.NodeID{"gw-1"}}}
			}
		}, `^All requests to GET /e0 are rejected \(since 10:03\): the route has vanished \(no route, status 404\)\. Revision 7 was rolled out at 10:03\.$`},
	} {
		simulate(t, tt.name, func(f *fleet) {
			begin := tt.setUp(f)
			f.hold(0, tt.history)
			begin()
			for end := f.now.Add(tt.within); len(f.lines()) == 0; f.second() {
				if !f.now.Before(end) {
					f.t.Fatalf("not named after %v", tt.within)
				}
			}
			f.run(harm.ExportInterval) // the parts of one cause may show one report apart
			f.hold(1, time.Minute)
			f.want(f.lines()[0], tt.want)
		})
	}
}

// TestOutageIsRecordedOnce follows a long outage over restarts of the manager to its end.
func TestOutageIsRecordedOnce(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		routes, failed := f.manyRoutes(2, 1), uint64(0)
		f.hold(0, 2*time.Minute)
		began := f.now
		failAll(routes, func(int) failure { failed++; return unknownKey })()
		f.await(1, 30*time.Second)
		f.hold(1, 5*time.Minute)

		f.stop()
		f.run(70 * time.Minute)
		f.restart()
		f.hold(1, 5*time.Minute)
		f.want(f.lines()[0], `^All requests to GET /e0 and GET /e1 are rejected \(since 10:0[12]\): unknown signing key`)

		ended := f.now
		failAll(routes, nil)()
		f.await(0, time.Minute)
		f.hold(0, time.Minute)
		f.restart()
		f.hold(0, 3*time.Minute)
		history := f.history()
		if len(history) != 1 {
			f.t.Fatalf("got the history %+v; want one incident", history)
		}
		in := history[0]
		f.want(in.Sentence(clock), `^All requests to GET /e0 and GET /e1 were rejected \(10:0[12] to 11:2\d\): unknown signing key\. No rollout`)
		if in.Since.Sub(began).Abs() > 15*time.Second || in.Until.Sub(ended).Abs() > 15*time.Second || math.Abs(float64(in.Requests)/float64(failed)-1) > 0.15 {
			f.t.Errorf("got %v to %v and %d requests; want %v to %v and about %d", in.Since, in.Until, in.Requests, began, ended, failed)
		}
	})
}

func TestCountOutlastsARestartWithoutTraffic(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 5)
	r.fail = f.share(1, noConnection)
	f.run(5 * time.Minute)
	before := f.history()[0].Requests
	r.rate = 0
	f.restart()
	f.run(harm.Tick)
	if f.history()[0].Requests < before*9/10 {
		t.Errorf("got %d requests; want about %d", f.history()[0].Requests, before)
	}
}

func TestIncidentEndsBesideAScanner(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		f.route("/ok", 10).fail = f.share(0.05, tokenMissing)
		limited := f.route("/limited", 1)
		f.hold(0, 40*time.Second)
		f.route("", 4).fail = f.share(1, noRoute)
		f.hold(0, 30*time.Second)
		limited.rate, limited.fail = 20, f.share(1, failure{reason: reason.RateLimit, status: 429})
		f.await(1, 30*time.Second)
		f.run(20 * time.Second)
		limited.rate, limited.fail = 1, nil
		f.await(0, time.Minute)
		f.hold(0, 3*time.Minute)
	})
}

func TestIncidentEndsBesideABotThatCameLater(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		routes := f.manyRoutes(8, 2)
		f.hold(0, 5*time.Minute)
		failAll(routes, f.share(0.5, unknownKey))()
		f.await(1, 30*time.Second)
		f.route("/e0", 3).fail = f.share(1, unknownKey)
		f.hold(1, 2*time.Minute)
		failAll(routes, nil)()
		f.await(0, 3*time.Minute)
		f.hold(0, 10*time.Minute)
	})
}

func TestStoppedTrafficOutlastsARestart(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		r := f.route("/a", 3)
		f.hold(0, habitAfter)
		r.rate = 0
		f.await(1, 30*time.Second)
		f.hold(1, time.Minute)
		f.restart()
		f.hold(1, 6*time.Minute)
		r.rate = 3
		f.await(0, 30*time.Second)
		f.hold(0, time.Minute)
		if h := f.history(); len(h) != 1 || h[0].Severity != api.Critical || h[0].Until.IsZero() || h[0].Requests < 1000 || h[0].Requests > 1700 {
			f.t.Errorf("got %+v; want one critical incident that has ended, with about 1,350 requests", h)
		}
	})
}

// The endpoint's failures do not rise above their earlier share, which was all requests.
func TestOpenBreakerOutlastsARestart(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		r := f.route("/a", 3)
		f.hold(0, time.Minute)
		r.fail = f.share(1, noConnection)
		f.run(3 * time.Second)
		r.fail = f.share(1, failure{reason: reason.BreakerOpen, status: 503})
		f.await(1, 30*time.Second)
		f.hold(1, time.Minute)
		f.restart()
		f.hold(1, 2*time.Minute)
		f.want(f.lines()[0], `connection refused \(backend orders:80\), circuit breaker open`)
	})
}

func TestBrokenEndpointIsNamedAgainAfterAPause(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		good, bad := f.route("/ok", 30), f.route("/bad", 3)
		bad.fail = f.share(1, scriptError)
		f.run(30 * time.Second)
		bad.rate = 0
		f.await(0, 20*time.Minute)
		f.restart()
		f.run(time.Minute)
		good.rate, bad.rate = 30, 15
		f.run(time.Minute)
		f.want(f.await(1, harm.Tick)[0], "script error")
		open := f.watcher.Current()
		f.want(fmt.Sprint(open[len(open)-1].Endpoints), "/bad")
	})
}

func TestTwoCausesThatBeginApartAreTwoLines(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		a, b := f.route("/account", 10), f.route("/price", 10)
		f.hold(0, 15*time.Second)
		a.fail = f.share(1, unknownKey)
		f.run(time.Minute)
		b.fail = f.share(1, scriptError)
		f.await(2, 30*time.Second)
		f.hold(2, time.Minute)
		a.fail = nil
		f.want(f.await(1, time.Minute)[0], "GET /price .* script error")
		f.hold(1, time.Minute)
	})
}

func TestAnotherCauseWithoutAPauseIsAnEpisode(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		r := f.route("/a", 5)
		r.fail = f.share(1, noConnection)
		f.await(1, 40*time.Second)
		f.hold(1, 3*time.Minute)
		changed := f.now
		r.fail = f.share(1, scriptError)
		f.run(90 * time.Second)
		e := f.only(2).Episodes
		if e[1].Reason != string(reason.ScriptError) || e[1].Since.Sub(changed).Abs() > 30*time.Second || e[0].Until.IsZero() || e[1].Announced.IsZero() {
			f.t.Errorf("got %+v; want one episode that ended, and news of one since about %v", e, changed)
		}
	})
}

func TestOnlyTheLeaderRecords(t *testing.T) {
	f := newFleet(t, 1, 1)
	f.follows = true
	f.route("/a", 5).fail = f.share(1, noConnection)
	f.await(1, 40*time.Second)
	f.hold(1, time.Minute)
	if len(f.events) != 0 || len(f.history()) != 1 {
		t.Errorf("a follower wrote %d events and lists %d incidents; want 0 and 1", len(f.events), len(f.history()))
	}
	f.follows = false
	f.hold(1, time.Minute)
	if len(f.events) != 1 || len(f.history()) != 1 {
		t.Errorf("as the leader it wrote %d events and lists %d incidents; want 1 and 1", len(f.events), len(f.history()))
	}
}

func TestWarningBecomesUsualAfterADay(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 5)
	f.hold(0, time.Minute)
	r.latency = time.Second
	f.await(1, time.Minute)
	f.now = f.now.Add(detector.AcceptAfter - 5*time.Minute)
	f.hold(1, 3*time.Minute)
	f.await(0, 2*time.Minute)
	f.hold(0, 10*time.Minute)
}

// TestSlowIncidentKeepsItsLatency lets the windows become empty or fast while the incident lasts.
func TestSlowIncidentKeepsItsLatency(t *testing.T) {
	slow := regexp.MustCompile(`slow, about ([\d.]+ s|\d\d\d ms) instead of \d\d ms`)
	for _, rate := range []float64{0, 5} {
		for delay := time.Duration(0); delay < time.Minute; delay += 5 * time.Second {
			f := newFleet(t, 1, 1)
			r := f.route("/a", 5)
			f.hold(0, time.Minute)
			r.latency = time.Second
			f.await(1, time.Minute)
			f.run(delay)
			r.rate, r.latency = rate, 20*time.Millisecond
			for range 90 {
				f.run(time.Second)
				for _, in := range f.watcher.Current() {
					if in.Kind == api.IncidentSlow && !slow.MatchString(in.Brief.Headline) {
						t.Fatalf("at %v requests a second after %v: got %q; want the slow latency", rate, delay, in.Brief.Headline)
					}
				}
			}
		}
	}
}

func TestManyEndpointsAreFewEvents(t *testing.T) {
	f := newFleet(t, 1, 1)
	routes := f.manyRoutes(1000, 0.3)
	f.hold(0, 20*time.Second)
	failAll(routes, f.share(1, noConnection))()
	f.await(1, 30*time.Second)
	f.hold(1, 30*time.Second)
	if len(f.events) > 5 {
		t.Errorf("got %d events; want at most 5", len(f.events))
	}
}

func TestCauseThatReturnsReopensItsIncident(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		r, failed := f.route("/a", 5), uint64(0)
		r.consumer = "acme"
		f.hold(0, 2*time.Minute)
		for _, share := range []float64{1, 0.3, 0.3} {
			fail := f.share(share, noConnection)
			r.fail = func(node int) failure {
				how := fail(node)
				failed += uint64(how.status / 500)
				return how
			}
			f.run(40 * time.Second)
			r.fail = nil
			f.run(3 * time.Minute)
			var gauge strings.Builder
			f.watcher.writeMetrics(&gauge)
			if strings.Count(gauge.String(), `severity="critical"`) != 1 || strings.Contains(gauge.String(), "acme") {
				f.t.Errorf("got the gauge %q; want one critical incident, without a name", &gauge)
			}
			if !regexp.MustCompile(`binnacle_incident_ended\{.*\} 1`).MatchString(gauge.String()) {
				f.t.Errorf("got the gauge %q; want it to say that the incident has ended", &gauge)
			}
		}
		h := f.history()
		if len(h) != 1 || h[0].Returns != 2 || h[0].Until.IsZero() || h[0].Requests > failed || h[0].Requests < failed*9/10 ||
			h[0].ConsumerCount != 1 || len(h[0].Consumers) != 1 || h[0].Consumers[0].Name != "acme" {
			f.t.Fatalf("got %+v; want one incident that returned twice, with about %d requests of acme", h, failed)
		}
		f.want(h[0].Sentence(clock), `^At least [45]\d % of requests to GET /a failed \(10:0[12] to 10:(09|10).* It came and went`)
		for _, e := range f.events {
			if strings.Contains(string(e.Data)+e.Message, "acme") {
				f.t.Errorf("an event names the consumer: %s", e.Data)
			}
		}
		f.watcher.o.Erased = func(string, time.Time) bool { return true }
		if got := f.history()[0].Consumers; got != nil {
			f.t.Errorf("got %v after the erasure; want no name", got)
		}
	})
}

func TestConsumerThatHasFinishedIsNotHarmed(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		routes := []*route{f.route("/a", 20), f.route("/a", 2), f.route("/a", 2)}
		routes[0].consumer, routes[1].consumer, routes[2].consumer = "globex", "acme", "batch"
		f.hold(0, 4*time.Minute)
		routes[2].rate = 0
		f.hold(0, time.Minute)
		routes[1].fail = f.share(1, invalidKey)
		f.await(1, time.Minute)
		f.hold(1, time.Minute)
		if in := f.watcher.Current()[0]; len(in.Consumers) != 1 || in.Consumers[0].Name != "acme" {
			f.t.Errorf("got %+v; want only acme", in.Consumers)
		}
	})
}

func TestRotatedKeyNamesItsConsumers(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		var routes []*route
		for i, name := range []string{"acme", "globex", "initech", "umbrella"} {
			hit, spared := f.route("/a", 4/float64(1+i*i)), f.route("/b", 5)
			hit.consumer, spared.consumer, routes = name, name, append(routes, hit)
		}
		f.route("/b", 5).consumer = "bystander"
		f.hold(0, 3*time.Minute)
		failAll(routes, f.share(1, unknownKey))()
		f.await(1, 30*time.Second)
		f.hold(1, time.Minute)
		if in := f.watcher.Current()[0]; in.ConsumerCount != 4 || in.Consumers[0].Name != "acme" {
			f.t.Errorf("got %d consumers, %v; want 4, and acme first", in.ConsumerCount, in.Consumers)
		}
	})
}

func TestSilenceNamesItsConsumers(t *testing.T) {
	for name, begin := range map[string]func(*fleet, *route){
		"stopped": func(_ *fleet, r *route) { r.rate = 0 },
		"removed": func(f *fleet, r *route) {
			f.route("", r.rate).fail = f.share(1, noRoute)
			r.rate = 0
		},
	} {
		simulate(t, name, func(f *fleet) {
			acme, globex := f.route("/a", 4), f.route("/a", 1)
			acme.consumer, globex.consumer, f.route("/b", 10).consumer = "acme", "globex", "bystander"
			f.hold(0, 5*time.Minute)
			begin(f, acme)
			begin(f, globex)
			f.await(1, time.Minute)
			f.hold(1, time.Minute)
			if in := f.watcher.Current()[0]; in.ConsumerCount != 2 || in.Consumers[0].Name != "acme" || in.Consumers[1].Name != "globex" {
				f.t.Errorf("got %d consumers, %v; want acme and globex", in.ConsumerCount, in.Consumers)
			}
		})
	}
}

func TestLastingSilenceIsNotMissedAgainByItsGroup(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		f.route("/b", 4)
		r := f.route("/a", 10)
		f.hold(0, 16*time.Minute)
		r.rate = 0
		f.await(1, time.Minute)
		f.hold(1, 25*time.Minute)
		if in := f.only(1); len(in.Episodes) != 1 || in.EndpointCount != 1 {
			f.t.Errorf("got %+v; want one episode, at the endpoint", in.Episodes)
		}
	})
}

func TestRemovedEndpointNeedsNoSteadyTraffic(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		f.revision = 1
		f.route("/b", 10)
		r := f.route("/a", 0.2)
		f.hold(0, 90*time.Minute)
		r.rate = 8
		f.hold(0, 15*time.Minute)
		f.revision, f.declared, r.rate = 2, []api.Endpoint{{Method: "GET", Path: "/b"}}, 0
		f.route("", 8).fail = f.share(1, noRoute)
		f.want(f.await(1, time.Minute)[0], "GET /a .*no route")
	})
}

func TestOutageOfAnEvenlyFlakyBackendBeginsAsCritical(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		r := f.route("/a", 8)
		r.fail = f.share(0.01, noConnection)
		f.hold(0, 10*time.Minute)
		r.fail = f.share(1, noConnection)
		f.await(1, 30*time.Second)
		if got := f.watcher.Current()[0].Severity; got != api.Critical {
			f.t.Errorf("got %s; want critical", got)
		}
	})
}

func FuzzSaved(f *testing.F) {
	sim := newFleet(f, 1, 1)
	sim.route("/a", 5).fail = sim.share(0.02, noConnection)
	sim.run(time.Minute)
	sim.stop()
	const file = "usual.gob"
	b, err := os.ReadFile(filepath.Join(sim.dir, file))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		sim := newFleet(t, 1, 1)
		sim.stop()
		if err := os.WriteFile(filepath.Join(sim.dir, file), b, 0o600); err != nil {
			t.Fatal(err)
		}
		sim.restart()
		sim.route("/a", 5).fail = sim.share(1, noConnection)
		sim.run(time.Minute)
	})
}

func TestCutOffManagerMissesNoTraffic(t *testing.T) {
	f := newFleet(t, 1, 2)
	r := f.route("/a", 20)
	f.run(10 * time.Minute)
	f.cutOff, r.rate = true, 0
	f.hold(0, 2*time.Minute)
	f.cutOff = false
	f.await(1, 30*time.Second)
}
