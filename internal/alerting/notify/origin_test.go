package notify

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

func beginsIn(service string) func(*api.Incident) {
	return func(in *api.Incident) {
		origins := []api.IncidentOrigin{{Service: service}}
		in.Brief = brief.With(api.Brief{Headline: "all requests fail"}, api.BriefCause, brief.Words(api.OriginSentence(origins)))
		in.Episodes = []api.IncidentEpisode{{Severity: api.Critical, Origins: origins, Brief: in.Brief}}
	}
}

func TestOriginIsToldOnceUnderTheSameKey(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.fire(critical)
		g.want(0, "trigger critical")
		g.change(beginsIn("payments"))
		g.want(time.Minute, "trigger critical")
		if got := g.pager.Events()[1].Payload.Summary; !strings.Contains(got, "in payments") {
			t.Errorf("got %q; want the origin", got)
		}
		g.leader.Store(1)
		g.want(10 * time.Minute)
		g.change(func(in *api.Incident) { in.Acknowledged = &api.Acknowledgement{} })
		g.change(beginsIn("stock"))
		g.want(10*time.Minute, "acknowledge critical")
	})
}

func TestOriginInTheFirstMessageNeedsNoSecond(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		g.change(beginsIn("payments"))
		g.fire(critical)
		g.want(10*time.Minute, "trigger critical")
	})
}

func TestChatHearsWhereTheTracesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := entry{Alert: critical, told: told{Sent: time.Now(), Worst: api.Critical}}
		began := time.Now()
		f := func(after time.Duration, doubt string, want step) {
			t.Helper()
			time.Sleep(after)
			e.take(about(api.Incident{ID: "1", Episodes: []api.IncidentEpisode{{Since: began, Origins: []api.IncidentOrigin{{Service: "shop", Doubt: doubt}}}}}))
			n := notice{e, e.next(formatSlack, 0, time.Now())}
			if n.step != want {
				t.Fatalf("after %v with the doubt %q: got %q; want %q", time.Since(began), doubt, n.step, want)
			}
			if n.step != "" {
				e.told = n.taken(time.Now())
			}
		}
		f(doubtAfter/2, api.OriginIncomplete, "")
		f(doubtAfter, api.OriginIncomplete, stepOrigin)
		f(time.Minute, api.OriginIncomplete, "")
		f(time.Minute, "", stepOrigin)
	})
}
