package incident

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/postmortem"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

func TestACardKeepsItsCriticalOutage(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 5)
		f.hold(0, 5*time.Minute)
		var failed uint64
		r.fail = counting(&failed, noConnection)
		f.run(time.Minute)
		r.fail, r.latency = nil, 300*time.Millisecond
		f.run(3 * time.Minute)

		in := f.only(2)
		card := in.Card
		if in.Severity != api.Warning || card.State != api.IncidentOngoing || card.Worst != api.Critical {
			f.t.Errorf("got a %s that is %s, and was %s; want a lasting warning that was critical", in.Severity, card.State, card.Worst)
		}
		f.want(card.Earlier, `^Earlier, it was critical: Failed requests to GET /a\.$`)
		f.want(card.Harm.Requests, fmt.Sprintf(`^%d failed requests and \d+ slow requests$`, failed))
		counts := card.Harm.Counts
		if len(counts) != 2 || counts[0].Requests != failed || counts[0].Requests+counts[1].Requests != card.Harm.All.Requests {
			f.t.Fatalf("got the counts %+v; want %d failed requests and the slow ones", counts, failed)
		}
		f.want(counts[0].Link, `^/requests\?group=shop&harm=failed&incident=1&since=[^&]+&until=[^&]+$`)
		f.want(counts[1].Link, `^/requests\?group=shop&harm=slow&incident=1&since=[^&]+$`)
		f.want(in.Episodes[1].Harm[0].Link, `^/requests\?episode=2&group=shop&harm=slow&`)

		r.latency = 20 * time.Millisecond
		f.run(3 * time.Minute)
		f.restart()
		in = f.only(2)
		if in.Severity != api.Critical || in.Card.State != api.IncidentEnded || in.Card.Earlier != "" {
			f.t.Errorf("after its end: got a %s with the card %+v; want the outage", in.Severity, in.Card)
		}
		selected, _ := f.watcher.Select(in.ID, api.HarmFailed, 0)
		if len(selected.Any) != 1 {
			f.t.Fatalf("after a restart: got the selections %+v; want one", selected.Any)
		}
		f.want(string(selected.Any[0].Filters), `^route=GET\+%2Fa&status=500&reason=connection_refused&group=shop$`)
	})
}

func TestSlowRequestsBesideIncompleteOnesAreALowerBound(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 5)
		f.hold(0, 5*time.Minute)
		r.fail = f.share(1, failure{reason: reason.Incomplete, status: 200, backend: true, call: reason.ConnectionRefused})
		f.run(time.Minute)
		r.fail, r.latency = nil, 300*time.Millisecond
		f.run(3 * time.Minute)

		in := f.only(2)
		f.want(in.Card.Harm.Requests, `^\d+ incomplete responses and at least \d+ slow requests$`)
		f.want(in.Episodes[1].HarmedRequests(), `^at least \d+ slow requests$`)
		h := in.Card.Harm
		got := []api.Certainty{h.Counts[0].Certainty, h.Counts[1].Certainty, h.All.Certainty, in.Episodes[1].Harm[0].Certainty}
		if want := []api.Certainty{"", api.AtLeast, api.AtLeast, api.AtLeast}; !slices.Equal(got, want) {
			f.t.Errorf("got the certainties %q; want %q", got, want)
		}
	})
}

func TestTheRequestsOfARemovedRouteAreSoughtWithoutIt(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		f.route("/b", 10)
		r := f.route("/a", 5)
		f.hold(0, 10*time.Minute)
		inferred := noRoute
		inferred.derived = true
		r.rate = 0
		f.route("", 5).fail = f.share(1, inferred)
		f.run(2 * time.Minute)

		in := f.only(1)
		selected, _ := f.watcher.Select(in.ID, api.HarmRejected, 0)
		if len(selected.Any) != 1 || strings.Contains(in.Examples, "&route=") {
			f.t.Fatalf("got the selections %+v and the examples %s; want one, and no route", selected.Any, in.Examples)
		}
		f.want(in.Examples, `reason=no_route`)
		f.want(string(selected.Any[0].Filters), `^status=404&reason=no_route&group=shop$`)
	})
}

func TestEveryCountAndTimeHasItsDoubt(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		store := &lossyStore{Store: f.traffic}
		f.watcher.counter.traffic = store
		r := f.route("/a", 5)
		f.hold(0, 2*time.Minute)
		r.fail = f.share(1, noConnection)
		f.run(35 * time.Second)
		r.fail = nil
		store.gap = tally.Gap{Group: simGroup, Node: "gw-1", Cause: string(api.GapStopped), Since: f.now, Until: f.now.Add(tally.Step)}
		f.run(3 * time.Minute)

		in := f.only(1)
		for _, count := range []api.HarmCount{in.Card.Harm.Counts[0], *in.Card.Harm.All, in.Episodes[0].Harm[0]} {
			f.want(string(count.Certainty), `^at_least$`)
		}
		f.want(in.Episodes[0].HarmedRequests(), `^at least \d+ failed requests$`)
		f.want(postmortem.Markdown(&api.IncidentDetail{Incident: in}, f.now), `\| about 2030[^|]+\| about 2030[^|]+\| about \d+s \|`)
	})
}

func TestARecordWithoutSelectionsSelectsByItsSentence(t *testing.T) {
	since := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	r := history.Record{Group: "shop", Slow: 5, Incident: api.Incident{
		ID: "7", Kind: api.IncidentFailing, Since: since, Until: since.Add(time.Minute), Requests: 25,
		Endpoints: []api.IncidentEndpoint{{Method: "GET", Route: "/a"}}, EndpointCount: 1,
	}}
	got := r.Select("", 0, nil)
	if got.Requests != 25 || len(got.Any) != 2 || !got.Any[1].Query().Slow || got.Any[0].Filters != "route=GET+%2Fa&group=shop" {
		t.Errorf("got %+v; want the failed and the slow requests of GET /a", got)
	}
	if got := r.Select("", 2, nil); len(got.Any) != 0 {
		t.Errorf("an episode that it lacks: got %+v; want nothing", got)
	}
}

func TestACardNamesOnlyVisibleConsumers(t *testing.T) {
	in := api.Incident{ConsumerCount: 5, Consumers: []api.IncidentConsumer{{Name: "acme"}, {Name: "zeta"}, {Name: "third"}}}
	for role, want := range map[access.Role]string{access.Admin: "acme, zeta and 3 others", access.Viewer: "5 consumers"} {
		if got := incidentsFor(access.Principal{Role: role}, in)[0].Card.Harm.Who; got != want {
			t.Errorf("%v: got %q; want %q", role, got, want)
		}
	}
}

func TestOnlyHarmThatFollowsADeployBeganWithIt(t *testing.T) {
	start := time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC)
	at := func(minutes float64) time.Time { return start.Add(time.Duration(minutes * float64(time.Minute))) }
	named := []api.Phrase{{Text: "Version", Link: "/deploys/7"}}
	for _, c := range []struct {
		result            api.VerdictResult
		incident, episode float64
		want              string
	}{
		{api.VerdictFail, 0.5, 0.5, "Began with the deploy of 2 of shop, which failed its check. Before it, shop ran 1."},
		{api.VerdictFail, -5, 0.5, "Its problem of 10:00 began with the deploy of 2"},
		{api.VerdictFail, 25, 25, ""},
		{api.VerdictPass, 0.5, 0.5, "Began with the deploy of 2 of shop, which passed"},
		{api.VerdictPass, -5, 1.5, ""},
	} {
		deploy := api.Deploy{ID: 7, Service: "shop", Version: "2", PreviousVersion: "1", Started: start, Decided: at(1), Result: c.result}
		other := deploy
		other.ID, other.Service = 8, "other"
		in := api.Incident{Since: at(c.incident), Episodes: []api.IncidentEpisode{{Since: at(c.incident)}, {Since: at(c.episode), Change: named}}}
		var got string
		if b := beginningOf(&in, []api.Deploy{other, deploy}); b != nil {
			got = (&api.Health{Summary: b.Sentence}).Sentence(clock)
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
