package deploys

import (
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
