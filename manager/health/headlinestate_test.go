package health

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func inStaging(n *api.Node) { n.Managed, n.Group, n.Version = false, "shop-staging", "1.4.0" }

// twoServices returns the gateways of shop and shop-staging, and a calm minute of both.
func twoServices() (Seen, *api.TrafficList) {
	minute := minuteOf(840, 0, 0)
	minute.Rows = append(minute.Rows, minute.Rows[0])
	minute.Rows[1].Group = "shop-staging"
	return Seen{Nodes: []api.Node{node("a", ofShop), node("b", inStaging)}}, minute
}

func statesOf(services []api.ServiceHeadline) string {
	var states []string
	for _, s := range services {
		states = append(states, s.Name+"="+string(s.State))
	}
	return strings.Join(states, " ")
}

func TestFailedDeployWarnsWhileItRuns(t *testing.T) {
	failed := func(version string, state api.AftermathState) []api.Deploy {
		return []api.Deploy{{Group: "shop-staging", Version: version, Result: api.VerdictFail, Aftermath: &api.DeployAftermath{State: state}}}
	}
	const (
		warned = "shop-staging=bad_deploy shop=healthy"
		quiet  = "shop=healthy shop-staging=healthy"
	)
	for name, tt := range map[string]struct {
		deploys []api.Deploy
		want    string
	}{
		"it runs":                {failed("1.4.0", api.AftermathBad), warned},
		"its gateways are gone":  {failed("1.5.0", api.AftermathBad), quiet},
		"a removal two days ago": {failed("1.4.0", api.AftermathAccepted), quiet},
		"it has recovered":       {failed("1.4.0", api.AftermathRecovered), quiet},
		"it was dismissed":       {failed("1.4.0", api.AftermathDismissed), quiet},
	} {
		seen, minute := twoServices()
		services := servicesOf(seen, minute, tt.deploys...)
		if got := statesOf(services); got != tt.want {
			t.Errorf("%s: got %q; want %q", name, got, tt.want)
		}
		if isCalm := len(NewsAfter(services, []api.Phrase{calm})) > 0; isCalm != (tt.want == quiet) {
			t.Errorf("%s: got calm news: %v", name, isCalm)
		}
	}
}

func TestFailuresWithoutAnIncidentAreNotCalm(t *testing.T) {
	seen, minute := twoServices()
	minute.Rows[1].Reasons = minuteOf(840, 144, 0).Rows[0].Reasons
	services := servicesOf(seen, minute)
	if got, want := statesOf(services), "shop-staging=failures shop=healthy"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
	if news := NewsAfter(services, []api.Phrase{calm}); len(news) > 0 {
		t.Errorf("got the news %q; want none", sentence(news))
	}
}

func TestFailuresOfAnEndedIncidentAreARecovery(t *testing.T) {
	for ago, want := range map[time.Duration]string{20 * time.Second: "recovering", 2 * time.Minute: "failures"} {
		seen, minute := twoServices()
		minute.Until = now
		minute.Rows[0].Reasons = minuteOf(840, 144, 0).Rows[0].Reasons
		minute.Rows[1].Reasons = minute.Rows[0].Reasons
		ended := outageOf("")
		ended.Kind = api.IncidentFailing
		ended.Until = now.Add(-ago)
		seen.Incidents = []api.Incident{ended}
		if got := statesOf(servicesOf(seen, minute)); got != "shop="+want+" shop-staging=failures" {
			t.Errorf("%v after the end: got %q; want %s only for shop", ago, got, want)
		}
	}
}

func TestGapConcernsOnlyItsService(t *testing.T) {
	for name, tt := range map[string]struct {
		gap           api.UsageGap
		shop, staging bool
	}{
		"a stop of shop":    {api.UsageGap{Node: "a"}, true, false},
		"a stop of staging": {api.UsageGap{Node: "b", Group: "shop-staging"}, false, true},
		"stops of shop":     {api.UsageGap{Stops: 2, Groups: &[]binnacle.Group{""}}, true, false},
		"a gap of all":      {api.UsageGap{Cause: api.GapLate}, true, true},
	} {
		seen, minute := twoServices()
		minute.Gaps = []api.UsageGap{tt.gap}
		services := servicesOf(seen, minute)
		for i, want := range []bool{tt.shop, tt.staging} {
			s := services[i]
			if s.LastMinute.Partial != want || strings.Contains(sentence(s.Traffic), "at least") != want {
				t.Errorf("%s: got %q; want a partial minute: %v", name, sentence(s.Traffic), want)
			}
		}
	}
}

func TestAnAvertedRolloutReadsAsStopped(t *testing.T) {
	for want, phase := range map[bool]api.RolloutPhase{true: api.RolloutPhaseAverted, false: api.RolloutPhaseFailed} {
		r := api.Rollout{State: api.RolloutFailed, Phase: phase, Reason: "the gate failed: errors"}
		got := rolloutTrouble(&r, nil)
		readsAsStopped := got.Text == "was stopped and rolled back, because its gate found harm: errors"
		if got.Averted != want || readsAsStopped != want {
			t.Errorf("%s: got %+v", phase, got)
		}
	}
}

func TestAServiceWaitsForItsFirstCounts(t *testing.T) {
	seen, _ := twoServices()
	seen.AwaitsCounts = func(g binnacle.Group, _ time.Time) bool { return g == "shop-staging" }
	for _, s := range servicesOf(seen, &api.TrafficList{}) {
		isNew := s.Group == "shop-staging"
		if (s.State == api.ServiceWaiting) != isNew || strings.Contains(sentence(s.Traffic), "is waiting") != isNew {
			t.Errorf("%s is %s: %s", s.Name, s.State, sentence(s.Traffic))
		}
	}
}
