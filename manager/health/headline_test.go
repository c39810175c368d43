package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

func sentence(phrases []api.Phrase) string {
	h := api.Health{Summary: phrases}
	return h.Sentence(func(t time.Time) string { return t.Format("15:04") })
}

func ofShop(n *api.Node) { n.Managed, n.Service, n.Version = false, "shop", "1.4.0" }

func onRevision(group binnacle.Group, number binnacle.Revision) func(*api.Node) {
	return func(n *api.Node) {
		n.Group = group
		n.Ledger = &api.Ledger{Applied: &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: number}}}
	}
}

// minuteOf returns a minute of the empty group. Of its backend's errors, passedOn have reached the client as a 4xx.
func minuteOf(requests, errors, passedOn uint64) *api.TrafficList {
	return &api.TrafficList{Rows: []api.TrafficRow{{
		Requests:          requests,
		RequestsPerSecond: float64(requests) / 60,
		Latency:           &api.Latency{P95: 0.051},
		Reasons:           []api.ReasonCount{{Reason: api.Reason{Kind: "failed"}, Count: errors, PassedOn: passedOn}},
	}}}
}

func servicesOf(s Seen, minute *api.TrafficList, deploys ...api.Deploy) []api.ServiceHeadline {
	s.Now = now
	s.License.State = "valid"
	s.NameOf = services.Directory{{Service: "shop"}}.NameOf
	return Services(&s, Troubles(&s), minute, deploys)
}

func outageOf(group binnacle.Group) api.Incident {
	return api.Incident{Key: "incident/a", Severity: api.Critical, Groups: []binnacle.Group{group}, Summary: []api.Phrase{{Text: "GET /a"}}}
}

// Messages, filters and all other views know the only group by its name too.
func TestHeadlineNamesTheDefaultGroup(t *testing.T) {
	only := node("a", func(n *api.Node) { n.Group = binnacle.DefaultGroup })
	if got := servicesOf(Seen{Nodes: []api.Node{only}}, nil)[0].Name; got != "default" {
		t.Errorf("got the name %q; want default", got)
	}
}

func TestHeadlineOfTheTraffic(t *testing.T) {
	shop := []api.Node{node("a", ofShop)}
	with := func(troubles ...api.Trouble) Seen { return Seen{Nodes: shop, Managers: troubles} }
	young, lagging, coarse := minuteOf(120, 0, 0), minuteOf(840, 0, 0), minuteOf(840, 0, 0)
	young.DataSince = now
	lagging.ReportedUntil = now
	coarse.Rows[0].Latency.P95Range.Max = 0.01
	fixedRule := api.Alert{Labels: map[string]string{"alertname": "BinnacleErrors"}, Redundant: true}

	const rate = "14 requests a second in the last minute"
	for name, tt := range map[string]struct {
		seen   Seen
		minute *api.TrafficList
		want   string
	}{
		"calm":               {with(), minuteOf(840, 0, 0), "shop is healthy: " + rate + ", none failed, p95 51 ms."},
		"passed-on 404s":     {with(), minuteOf(840, 30, 30), "shop is healthy: " + rate + ", none failed, p95 51 ms."},
		"many 404s":          {with(), minuteOf(840, 420, 420), "shop is serving: " + rate + ", none failed, 50 % got client errors or were rejected, p95 51 ms."},
		"a rare failure":     {with(), minuteOf(840, 1, 0), "shop is healthy: " + rate + ", 0.119 % failed, p95 51 ms."},
		"before an incident": {with(), minuteOf(840, 84, 0), "shop has failures: " + rate + ", 10 % failed, p95 51 ms."},
		"thin traffic":       {with(), minuteOf(1, 0, 0), "shop is healthy: 1 request in the last minute, none failed, p95 51 ms."},
		"the first exports":  {with(), young, "shop is healthy: 120 requests so far, none failed, p95 51 ms."},
		"an export is due":   {with(), lagging, "shop is healthy: at least " + rate + ", none failed, p95 51 ms."},
		"a wide bucket":      {with(), coarse, "shop is healthy: " + rate + ", none failed, p95 under 10 ms."},
		"no requests":        {with(), &api.TrafficList{}, "shop has reported no requests in the last minute."},
		"a full disk": {
			Seen{Nodes: shop, StoresNothing: true}, &api.TrafficList{},
			"shop has traffic that is not known, because the manager cannot write to its disk.",
		},
		"no store": {with(), nil, "shop has traffic that could not be read."},
		"an outage": {
			Seen{Nodes: shop, Incidents: []api.Incident{outageOf("")}}, minuteOf(840, 840, 0),
			"shop has a critical incident: " + rate + ", all failed, p95 51 ms.",
		},
		"silence": {
			Seen{Nodes: []api.Node{node("a", ofShop, in(api.Down, "", time.Minute))}}, minuteOf(840, 0, 0),
			"shop is not reporting, so its traffic is unknown.",
		},
		"silence from before the manager": {
			Seen{Started: now, Nodes: []api.Node{node("a", ofShop, unmanaged, in(api.Down, "", time.Minute))}}, minuteOf(840, 0, 0),
			"shop has not reported since the manager started, so its traffic is unknown.",
		},
		"late counts": {
			with(api.Trouble{Key: "counts/unmanaged/late", Severity: api.Info}), minuteOf(840, 0, 0),
			"shop reports late, so its traffic of the last minute is not known.",
		},
		"a crash loop": {
			with(api.Trouble{Key: "deploys//shop/crash-loop", Severity: api.Critical}), minuteOf(840, 0, 0),
			"shop needs attention: " + rate + ", none failed, p95 51 ms.",
		},
		"a fixed rule": {
			Seen{
				Nodes:    shop,
				Alerts:   api.Alerts{Firing: []api.Alert{fixedRule}},
				Managers: []api.Trouble{{Key: alerting.Key(fixedRule), Severity: api.Warning, OfService: true}},
			},
			minuteOf(840, 0, 0),
			"shop needs attention: " + rate + ", none failed, p95 51 ms.",
		},
		"the manager's own trouble": {
			with(api.Trouble{Key: "telemetry/disk", Severity: api.Warning}), minuteOf(840, 0, 0),
			"shop is healthy: " + rate + ", none failed, p95 51 ms.",
		},
	} {
		if got := sentence(servicesOf(tt.seen, tt.minute)[0].Traffic); got != tt.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, tt.want)
		}
	}
}

func TestHeadlineOfTheGateways(t *testing.T) {
	deploy := func(result api.VerdictResult, group binnacle.Group) api.Deploy {
		return api.Deploy{Group: group, Version: "1.4.0", PreviousVersion: "1.3.0", Started: now.Add(-time.Hour), Result: result}
	}
	receivers := func(list ...api.AlertReceiver) api.Alerts { return api.Alerts{Receivers: list} }
	shop := []api.Node{node("a", ofShop), node("b", ofShop), node("gone", ofShop, in(api.Down, "", time.Hour))}
	eu := onRevision("eu", 3)

	for name, tt := range map[string]struct {
		seen    Seen
		deploys []api.Deploy
		want    string
	}{
		"a stock team": {
			Seen{Nodes: shop, Alerts: receivers(api.AlertReceiver{Name: "slack-1"}, api.AlertReceiver{Name: "slack-2"})},
			[]api.Deploy{deploy(api.VerdictFail, "other"), deploy(api.VerdictPass, "")},
			"2 gateways serve version 1.4.0; the last deploy (01:50) passed; alerts go to Slack.",
		},
		"a receiver of other groups": {
			Seen{Nodes: shop, Alerts: receivers(api.AlertReceiver{Name: "slack-1", Groups: "eu"})},
			[]api.Deploy{deploy("", "")},
			"2 gateways serve version 1.4.0; the last deploy (01:50) is being checked; nobody is alerted, because each receiver is limited to other services.",
		},
		"a receiver that fails": {
			Seen{Nodes: shop[:1], Alerts: receivers(api.AlertReceiver{Name: "email-1", Error: "refused"})}, nil,
			"1 gateway serves version 1.4.0; alerts go to e-mail (whose last delivery failed).",
		},
		"nodes": {
			Seen{
				Nodes: []api.Node{
					node("a", eu), node("b", onRevision("eu", 4)),
					node("c", eu, in(api.Down, "", time.Minute)), node("d", eu, with(api.CondDraining)),
				},
				Rollouts: []api.Rollout{{Group: "eu", State: api.RolloutRunning, Started: now}},
			},
			nil,
			"2 of 3 gateways serve revision 3 and revision 4, and 1 is drained; the last rollout (02:50) is in progress; nobody is alerted.",
		},
		"another chat in Slack's format": {
			Seen{Nodes: shop[:1], Alerts: receivers(
				api.AlertReceiver{Name: "slack-1", Host: "hooks.slack.com"}, api.AlertReceiver{Name: "slack-2", Host: "chat.example:8065"},
			)},
			nil,
			"1 gateway serves version 1.4.0; alerts go to Slack and the chat at chat.example:8065.",
		},
		"silence": {Seen{Nodes: shop[2:]}, nil, "No gateway is reporting; nobody is alerted."},
	} {
		if got := sentence(servicesOf(tt.seen, nil, tt.deploys...)[0].Gateways); got != tt.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, tt.want)
		}
	}
}

func TestHeadlineHasTheWorstServiceFirst(t *testing.T) {
	seen := Seen{
		Nodes: []api.Node{
			node("a", ofShop), node("b", onRevision("eu", 1)), node("c", onRevision("us", 1)),
			node("d", onRevision("retired", 1), in(api.Left, "", time.Hour)),
		},
		Incidents: []api.Incident{outageOf("us")},
		Rollouts:  []api.Rollout{{ID: "r1", Group: "eu", State: api.RolloutFailed, Ended: now.Add(-time.Hour)}},
	}
	var got []string
	for _, s := range servicesOf(seen, nil) {
		got = append(got, string(s.Group)+"="+string(s.Severity))
	}
	if want := []string{"us=critical", "eu=", "="}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCutOffManagerCallsNoServiceHealthy(t *testing.T) {
	if got := servicesOf(Seen{Nodes: []api.Node{node("a", ofShop)}, CutOff: now}, minuteOf(840, 0, 0)); len(got) > 0 {
		t.Errorf("got %q, want no sentence", sentence(got[0].Traffic))
	}
}

func TestNewsLeavesTheCountToTheHeadline(t *testing.T) {
	down := in(api.Down, "", time.Minute)
	for want, nodes := range map[string][]api.Node{
		"Nothing needs attention.":                              {node("a", ofShop)},
		"Gateway b is down since 02:49.":                        {node("a"), node("b", down)},
		"2 gateways are not responding, the first since 02:49.": {node("a", down), node("b", down)},
		"No gateway is reporting to this manager.":              nil,
	} {
		s := Seen{Now: now, Nodes: nodes, License: api.LicenseSummary{State: "valid"}}
		if got := strings.TrimSpace(sentence(News(&s, Troubles(&s)))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
