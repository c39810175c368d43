package notify

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/brief"
)

// sameNewsWithin is how far apart managers announce one episode.
const sameNewsWithin = 5 * time.Second

// hasNews reports whether an episode was announced since the last message.
func (e entry) hasNews() bool {
	latest := e.Incident.News().Announced
	isFurther := e.told.Episodes > 0 && e.announced > e.told.Episodes && latest.After(e.News)
	return isFurther || latest.After(e.News.Add(sameNewsWithin))
}

// takeNews keeps the latest episode of an incident. It joins to that all others which last, and which the receiver
// has not heard of, the worst first.
func (e *entry) takeNews(in api.Incident) {
	in.Episodes = slices.Clone(in.Episodes)
	for i := range in.Episodes {
		// An episode of the first message can be announced, or become critical, a little later.
		if p := &in.Episodes[i]; e.wasListed(i, p) && p.Announced.Sub(e.ListedAt) < alerting.SettlesWithin {
			p.Announced = time.Time{}
		}
	}
	news := in.News()
	e.episodes, e.announced = len(in.Episodes), 0
	var untold []api.IncidentEpisode
	for _, p := range in.Episodes {
		if !p.Announced.IsZero() {
			e.announced++
		}
		isUntold := p.Announced.After(e.News.Add(sameNewsWithin)) || p.Announced.Equal(news.Announced)
		if isUntold && !p.Announced.IsZero() && p.Until.IsZero() {
			untold = append(untold, p)
		}
	}
	if len(untold) > 1 {
		news = joined(untold, news.Announced)
	}
	if e.announced > 0 {
		e.Incident.Episodes = []api.IncidentEpisode{news}
	}
}

// wasListed reports whether the first message has had an episode, which has an index. Silences change the indexes
// among causes that began together.
func (e *entry) wasListed(i int, p *api.IncidentEpisode) bool {
	if p.Joined.IsZero() {
		return i < e.Listed && p.Groups == nil
	}
	return !p.Joined.After(e.ListedAt) && p.Since.Before(e.ListedAt) && !isRelapse(*p)
}

// isRelapse reports whether an episode was last announced because it has returned after its own all-clear.
func isRelapse(p api.IncidentEpisode) bool {
	return !p.Relapsed.IsZero() && p.Relapsed.Equal(p.Announced)
}

// joined returns the worst of some episodes, with the others in its note. It is no return, and has begun with no other
// cause, unless that holds for all that are as severe.
func joined(episodes []api.IncidentEpisode, announced time.Time) api.IncidentEpisode {
	rank := func(p api.IncidentEpisode) int {
		if alerting.Worse(p.Severity, api.Warning) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(episodes, func(a, b api.IncidentEpisode) int { return cmp.Compare(rank(a), rank(b)) })
	all := episodes[0]
	all.Announced, all.Relapsed = announced, announced
	var others []api.Brief
	for i, p := range episodes {
		if i > 0 {
			others = append(others, p.Brief)
		}
		if rank(p) == rank(all) && !isRelapse(p) {
			all.Relapsed = time.Time{}
		}
		if rank(p) == rank(all) && p.Joined.IsZero() {
			all.Joined = time.Time{}
		}
	}
	all.Brief = brief.Mention(all.Brief, "Also", others...)
	return all
}
