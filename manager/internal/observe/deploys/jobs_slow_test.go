//go:build slow

package deploys

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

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
