package incident

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func status(code int) failure {
	return failure{reason: reason.BackendStatus, status: code, backend: true}
}

// scene is simulate with nodes that count on the clock's marks.
func scene(t *testing.T, name string, play func(*fleet)) {
	simulate(t, name, func(f *fleet) {
		for _, n := range f.nodes {
			n.next = f.now.Add(f.interval)
		}
		play(f)
	})
}

// customers adds n consumers of one endpoint.
func (f *fleet) customers(n int, rate float64) (routes []*route) {
	for i := range n {
		routes = append(routes, f.route("/a", rate))
		routes[i].consumer = fmt.Sprint("c", i)
	}
	return routes
}

// worst runs for a time, and returns the highest severity in it.
func (f *fleet) worst(d time.Duration) (worst api.Severity) {
	for range d / time.Second {
		f.second()
		for _, in := range f.watcher.Current() {
			if in.Until.IsZero() && alerting.Worse(in.Severity, worst) {
				worst = in.Severity
			}
		}
	}
	return worst
}

func setRates(routes []*route, rate float64) {
	for _, r := range routes {
		r.rate = rate
	}
}

// Five customers send ten requests a second. Each change is judged for a minute.
func TestWhatPages(t *testing.T) {
	all := func(share float64, how failure) func(*fleet, []*route) {
		return func(f *fleet, c []*route) { failAll(c, f.share(share, how))() }
	}
	one := func(rate float64, how failure) func(*fleet, []*route) {
		return func(f *fleet, c []*route) { c[0].rate, c[0].fail = rate, f.share(1, how) }
	}
	afterAPause := func(consumer string, how failure) func(*fleet, []*route) {
		return func(f *fleet, _ []*route) {
			r := f.route("/desk", 2)
			r.consumer = consumer
			f.run(time.Minute)
			r.rate = 0
			f.run(20 * time.Minute)
			r.rate, r.fail = 2, f.share(1, how)
		}
	}
	formerKey := func(revoked string) func(*fleet, []*route) {
		return func(f *fleet, c []*route) {
			c[0].rate, f.revoked, f.revokedAt = 0, revoked, f.now
			f.run(20 * time.Minute)
			one(2, failure{reason: reason.APIKeyInvalid, status: 401, genuine: true})(f, c)
		}
	}
	for _, tt := range []struct {
		name   string
		change func(*fleet, []*route)
		want   api.Severity
	}{
		{"a stop", func(f *fleet, c []*route) { f.run(habitAfter); setRates(c, 0) }, api.Critical},
		{"a lull", func(_ *fleet, c []*route) { setRates(c, 0.3) }, api.Warning},
		{"a third fails", all(1./3, status(503)), api.Critical},
		{"a login page", all(1, failure{status: 302}), api.Critical},
		{"everybody's 404", all(1, status(404)), api.Critical},
		{"one customer's 409", one(2, status(409)), api.Warning},
		{"one customer's 400, with retries", one(6, status(400)), api.Warning},
		{"one customer's 403", one(2, status(403)), api.Critical},
		{"one customer's key", one(2, invalidKey), api.Critical},
		{"its revoked key", func(f *fleet, c []*route) { f.revoked, f.revokedAt, c[0].fail = "c0", f.now, f.share(1, invalidKey) }, ""},
		{"its quota", one(2, failure{reason: reason.QuotaExceeded, status: 429}), ""},
		{"403 after a pause", afterAPause("", status(403)), api.Critical},
		{"a customer's 403 after a pause", afterAPause("desk", status(403)), api.Critical},
		{"a key after a pause", afterAPause("desk", invalidKey), api.Critical},
		{"a key after a pause, while others are served", formerKey(""), api.Critical},
		{"a key that was revoked in a pause", formerKey("c0"), ""},
		{"403 after a pause of all", func(f *fleet, c []*route) {
			setRates(c, 0)
			f.run(70 * time.Second)
			f.route("/a", 10).fail = f.share(1, status(403))
			f.run(40 * time.Second)
			f.want(strings.Join(f.lines(), "\n"), "^All requests .* (rejected|refused) .*$")
		}, api.Critical},
		{"a scanner in a pause", afterAPause("", tokenMissing), ""},
	} {
		scene(t, tt.name, func(f *fleet) {
			c := f.customers(5, 2)
			f.hold(0, 2*time.Minute+time.Duration(f.rand.IntN(10))*time.Second)
			tt.change(f, c)
			if got := f.worst(55 * time.Second); got != tt.want {
				f.t.Errorf("got %q, %q; want %q", got, f.lines(), tt.want)
			}
		})
	}
}

func TestFlooderIsTheCause(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		c := f.customers(4, 1)
		f.hold(0, time.Minute)
		c[0].rate = 30
		failAll(c, f.share(0.7, failure{reason: reason.RateLimit, status: 503}))()
		for range 3 { // it comes in waves
			f.run(time.Minute)
			limit := c[0].fail
			failAll(c, nil)()
			f.run(40 * time.Second)
			failAll(c, limit)()
		}
		if h := f.history(); len(h) != 1 || h[0].Severity != api.Critical || h[0].CausedBy != "c0" || h[0].ConsumerCount != 3 {
			f.t.Errorf("got %+v; want a page with c0 as its cause, and three victims", h)
		}
	})
}

func TestSilenceEndsWhenRejectionsBegin(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		c := f.customers(4, 2.5)
		f.hold(0, 2*time.Minute)
		setRates(c, 0)
		f.run(45 * time.Second)
		setRates(c, 2.5)
		failAll(c, f.share(1, invalidKey))()
		f.run(2 * time.Minute)
		if e := f.history()[0].Episodes; len(e) != 2 || e[0].Until.After(e[1].Since) || e[0].Missing < 380 || e[0].Missing > 520 {
			f.t.Errorf("got %+v; want about 450 missing requests, and then the rejections", e)
		}
	})
}

func TestSlowBackendIsNotPinnedOnAConsumer(t *testing.T) {
	for name, how := range map[string]failure{"beside a scanner": invalidKey, "beside a customer's mistakes": status(409)} {
		scene(t, name, func(f *fleet) {
			c := f.customers(2, 5)
			c[1].fail = f.share(1, how)
			f.run(3 * time.Minute)
			c[0].latency = 600 * time.Millisecond
			f.run(2 * time.Minute)
			f.want(strings.Join(f.lines(), "\n"), "equests to GET /a are slow")
		})
	}
}

func TestRolloutThatServedWellIsNotNamed(t *testing.T) {
	for name, tt := range map[string]struct {
		rate float64 // between the rollout and the harm
		how  failure
		want string
	}{
		"a backend fails":       {10, status(500), "It did not begin with a rollout"},
		"nothing has tried it":  {0, status(500), "Revision 2 was rolled out"},
		"the gateway's own key": {10, unknownKey, "Revision 2 was rolled out"},
	} {
		scene(t, name, func(f *fleet) {
			r := f.route("/a", 10)
			f.run(time.Minute)
			f.revision, r.rate = 2, tt.rate
			f.rollouts = []api.Rollout{{Group: simGroup, From: 1, To: 2, Started: f.now, Ended: f.now.Add(time.Second), Confirmed: []binnacle.NodeID{"gw-1"}}}
			f.run(2 * time.Minute)
			r.rate, r.fail = 10, f.share(1, tt.how)
			f.run(time.Minute)
			f.want(strings.Join(f.lines(), "\n"), "(fail|rejected) .*"+tt.want)
		})
	}
}

func TestNewManagerJudgesAtOnce(t *testing.T) {
	for want, setUp := range map[string]func(*fleet, *route){
		"GET /a fail":            func(f *fleet, r *route) { r.fail = f.share(0.3, status(503)) },
		"rejected, only on gw-1": func(f *fleet, r *route) { r.fail = onFirstNode(f.share(1, unknownKey)) },
		"slow, .* only on gw-1":  func(f *fleet, _ *route) { f.nodes[0].delay = time.Second },
	} {
		scene(t, want, func(f *fleet) {
			if len(f.nodes) > 1 {
				setUp(f, f.route("/a", 15))
				f.want(f.await(1, 45*time.Second)[0], want)
			}
		})
	}
}
