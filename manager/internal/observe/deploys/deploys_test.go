package deploys

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

var (
	firstSeed = flag.Uint64("deploys.seed", 1, "the first seed")
	seeds     = flag.Uint64("deploys.seeds", 1, "the number of seeds for each scene")
)

func atCheckout(f fault) fault {
	return func(r *request) {
		if r.endpoint == checkout {
			f(r)
		}
	}
}

var (
	breaks  = atCheckout(func(r *request) { r.status = http.StatusInternalServerError })
	rejects = atCheckout(func(r *request) { r.status = http.StatusUnauthorized })
	removes = atCheckout(func(r *request) { r.endpoint = "" })
	delays  = atCheckout(func(r *request) { r.seconds += 0.4 })

	v1, v2 = build{version: "v1"}, build{version: "v2"}
)

// hangs makes the checkout fail after a timeout.
func hangs(timeout time.Duration) fault {
	return atCheckout(func(r *request) { r.status, r.seconds = http.StatusInternalServerError, timeout.Seconds() })
}

const timesOut = "v2 " + failing + ", POST /checkout slow"

var longPolls = atCheckout(func(r *request) { r.seconds = 45 })

const failing = "fail, POST /checkout failing"

// A scene begins after three replicas of v1 have served for two minutes.
type scene struct {
	name, want    string
	prepare, play func(*world)
	// isPrompt demands a marker within two exports of the first stop, and a verdict within two minutes.
	isPrompt bool
}

func atOnce(b build) func(*world)  { return func(w *world) { w.recreate(b) } }
func rolling(b build) func(*world) { return func(w *world) { w.roll(b, 5) } }

// onTop adds five requests a second after a harmless deploy.
func onTop(r request) func(*world) {
	return func(w *world) {
		w.recreate(v2)
		usual := w.clients
		w.clients = func() []request { return append(usual(), r, r, r, r, r) }
	}
}

// besides adds some requests a second to those of the clients.
func besides(perSecond float64, r request) func(*world) {
	return func(w *world) {
		usual := w.clients
		w.clients = func() []request {
			all := usual()
			for at := w.dice.ExpFloat64(); at < perSecond; at += w.dice.ExpFloat64() {
				all = append(all, r)
			}
			return all
		}
	}
}

var (
	browsers     = besides(1, request{preflights, http.StatusNoContent, 0.001})
	thinBrowsers = func(w *world) {
		w.clients = w.shop(0.3)
		besides(0.3, request{preflights, http.StatusNoContent, 0.001})(w)
	}
	scansOptions = besides(3, request{preflights, http.StatusNotFound, 0.001})
	withoutToken = besides(1.5, request{checkout, http.StatusUnauthorized, 0.001})
)

func answersPreflights(endpoint string, status int) fault {
	return func(r *request) {
		if strings.HasPrefix(r.endpoint, preflights) {
			r.endpoint, r.status = endpoint, status
		}
	}
}

var dropsCORS = build{"v2", answersPreflights(preflights, http.StatusMethodNotAllowed)}

const unanswered = "v2 fail, OPTIONS unanswered"

const dropped = "v2 pass, notice POST /checkout admitting"

// afterDropping deploys a version without authentication, and then another.
func afterDropping(b build) func(*world) {
	return func(w *world) {
		w.recreate(build{"v2", func(r *request) { r.status = http.StatusOK }})
		w.awaitVerdict()
		w.recreate(b)
	}
}

func crashLoop(replicas int, b build) func(*world) {
	return func(w *world) {
		for _, backOff := range []int{1, 10, 20, 40, 80} {
			w.stopNewest(replicas)
			w.play(backOff)
			w.add(replicas, b)
			w.play(25)
		}
	}
}

var scenes = []scene{
	{name: "harmless at once", want: "v2 pass", play: atOnce(v2), isPrompt: true},
	{name: "harmless rolling", want: "restart pass", play: rolling(v1), isPrompt: true},
	{name: "broken at once", want: "restart " + failing, play: atOnce(build{"v1", breaks}), isPrompt: true},
	{name: "broken rolling", want: "v2 " + failing, play: rolling(build{"v2", breaks}), isPrompt: true},
	{name: "removed at once", want: "v2 fail, POST /checkout vanished", play: atOnce(build{"v2", removes}), isPrompt: true},
	{name: "removed rolling", want: "restart fail, POST /checkout vanished", play: rolling(build{"v1", removes}), isPrompt: true},
	{name: "rejecting", want: "v2 fail, POST /checkout rejecting", play: rolling(build{"v2", rejects}), isPrompt: true},
	{name: "slow", want: "v2 fail, POST /checkout slow", play: atOnce(build{"v2", delays}), isPrompt: true},
	{name: "hanging at once", want: timesOut, play: atOnce(build{"v2", hangs(6 * time.Minute)})},
	{name: "hanging rolling", want: timesOut, play: rolling(build{"v2", hangs(2 * time.Minute)})},
	{name: "hanging for longer than a job waits", want: "v2 inconclusive", play: atOnce(build{"v2", hangs(time.Hour)})},
	{name: "long poll", want: "v2 pass", prepare: func(w *world) { w.outside = longPolls }, play: atOnce(v2), isPrompt: true},
	{name: "slow roll", want: "restart " + failing, play: func(w *world) { w.roll(build{"v1", breaks}, 50) }},
	{name: "canary", want: "v2 " + failing, play: func(w *world) { w.add(1, build{"v2", breaks}) }},
	{name: "blue and green", want: "restart pass", play: func(w *world) {
		w.add(3, v1)
		w.play(90)
		w.stopOldest(3)
	}},
	{name: "late readiness", want: "restart pass", play: func(w *world) {
		for range 3 {
			w.add(1, v1)
			w.replicas[3].isUnready = true
			w.play(22)
			w.replicas[3].isUnready = false
			w.stopOldest(1)
		}
	}},
	{name: "long period", want: "restart " + failing, prepare: func(w *world) { w.period = 30 * time.Second }, play: rolling(build{"v1", breaks})},
	{name: "little traffic", want: "v2 inconclusive", prepare: func(w *world) { w.clients = w.shop(0.3) }, play: atOnce(v2)},
	{name: "no traffic", want: "restart inconclusive", play: func(w *world) {
		w.clients = w.shop(0)
		w.recreate(v1)
	}},
	{name: "renamed parameter", want: "v2 pass", play: atOnce(build{"v2", func(r *request) { r.endpoint = strings.Replace(r.endpoint, "{id}", "{sku}", 1) }})},
	{name: "scanner", want: "v2 pass", play: onTop(request{seconds: 0.001})},
	{name: "bot", want: "v2 pass", play: onTop(request{checkout, http.StatusUnauthorized, 0.001})},
	{name: "outage before", want: "v2 pass, shared POST /checkout failing", play: func(w *world) {
		w.outside = breaks
		w.play(20)
		w.recreate(v2)
	}},
	{name: "outage during", want: "v2 pass, shared POST /checkout failing", play: func(w *world) {
		w.outside = breaks
		w.roll(v2, 15)
	}},
	{name: "short outage after", want: "v2 pass", play: func(w *world) {
		w.recreate(v2)
		w.play(10)
		w.outside = breaks
		w.play(15)
		w.outside = nil
	}},
	{name: "rollback and second try", want: "restart " + failing + "; restart pass; restart " + failing, play: func(w *world) {
		w.roll(build{"v1", breaks}, 5)
		w.awaitVerdict()
		w.roll(v1, 5)
		w.awaitVerdict()
		w.recreate(build{"v1", breaks})
	}},
	{name: "hasty second try", want: "restart " + failing + "; restart inconclusive; restart " + failing, play: func(w *world) {
		w.recreate(build{"v1", breaks})
		w.awaitVerdict()
		w.recreate(v1)
		w.play(40)
		w.recreate(build{"v1", breaks})
	}},
	{name: "right after a pass", want: "restart pass; restart " + failing, play: func(w *world) {
		w.roll(v1, 20)
		w.awaitVerdict()
		slices.Reverse(w.replicas)
		w.roll(build{"v1", breaks}, 5)
	}},
	{name: "early rollback", want: "v2 inconclusive; v1 pass", play: func(w *world) {
		w.recreate(v2)
		w.play(25)
		w.recreate(v1)
	}},
	{name: "after an eviction", want: "restart pass; restart " + failing, play: func(w *world) {
		w.stopOldest(1)
		w.add(1, v1)
		w.awaitVerdict()
		slices.Reverse(w.replicas) // Kubernetes replaces the youngest first.
		w.roll(build{"v1", breaks}, 10)
	}},
	{name: "all endpoints removed", want: "v2 fail, GET /products/{id} vanished, POST /checkout vanished", play: atOnce(build{"v2", func(r *request) { r.endpoint = "" }})},
	{name: "partly broken", want: "v2 " + failing, play: func(w *world) {
		w.recreate(build{"v2", func(r *request) {
			if w.dice.IntN(5) == 0 {
				breaks(r)
			}
		}})
	}},
	{name: "one crashes", want: "restart fail, crash loop", play: crashLoop(1, v1)},
	{name: "all crash", want: "v2 fail, crash loop", play: crashLoop(3, v2)},
	{name: "scaling", play: func(w *world) {
		w.add(2, v1)
		w.play(60)
		w.stopOldest(2)
		w.play(60)
		w.add(1, v1)
		w.play(20)
		w.stopNewest(1)
	}},
	{name: "scaling and a later shutdown", play: func(w *world) {
		w.play(4)
		w.add(2, v1)
		w.play(80)
		w.stopOldest(2)
		w.play(122)
		w.stopOldest(3)
	}},
	{name: "scaling without Collector", play: func(w *world) {
		w.isCutOff = true
		w.play(25)
		w.add(1, v1)
		w.play(9)
		w.isCutOff = false
	}},
	{name: "manager restarts", play: func(w *world) {
		w.stopManager()
		w.play(30)
		w.startManager()
		w.play(30)
	}},
	{name: "deploy without manager", want: "v2 " + failing, play: func(w *world) {
		w.stopManager()
		w.recreate(build{"v2", breaks})
		w.play(20)
		w.startManager()
	}},
	{name: "manager restarts before the verdict", want: "restart " + failing, play: func(w *world) {
		w.roll(build{"v1", breaks}, 5)
		w.play(20)
		w.stopManager()
		w.startManager()
	}},
	{name: "new leader", want: "v2 " + failing, prepare: func(w *world) { w.handoverAt.Store(new(time.Now().Add(160 * time.Second))) }, play: rolling(build{"v2", breaks})},
	{name: "preflights refused", want: unanswered, prepare: browsers, play: rolling(dropsCORS), isPrompt: true},
	{name: "preflights refused in thin traffic", want: unanswered, prepare: thinBrowsers, play: atOnce(dropsCORS)},
	{name: "preflights need a token", want: unanswered, prepare: browsers, play: atOnce(build{"v2", answersPreflights("OPTIONS /checkout", http.StatusUnauthorized)})},
	{name: "preflights lose their route", want: "v2 pass", prepare: besides(3, request{"OPTIONS /checkout", http.StatusNoContent, 0.001}),
		play: atOnce(build{"v2", answersPreflights(preflights, http.StatusNoContent)})},
	{name: "scanner among browsers", want: "v2 pass", prepare: browsers, play: func(w *world) {
		w.recreate(v2)
		scansOptions(w)
	}},
	{name: "scanner without browsers", want: "v2 pass", play: onTop(request{preflights, http.StatusNotFound, 0.001})},
	{name: "authentication repaired", want: dropped + "; v1 pass", prepare: withoutToken, play: afterDropping(v1)},
	{name: "authentication repaired badly", want: dropped + "; v1 fail, POST /checkout rejecting", prepare: withoutToken, play: afterDropping(build{"v1", rejects})},
	{name: "authentication kept", want: "v2 pass", prepare: withoutToken, play: atOnce(v2)},
	{name: "harm after a refused file", want: "refused inconclusive; v2 " + failing, play: func(w *world) {
		w.stopOldest(3)
		for _, backOff := range []int{10, 20} {
			w.add(1, build{version: "refused"})
			w.export(w.replicas[0])
			w.stopOldest(1)
			w.play(backOff)
		}
		w.add(3, build{"v2", breaks})
	}},
	{name: "harm after a long outage", want: "v2 " + failing, play: func(w *world) {
		w.stopOldest(3)
		w.play(11 * 60)
		w.add(3, build{"v2", breaks})
	}},
	{name: "new processes die", want: "v2 fail", play: func(w *world) {
		w.recreate(v2)
		w.play(25)
		w.stopOldest(3)
	}},
	{name: "rollback of fast failures", want: "v2 " + failing + "; v1 pass", play: func(w *world) {
		w.recreate(build{"v2", atCheckout(func(r *request) { r.status, r.seconds = http.StatusInternalServerError, 0.001 })})
		w.awaitVerdict()
		w.play(120)
		w.recreate(v1)
	}, prepare: func(w *world) {
		w.outside = atCheckout(func(r *request) {
			if r.status == http.StatusOK {
				r.seconds += 0.2
			}
		})
	}},
}

func TestScenes(t *testing.T) { playScenes(t, isQuickScene) }

// isQuickScene chooses the scenes of the quick suite. TestOtherScenes plays the rest.
func isQuickScene(index int) bool { return index%4 == 0 }

func playScenes(t *testing.T, isChosen func(index int) bool) {
	for i, s := range scenes {
		if !isChosen(i) {
			continue
		}
		for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
			t.Run(fmt.Sprint(s.name, " ", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, seed*100+uint64(i))
					w.sharesAddress = (seed+uint64(i))%2 == 0
					s.run(w)
				})
			})
		}
	}
}

func (s scene) run(w *world) {
	t := w.t
	if s.prepare != nil {
		s.prepare(w)
	}
	w.startManager()
	defer func() { w.stopManager() }()
	w.play(w.dice.IntN(10))
	w.add(3, v1)
	w.play(120 + w.dice.IntN(10))
	began := time.Now()
	s.play(w)
	w.awaitVerdict()
	w.play(30)

	all := w.deploys()
	if got := w.summary(); got != s.want {
		t.Fatalf("got %q; want %q (one address: %v)\n%+v", got, s.want, w.sharesAddress, all)
	}
	want := 2 * len(all)
	for _, d := range all {
		if d.FollowUp != nil && d.FollowUp.Result != "" {
			want++
		}
	}
	if got := len(must(w.events.List(t.Context(), events.Filter{Kind: eventPrefix}))); got != want {
		t.Errorf("got %d events; want %d: a marker and a verdict for each deploy, and one for each follow-up", got, want)
	}
	if !s.isPrompt {
		return
	}
	d := all[0]
	if late := d.Started.Sub(began); late < 0 || late > 2*time.Second {
		t.Errorf("the deploy starts %v after the scene; want the start of its first process", late)
	}
	marked, judged := d.Detected.Sub(d.Started), d.Decided.Sub(d.Started)
	t.Logf("marked after %v, and judged after %v", marked, judged)
	if marked > 5*time.Second+2*w.period || judged > 2*time.Minute {
		t.Error("want a marker within two exports, and a verdict within two minutes")
	}
	if strings.HasSuffix(s.want, failing) {
		w.expectIncidentOf(d)
	}
}

func (w *world) expectIncidentOf(d api.Deploy) {
	namesDeploy := func(p api.Phrase) bool { return p.Link == fmt.Sprint("/deploys/", d.ID) }
	for _, e := range must(w.events.List(w.t.Context(), events.Filter{Kind: events.IncidentStarted})) {
		var started api.Incident
		w.check(json.Unmarshal(e.Data, &started))
		if in, _ := w.incidents.Get(started.ID); slices.ContainsFunc(in.Change, namesDeploy) {
			return
		}
	}
	w.t.Error("no incident names the deploy as its change")
}

func TestAnIncidentNamesADeployThatIsNoticedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scene{want: "restart " + failing, play: func(w *world) {
			w.add(3, build{"v1", breaks})
			w.play(90)
			w.stopOldest(3)
			w.play(60)
			w.expectIncidentOf(w.deploys()[0])
		}}.run(newWorld(t, 1))
	})
}
