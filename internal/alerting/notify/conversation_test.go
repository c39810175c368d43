package notify

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A trio is three managers with one control state, which tell PagerDuty of one incident.
type trio struct {
	t        *testing.T
	pager    pagerduty.Service
	seen     int
	store    *state.Store
	managers []*feed
	leader   atomic.Int32 // -1 is nobody
	incident atomic.Pointer[api.Incident]
	earlier  atomic.Pointer[api.Incident]
	quiet    atomic.Pointer[time.Time] // the end of a silence
}

func (g *trio) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	g.pager.ServeHTTP(w, r)
	return w.Result(), nil
}

func withTrio(t *testing.T, s Settings, test func(*trio)) {
	synctest.Test(t, func(t *testing.T) {
		s.Repeat, s.PagerDutyURL, s.PagerDutyKeyFiles = time.Hour, hookURL, []string{filepath.Join(t.TempDir(), "key")}
		if err := os.WriteFile(s.PagerDutyKeyFiles[0], []byte(pagerduty.Key), 0o600); err != nil {
			t.Fatal("could not set up", err)
		}
		g := &trio{t: t, store: statetest.Memory(t)}
		g.incident.Store(&api.Incident{ID: "7", Since: time.Now(), Brief: outageBrief})
		g.quiet.Store(&time.Time{})
		for i := range int32(3) {
			n, _ := start(t, Options{
				Settings: s, Dir: t.TempDir(), Transport: g, Store: g.store, Labels: map[string]string{"cluster": "prod"},
				Leads: func() bool { return g.leader.Load() == i },
			})
			n.tell(g.story)
			g.managers = append(g.managers, n)
		}
		go func() {
			for sleep.For(t.Context(), 2*time.Second) == nil {
				g.refresh()
			}
		}()
		test(g)
	})
}

func (g *trio) story(a api.Alert, id string) alerting.Notification {
	n := about(*g.incident.Load())
	switch earlier := g.earlier.Load(); {
	case !alerting.IsIncidentRule(a.Name()):
		n = new(alerting.Notification)
	case earlier != nil && earlier.ID == id:
		n = about(*earlier)
	}
	n.AwaitsID = n.Incident.ID == ""
	n.IsSilenced = cmp.Or(n.Incident.Until, time.Now()).Before(*g.quiet.Load())
	return *n
}

func (g *trio) refresh() {
	for _, n := range g.managers {
		n.refresh()
	}
}

func incidentAlert(rule, severity string) api.Alert {
	return api.Alert{Labels: map[string]string{"alertname": rule, "severity": severity, "incident": "billing", "group": "test"}}
}

var warning, critical = incidentAlert(alerting.IncidentWarningRule, "warning"), incidentAlert(alerting.IncidentRule, "critical")

func (g *trio) fire(alerts ...api.Alert) {
	for _, n := range g.managers {
		n.Update(alerts)
	}
}

func (g *trio) change(f func(*api.Incident)) {
	in := *g.incident.Load()
	f(&in)
	g.incident.Store(&in)
	g.refresh()
}

func ends(in *api.Incident) { in.Until = time.Now() }

// want lets time pass and checks the events since the last call.
func (g *trio) want(after time.Duration, want ...string) {
	g.t.Helper()
	testkit.Step(after)
	var got []string
	for _, e := range g.pager.Events()[g.seen:] {
		got = append(got, strings.TrimPrefix(e.DedupKey, "prod/7")+e.Action+" "+e.Payload.Severity)
	}
	g.seen += len(got)
	if !slices.Equal(got, want) {
		g.t.Fatalf("PagerDuty got %q; want %q", got, want)
	}
}

func TestOneConversationUnderChangingLeaders(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.fire(warning)
		g.want(0, "trigger warning")
		g.leader.Store(1)
		g.want(time.Minute)
		g.fire(warning, critical)
		g.want(0, "/2trigger critical")
		g.fire(critical)
		g.leader.Store(2)
		g.want(61*time.Minute, "/2trigger critical")
		g.change(func(in *api.Incident) { in.Acknowledged = &api.Acknowledgement{} })
		g.want(2*time.Hour, "/2acknowledge critical", "acknowledge critical")

		// It ends while nobody leads.
		g.leader.Store(-1)
		g.change(ends)
		g.fire()
		g.want(time.Hour)
		g.leader.Store(0)
		g.want(time.Minute, "/2resolve critical", "resolve critical")
		g.leader.Store(1)
		g.want(time.Hour)
		if got := g.pager.Events()[g.seen-1].Payload.Summary; !strings.Contains(got, "3h2m0s") || !strings.Contains(got, "15 of 30 failed") {
			t.Errorf("the end says %q; want the duration and the harm", got)
		}
		if left, _ := g.store.List(g.t.Context(), toldPrefix); len(left) > 0 {
			t.Errorf("the control state still has %s", left[0].Key)
		}
	})
}

func TestNewLeaderWithAnotherView(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.managers[0].Update([]api.Alert{critical})
		g.want(time.Hour/2, "trigger critical")
		g.managers[1].Update(nil) // it has never seen the alert
		g.leader.Store(1)
		g.change(ends)
		g.want(alerting.ReopenWithin - time.Second)
		g.want(time.Minute, "resolve critical")
		g.leader.Store(0) // its rules are behind
		g.change(func(in *api.Incident) { in.Until = time.Time{} })
		g.want(settle / 2)
		g.fire()
		g.want(time.Hour)
	})
}

// A follower has learned of an alert only from the control state, and takes the lead soon after its end.
func TestNewLeaderRevivesNoEndedAlert(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.managers[0].Update(down("a"))
		testkit.Step(20 * time.Second)
		g.fire()
		testkit.Step(10 * time.Second)
		if g.seen = len(g.pager.Events()); g.seen != 2 {
			g.t.Fatalf("PagerDuty got %d events; want the start and the end", g.seen)
		}
		g.leader.Store(1)
		g.want(time.Minute)

		g.fire(down("a")...)
		testkit.Step(3 * time.Minute)
		g.fire()
		testkit.Step(time.Minute)
		again := g.pager.Events()[g.seen:]
		if len(again) != 2 || !strings.Contains(again[1].Payload.Summary, "3m0s") {
			g.t.Errorf("when it fired again, PagerDuty got %+v; want a start, and an end after 3m0s", again)
		}
	})
}

func TestSilence(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.quiet.Store(new(time.Now().Add(time.Hour)))
		g.fire(warning)
		g.want(55 * time.Minute)
		g.change(ends)
		g.want(8 * time.Minute)
		g.change(func(in *api.Incident) { in.Until = time.Time{} })
		g.want(time.Minute, "trigger warning")

		g.quiet.Store(new(time.Now().Add(3 * time.Hour)))
		g.fire(critical, down("a")[0])
		g.want(2 * time.Hour)
		g.fire()
		g.want(2*time.Hour, "resolve critical")
	})
}

func TestFilter(t *testing.T) {
	withTrio(t, Settings{Severities: []string{"pagerduty=critical"}, Groups: []string{"pagerduty-1=shop,partners"}}, func(g *trio) {
		g.fire(critical, down("a")[0])
		g.want(time.Minute)
		g.fire(warning)
		g.change(func(in *api.Incident) { in.Groups = []binnacle.Group{"test", "shop"} })
		g.want(time.Minute)
		g.fire(critical)
		g.want(time.Minute, "trigger critical")
		g.change(func(in *api.Incident) { in.Groups = nil })
		g.fire()
		g.want(time.Minute, "resolve critical")
	})
}

func TestPagerDutyLimits(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		var alerts []api.Alert
		for i := range pagerduty.PerMinute + 10 {
			alerts = append(alerts, down(fmt.Sprint(i))...)
		}
		alerts[0].Labels["cluster"], alerts[0].Annotations["summary"] = strings.Repeat("ü", 300), strings.Repeat("ü<", 2000)
		alerts[1].Annotations["summary"] = " "
		g.pager.UseUp(pagerduty.PerMinute - 5)
		g.managers[0].Update(alerts)
		testkit.Step(4 * time.Minute)
		if got, throttled, bad := len(g.pager.Events()), g.pager.Answered(429), g.pager.Answered(400); got != len(alerts) || throttled == 0 || throttled > 8 || bad > 0 {
			t.Errorf("%d events were taken, %d throttled, %d invalid; want %d, a few, and none", got, throttled, bad, len(alerts))
		}
	})
}

func TestQueueOfTheLastReleaseOpens(t *testing.T) {
	q, err := decodeQueue([]byte(`[{"labels":{"alertname":"BinnacleIncident","incident":"billing","severity":"critical"},"sent":"2030-01-02T03:04:00Z"}]`), formatSlack, time.Time{})
	if e := q[keyOf(critical, formatSlack)]; err != nil || e == nil || e.next(formatSlack, 0, time.Now()) != "" {
		t.Errorf("got %+v, %v; want a conversation with nothing to send", e, err)
	}
}

func TestPagerDutyAcrossKeys(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		setKey := func(key string) {
			if err := os.WriteFile(g.managers[0].opts.PagerDutyKeyFiles[0], []byte(key), 0o600); err != nil {
				g.t.Fatal(err)
			}
		}
		urgent, unknown := incidentAlert(alerting.IncidentRule, "Error"), strings.Repeat("0", routingKeyLength)
		setKey(unknown)
		g.fire(urgent)
		g.want(10 * time.Minute)
		setKey(pagerduty.Key)
		g.want(time.Minute, "trigger critical")
		setKey(unknown)
		g.fire(urgent, api.Alert{Labels: map[string]string{"alertname": "Other"}})
		g.want(time.Minute)
		g.fire(api.Alert{Labels: map[string]string{"alertname": "Other"}})
		g.want(time.Minute, "resolve critical") // with its own key, and past the invalid event
		if n := g.pager.Answered(http.StatusBadRequest); n != 2 {
			g.t.Errorf("got %d invalid events; want each of two once", n)
		}
	})
}

func announce(severity api.Severity) func(*api.Incident) {
	return func(in *api.Incident) {
		in.Until, in.Acknowledged = time.Time{}, nil
		in.Episodes = []api.IncidentEpisode{{Severity: severity, Announced: time.Now(), Brief: outageBrief}}
	}
}

func TestCriticalEpisodePagesAgain(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.fire(critical)
		g.want(time.Minute, "trigger critical")
		g.change(announce(api.Warning))
		g.want(time.Minute, "trigger critical")
		g.change(announce(api.Critical))
		g.want(time.Minute, "/2trigger critical")
		g.leader.Store(1)
		g.change(ends)
		g.want(5 * time.Minute)
		g.fire()
		g.want(time.Minute, "/2resolve critical", "resolve critical")
	})
}

func TestEscalationByAnEpisodePagesOnce(t *testing.T) {
	for _, episode := range []api.Severity{api.Warning, api.Critical} {
		withTrio(t, Settings{}, func(g *trio) {
			g.fire(warning)
			g.want(time.Minute, "trigger warning")
			g.change(announce(episode))
			if episode == api.Warning {
				g.fire(critical)
			}
			g.want(time.Minute, "/2trigger critical")
			g.fire(critical)
			g.want(time.Minute)
			g.fire()
			g.want(time.Minute, "/2resolve critical", "resolve critical")
		})
	}
}

func TestPeopleHearTheCauseOfAnAlert(t *testing.T) {
	failed := api.Alert{
		Labels:      map[string]string{"alertname": alerting.RolloutFailedRule, "severity": "warning"},
		Annotations: map[string]string{"summary": "A rollout of eu failed"},
	}
	e := entry{Alert: failed}
	e.take(about(api.Incident{Kind: api.IncidentAlert, Cause: "the canary fails; if this is intended, roll out with --expect errors"}))
	wantText(t, message{alerts: []notice{{e, stepStart}}}, "WARNING A rollout of eu failed", "Cause: the canary fails")
}

func TestChatHearsOfRecoveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := entry{Alert: critical, Incident: api.Incident{ID: "1"}}
		f := func(change func(*api.Incident), after time.Duration, want string) {
			t.Helper()
			change(&e.Incident)
			e.Incident.Brief = outageBrief
			e.take(about(e.Incident))
			time.Sleep(after)
			var got string
			if n := (notice{e, e.next(formatSlack, 0, time.Now())}); n.step != "" {
				got, e.told = message{alerts: []notice{n}}.lines()[0].state, n.taken(time.Now())
			}
			if got != want {
				t.Fatalf("got %q; want %q", got, want)
			}
		}
		returns := func(in *api.Incident) { in.Until, in.Returns = time.Time{}, in.Returns+1 }
		f(func(*api.Incident) {}, 0, "critical")
		f(ends, time.Minute, "")
		f(returns, 0, "")
		f(ends, 100*time.Second, "") // it has returned once
		f(func(*api.Incident) {}, 100*time.Second, stateResolved)
		f(returns, 0, stateReturned)
		e.Incident.Returns = 0
		announce(api.Warning)(&e.Incident)
		if e.next(formatJSON, 0, time.Now()) != "" {
			t.Error("a webhook gets a warning as a critical alert")
		}
		f(announce(api.Warning), 0, "warning")
		f(ends, 100*time.Second, stateResolved)
		f(announce(api.Critical), 0, "critical")
		f(func(in *api.Incident) { in.Episodes[0].Until = time.Now() }, 100*time.Second, stateRecovered)
		f(func(*api.Incident) {}, time.Minute, "")
		f(func(in *api.Incident) { in.Episodes[0].Until = time.Time{} }, 0, stateReturned)
		f(ends, 100*time.Second, stateResolved)
		f(announce(api.Critical), 0, "critical")
		f(func(in *api.Incident) { in.Until, in.Ending = time.Now(), "It has not recovered." }, 100*time.Second, stateClosed)
		e.Ended = time.Now()
		f(ends, time.Hour, "")
	})
}

func TestSmallerEpisodeNeverReplacesAPage(t *testing.T) {
	says := func(text string) api.Brief { return api.Brief{Headline: text} }
	withTrio(t, Settings{}, func(g *trio) {
		wantPage := func(after time.Duration, summary string) {
			g.t.Helper()
			g.want(after, "trigger critical")
			if got := g.pager.Events()[g.seen-1].Payload.Summary; got != summary {
				g.t.Errorf("got %q; want %q", got, summary)
			}
		}
		outage := api.IncidentEpisode{Severity: api.Critical, Brief: says("all fail")}
		g.change(func(in *api.Incident) { in.Brief, in.Episodes = outage.Brief, []api.IncidentEpisode{outage} })
		g.fire(critical)
		wantPage(time.Minute, "All fail.")

		slowness := api.IncidentEpisode{Severity: api.Warning, Brief: says("some are slow"), Announced: time.Now()}
		g.change(func(in *api.Incident) {
			in.Brief, in.Episodes = brief.Mention(outage.Brief, "Also", slowness.Brief), []api.IncidentEpisode{outage, slowness}
		})
		wantPage(time.Minute, "All fail. Also: some are slow.")

		slowness.Origins = []api.IncidentOrigin{{Service: "stock"}}
		g.change(func(in *api.Incident) { in.Episodes = []api.IncidentEpisode{outage, slowness} })
		g.want(time.Minute)

		outage.Until, outage.Brief = time.Now(), says("all failed")
		g.change(func(in *api.Incident) {
			in.Brief, in.Episodes = slowness.Brief, []api.IncidentEpisode{outage, slowness}
		})
		wantPage(g.managers[0].opts.Repeat, "All failed. Still: some are slow.")

		later := api.IncidentEpisode{Severity: api.Warning, Brief: says("others are slow"), Announced: time.Now()}
		g.change(func(in *api.Incident) { in.Episodes = []api.IncidentEpisode{outage, slowness, later} })
		g.want(time.Minute)
	})
}

func TestAnEpisodeOfTheFirstPageDoesNotPageAgain(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		episodes := []api.IncidentEpisode{{Severity: api.Critical}, {Severity: api.Warning}}
		g.change(func(in *api.Incident) { in.Episodes = episodes })
		g.fire(critical)
		g.want(30*time.Second, "trigger critical")

		worse := []api.IncidentEpisode{episodes[0], {Severity: api.Critical, Announced: time.Now()}}
		g.change(func(in *api.Incident) { in.Episodes = worse })
		g.want(30 * time.Second)

		further := append(slices.Clip(worse), api.IncidentEpisode{Severity: api.Critical, Announced: time.Now()})
		g.change(func(in *api.Incident) { in.Episodes = further })
		g.want(30*time.Second, "/2trigger critical")
	})
}

// After a restart, the next incident can have the labels of an alert whose end is still owed.
func TestAnIncidentWithTheLabelsOfAnEarlierOnePages(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.fire(critical)
		g.want(time.Minute, "trigger critical")
		g.change(ends)
		g.want(10 * time.Minute)

		g.earlier.Store(g.incident.Load())
		g.incident.Store(&api.Incident{ID: "8", Since: time.Now()})
		g.want(3*checkEvery, "resolve critical", "prod/8trigger critical")
		g.fire(critical)
		g.want(time.Minute)
	})
}
