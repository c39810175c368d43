package incident

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

func TestSilentGroupsKeepTheirOwnStates(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "", 10*time.Second).rate = 0
		s.run(6 * time.Second)
		s.gateway("b", "shop", 10*time.Second)
		s.gateway("c", "partners", 10*time.Second)
		s.run(3 * time.Minute)
		delete(s.exporters, "a")
		delete(s.exporters, "b")
		s.run(time.Minute)
		delete(s.exporters, "c")
		s.run(2 * time.Minute)

		in := s.watcher.Current()[0]
		isAnnounced := func(e api.IncidentEpisode) bool { return !e.Announced.IsZero() }
		if i := slices.IndexFunc(in.Episodes, isAnnounced); len(in.Episodes) != 3 || i != 2 || in.News().Groups[0] != "partners" {
			t.Fatalf("got the episodes %+v; want three, of which only that of partners is news", in.Episodes)
		}
		if idle := episodes.PartOf(s.watcher.live()[0], []binnacle.Group{""}, noNames()).Show(); idle.Severity != api.Warning || in.Severity != api.Critical {
			t.Errorf("got %s for the idle gateway, and %s for all; want a warning in a critical incident", idle.Severity, in.Severity)
		}

		s.gateway("b", "shop", 10*time.Second)
		s.run(time.Minute)
		s.stop()
		s.start()
		s.run(time.Minute)
		in = s.watcher.Current()[0]
		shop := episodes.PartOf(s.watcher.live()[0], []binnacle.Group{"shop"}, noNames()).Show()
		if !in.Until.IsZero() || shop.Until.IsZero() || !strings.HasPrefix(shop.Sentence(clock), "shop: no gateway reported (") {
			t.Errorf("got %q beside %q; want only shop to be back", shop.Sentence(clock), in.Sentence(clock))
		}
	})
}
