//go:build slow && !race

package truth

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// startGateway adds a stock gateway to the company. The caller stops it.
func (c *company) startGateway(address byte, service, environment string) *stockGateway {
	origin := binnacle.Origin{Peer: netip.AddrFrom4([4]byte{192, 0, 2, address})}
	l := &link{t: c.t, origin: origin, manager: c.manager, turn: make(chan struct{}, 1)}
	g := &stockGateway{gateway: &gateway{link: l}, t: c.t, interval: step, service: service, environment: environment, turn: make(chan struct{}, 1)}
	g.start()
	time.Sleep(sec)
	return g
}

// passWith is pass with a request each second for some further gateways.
func (c *company) passWith(d time.Duration, gateways ...*stockGateway) {
	c.pass(d, func(int) {
		for _, g := range gateways {
			g.serveOne("/parcels", served, 15*ms)
		}
	})
}

// objectivesOf returns the name, state and requests of a service's objectives, and what they lack.
func (c *company) objectivesOf(service string) (now, period string) {
	for _, o := range get[api.List[api.Objective]](c.manager, "/v1/objectives?service=%s", service).Items {
		now += strings.TrimSpace(fmt.Sprintln(o.Service, o.State, o.Requests, o.Caveats.Lacks)) + ";"
	}
	for _, o := range get[api.List[api.PeriodBudget]](c.manager, "/v1/objectives/period?since=1h&service=%s", service).Items {
		period += strings.TrimSpace(fmt.Sprintln(o.Service, o.State, o.Requests, o.Caveats.Lacks)) + ";"
	}
	return now, period
}

func TestRenamedServiceKeepsItsObjective(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(4, "post", "")
		defer func() { g.stop() }()
		c.passWith(5*time.Minute, g)
		c.mustPut("post", "-", "", 99, 0)
		g.environment = "production"
		g.restart()
		c.passWith(5*time.Minute, g)
		c.pass(time.Minute, nil)

		for _, when := range []string{"after the rename", "after a restart of the manager"} {
			now, period := c.objectivesOf("post")
			c.want("the objective "+when, now, "post (production) met 600;")
			c.want("its period "+when, period, "post (production) met 600;")
			rows := get[api.List[api.Availability]](c.manager, "/v1/availability?since=1h&service=post").Items
			if len(rows) != 1 || rows[0].Requests != 600 || rows[0].Service != "post (production)" {
				c.t.Errorf("the availability %s: got %+v; want one row with 600 requests", when, rows)
			}
			c.manager.stop()
			c.manager.start()
			c.pass(time.Minute, nil)
		}
	})
}

func TestPartedServiceInheritsNothing(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		one, other := c.startGateway(4, "post", ""), c.startGateway(5, "post", "")
		defer func() { one.stop() }()
		defer func() { other.stop() }()
		c.passWith(5*time.Minute, one, other)
		c.mustPut("post", "-", "", 99, 0)
		one.environment, other.environment = "production", "staging"
		one.restart()
		other.restart()
		c.passWith(8*time.Minute, one, other)

		const want = "post unreported 600 post (production) and post (staging);"
		now, period := c.objectivesOf("post")
		c.want("the objective", now, want)
		c.want("its period", period, want)
	})
}

func TestRowSaysWhetherAnOutageIsHeard(t *testing.T) {
	prepare := func(m *manager) { m.receivers.Services = []string{"slack-1=shop"} }
	inCompany(t, prepare, func(c *company) {
		c.pass(2*time.Minute, nil)
		staging, billing := api.Matcher{Name: "environment", Value: "staging"}, api.Matcher{Name: "service", Value: "billing"}
		for _, matchers := range [][]api.Matcher{{staging}, {billing, {Name: "kind", Value: "slow"}}} {
			_, err := c.manager.silences.Create(c.t.Context(), api.SilenceRequest{Matchers: matchers, Duration: "2h", Reason: "move"}, "ann")
			check(c.t, err)
		}
		end := time.Now().Add(2 * time.Hour)
		c.pass(time.Minute, nil)

		got := map[string]string{}
		for _, s := range get[api.Headline](c.manager, "/v1/headline").Services {
			got[s.Name] = fmt.Sprint("unheard ", s.Unheard, ", silenced ", s.SilencedUntil.Equal(end), s.SilencedUntil.IsZero())
		}
		c.want("the rows", got, map[string]string{
			"shop (production)":    "unheard false, silenced false true",
			"shop (staging)":       "unheard false, silenced true false",
			"billing (production)": "unheard true, silenced false true",
		})
	})
}
