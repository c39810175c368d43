//go:build slow && !race

package truth

import (
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// silence silences a service from now on, and returns the id.
func (c *company) silence(service, duration string) string {
	matchers := []api.Matcher{{Name: "service", Value: service}}
	s, err := c.manager.silences.Create(c.t.Context(), api.SilenceRequest{Matchers: matchers, Duration: duration, Reason: "move"}, "ann")
	check(c.t, err)
	return s.ID
}

// failFor gives some gateways a request each second that gets a response.
func (c *company) failFor(d time.Duration, r response, gateways ...*stockGateway) {
	c.pass(d, func(int) {
		for _, g := range gateways {
			g.serveOne("/parcels", r, 15*ms)
		}
	})
}

func (c *company) availabilityOf(service string) api.Availability {
	return get[api.List[api.Availability]](c.manager, "/v1/availability?days=true&service=%s", service).Items[0]
}

// wantAbout allows for the two exports within which a time is known.
func (c *company) wantAbout(what string, got, want float64) {
	c.t.Helper()
	if math.Abs(got-want) > 2*step.Seconds() || (got == 0) != (want == 0) {
		c.t.Errorf("%s: got %v; want about %v", what, got, want)
	}
}

func TestPlannedHarmIsToldApart(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		var all []*stockGateway
		for i, name := range []string{"planned", "outlasting", "late", "forgotten"} {
			g := c.startGateway(byte(10+i), name, "")
			defer g.stop()
			all = append(all, g)
		}
		c.passWith(6*time.Minute, all...)
		for _, name := range []string{"planned", "late"} {
			c.manager.put(api.ObjectiveSetting{ObjectiveScope: api.ObjectiveScope{Service: name}, Target: 99, WithoutPlanned: true})
		}
		planned := c.silence("planned", "1h")
		c.silence("outlasting", "2m")
		long := c.silence("forgotten", "30d")
		c.failFor(time.Minute, unavailable, all...)
		c.silence("late", "1h")
		c.failFor(3*time.Minute, unavailable, all...)
		c.passWith(2*time.Minute, all...)
		for _, id := range []string{planned, long} {
			check(c.t, c.manager.silences.End(c.t.Context(), id, "ann"))
		}
		c.want("the objective after planned harm", get[api.BudgetReport](c.manager, "/v1/objectives/budget?service=planned").State, api.ObjectiveMet)
		c.passWith(12*time.Minute, all...)

		checkAll := func(when string) {
			for name, want := range map[string]float64{"planned": 240, "outlasting": 120, "late": 0, "forgotten": 0} {
				a := c.availabilityOf(name)
				c.want(name+": the failed requests "+when, a.Failed, 240)
				c.wantAbout(name+": the outage "+when, a.Outage.Seconds, 240)
				c.wantAbout(name+": its planned part "+when, a.Outage.Planned, want)
				c.wantAbout(name+": the planned failures "+when, float64(a.PlannedFailed), want)
				c.want(name+": whether those are an estimate "+when, a.PlannedEstimated, name == "outlasting")
			}
			a := c.availabilityOf("planned")
			c.want("the figures without planned harm "+when, []float64{a.Outage.Unplanned(), *a.GoodUnplanned}, []float64{0, 1})
			for name, want := range map[string]api.ObjectiveState{"planned": api.ObjectiveMet, "late": api.ObjectiveMissed} {
				c.want(name+": the objective "+when, get[api.BudgetReport](c.manager, "/v1/objectives/budget?service=%s", name).State, want)
				c.want(name+": its month "+when, get[api.List[api.PeriodBudget]](c.manager, "/v1/objectives/period?service=%s", name).Items[0].State, want)
			}
		}
		checkAll("at first")
		for _, s := range get[api.Headline](c.manager, "/v1/headline").Services {
			c.want("a spent budget in the row of "+s.Name, len(s.SpentBudgets) > 0, s.Name == "late")
		}
		weekly := strings.Join(get[api.WeeklyMessage](c.manager, "/v1/weekly-message?service=planned").Lines, " ")
		if !strings.Contains(weekly, "(planned)") || !strings.Contains(weekly, "which was planned") {
			c.t.Errorf("the weekly message does not tell planned harm apart: %s", weekly)
		}

		for range 105 { // So many push the others out of the list.
			id := c.silence("billing", "1h")
			time.Sleep(ms)
			check(c.t, c.manager.silences.End(c.t.Context(), id, "ann"))
		}
		if _, err := c.manager.silences.Get(planned); err == nil {
			c.t.Fatal("the silence is still listed")
		}
		c.manager.stop()
		c.manager.start()
		c.passWith(time.Minute, all...)
		checkAll("after the silence is gone")
	})
}

func TestOutagesThatTheShareLeavesOut(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		const clientGone = 499

		refusing, hanging := c.startGateway(10, "refusing", ""), c.startGateway(11, "hanging", "")
		defer refusing.stop()
		defer hanging.stop()
		c.passWith(15*time.Minute, refusing, hanging)
		c.pass(10*time.Minute, func(int) { // It lasts beyond midnight.
			refusing.serveOne("/parcels", lockedOut, 15*ms)
			hanging.serveOne("/parcels", response{clientGone, clientGone}, 15*ms)
		})
		c.passWith(3*time.Minute, refusing, hanging)
		c.pass(2*step, nil)

		for _, name := range []string{"refusing", "hanging"} {
			a := c.availabilityOf(name)
			c.want(name+": the good requests", []uint64{a.Requests, a.Failed}, []uint64{18 * 60, 0})
			c.wantAbout(name+": the outage", a.Outage.Seconds, 600)
			c.wantAbout(name+": the requests that are not counted", float64(a.Uncounted), 600)
			if len(a.Worst) != 1 || len(a.Days) != 2 {
				c.t.Fatalf("%s: got %+v; want one incident on two days", name, a)
			}
			c.wantAbout(name+": the outage of the second day", a.Days[1].Outage.Seconds, 305)
		}
		c.want("the outage of another service", *c.availabilityOf("billing").Outage, api.Outage{})
	})
}

func TestSecondObjectiveAndSlowBurn(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		silenced := c.startGateway(10, "silenced", "")
		defer silenced.stop()
		// One request in 120 fails from the start, which is too few for an incident or a fast burn.
		pass := func(d time.Duration) {
			c.pass(d, func(second int) {
				for _, g := range []*stockGateway{c.billing, silenced} {
					g.serveOne("/invoices", map[bool]response{true: unavailable, false: served}[second%60 == 59], 15*ms)
				}
				silenced.serveOne("/invoices", response{http.StatusOK, http.StatusOK}, 15*ms)
			})
		}
		pass(time.Minute)
		c.silence("silenced", "25m")
		c.mustPut("billing", "", "", 99.9, 0)
		c.mustPut("silenced", "", "", 99.9, 0)
		c.mustPut("billing", "", api.LatencyObjective, 95, 300*ms)
		c.want("the objectives of billing", len(get[api.List[api.Objective]](c.manager, "/v1/objectives?service=billing").Items), 2)
		c.want("what another target replaces", get[api.ObjectiveTrial](c.manager, "/v1/objectives/trial?service=billing&target=99").Replaces, "99.9 % over 30d")

		pass(50 * time.Minute)
		var told []string
		for _, l := range c.manager.inboxes.read(chatHost) {
			if strings.Contains(l.text, "error budget") {
				told = append(told, l.state+" "+l.text)
			}
		}
		if len(told) != 1 || !strings.HasPrefix(told[0], "WARNING billing (production): The error budget burns") {
			c.t.Errorf("got %q; want one warning about billing", told)
		}
	})
}
