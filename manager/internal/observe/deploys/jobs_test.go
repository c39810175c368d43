package deploys

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	promo    = "GET /promo"
	legacy   = "GET /legacy"
	cart     = "GET /cart"
	profile  = "GET /account"
	login    = "POST /login"
	products = "GET /products"

	removal     = api.ImpactEndpointRemoved + ":"
	restriction = api.ImpactEndpointRestricted + ":"
)

// A timetable has the seconds between the requests of each endpoint. An endpoint without an entry has none.
type timetable map[string]int

// failedProducts is the entry of a timetable for further requests to products, which fail under every version.
const failedProducts = "failed " + products

// answers returns a fault that gives some endpoints a status. 404 removes them.
func answers(status int, endpoints ...string) fault {
	return func(r *request) {
		if !slices.Contains(endpoints, r.endpoint) {
			return
		}
		r.status = status
		if status == http.StatusNotFound {
			r.endpoint = ""
		}
	}
}

func withFaults(version string, faults ...fault) build {
	return build{version, func(r *request) {
		for _, f := range faults {
			f(r)
		}
	}}
}

func without(endpoints ...string) fault { return answers(http.StatusNotFound, endpoints...) }
func failsAt(endpoints ...string) fault { return answers(http.StatusInternalServerError, endpoints...) }

// inShop plays a test after one replica of v1 has served a timetable for four minutes. GET /products has
// two requests a second besides. The test may change the timetable.
func inShop(t *testing.T, name string, every timetable, test func(*world)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			w.backends = map[string]string{}
			for _, e := range market {
				w.backends[e.endpoint] = e.backend
			}
			var second int
			w.clients = func() []request {
				second++
				all := []request{{products, http.StatusOK, 0.03}, {products, http.StatusOK, 0.03}}
				for endpoint, seconds := range every {
					switch {
					case second%seconds != 0:
					case endpoint == failedProducts:
						all = append(all, request{products, http.StatusBadGateway, 0.03})
					default:
						all = append(all, request{endpoint, http.StatusOK, 0.03})
					}
				}
				return all
			}
			w.startManager()
			defer w.stopManager()
			w.add(1, v1)
			w.play(240)
			test(w)
		})
	})
}

// deploy starts a job, and then replaces all replicas.
func (w *world) deploy(b build, accepted ...string) *job {
	j := w.startJob(b.version, accepted...)
	w.recreate(b)
	return j
}

// expect waits for a job, and checks its exit code and parts of its reason.
func (w *world) expect(j *job, code int, parts ...string) {
	w.t.Helper()
	w.finish(j)
	lacks := func(part string) bool { return !strings.Contains(j.deploy.Reason, part) }
	if j.code != code || slices.ContainsFunc(parts, lacks) {
		w.t.Errorf("got the exit code %d and %q; want %d and %q", j.code, j.deploy.Reason, code, parts)
	}
}

func TestAnAcceptedFindingEndsNothing(t *testing.T) {
	inShop(t, "later harm", timetable{promo: 1, checkout: 15}, func(w *world) {
		strict := w.startJob("v2")
		lenient := w.deploy(withFaults("v2", without(promo), failsAt(checkout)), removal+promo)
		w.expect(strict, exitHarm, "GET /promo has vanished")
		if strict.took > 70*time.Second || lenient.hasEnded() {
			w.t.Errorf("the job without --accept took %v; want it to end within 70 s, and before the other", strict.took)
		}
		w.expect(lenient, exitHarm, "POST /checkout is failing")
		if listed := w.deploys()[0].FollowUp; len(listed.Harm) != 1 || listed.Harm[0].Endpoint != checkout {
			w.t.Errorf("the list has the follow-up %+v; want the checkout's harm", listed)
		}
	})
	inShop(t, "a new leader", timetable{promo: 1, checkout: 15}, func(w *world) {
		w.handoverAt.Store(new(time.Now().Add(66 * time.Second)))
		w.expect(w.deploy(withFaults("v2", without(promo), failsAt(checkout)), removal+promo), exitHarm, "POST /checkout is failing")
	})
	inShop(t, "two removals", timetable{promo: 1, legacy: 12}, func(w *world) {
		one := w.startJob("v2", removal+promo)
		both := w.deploy(withFaults("v2", without(promo, legacy)), removal+promo, removal+legacy)
		w.expect(one, exitHarm, "GET /legacy has vanished")
		w.expect(both, exitInconclusive, "no harm found")
	})
	inShop(t, "a restricted endpoint also fails", timetable{cart: 1}, func(w *world) {
		var n int
		j := w.deploy(withFaults("v2", func(r *request) {
			if r.endpoint == cart {
				n++
				r.status = []int{http.StatusInternalServerError, 401, 401, 401, 401, 401, 401, 401, 401}[n%9]
			}
		}), restriction+cart)
		w.expect(j, exitHarm, "GET /cart is failing")
	})
	inShop(t, "the gateway dies", timetable{promo: 1}, func(w *world) {
		j := w.deploy(withFaults("v2", without(promo)), removal+promo)
		w.play(65)
		w.stopOldest(1)
		w.expect(j, exitHarm)
	})
	inShop(t, "the next deploy inherits only the unjudged harm", timetable{promo: 1, checkout: 15}, func(w *world) {
		first := w.deploy(withFaults("v2", without(promo), failsAt(checkout)), removal+promo)
		w.play(63)
		second := w.deploy(withFaults("v3", without(promo), failsAt(checkout)))
		w.expect(first, exitInconclusive, "the next deploy began")
		w.expect(second, exitHarm, "POST /checkout is failing")
		if len(second.deploy.Harm) != 1 {
			w.t.Errorf("got the harm %+v; want only that of the checkout", second.deploy.Harm)
		}
	})
}

func TestADeployThatWasCutShortIsNoBaseline(t *testing.T) {
	const noWayBack = "going back one step will not help: go back to version v1"

	cutShort := func(w *world, b build) {
		w.recreate(b)
		w.play(30)
	}
	inShop(t, "both have the harm", timetable{cart: 1}, func(w *world) {
		cutShort(w, withFaults("v2", failsAt(cart)))
		w.expect(w.deploy(withFaults("v3", failsAt(cart))), exitHarm, "GET /cart is failing", noWayBack)
		w.expect(w.deploy(v1), exitPass)
	})
	inShop(t, "two were cut short", timetable{cart: 1}, func(w *world) {
		cutShort(w, withFaults("v2", without(cart)))
		cutShort(w, withFaults("v3", without(cart)))
		w.expect(w.deploy(withFaults("v4", without(cart))), exitHarm, "GET /cart has vanished", noWayBack)
	})
	inShop(t, "it is no control either", timetable{cart: 1}, func(w *world) {
		cutShort(w, withFaults("v2", failsAt(cart)))
		j := w.startJob("v3")
		w.add(1, withFaults("v3", failsAt(cart)))
		w.expect(j, exitHarm, noWayBack)
	})
	inShop(t, "only the second has the harm", timetable{cart: 1}, func(w *world) {
		cutShort(w, v2)
		j := w.deploy(withFaults("v3", failsAt(cart)))
		w.expect(j, exitHarm, "GET /cart is failing")
		if strings.Contains(j.deploy.Reason, "one step") {
			w.t.Errorf("got %q; want no warning, because v2 was sound", j.deploy.Reason)
		}
	})
	inShop(t, "a rollback loses what it has added", timetable{cart: 1}, func(w *world) {
		cutShort(w, withFaults("v2", func(r *request) { r.endpoint = strings.Replace(r.endpoint, "cart", "basket", 1) }))
		w.expect(w.deploy(v1), exitPass)
	})
	inShop(t, "it has repaired what the baseline had", timetable{cart: 1}, func(w *world) {
		w.outside = failsAt(cart)
		w.play(30)
		w.outside = nil
		cutShort(w, v2)
		w.expect(w.deploy(withFaults("v3", failsAt(cart))), exitHarm, "GET /cart is failing")
	})
}

func TestAnEarlierOutageIsNotBlamed(t *testing.T) {
	// inOutage plays a test after the old process has failed n requests of GET /account, the last a while ago.
	inOutage := func(name string, n, quietSeconds int, test func(*world)) {
		every := timetable{profile: 1, login: 2, cart: 2}
		inShop(t, name, every, func(w *world) {
			delete(every, login)
			every[profile] = 30
			w.play(31)
			w.outside = failsAt(profile, login)
			w.play(30 * n)
			delete(every, profile)
			w.play(quietSeconds)
			every[profile] = 2
			every[login] = 2
			test(w)
		})
	}
	inOutage("three failures", 3, 45, func(w *world) {
		w.expect(w.deploy(v2), exitInconclusive, whyOutage, "POST /login is failing", whyBackendOutage+"users")
	})
	inOutage("long ago", 3, 20*60, func(w *world) { w.expect(w.deploy(v2), exitInconclusive, whyOutage) })
	inOutage("two failures", 2, 45, func(w *world) { w.expect(w.deploy(v2), exitHarm) })
	inOutage("harm at another backend", 3, 45, func(w *world) {
		w.expect(w.deploy(withFaults("v2", failsAt(cart))), exitHarm, "GET /cart is failing")
	})
	inOutage("another kind of failure", 3, 45, func(w *world) {
		w.outside = nil
		w.expect(w.deploy(withFaults("v2", answers(http.StatusBadGateway, profile, login))), exitHarm, profile, login)
	})
	inOutage("the backend is back", 3, 45, func(w *world) {
		w.outside = nil
		w.expect(w.deploy(withFaults("v2", failsAt(login))), exitHarm, "POST /login is failing")
	})
	inShop(t, "a burst has ended", timetable{profile: 1}, func(w *world) {
		w.outside = failsAt(profile)
		w.play(5)
		w.outside = nil
		w.play(45)
		w.expect(w.deploy(withFaults("v2", failsAt(profile))), exitHarm)
	})
	inShop(t, "a rollback does not end it", timetable{profile: 2}, func(w *world) {
		w.recreate(v2)
		w.outside = failsAt(profile)
		w.play(35)
		w.expect(w.deploy(v1), exitInconclusive, whyOutage)
	})
	inShop(t, "it began under a deploy that was cut short", timetable{profile: 2}, func(w *world) {
		w.recreate(v2)
		w.play(25)
		w.outside = failsAt(profile)
		w.play(20)
		w.expect(w.deploy(build{version: "v3"}), exitInconclusive, whyOutage)
	})
}

func TestAFailedDeployExcusesNoSuccessor(t *testing.T) {
	const (
		noWayBack    = "going back one step will not help: go back to version v1"
		maybeWayBack = "going back one step may not help: go back to version v1"
	)
	wrongPath := func(endpoints ...string) fault { return answers(statusOfWrongPath, endpoints...) }
	// rollBackUnseen serves v1 for less than an export interval.
	rollBackUnseen := func(w *world) {
		w.recreate(v1)
		w.play(6)
	}
	// afterFailure plays a test after v2 has failed for two endpoints.
	afterFailure := func(name string, test func(*world)) {
		inShop(t, name, timetable{cart: 1, checkout: 3, profile: 2}, func(w *world) {
			w.expect(w.deploy(withFaults("v2", failsAt(cart, profile))), exitHarm, cart, profile)
			test(w)
		})
	}
	afterFailure("it returns twice", func(w *world) {
		for _, version := range []string{"v3", "v4"} {
			rollBackUnseen(w)
			w.expect(w.deploy(withFaults(version, failsAt(cart, profile))), exitHarm, cart, profile, "against 0 of", "from before an earlier deploy that failed)", maybeWayBack)
		}
		w.expect(w.deploy(v1), exitPass)
	})
	afterFailure("one of two is repaired", func(w *world) {
		j := w.deploy(withFaults("v3", failsAt(profile)))
		w.expect(j, exitHarm, profile)
		if len(j.deploy.Harm) != 1 {
			w.t.Errorf("got the harm %+v; want only that of the account", j.deploy.Harm)
		}
	})
	afterFailure("nobody rolls back", func(w *world) {
		w.play(25 * 60)
		w.expect(w.deploy(withFaults("v3", failsAt(cart))), exitHarm, noWayBack)
	})
	afterFailure("after half an hour", func(w *world) {
		w.play(31 * 60)
		w.expect(w.deploy(withFaults("v3", failsAt(cart, profile))), exitPass, whyShared)
	})
	afterFailure("a deploy between was cut short", func(w *world) {
		w.recreate(withFaults("v3", failsAt(cart)))
		w.play(30)
		w.expect(w.deploy(withFaults("v4", failsAt(cart))), exitHarm, noWayBack)
	})
	afterFailure("an outage follows the repair", func(w *world) {
		w.expect(w.deploy(build{version: "v3"}), exitPass)
		w.outside = failsAt(cart)
		w.play(40)
		w.expect(w.deploy(build{version: "v4"}), exitPass, whyShared)
	})
	afterFailure("a new leader", func(w *world) {
		w.handoverAt.Store(new(time.Now()))
		rollBackUnseen(w)
		w.expect(w.deploy(withFaults("v3", failsAt(cart))), exitHarm, cart)
	})
	inShop(t, "without versions", timetable{cart: 1}, func(w *world) {
		for range 2 {
			w.expect(w.deploy(withFaults("v1", wrongPath(cart))), exitHarm, cart)
			rollBackUnseen(w)
		}
		w.expect(w.deploy(v1), exitPass)
	})
	inShop(t, "the backend goes before the repair", timetable{cart: 1, checkout: 2}, func(w *world) {
		w.expect(w.deploy(withFaults("v2", wrongPath(cart))), exitHarm, cart)
		w.outside = failsAt(cart, checkout)
		w.play(40)
		w.expect(w.deploy(build{version: "v3"}), exitPass, whyShared)
	})
	for _, versions := range [][]string{{"v2", "v1", "v3", "v4"}, {"v1", "v1", "v1", "v1"}} {
		inShop(t, "the rollback does not end an outage", timetable{cart: 1}, func(w *world) {
			j := w.deploy(build{version: versions[0]})
			w.outside = failsAt(cart)
			w.expect(j, exitHarm)
			for _, version := range versions[1:] {
				w.expect(w.deploy(build{version: version}), exitPass, whyShared)
			}
		})
	}
}

func TestAnEndpointWithoutAPastIsJudged(t *testing.T) {
	// The gate finds a few failures in a service without any, so this one always has some.
	inFlakyShop := func(name string, every timetable, test func(*world)) {
		every[failedProducts] = 5
		inShop(t, name, every, test)
	}
	// adding plays a test in which clients begin to call holds, one request in about 30.
	adding := func(name string, test func(w *world, add func(fault) *job)) {
		every := timetable{cart: 1, checkout: 2, profile: 1}
		inFlakyShop(name, every, func(w *world) {
			test(w, func(f fault) *job {
				every[holds] = 8
				return w.deploy(build{fmt.Sprint("v", len(w.deploys())+2), f})
			})
		})
	}
	adding("it fails", func(w *world, add func(fault) *job) {
		w.expect(add(failsAt(holds)), exitHarm, "GET /holds is failing", "no earlier ones")
	})
	adding("it works", func(w *world, add func(fault) *job) { w.expect(add(nil), exitPass) })
	adding("it rejects", func(w *world, add func(fault) *job) {
		w.expect(add(answers(http.StatusUnauthorized, holds)), exitPass)
	})
	adding("it rejects half, and fails the rest", func(w *world, add func(fault) *job) {
		var n int
		w.expect(add(func(r *request) {
			if r.endpoint == holds {
				n++
				r.status = []int{http.StatusUnauthorized, statusOfWrongPath}[n%2]
			}
		}), exitHarm, "GET /holds is failing")
	})
	adding("its backend was down", func(w *world, add func(fault) *job) {
		w.outside = failsAt(cart, checkout, holds)
		w.play(40)
		w.expect(add(nil), exitInconclusive, "an outage that began before the deploy")
	})
	adding("another backend was down", func(w *world, add func(fault) *job) {
		w.outside = failsAt(profile)
		w.play(40)
		w.expect(add(failsAt(holds)), exitHarm, "GET /holds is failing")
	})
	adding("its backend starts late", func(w *world, add func(fault) *job) {
		j := add(nil)
		w.outside = failsAt(holds)
		w.play(30)
		w.outside = nil
		w.expect(j, exitPass)
	})
	adding("it fails again after half an hour", func(w *world, add func(fault) *job) {
		w.expect(add(failsAt(holds)), exitHarm)
		w.recreate(withFaults("v1", without(holds)))
		w.play(35 * 60)
		w.expect(add(failsAt(holds)), exitHarm, "GET /holds is failing")
	})

	// quiet plays a test after login has had two requests, a while ago.
	quiet := func(name string, outside fault, quietSeconds, seconds int, test func(*world)) {
		every := timetable{cart: 1, profile: 1}
		inFlakyShop(name, every, func(w *world) {
			w.outside = outside
			every[login] = 10
			w.play(20)
			delete(every, login)
			w.play(quietSeconds)
			every[login] = seconds
			test(w)
		})
	}
	for _, quietSeconds := range []int{60, 20 * 60} {
		quiet("two earlier requests were served", nil, quietSeconds, 25, func(w *world) {
			w.expect(w.deploy(withFaults("v2", failsAt(login))), exitHarm, "POST /login is failing", "against 0 of 2")
		})
	}
	quiet("two earlier requests have failed", failsAt(login), 60, 25, func(w *world) {
		w.expect(w.deploy(v2), exitInconclusive, "against 2 of 2), which does not count")
	})
	// After an hour, the processes that got those requests are forgotten, and only the stored month has them.
	afterAnHour := func(w *world) {
		w.recreate(v2)
		clients := w.clients
		w.clients = func() []request { return nil }
		w.play(61 * 60)
		w.clients = func() []request {
			return slices.DeleteFunc(clients(), func(r request) bool { return r.endpoint == login })
		}
		w.play(120)
		w.clients = clients
	}
	quiet("they were served long ago", nil, 20, 25, func(w *world) {
		afterAnHour(w)
		w.expect(w.deploy(withFaults("v3", failsAt(login))), exitHarm, "POST /login is failing", "against 0 of 2")
	})
	quiet("they have failed long ago", failsAt(login), 20, 25, func(w *world) {
		afterAnHour(w)
		w.expect(w.deploy(build{version: "v3"}), exitInconclusive, "POST /login is failing")
	})
	quiet("fewer than ten", nil, 60, 40, func(w *world) {
		w.expect(w.deploy(withFaults("v2", failsAt(login))), exitInconclusive, "whether POST /login works")
	})
}

func TestARepairMakesUpForNoHarm(t *testing.T) {
	inShop(t, "an endpoint returns broken", timetable{profile: 3, login: 6}, func(w *world) {
		w.expect(w.deploy(withFaults("v2", failsAt(profile), without(login))), exitHarm)
		w.play(300)
		w.expect(w.deploy(withFaults("v3", failsAt(login))), exitHarm, "POST /login is failing")
	})
}

func TestAVerdictNamesAllFailures(t *testing.T) {
	inShop(t, "three reasons", timetable{cart: 1, profile: 1, login: 50}, func(w *world) {
		w.outside = failsAt(cart)
		w.play(40)
		j := w.deploy(withFaults("v2", failsAt(login)))
		w.outside = failsAt(cart, profile)
		w.play(22)
		w.outside = failsAt(cart)
		w.finish(j)
		want := map[string]string{cart: whyShared, profile: whyEnded, login: whyUnproven}
		for _, e := range j.deploy.Seen.Endpoints {
			i := slices.IndexFunc(j.deploy.Excused, func(f api.DeployFinding) bool { return f.Endpoint == e.Endpoint })
			isNamed := i >= 0 && j.deploy.Excused[i].Why == want[e.Endpoint] && strings.Contains(j.deploy.Reason, e.Endpoint)
			if isNamed != (e.After.Failed > 0) {
				w.t.Errorf("%s had %.0f failures, and the reason is %q; want %q", e.Endpoint, e.After.Failed, j.deploy.Reason, want[e.Endpoint])
			}
		}
		if j.code == exitHarm || len(j.deploy.Excused) != len(want) {
			w.t.Errorf("got the exit code %d and %+v; want no harm, and the reasons %q", j.code, j.deploy.Excused, want)
		}
	})
}

func TestARenamedServiceIsNotGone(t *testing.T) {
	// inRename plays a test of a deploy that changes the names of the replicas.
	inRename := func(name, service, environment string, b build, test func(*world, *job)) {
		inShop(t, name, timetable{cart: 1}, func(w *world) {
			j := w.startJob("")
			w.service = service
			w.environment = environment
			w.recreate(b)
			test(w, j)
		})
	}
	passes := func(w *world, j *job) { w.expect(j, exitPass) }
	inRename("another name", "storefront", "", v1, passes)
	inRename("an environment", "shop", "production", v2, passes)
	inRename("with harm", "storefront", "", withFaults("v2", failsAt(cart)), func(w *world, j *job) {
		w.expect(j, exitHarm, "GET /cart is failing")
	})
	inRename("an environment and its rollback", "shop", "production", v2, func(w *world, first *job) {
		w.expect(first, exitPass)
		second := w.startJob("")
		w.environment = ""
		w.recreate(v1)
		w.expect(second, exitPass)
	})
	inRename("and then gone", "storefront", "", v2, func(w *world, j *job) {
		w.play(45)
		w.stopOldest(1)
		w.expect(j, exitHarm)
	})
	for _, earlier := range []int{12, 120} {
		inShop(t, "staging was running", timetable{cart: 1}, func(w *world) {
			w.service = "shop-staging"
			w.add(1, v2)
			w.play(earlier)
			w.service = "shop"
			j := w.startJob("")
			w.stopOldest(1)
			w.expect(j, exitHarm, "has not come back")
		})
	}
}
