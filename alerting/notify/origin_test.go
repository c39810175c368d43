package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func beginsIn(service string) func(*api.Incident) {
	return func(in *api.Incident) {
		origins := []api.IncidentOrigin{{Service: service}}
		in.Episodes = []api.IncidentEpisode{{Severity: api.Critical, Origins: origins, Summary: []api.Phrase{{Text: api.OriginSentence(origins)}}}}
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
		a := critical
		a.Annotations = map[string]string{"summary": g.incident.Load().Episodes[0].Sentence(utcClock)}
		g.fire(a)
		g.want(10*time.Minute, "trigger critical")
	})
}
