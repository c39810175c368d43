//go:build slow && !race

package truth

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A company has a shop in two environments, and billing in one. Each has one stock gateway.
type company struct {
	t                            *testing.T
	manager                      *manager
	production, staging, billing *stockGateway
}

// inCompany plays a scene that begins at 23:40 UTC on a Sunday.
func inCompany(t *testing.T, prepare func(*manager), play func(*company)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(48*time.Hour - 20*time.Minute)
		c := &company{t: t, manager: newManager(t, false)}
		prepare(c.manager)
		c.manager.start()
		defer func() { c.manager.stop() }()
		c.production = c.startGateway(1, "shop", "production")
		c.staging = c.startGateway(2, "shop", "staging")
		c.billing = c.startGateway(3, "billing", "production")
		defer func() {
			for _, g := range []*stockGateway{c.production, c.staging, c.billing} {
				g.stop()
			}
		}()
		play(c)
	})
}

// serveOne gives a gateway one request to a route, and logs it.
func (g *stockGateway) serveOne(route string, r response, took time.Duration) {
	e := entry{Key: tally.Key{Method: http.MethodGet, Route: route, Status: r.status}, ended: time.Now(), took: took}
	g.log = append(g.log, e)
	g.measure(e)
	if r.call != noCall {
		e.Backend, e.Status = binnacle.BackendID(cmp.Or(g.backendHost, strings.Trim(route, "/"))), r.call
		g.measure(e)
	}
}

// count returns the logged requests that a function selects.
func (g *stockGateway) count(selects func(entry) bool) (n uint64) {
	for _, e := range g.log {
		if selects(e) {
			n++
		}
	}
	return n
}

// pass serves the usual traffic for some time, and calls more each second. The shop's search turns every
// tenth response, a 404, into 500. Staging has a request every ten seconds.
func (c *company) pass(d time.Duration, more func(second int)) {
	for i := range int(d / sec) {
		c.production.serveOne("/orders", served, 15*ms)
		c.production.serveOne("/search", map[bool]response{true: wrongPath, false: served}[i%10 == 0], 15*ms)
		c.production.serveOne("/account", map[bool]response{true: lockedOut, false: notFound}[i%2 == 0], 15*ms)
		c.billing.serveOne("/invoices", served, 15*ms)
		if i%10 == 0 {
			c.staging.serveOne("/orders", served, 15*ms)
		}
		if more != nil {
			more(i)
		}
		time.Sleep(sec)
	}
}

func (c *company) mustPut(service, environment, name string, target float64, latency time.Duration) {
	c.t.Helper()
	scope := api.ObjectiveScope{Service: service, Environment: environment}
	if got := c.manager.put(api.ObjectiveSetting{ObjectiveScope: scope, Name: name, Target: target, Latency: latency.Seconds()}); !strings.Contains(got, `"in_manager":true`) {
		c.t.Fatalf("set %s of %v: got %s", name, scope, got)
	}
}

func (c *company) want(what string, got, want any) {
	c.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("%s: got %v; want %v", what, got, want)
	}
}

func (c *company) criticalLines() []line {
	return slices.DeleteFunc(c.manager.inboxes.read(chatHost), func(l line) bool { return l.state != "CRITICAL" })
}

func TestAvailabilityAndObjectivesOfACompany(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		const slow = 600 * ms
		t := c.t
		c.pass(10*time.Minute, nil)
		shop := api.ObjectiveScope{Service: "shop", Environment: "production"}
		if got := c.manager.put(api.ObjectiveSetting{ObjectiveScope: shop, Target: 99, Latency: 0.8}); !strings.Contains(got, "500ms, 750ms, 1s") {
			t.Errorf("a latency that is no bound: got %s; want the bounds", got)
		}
		c.mustPut("shop", "production", "GET /orders", 99.9, 500*ms)
		c.mustPut("shop", "production", "GET /account", 99.9, 500*ms)
		c.mustPut("shop", "staging", "", 99.9, 500*ms)

		// Nine slow requests are a high rate in staging, but below the floor. A request that takes the latency is good.
		c.pass(5*time.Minute, func(second int) {
			c.production.serveOne("/orders", served, 500*ms)
			if second%35 == 0 {
				c.staging.serveOne("/orders", served, slow)
			}
		})
		c.want("critical lines in thin traffic", c.criticalLines(), []line{})

		// Production is slow across midnight. Then the manager hears nothing of billing for a while.
		c.pass(8*time.Minute, func(int) {
			c.production.serveOne("/orders", served, slow)
			c.production.serveOne("/orders", served, slow)
		})
		critical := c.criticalLines()
		if len(critical) != 1 || !critical[0].has("GET /orders") || !critical[0].has("shop (production)") {
			t.Errorf("got %v; want one critical line about GET /orders of shop (production)", critical)
		}
		var burned []api.Incident
		for _, in := range get[api.List[api.Incident]](c.manager, "/v1/incidents?since=1h").Items {
			if in.Kind == api.IncidentSlow || in.Kind == api.IncidentBurn {
				burned = append(burned, in)
			}
		}
		if len(burned) != 1 || burned[0].Kind != api.IncidentSlow || !slices.Equal(burned[0].Objectives, []api.ObjectiveID{{Name: "GET /orders"}}) {
			t.Errorf("got %+v; want one incident of slowness that has the objective", burned)
		}
		c.billing.link.cuts.Add(1)
		c.pass(3*time.Minute, nil)
		c.billing.link.cuts.Add(-1)
		c.pass(time.Minute, nil)
		time.Sleep(3 * step)

		isFailed := func(e entry) bool { return e.Status == http.StatusInternalServerError }
		isCounted := func(e entry) bool { return e.Status != http.StatusUnauthorized }
		list := get[api.List[api.Availability]](c.manager, "/v1/availability?since=1h").Items
		for i, g := range []*stockGateway{c.billing, c.production, c.staging} {
			a, failed := list[i], g.count(isFailed)
			c.want("availability", []any{a.Service, a.Requests, a.Failed, a.Caveats.Backend4xx, a.Caveats.Backend4xxEstimated, a.Unreported},
				[]any{g.service + " (" + g.environment + ")", g.count(isCounted), failed, failed, false, map[bool]int{true: 180}[g == c.billing]})
		}

		// An export can have requests from both sides of midnight.
		isSlow := func(e entry) bool { return e.took == slow }
		midnight := time.Now().Truncate(24 * time.Hour)
		const trialPath = "/v1/objectives/trial?service=shop&environment=production&name=/orders&target=99&latency_seconds=0.5&time_zone=%s"
		trial := get[api.ObjectiveTrial](c.manager, trialPath, "UTC")
		before := c.production.count(func(e entry) bool { return isSlow(e) && e.ended.Before(midnight) })
		if len(trial.Days) != 2 || trial.Days[0].Slow+2 < before || trial.Days[0].Slow > before+2 || trial.Days[1].Date != "2000-01-03" {
			t.Errorf("got the days %+v; want %d slow requests on the first", trial.Days, before)
		}
		requests := c.production.count(func(e entry) bool { return e.Route == "/orders" })
		c.want("the trial", []any{trial.Requests, trial.Slow, trial.Allowed, len(trial.Incidents)}, []any{requests, c.production.count(isSlow), float64(requests) / 100, 1})
		c.want("the days in Berlin", len(get[api.ObjectiveTrial](c.manager, trialPath, "Europe/Berlin").Days), 1)
		c.want("the saved objective", get[api.BudgetReport](c.manager, "/v1/objectives/budget?unnamed=true&name=/orders").ObjectiveCounts, trial.ObjectiveCounts)
		c.want("that of staging", get[api.BudgetReport](c.manager, "/v1/objectives/budget?environment=staging").Slow, 9)
	})
}

func TestWeeklyMessagesOfACompany(t *testing.T) {
	const week = 7 * 24 * time.Hour
	const stagingHost, quietHost = "staging.test", "quiet.test"
	prepare := func(m *manager) {
		m.receivers.Webhooks = append(m.receivers.Webhooks, "slack=http://"+stagingHost, "slack=http://"+quietHost)
		m.receivers.Environments = []string{"slack-1=production", "slack-2=staging"}
		m.receivers.Weekly = []string{"slack-1=mon 01:00 Europe/Berlin", "slack-2=mon 00:00 UTC"}
	}
	inCompany(t, prepare, func(c *company) {
		t, all := c.t, []*stockGateway{c.production, c.staging, c.billing}
		c.pass(3*time.Minute, nil)
		time.Sleep(step)
		earlier := c.production.count(func(e entry) bool { return e.Status != http.StatusUnauthorized })
		for _, g := range all {
			g.stop()
		}
		c.manager.stop()
		time.Sleep(week)
		c.manager.start()
		for _, g := range all {
			g.log = nil
			g.start()
			time.Sleep(sec)
		}
		c.pass(6*time.Minute, nil)
		c.mustPut("shop", "production", "GET /orders", 50, 0)
		c.mustPut("shop", "staging", "", 99, 0)
		for _, matchers := range [][]api.Matcher{
			{{Name: "service", Value: "billing"}, {Name: "consumer", Value: "acme"}},
			{{Name: "environment", Value: "staging"}},
		} {
			_, err := c.manager.silences.Create(t.Context(), api.SilenceRequest{Matchers: matchers, Duration: "2h", Reason: "for bob"}, "ann")
			check(t, err)
		}
		c.pass(2*time.Minute, func(int) { c.production.serveOne("/orders", unavailable, 15*ms) })
		c.pass(time.Minute, nil)
		time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(24*time.Hour + time.Minute)))

		requests := c.production.count(func(e entry) bool { return e.Status != http.StatusUnauthorized })
		failed := c.production.count(func(e entry) bool { return e.Status == http.StatusInternalServerError })
		f := func(host string, want, unwanted []string) {
			t.Helper()
			got := slices.DeleteFunc(c.manager.inboxes.readTexts(host), func(text string) bool { return !strings.HasPrefix(text, "The week from") })
			if len(got) != min(len(want), 1) {
				t.Fatalf("%s: got %q; want one weekly message if it asks for one", host, got)
			}
			t.Log(got)
			for _, text := range want {
				if !strings.Contains(got[0], text) {
					t.Errorf("%s: the message lacks %q", host, text)
				}
			}
			for _, text := range unwanted {
				if strings.Contains(got[0], text) {
					t.Errorf("%s: the message has %q", host, text)
				}
			}
		}
		f(chatHost, []string{
			"to Jan 10 00:58 CET",
			fmt.Sprintf("shop (production): %s (%d), %s %% good (96 %%), p95 ", words.Count(requests, "request"), earlier, words.GoodPercent(requests, failed)),
			"billing (production): 540 requests (180), 100 % good (100 %)", "The manager was absent for 16",
			"Objective: 50 % for GET /orders is met", "Failed requests to GET /orders", "Got worse: GET /orders of shop (production)",
			"1 silence in force: service=billing consumer=…",
		}, []string{"staging", "acme", "ann", "bob"})
		f(stagingHost, []string{"shop (staging): 54 requests (18)", "Objective: 99 % is met", "1 silence in force: environment=staging"}, []string{"production", "billing"})
		f(quietHost, nil, nil)
	})
}

func (in *inboxes) readTexts(host string) []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.texts[host])
}

func TestBudgetsOutlastTheirSteps(t *testing.T) {
	s := newScenario(7,
		restarts{130500 * ms, 200500 * ms, 250500 * ms, 372400 * ms},
		managerRestart{at: 149 * sec, lasting: 60 * sec},
		spool{node: 1, at: 350500 * ms, lasting: 90 * sec},
	)
	s.thins = true
	s.test(t)
}
