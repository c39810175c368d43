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
	// An episode of the first message can be announced, or become critical, this much later.
	const settlesWithin = 2 * time.Minute

	in.Episodes = slices.Clone(in.Episodes)
	for i := range min(e.Listed, len(in.Episodes)) {
		if p := &in.Episodes[i]; p.Announced.Sub(e.ListedAt) < settlesWithin && p.Groups == nil {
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

func joined(episodes []api.IncidentEpisode, announced time.Time) api.IncidentEpisode {
	rank := func(p api.IncidentEpisode) int {
		if alerting.Worse(p.Severity, api.Warning) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(episodes, func(a, b api.IncidentEpisode) int { return cmp.Compare(rank(a), rank(b)) })
	all := episodes[0]
	all.Announced = announced
	var others []api.Brief
	for _, p := range episodes[1:] {
		others = append(others, p.Brief)
	}
	all.Brief = brief.Mention(all.Brief, "Also", others...)
	return all
}
