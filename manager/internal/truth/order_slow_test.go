//go:build slow && !race

package truth

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
)

// TestOrderOfServicesChangesNothing plays the scenes of production and staging twice. Each of them is once the
// cluster's first service, which has the empty group. All that people are told must be the same.
func TestOrderOfServicesChangesNothing(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+slowSeedCount(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			one, other := playInOrder(t, seed, production), playInOrder(t, seed, staging)
			if diff := gocmp.Diff(one, other); diff != "" {
				t.Errorf("production is the first service (-), and then staging is (+):\n%s", diff)
			}
		})
	}
}

// playInOrder returns what people are told of a seed's scenes if one environment is the first.
func playInOrder(t *testing.T, seed uint64, first string) (told map[string][]string) {
	setup, s, n := drawNeighbors(seed)
	n.isFirst = first == staging
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(10 * time.Hour)
		w := &team{teamSetup: setup, t: t, rng: rand.New(rand.NewPCG(seed, 2)), manager: newManager(t, false)}
		s.addTo(w)
		w.manager.giveEmptyGroupTo(first)
		w.manager.receivers.Webhooks = append(w.manager.receivers.Webhooks, "json=http://"+jsonHost, "slack=http://"+limitedHost)
		w.manager.receivers.Environments = []string{"slack-2=" + production}
		w.manager.start()
		w.playBeside(n, seed, false, headStart)
		told = w.manager.allThatIsTold()
		w.manager.stop()
	})
	return told
}

// giveEmptyGroupTo stores what the first export of an environment would. Both runs can then have the same exports at
// the same times.
func (m *manager) giveEmptyGroupTo(environment string) {
	stored, err := mirror.Open[map[string]string](m.t.Context(), m.state, "derived-groups/", m.log)
	check(m.t, err)
	m.unfollow(func(ctx context.Context) error {
		stored.Run(ctx)
		return nil
	})
	check(m.t, stored.Write(m.t.Context(), map[string]*map[string]string{"unnamed": {"service": stockService, "environment": environment}}))
}

// allThatIsTold returns the messages, counts, causes and verdicts by their source. It leaves out the names of groups,
// and the order of what happens at one moment.
func (m *manager) allThatIsTold() map[string][]string {
	told := map[string][]string{}
	add := func(source, format string, args ...any) {
		told[source] = append(told[source], fmt.Sprintf(format, args...))
		slices.Sort(told[source])
	}
	clock := func(t time.Time) string { return t.UTC().Format(time.TimeOnly) }
	for _, host := range []string{chatHost, limitedHost, jsonHost} {
		for _, l := range m.inboxes.read(host) {
			// Roll-ups round requests between two samples by their labels, so a rule near its threshold can fire at another time.
			if isOverRollups := alerting.IsOfTraffic(l.rule) && !alerting.IsIncidentRule(l.rule); isOverRollups {
				add("fixed rules", "%s %s", l.rule, l.text)
				told["fixed rules"] = slices.Compact(told["fixed rules"])
			} else {
				add(host, "%s %s", l.rule, l)
			}
		}
	}
	for _, environment := range []string{production, staging} {
		for _, in := range get[api.List[api.Incident]](m, "/v1/incidents?environment=%s", environment).Items {
			add("incidents of "+environment, "%s %s: %s %d requests", in.Severity, in.Title, in.Sentence(clock), in.Requests)
			detail, err := m.incidents.Detail(m.t.Context(), in.ID)
			check(m.t, err)
			if detail.Chart != nil {
				var requests float64
				for _, p := range detail.Chart.Points {
					requests += float64(p.Requests)
				}
				add("charts of "+environment, "%s: %.0f requests", in.Title, requests)
			}
		}
	}
	for _, d := range get[api.List[api.Deploy]](m, "/v1/deploys").Items {
		add("deploys", "%s at %s: %s, %s", d.DisplayName, clock(d.Started), d.Result, d.Reason)
	}
	for _, a := range get[api.List[api.Availability]](m, "/v1/availability").Items {
		add("availability", "%s: %d of %d failed, %v in outage, %.0f s unreported, %d gaps", a.Service, a.Failed, a.Requests, a.Outage, a.Unreported, len(a.Gaps))
	}
	for _, s := range get[api.Headline](m, "/v1/headline").Services {
		add("headline", "%s %s", s.State, (&api.Health{Summary: slices.Concat(s.Traffic, s.Gateways)}).Sentence(clock))
	}
	told["weekly message"] = get[api.WeeklyMessage](m, "/v1/weekly-message").Lines
	return told
}
