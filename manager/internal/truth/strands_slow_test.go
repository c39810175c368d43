//go:build slow && !race

package truth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file checks that causes which begin together page once, and that this hides nothing.

// A market is a service with a backend for each route, beside a pager and a webhook.
type market struct {
	*company
	gateway *stockGateway
}

// A mishap is what the requests to a route get.
type mishap struct {
	response
	took time.Duration
}

// mishaps has those of some routes.
type mishaps map[string]mishap

var (
	isDown    = mishap{refused, 15 * ms}
	isFailing = mishap{unavailable, 15 * ms}
	isSlow    = mishap{served, 2 * sec}
)

func inMarket(t *testing.T, play func(market)) { inMarketAt(t, "", play) }

// inBothMarkets also plays with all backends on one host, whose ports a stock KrakenD does not count apart.
func inBothMarkets(t *testing.T, play func(market)) {
	t.Run("own hosts", func(t *testing.T) { inMarket(t, play) })
	t.Run("one host", func(t *testing.T) { inMarketAt(t, "box", play) })
}

func inMarketAt(t *testing.T, backendHost string, play func(market)) {
	inCompany(t, func(m *manager) {
		m.addPagerDuty()
		withJSONWebhook(m)
	}, func(c *company) {
		m := market{c, c.startGateway(10, "market", "")}
		m.gateway.backendHost = backendHost
		defer m.gateway.stop()
		m.serve(8*minute, nil)
		play(m)
	})
}

// serve sends two requests a second to five routes. /rare has one in 50 seconds, and /rarest one in 200.
func (m market) serve(d time.Duration, harmed mishaps) {
	m.pass(d, func(int) {
		routes := slices.Repeat([]string{"/pay", "/stock", "/offers", "/parcels", "/rates"}, 2)
		for route, every := range map[string]int64{"/rare": 50, "/rarest": 200} {
			if time.Now().Unix()%every == 0 {
				routes = append(routes, route)
			}
		}
		for _, route := range routes {
			got, isHarmed := harmed[route]
			if !isHarmed {
				got = mishap{served, 15 * ms}
			}
			m.gateway.serveOne(route, got.response, got.took)
		}
	})
}

func (m market) incidents() []api.Incident {
	return only(m.incidentsOf("market"), func(in api.Incident) bool { return len(in.Episodes) > 0 })
}

func (m market) pages() int {
	all := (&reading{team: &team{manager: m.manager}}).criticalPages()
	return len(only(all, func(page line) bool { return page.has("market") }))
}

// chat returns the state and the first route of each message.
func (m market) chat() (told []string) {
	for _, l := range m.manager.inboxes.read(chatHost) {
		if strings.HasPrefix(l.text, "market") {
			told = append(told, l.state+" "+strings.TrimPrefix(claimedEndpoint.FindString(l.text), "GET "))
		}
	}
	return told
}

func (m market) silenceFor(duration, name, value string) {
	request := api.SilenceRequest{Matchers: []api.Matcher{{Name: name, Value: value}}, Duration: duration, Reason: "work"}
	_, err := m.manager.silences.Create(m.t.Context(), request, "ann")
	check(m.t, err)
}

func TestEachCauseHasItsOwnEndAndReturn(t *testing.T) {
	inBothMarkets(t, func(m market) {
		m.serve(3*minute, mishaps{"/pay": isDown, "/stock": isFailing})
		m.want("the incidents and pages", []int{len(m.incidents()), m.pages()}, []int{1, 1})
		m.serve(4*minute, mishaps{"/stock": isFailing})
		m.want("the row", m.availabilityOf("market").Worst[0].Title, "Failed requests to GET /stock; and 1 more problem")
		m.restart()
		m.serve(minute, mishaps{"/stock": isFailing})
		m.serve(2*minute, mishaps{"/pay": isDown, "/stock": isFailing})
		m.want("the pages after a return", m.pages(), 2)
		m.serve(15*minute, nil)
		m.want("the later messages", m.chat()[1:], []string{"RECOVERED /pay", "RETURNED /pay", "RESOLVED /stock"})

		counts := map[string]uint64{}
		for _, e := range m.incidents()[0].Episodes {
			counts[e.Endpoints[0].Route] = e.Counts[api.HarmFailed]
			if e.Returns > 0 {
				m.wantAbout("the time in harm", e.InHarm(e.Until).Seconds(), 300)
			}
		}
		m.want("the counts", counts, map[string]uint64{"/pay": 600, "/stock": 1200})
		timeline := get[api.IncidentDetail](m.manager, "/v1/incidents/%s", m.incidents()[0].ID).Timeline
		returns := only(timeline, func(e api.TimelineEntry) bool { return strings.HasSuffix(e.Text, " returned.") })
		m.want("the returns in the timeline", len(returns), 1)
	})
}

func TestTheLastMessageIsAboutTheLastCause(t *testing.T) {
	inBothMarkets(t, func(m market) {
		m.manager.mark(api.MarkOptional, api.MarkTarget{Service: "market", Route: "/offers"})
		m.serve(2*minute, mishaps{"/pay": isDown, "/offers": isFailing})
		m.serve(3*minute, mishaps{"/offers": isFailing})
		m.serve(5*minute, nil)
		m.want("the chat", m.chat(), []string{"CRITICAL /pay", "RECOVERED /pay", "RESOLVED /offers"})
	})
}

func TestPlannedHarmSpeaksForNoOther(t *testing.T) {
	inBothMarkets(t, func(m market) {
		m.silenceFor("30m", "endpoint", "/offers")
		m.serve(minute, nil)
		m.serve(2*minute, mishaps{"/pay": isFailing, "/offers": isDown})
		m.serve(2*minute, mishaps{"/offers": isDown})
		m.want("the chat", m.chat(), []string{"CRITICAL /pay", "RESOLVED /pay"})
		m.serve(5*minute, nil)
		title := m.availabilityOf("market").Worst[0].Title
		m.want("the row", title, "Failed requests to GET /pay; Failed requests to GET /offers (planned)")
	})
}

func TestSlownessBesideAnOutageIsTold(t *testing.T) {
	inBothMarkets(t, func(m market) {
		m.serve(2*minute, mishaps{"/pay": isDown, "/stock": isFailing, "/rates": isSlow})
		for _, route := range []string{"/pay", "/stock", "/rates"} {
			isTold := slices.ContainsFunc(m.manager.inboxes.read(chatHost), func(l line) bool { return strings.Contains(l.text, route) })
			m.want("whether people hear of "+route, isTold, true)
		}
		m.want("the pages", m.pages(), 1)
	})
}

func TestACauseThatShowsLateJoinsAndPages(t *testing.T) {
	inMarket(t, func(m market) {
		all := mishaps{"/pay": isDown, "/rare": isFailing, "/rarest": {response{http.StatusInternalServerError, http.StatusBadGateway}, 15 * ms}}
		m.serve(minute, all)
		_, err := m.manager.silences.Acknowledge(m.t.Context(), m.incidents()[0], "ann", "")
		check(t, err)
		m.serve(6*minute, all)
		in := m.manager.oncall.List().Marked(m.incidents()...)
		m.want("the incident", []any{len(in), len(in[0].Episodes), in[0].Acknowledged == nil, m.pages()}, []any{1, 2, true, 2})
		m.serve(15*minute, all)
		m.want("the incidents with a start that cannot be dated", len(m.incidents()), 2)
	})
}

func TestCausesThatBeginApartAreTwoIncidents(t *testing.T) {
	inMarket(t, func(m market) {
		m.serve(45*sec, mishaps{"/pay": isDown})
		m.serve(2*minute, mishaps{"/pay": isDown, "/stock": isFailing})
		m.want("the incidents and pages", []int{len(m.incidents()), m.pages()}, []int{2, 2})
	})
}

func TestASilencedCauseHoldsBackNoOther(t *testing.T) {
	for name, silence := range map[string][2]string{"backend": {"backend", "pay"}, "label": {"incident", "failing/backend/pay"}} {
		t.Run(name, func(t *testing.T) {
			inMarket(t, func(m market) {
				m.silenceFor("30m", silence[0], silence[1])
				m.serve(3*minute, mishaps{"/pay": isDown, "/stock": isSlow})
				m.want("the incidents and pages", []int{len(m.incidents()), m.pages()}, []int{1, 0})
				ofIncident := only(m.manager.inboxes.read(jsonHost), func(l line) bool { return l.group == "market" && strings.Contains(l.rule, "Incident") })
				m.want("the webhook", statesOf(ofIncident), []string{"WARNING"})
				m.serve(20*minute, mishaps{"/pay": isDown})
				m.want("the chat", m.chat(), []string{"WARNING /stock", "RESOLVED /stock"})
				m.serve(9*minute, mishaps{"/pay": isDown})
				m.want("after the silence", []any{m.chat()[2:], m.pages()}, []any{[]string{"CRITICAL /pay"}, 1})
			})
		})
	}
}

func TestTwoSilencesHoldBackTwoCauses(t *testing.T) {
	inMarket(t, func(m market) {
		m.silenceFor("10m", "backend", "pay")
		m.silenceFor("10m", "backend", "stock")
		m.serve(3*minute, mishaps{"/pay": isDown, "/stock": isFailing})
		m.want("the silences of the incident", len(m.manager.oncall.List().Marked(m.incidents()...)[0].SilencedBy), 2)
		m.serve(20*minute, nil)
		m.want("the messages and pages", []int{len(m.chat()), m.pages()}, []int{0, 0})
	})
}

func TestTheSilenceOfAnIncidentSparesALaterCause(t *testing.T) {
	inMarket(t, func(m market) {
		all := mishaps{"/pay": isDown, "/rare": isFailing}
		m.serve(minute, all)
		m.silenceFor("1h", "incident_id", m.incidents()[0].ID)
		m.serve(7*minute, all)
		m.want("the incidents and pages", []int{len(m.incidents()), m.pages()}, []int{1, 2})
		m.want("the last message", m.chat()[len(m.chat())-1], "CRITICAL /rare")
	})
}

func TestOneCauseIsDeclaredUsual(t *testing.T) {
	inMarket(t, func(m market) {
		declare := func(episode string) error {
			ctx := feature.WithCall(t.Context(), &feature.Call{Caller: access.Principal{Name: "ann", Role: access.Admin}})
			req := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
			req.SetPathValue("n", episode)
			req.SetPathValue("id", m.incidents()[0].ID)
			return m.manager.incidents.Feature().Routes[0].Handler.Serve(httptest.NewRecorder(), req)
		}
		all := mishaps{"/pay": isDown, "/stock": isSlow}
		m.serve(3*minute, all)
		for episode, want := range map[string]string{"": "choose one with --episode", "1": "never usual", "3": "has 2 episodes"} {
			if err := declare(episode); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v; want %q", episode, err, want)
			}
		}
		check(t, declare("2"))
		m.serve(5*minute, all)
		in := m.incidents()
		m.want("which causes last", []any{len(in), in[0].Episodes[0].Until.IsZero(), in[0].Episodes[1].Until.IsZero()}, []any{1, true, false})
	})
}

func TestReportsRankByMarks(t *testing.T) {
	inMarket(t, func(m market) {
		m.manager.mark(api.MarkOptional, api.MarkTarget{Service: "market", Route: "/offers"})
		m.manager.mark(api.MarkVital, api.MarkTarget{Service: "market", Route: "/pay"})
		for _, harmed := range []mishaps{{"/offers": isDown}, {"/offers": isDown}, nil, nil, nil, nil, {"/pay": isSlow}, nil, nil, nil, nil} {
			m.serve(3*minute, harmed)
		}
		m.serve(2*minute, mishaps{"/pay": isSlow, "/offers": isDown})
		m.serve(3*minute, nil)

		a := m.availabilityOf("market")
		m.wantAbout("the outage", a.Outage.Seconds, 480)
		m.wantAbout("its optional part", a.Outage.Optional, 480)
		var rows []string
		for _, in := range a.Worst {
			rows = append(rows, fmt.Sprint(strings.ReplaceAll(in.Title, " in service market", ""), ": ", in.Failed, " ", in.Slow))
		}
		m.want("the rows", strings.Join(rows, "\n"), `Slow requests to GET /pay: 0 360
Slow requests to GET /pay; Failed requests to GET /offers (optional): 240 240
Failed requests to GET /offers: 720 0`)
		week := strings.Join(get[api.WeeklyMessage](m.manager, "/v1/weekly-message").Lines, " ")
		if !strings.Contains(week, ": "+a.Worst[0].Title+".") {
			t.Errorf("the week has another worst incident than the month: %s", week)
		}
	})
}

func TestTheFirstTestOfANewcomerIsNoIncident(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		g := c.startGateway(10, "market", "")
		defer g.stop()
		time.Sleep(9 * sec)
		for range 30 {
			g.serveOne("/hello", served, 15*ms)
			time.Sleep(50 * ms)
		}
		c.pass(15*minute, nil)
		c.want("the incidents", c.incidentsOf("market"), []api.Incident{})
	})
}
