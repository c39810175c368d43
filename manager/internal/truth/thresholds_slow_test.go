//go:build slow && !race

package truth

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

var unpaid = response{http.StatusPaymentRequired, http.StatusPaymentRequired}

func (c *company) thresholdOf(name, condition, route string) api.ThresholdSetting {
	c.t.Helper()
	parsed, err := api.ParseThresholdCondition(condition)
	check(c.t, err)
	filters := api.Filters("service=store&environment=production").With(filter.Route, route)
	return api.ThresholdSetting{ID: name, Name: name, Filters: filters, Condition: parsed, Severity: api.Critical}
}

func (c *company) setThreshold(name, condition, route string) api.ThresholdSetting {
	c.t.Helper()
	setting := c.thresholdOf(name, condition, route)
	call[api.Threshold](c.manager, "setThreshold", setting)
	return setting
}

func (c *company) threshold(id string) api.Threshold {
	all := call[struct{ Items []api.Threshold }](c.manager, "listThresholds", nil).Items
	return all[slices.IndexFunc(all, func(t api.Threshold) bool { return t.ID == id })]
}

// linesOf returns what the chat has heard of a threshold.
func (c *company) linesOf(name string) []line {
	return only(c.manager.inboxes.read(chatHost), func(l line) bool {
		return strings.Contains(l.title, name+" – ") || strings.Contains(l.title, "“"+name+"”")
	})
}

// isBreachedIn reports whether the clients' log is beyond a threshold in the window that ends at a time.
func isBreachedIn(g *stockGateway, s api.ThresholdSetting, route string, at time.Time) bool {
	c := s.Condition
	var requests, hits float64
	for _, e := range g.log {
		if e.Route != route || e.ended.Before(at.Add(-c.Length())) || !e.ended.Before(at) {
			continue
		}
		requests++
		if c.Quantile() > 0 && e.took.Seconds() > c.Value || c.Quantile() == 0 && (c.Of == "" || c.Of == fmt.Sprint(e.Status)) {
			hits++
		}
	}
	switch {
	case c.Measure == api.MeasureShare:
		hits /= requests
	case c.Quantile() > 0:
		return hits > (1-c.Quantile())*requests
	}
	return c.Comparison == api.Above && hits > c.Value || c.Comparison == api.Below && hits < c.Value
}

// TestThresholdsFollowTheLog draws a trouble for each kind of threshold, beside a staging that has all of them at
// other times, a restart of the manager, and exports that are lost.
func TestThresholdsFollowTheLog(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+slowSeedCount(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inCompany(t, func(*manager) {}, func(c *company) { c.playThresholds(dice{rand.New(rand.NewPCG(seed, 21))}) })
		})
	}
}

func (c *company) playThresholds(d dice) {
	const length, interval = 40 * minute, 10 * sec

	production, staging := c.startGateway(10, "store", "production"), c.startGateway(11, "store", "staging")
	defer production.stop()
	defer staging.stop()
	routes := []string{"/checkout", "/search", "/pay", "/refund"}
	conditions := []string{"requests below 10 in %dm", "p95 above 1s in %dm", "402 above 0 in %dm", "share of 402 above 10%% in %dm"}
	serve := func(g *stockGateway, kind int, isTroubled bool) {
		r, took := served, 15*ms
		switch {
		case d.Float64() > 0.8, isTroubled && kind == 0:
			return
		case isTroubled && kind == 1:
			took = 1200 * ms
		case isTroubled && d.Float64() < 0.6:
			r = unpaid
		}
		g.serveOne(routes[kind], r, took)
	}
	var troubles []period
	begin := time.Now()
	for range routes {
		since := begin.Add(d.between(14*minute, 20*minute))
		troubles = append(troubles, period{since: since, until: since.Add(d.between(7*minute, 10*minute))})
	}
	play := func(until time.Duration) {
		c.pass(time.Until(begin.Add(until)), func(int) {
			for kind, p := range troubles {
				isTroubled := time.Now().After(p.since) && time.Now().Before(p.until)
				serve(production, kind, isTroubled)
				serve(staging, kind, !isTroubled)
			}
		})
	}

	play(7 * minute)
	var settings []api.ThresholdSetting
	for kind, route := range routes {
		settings = append(settings, c.setThreshold(route[1:], fmt.Sprintf(conditions[kind], 1+d.IntN(5)), route))
	}
	production.link.cuts.Add(1) // Its checkouts seem to stop.
	play(7*minute + d.between(30*sec, 150*sec))
	production.link.cuts.Add(-1)
	play(d.between(21*minute, 25*minute))
	c.restart()
	play(length)

	for kind, s := range settings {
		var since, until time.Time
		for at := begin.Add(7 * minute).Truncate(minute); at.Before(time.Now()); at = at.Add(minute) {
			if isBreachedIn(production, s, routes[kind], at) {
				since, until = timerange.EarlierSet(since, at), at.Add(minute)
			}
		}
		trial := call[api.ThresholdTrial](c.manager, "tryThreshold", s)
		lines := c.linesOf(s.Name)
		isSpared := kind != 2 && len(lines) == 0 && len(only(c.criticalLines(), func(l line) bool { return l.has(routes[kind]) })) > 0
		if len(trial.Fired) != 1 || !isSpared && !slices.Equal(statesOf(lines), []string{"CRITICAL", "RESOLVED"}) {
			c.t.Errorf("%s: got the trial %v and the lines %v; want one time, from %v to %v", s.Condition, trial.Fired, lines, since, until)
			continue
		}
		// An export is spread over its interval, so the requests at the edge of a window can count on its other side.
		// The end waits until the value is clear of the threshold, which takes part of a window.
		fired := trial.Fired[0]
		if fired.Since.Sub(since).Abs() > minute || fired.Until.Before(until.Add(-minute)) || fired.Until.After(until.Add(2*minute)) {
			c.t.Errorf("%s: the trial has %v; want %v to %v", s.Condition, fired, since, until)
		}
		for i, l := range lines {
			late := l.at.Sub([]time.Time{fired.Since, fired.Until}[i])
			wasSpared := i == 0 && len(only(c.criticalLines(), func(other line) bool { return other.has(routes[kind]) })) > 1
			if late < 0 || late > 2*interval && !wasSpared {
				c.t.Errorf("%s: %v comes %v after the time of the trial", s.Condition, l, late)
			}
		}
	}
}

// inStore plays a scene to a service whose checkouts have a rate, and may be changed each second.
func inStore(t *testing.T, prepare func(*manager), play func(c *company, g *stockGateway, pass func(time.Duration, float64))) {
	inCompany(t, prepare, func(c *company) {
		g := c.startGateway(10, "store", "production")
		defer g.stop()
		random := rand.New(rand.NewPCG(*firstSeed, 22))
		play(c, g, func(d time.Duration, perMinute float64) {
			c.pass(d, func(int) {
				g.serveOne("/rates", served, 15*ms)
				if random.Float64() < perMinute/60 {
					g.serveOne("/checkout", served, 15*ms)
				}
			})
		})
	})
}

func TestWhatWasNotSeenIsNeitherZeroNorFine(t *testing.T) {
	inStore(t, func(*manager) {}, func(c *company, g *stockGateway, pass func(time.Duration, float64)) {
		pass(7*minute, 30)
		c.setThreshold("few", "requests below 10 in 5m", "/checkout")
		c.setThreshold("many", "requests above 50 in 5m", "/rates")
		c.setThreshold("brief", "requests below 10 in 1m", "/rates")
		c.setThreshold("busy", "requests above 10 in 1m", "/rates")
		pass(2*minute, 30)
		g.link.cuts.Add(1)
		pass(14*minute, 30)
		c.want("the states", []any{c.threshold("few").State, c.threshold("few").Value, c.threshold("many").State}, []any{"suspended", nil, "firing"})
		c.want("the lines so far", statesOf(slices.Concat(c.linesOf("few"), c.linesOf("many"))), []string{"CRITICAL"})
		c.want("the lines of short windows", statesOf(slices.Concat(c.linesOf("brief"), c.linesOf("busy"))), []string{"CRITICAL"})
		pass(9*minute, 30)
		c.want("the warning", statesOf(c.linesOf("few")), []string{"WARNING"})
		g.link.cuts.Add(-1)
		pass(8*minute, 30)
		c.want("the one below", statesOf(c.linesOf("few")), []string{"WARNING", "RESOLVED"})
		c.want("the one above", statesOf(only(c.linesOf("many"), func(l line) bool { return l.has(" – ") })), []string{"CRITICAL"})
		c.want("the state", c.threshold("few").State, "ok")
	})
}

func TestAValueThatHoversGivesOneMessageAndOneEnd(t *testing.T) {
	inStore(t, func(*manager) {}, func(c *company, _ *stockGateway, pass func(time.Duration, float64)) {
		pass(7*minute, 30)
		c.setThreshold("few", "requests below 10 in 5m", "/checkout")
		c.setThreshold("gone", "requests above 10 in 5m", "/nowhere")
		pass(time.Hour, 2)
		pass(5*minute, 30)
		c.want("the lines", statesOf(c.linesOf("few")), []string{"CRITICAL", "RESOLVED"})
		c.want("the warnings", []int{len(c.threshold("few").Warnings), len(c.threshold("gone").Warnings)}, []int{0, 1})
		if got := *c.threshold("few").Value; math.Abs(got-130) > 40 {
			t.Errorf("got the value %v; want about 130", got)
		}
	})
}

func TestAThresholdIsSparedOnlyWhereItsIncidentIsOpen(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(10, "store", "production")
		defer g.stop()
		c.shopFor(8*minute, g)
		c.setThreshold("failures", "share of failed above 5% in 30m", "/offers")
		c.setThreshold("rates", "requests above 10 in 1m", "/rates")
		c.silenceFor(time.Hour, "endpoint=/parcels")
		c.setThreshold("silenced", "requests above 10 in 1m", "/parcels")
		c.shopFor(6*minute, g, "/offers")
		c.want("during the incident", []any{c.threshold("failures").State, len(c.linesOf("failures"))}, []any{"firing", 0})
		c.want("of other requests", statesOf(c.linesOf("rates")), []string{"CRITICAL"})
		c.shopFor(4*minute, g)
		c.want("after the incident", statesOf(c.linesOf("failures")), []string{"CRITICAL"})
		c.want("the silenced one", len(c.linesOf("silenced")), 0)
	})
}

func TestAWarningBesideAnOutageSparesNoThreshold(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(10, "store", "production")
		defer g.stop()
		serve := func(offers response, search time.Duration) func(int) {
			return func(int) {
				g.serveOne("/offers", offers, 15*ms)
				g.serveOne("/offers", offers, 15*ms)
				g.serveOne("/search", served, search)
			}
		}
		c.pass(10*minute, serve(served, 15*ms))
		c.setThreshold("search", "p95 above 1s in 5m", "/search")
		c.pass(3*minute, serve(unavailable, 1400*ms))
		c.want("the lines", statesOf(c.linesOf("search")), []string{"CRITICAL"})
	})
}

func TestNeitherAYoungServiceNorADeploySuspendsAVerdict(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(10, "store", "production")
		defer g.stop()
		c.pass(25*sec, nil) // It has no requests at first.
		c.shopFor(minute, g)
		c.setThreshold("unpaid", "402 above 0 in 10m", "/offers")
		c.setThreshold("daily", "402 above 0 in 24h", "/offers")
		for range 2 {
			c.shopFor(11*minute, g)
			c.want("the states", []any{c.threshold("unpaid").State, c.threshold("daily").State}, []any{"ok", "waiting"})
			g.restart()
			c.shopFor(2*minute, g)
			c.want("the state after a deploy", c.threshold("unpaid").State, "ok")
		}
		c.want("the lines", len(c.linesOf("daily")), 0)
	})
}

func (c *company) silenceFor(d time.Duration, text string) {
	matcher, err := api.ParseMatcher(text)
	check(c.t, err)
	request := api.SilenceRequest{Matchers: []api.Matcher{matcher}, Duration: d.String(), Reason: "maintenance"}
	_, err = c.manager.silences.Create(c.t.Context(), request, "operator")
	check(c.t, err)
}
