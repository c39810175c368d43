//go:build slow && !race

package truth

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file checks that one fault opens one page, and only for those who have asked for it.

func TestAWebhookGetsNoFixedRuleThatAnIncidentCovers(t *testing.T) {
	inCompany(t, withJSONWebhook, func(c *company) {
		g := c.startGateway(10, "store", "")
		defer g.stop()
		c.shopFor(8*time.Minute, g)
		c.shopFor(8*time.Minute, g, "/offers")
		var firing []string
		for _, a := range get[api.Alerts](c.manager, "/v1/alerts?service=store").Firing {
			firing = append(firing, a.Name())
		}
		if !slices.Contains(firing, alerting.BackendErrorsRule) || !slices.Contains(firing, alerting.FleetErrorsRule) {
			c.t.Errorf("the API has %q; want the fixed rules too", firing)
		}
		c.shopFor(15*time.Minute, g)

		var got []string
		for _, l := range c.manager.inboxes.read(jsonHost) {
			if l.group == "store" || l.has("offers") {
				got = append(got, l.state+" "+l.rule)
			}
		}
		c.want("the webhook", got, []string{"CRITICAL " + alerting.IncidentRule, "RESOLVED " + alerting.IncidentRule})
	})
}

func TestADeadChatOfStagingWakesNobodyForProduction(t *testing.T) {
	n := new(internet)
	dead, chat, pager, webhook := n.add("slack"), n.add("discord"), n.add("pagerduty"), n.add("json")
	dead.isRemoved = true
	inCompany(t, onInternet(n), func(c *company) {
		for s, environment := range map[*standIn]string{dead: "staging", chat: "production", pager: "production", webhook: "production"} {
			settings := s.settings()
			settings.Environments = []string{environment}
			call[api.Receiver](c.manager, "addReceiver", settings)
		}
		c.setHeartbeat()
		c.serveFor(5*time.Minute, c.staging)
		fail := func(d time.Duration) (beats int) {
			from := time.Now()
			c.failFor(d, unavailable, slices.Repeat([]*stockGateway{c.staging}, 6)...)
			return n.beatsIn(from, time.Now())
		}
		fail(4 * time.Minute)
		c.restart()
		c.want("the heartbeats", fail(3*time.Minute) >= 3, true)
		c.want("the pages", slices.Concat(pager.openPages(), webhook.openPages()), []string{})
		c.want("the other chat", statesOf(chat.heard("reached nobody")), []string{"CRITICAL"})

		// A pager that takes all environments has asked for it, even if it is for another service.
		other := n.add("pagerduty")
		settings := other.settings()
		settings.Services = []string{"billing"}
		call[api.Receiver](c.manager, "addReceiver", settings)
		fail(time.Minute)
		c.want("the heartbeats and the pages beside such a pager", []int{fail(2 * time.Minute), len(other.openPages())}, []int{0, 1})
	})
}

func TestARestoredManagerSpeaksForWhatReportsToIt(t *testing.T) {
	inCompany(t, (*manager).addPagerDuty, func(c *company) {
		c.pass(6*time.Minute, nil)
		heir := c.manager.backUp(false)
		for _, g := range []*stockGateway{c.production, c.staging, c.billing} {
			g.link.cuts.Add(1)
		}
		c.manager.stop()
		heir.start()
		c.manager = heir.manager
		c.pass(5*time.Minute, nil)
		c.billing.reportTo(heir.manager)
		c.billing.link.cuts.Add(-1)
		c.pass(3*time.Minute, nil)
		c.want("the chat before the outage", heir.inboxes.read(chatHost), []line{})

		c.failBilling(2 * time.Minute)
		c.want("the chat", c.statesAt(chatHost, "billing"), []string{"CRITICAL"})
		c.pass(4*time.Minute, nil)
		heir.stop()
		heir.start()
		c.pass(time.Minute, nil)
		c.billing.link.cuts.Add(1)
		c.pass(4*time.Minute, nil)
		c.want("the chat after its gateway has fallen silent", c.statesAt(chatHost, "billing"), []string{"CRITICAL", "RESOLVED", "CRITICAL"})
		c.want("the chat on the others", only(heir.inboxes.read(chatHost), func(l line) bool { return l.has("shop") }), []line{})
		c.want("the silence, and the heartbeats", []any{heir.saysItIsSilent(), heir.beats.Load()}, []any{true, 0})
	})
}
