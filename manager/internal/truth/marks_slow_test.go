//go:build slow && !race

package truth

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// TestMarkedScenes plays the kinds of scenes with marks that the first seeds have left out.
func TestMarkedScenes(t *testing.T) {
	for seed := *firstSeed + *seedCount; seed < *firstSeed+*seedCount+slowSeedCount(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { playMarked(t, seed) })
	}
}

func withJSONWebhook(m *manager) {
	m.receivers.Webhooks = append(m.receivers.Webhooks, "json=http://"+jsonHost)
}

// shopFor serves three routes for some time. Those in broken fail.
func (c *company) shopFor(d time.Duration, g *stockGateway, broken ...string) {
	c.pass(d, func(int) {
		for _, route := range slices.Repeat([]string{"/offers", "/parcels", "/rates"}, 3) {
			g.serveOne(route, map[bool]response{true: unavailable, false: served}[slices.Contains(broken, route)], 15*ms)
		}
	})
}

func (c *company) statesAt(host, service string) []string {
	lines := only(c.manager.inboxes.read(host), func(l line) bool { return strings.HasPrefix(l.text, service) || strings.HasPrefix(l.group, service) })
	return statesOf(lines)
}

func TestAMarkHoldsOnlyInItsEnvironment(t *testing.T) {
	inCompany(t, withJSONWebhook, func(c *company) {
		production, staging := c.startGateway(10, "store", "production"), c.startGateway(11, "store", "staging")
		defer production.stop()
		defer staging.stop()
		c.shopFor(5*time.Minute, staging)
		c.shopFor(time.Minute, production)
		c.manager.mark(api.MarkOptional, api.MarkTarget{Service: "store", Environment: "staging", Route: "/offers"})
		c.pass(12*time.Minute, func(second int) {
			for _, g := range slices.Repeat([]*stockGateway{production, staging}, 3) {
				g.serveOne("/offers", map[bool]response{true: unavailable, false: served}[second >= 8*60], 15*ms)
				g.serveOne("/parcels", served, 15*ms)
				g.serveOne("/rates", served, 15*ms)
			}
		})
		severities := map[string]api.Severity{}
		for _, in := range c.incidentsOf("store") {
			if in.Kind == api.IncidentFailing {
				severities[string(in.Marked.Level)] = in.Severity
			}
		}
		c.want("the severities by mark", severities, map[string]api.Severity{"": api.Critical, "optional": api.Warning})
	})
}

// The fixed rules fire in the API beside an incident.
func TestNoProgramIsPagedUntilHarmSpreads(t *testing.T) {
	inCompany(t, withJSONWebhook, func(c *company) {
		g := c.startGateway(10, "store", "")
		defer g.stop()
		c.shopFor(8*time.Minute, g)
		c.manager.mark(api.MarkOptional, api.MarkTarget{Service: "store", Route: "GET /offers"})
		c.shopFor(8*time.Minute, g, "/offers")
		c.restart()
		c.shopFor(7*time.Minute, g, "/offers")
		critical := func() (rules []string) {
			for _, l := range c.manager.inboxes.read(jsonHost) {
				if l.state == "CRITICAL" {
					rules = append(rules, l.rule+" "+l.group+" "+l.text)
				}
			}
			return only(rules, func(text string) bool { return strings.Contains(text, "store") || strings.Contains(text, "offers") })
		}
		c.want("the critical alerts", critical(), []string{})
		c.want("the fixed rule", slices.ContainsFunc(c.manager.oncall.List().Alerts(), func(a api.Alert) bool {
			return a.Name() == alerting.FleetErrorsRule && a.Labels["group"] == "store" && a.Severity() == api.Warning
		}), true)
		c.want("the chat", c.statesAt(chatHost, "store"), []string{"WARNING"})

		c.shopFor(2*time.Minute, g, "/offers", "/parcels")
		c.want("the chat after the spread", c.statesAt(chatHost, "store"), []string{"WARNING", "CRITICAL"})
	})
}

func TestALoweredIncidentPagesAgainOnceItsMarkIsGone(t *testing.T) {
	inCompany(t, (*manager).addPagerDuty, func(c *company) {
		g := c.startGateway(10, "store", "")
		defer g.stop()
		offers := api.MarkTarget{Service: "store", Route: "/offers"}
		pages := func() int {
			all := (&reading{team: &team{manager: c.manager}}).criticalPages()
			return len(only(all, func(page line) bool { return page.has("/offers") }))
		}
		c.shopFor(8*time.Minute, g)
		c.shopFor(3*time.Minute, g, "/offers")
		c.manager.mark(api.MarkOptional, offers)
		c.shopFor(time.Minute, g, "/offers")
		c.restart()
		c.shopFor(3*time.Minute, g, "/offers")
		in := c.onlyIncidentOf("store")
		c.want("the lowered incident", []any{in.Severity, in.Card.Worst, pages()}, []any{api.Warning, api.Critical, 1})

		c.manager.mark(api.MarkVital, offers)
		c.shopFor(time.Minute, g, "/offers")
		c.want("with another mark", []any{c.onlyIncidentOf("store").Severity, pages()}, []any{api.Critical, 2})
		c.want("the chat", c.statesAt(chatHost, "store"), []string{"CRITICAL", "CRITICAL"})
	})
}

// Failures that have always been there are no incident, so only the fixed rules tell of them.
func TestSteadyFailuresOfAnOptionalEndpointAreAWarning(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		marked, other := c.startGateway(10, "store", ""), c.startGateway(11, "other", "")
		defer marked.stop()
		defer other.stop()
		fail := func(second int) {
			r := map[bool]response{true: unavailable, false: served}[second%4 == 0]
			marked.serveOne("/offers", r, 15*ms)
			other.serveOne("/deals", r, 15*ms)
		}
		c.pass(time.Minute, fail)
		c.manager.mark(api.MarkOptional, api.MarkTarget{Service: "store", Route: "/offers"})
		c.pass(20*time.Minute, fail)
		c.want("without a mark", slices.Contains(c.statesAt(chatHost, "other"), "CRITICAL"), true)
		c.want("with one", slices.Compact(c.statesAt(chatHost, "store")), []string{"WARNING"})
	})
}

func TestAMarkIsTriedOnPastIncidents(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(10, "store", "")
		defer g.stop()
		c.shopFor(8*time.Minute, g)
		c.shopFor(2*time.Minute, g, "/offers")
		c.shopFor(12*time.Minute, g)
		c.pass(3*time.Minute, func(int) {
			for range 3 {
				g.serveOne("/offers", served, 15*ms)
				g.serveOne("/parcels", served, 900*ms)
				g.serveOne("/rates", served, 15*ms)
			}
		})
		c.shopFor(12*time.Minute, g)
		c.restart()
		c.shopFor(time.Minute, g)

		f := func(level, route string, want ...string) {
			c.t.Helper()
			trial := get[api.MarkTrial](c.manager, "/v1/marks/trial?service=store&level=%s&route=%s", level, url.QueryEscape(route))
			var got []string
			for _, in := range trial.Incidents {
				got = append(got, fmt.Sprint(in.Title, ": ", in.Severity, " to ", in.Becomes))
			}
			c.want(level+" "+route, []any{trial.Total, got}, []any{2, want})
		}
		f("optional", "/offers", "Failed requests to GET /offers in service store: critical to warning")
		f("vital", "/parcels", "Slow requests to GET /parcels in service store: warning to critical")
		f("vital", "/offers")
		f("optional", "/parcels")
		f("vital", "/rates")

		c.pass(2*time.Minute, func(int) {
			for _, route := range slices.Repeat([]string{"/offers", "/rates"}, 3) {
				g.serveOne(route, lockedOut, ms)
				g.serveOne("/parcels", served, 15*ms)
			}
		})
		trial := get[api.MarkTrial](c.manager, "/v1/marks/trial?service=store&level=optional&route=/rates")
		c.want("a mark of a part", trial.Summary,
			"It would have changed none of 3 incidents in the last 30 days. An incident that it covers in part stays critical, because of GET /offers.")
	})
}

func TestBurnsAndStrangersIgnoreMarks(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		burning, flooded := c.startGateway(10, "burning", ""), c.startGateway(11, "flooded", "")
		defer burning.stop()
		defer flooded.stop()
		scanned := c.startGateway(12, "scanned", "")
		defer scanned.stop()
		c.serveFor(10*time.Minute, burning, flooded, scanned)
		c.manager.mark(api.MarkVital, api.MarkTarget{Service: "scanned", Route: "/parcels"})
		c.manager.mark(api.MarkOptional, api.MarkTarget{Service: "burning", Route: "/*"})
		c.manager.mark(api.MarkVital, api.MarkTarget{Service: "flooded", Route: "/parcels"})
		c.manager.put(api.ObjectiveSetting{ObjectiveScope: api.ObjectiveScope{Service: "burning"}, Target: 99.9})
		c.pass(6*time.Minute, func(int) {
			for range 6 {
				burning.serveOne("/parcels", unavailable, 15*ms)
				flooded.serveOne("/parcels", limited, ms)
				flooded.serveOne("/parcels", served, 15*ms)
				scanned.serveOne("/parcels", lockedOut, ms)
				scanned.serveOne("/parcels", served, 15*ms)
			}
		})
		in := c.onlyIncidentOf("burning")
		c.want("the burn", []any{in.Severity, in.Marked, in.CriticalBecause != ""}, []any{api.Critical, api.MarkEffect{}, true})
		c.want("the flood", slices.Contains(c.statesAt(chatHost, "flooded"), "CRITICAL"), false)
		c.want("the scanner", c.statesAt(chatHost, "scanned"), []string(nil))
	})
}

func TestAWarningThatAMarkIsAboutToRaiseIsOneMessage(t *testing.T) {
	const seed = 245 // Rejections at a vital endpoint are found after 48 s.

	setup, s := drawMarked(seed)
	readChat(t, seed, setup, s, func(r *reading) {
		if got := statesOf(r.lines); !slices.Equal(got, []string{"CRITICAL", "RESOLVED"}) {
			r.fail("got the messages %q; want no warning", got)
		}
	})
}
