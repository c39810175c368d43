package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestEachLockedOutConsumerHasItsIncident(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		routes := []*route{f.route("/a", 3), f.route("/a", 3), f.route("/a", 10)}
		routes[0].consumer, routes[1].consumer = "acme", "globex"
		f.hold(0, 5*time.Minute)
		for _, r := range []*route{routes[0], routes[1], routes[0]} {
			r.fail = f.share(1, invalidKey)
			f.await(1, 40*time.Second)
			f.hold(1, time.Minute)
			r.fail = nil
			f.await(0, time.Minute)
			f.hold(0, 2*time.Minute)
		}
		if h := f.history(); len(h) != 2 || h[0].Returns+h[1].Returns != 1 {
			f.t.Errorf("got %+v; want two incidents, of which one has returned", h)
		}
	})
}

func TestLockedOutConsumerIsNamed(t *testing.T) {
	for name, before := range map[string]func(f *fleet, own []*route){
		"after a pause": func(f *fleet, own []*route) {
			for _, rate := range []float64{0, own[0].rate} {
				for _, r := range own {
					r.rate = rate
				}
				f.hold(0, 11*time.Minute)
			}
		},
		"beside a bot": func(f *fleet, own []*route) {
			f.route(own[0].path, 20).fail = f.share(1, invalidKey)
			f.hold(0, 3*time.Minute)
		},
		"one instance after the other": func(f *fleet, own []*route) {
			for share := 0.0; share < 1; share += 1. / 300 {
				failAll(own, f.share(share, invalidKey))()
				f.second()
			}
		},
	} {
		simulate(t, name, func(f *fleet) {
			f.manyRoutes(4, 10)
			own := f.manyRoutes(4, 0.3)
			for _, r := range own {
				r.consumer = "acme"
			}
			f.hold(0, 20*time.Minute)
			before(f, own)
			failAll(own, f.share(1, invalidKey))()
			f.await(1, time.Minute)
			for range 30 {
				f.second()
			}
			if got := f.watcher.Current(); len(got) != 1 || len(got[0].Consumers) != 1 || got[0].Consumers[0].Name != "acme" {
				f.t.Errorf("got %+v; want one incident of acme", got)
			}
		})
	}
}

func TestIrregularConsumerIsLockedOut(t *testing.T) {
	// Each function returns the rate at one endpoint for the next second, and the share that is rejected.
	for name, client := range map[string]func(f *fleet) func(lockedOut bool) (rate, share float64){
		"it sends in bursts": func(f *fleet) func(bool) (float64, float64) {
			next := f.now
			return func(bool) (float64, float64) {
				if f.now.Sub(next) >= 4*time.Second {
					next = next.Add(time.Duration(15+f.rand.IntN(20)) * time.Second)
				}
				if f.now.Before(next) {
					return 0, 1
				}
				return 1.5, 1
			}
		},
		"half of its instances fail, and retry": func(*fleet) func(bool) (float64, float64) {
			return func(lockedOut bool) (float64, float64) {
				if lockedOut {
					return 1.2, 2. / 3
				}
				return 0.8, 0
			}
		},
	} {
		simulate(t, name, func(f *fleet) {
			f.manyRoutes(20, 3)
			failAll(f.manyRoutes(8, 0.1), f.share(1, invalidKey))()
			own, next := f.manyRoutes(4, 0), client(f)
			for second := range 720 {
				rate, share := next(second >= 600)
				for _, r := range own {
					r.consumer, r.rate = "acme", rate
					if second >= 600 {
						r.fail = f.share(share, invalidKey)
					}
				}
				f.second()
			}
			if got := f.history(); len(got) != 1 || len(got[0].Consumers) != 1 || got[0].Consumers[0].Name != "acme" || !got[0].Until.IsZero() || got[0].Returns > 0 {
				f.t.Errorf("got %+v; want one lasting incident of acme", got)
			}
		})
	}
}

func TestPausesBesideStrangersAreNoLockout(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		f.manyRoutes(12, 1)
		// Three consumers work and pause at random. Later, strangers come and go at one endpoint, and at all.
		clients := [][]*route{f.manyRoutes(1, 0), f.manyRoutes(4, 0), f.manyRoutes(8, 0), f.manyRoutes(1, 0), f.manyRoutes(12, 0)}
		for second := range 2 * 3600 {
			for i, routes := range clients {
				rate, lasts := 0.0, 40
				if routes[0].rate == 0 && (i < 3 || second > 600) {
					rate = (1 + 3*f.rand.Float64()) / float64(len(routes))
				}
				if i >= 3 {
					lasts = 300
					failAll(routes, f.share(1, invalidKey))()
				}
				if f.rand.IntN(lasts) == 0 {
					for _, r := range routes {
						r.rate, r.consumer = rate, fmt.Sprint("c", i)
					}
				}
			}
			f.second()
		}
		for _, in := range f.history() {
			if in.Severity == api.Critical && in.ConsumerCount > 0 {
				f.t.Errorf("got %s; want no consumer locked out", in.Sentence(clock))
			}
		}
	})
}

func TestKeysOfOneServiceDoNotBlameItsBackend(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		service := f.manyRoutes(60, 3)[:4]
		for _, r := range service {
			r.backend = "billing:80"
		}
		f.hold(0, 5*time.Minute)
		failAll(service, f.share(0.1, unknownKey))()
		f.await(1, time.Minute)
		if in := f.watcher.Current()[0]; in.Reason != string(unknownKey.reason) || in.Backends != nil {
			f.t.Errorf("got %+v; want the unknown key, and no backend", in)
		}
	})
}

func TestRejectionsAtAnotherEndpointAreAnotherIncident(t *testing.T) {
	simulate(t, "seed", func(f *fleet) {
		for _, r := range f.manyRoutes(4, 5)[:2] {
			f.hold(0, 3*time.Minute)
			r.fail = f.share(1, invalidKey)
			f.await(1, time.Minute)
			r.fail = nil
			f.await(0, time.Minute)
		}
		if h := f.history(); len(h) != 2 {
			f.t.Errorf("got %+v; want two incidents", h)
		}
	})
}

func TestOfTwoWhoReturnOnlyTheRevokedOneIsNotHarmed(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		c := f.customers(3, 2)
		c[2].rate = 10
		f.hold(0, 45*time.Second)
		setRates(c[:2], 0)
		f.revoked, f.revokedAt = "c0", f.now
		f.hold(0, time.Duration(85+f.rand.IntN(10))*time.Second)
		setRates(c[:2], 2)
		formerKey := invalidKey
		formerKey.genuine = true
		failAll(c[:2], f.share(1, formerKey))()
		f.run(time.Minute)
		if got := f.watcher.Current(); len(got) != 1 || got[0].Severity != api.Critical || len(got[0].Consumers) != 1 || got[0].Consumers[0].Name != "c1" {
			f.t.Errorf("got %q; want a page for c1", f.lines())
		}
	})
}
