package objectives

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// A burn that is too slow for an incident still spends a month's budget in days. This file warns of it.

const (
	// slowRate spends 5 % of a 30-day budget in slowWindow. The warning lasts until the rate has fallen to calmRate.
	slowRate, calmRate = 6, 3
	slowWindow         = 6 * time.Hour
	// explainedWithin is how long bad requests have to get an incident.
	explainedWithin = 10 * time.Minute
	// reviewSlowEvery spares the store, which is read for each objective with a high rate.
	reviewSlowEvery = time.Minute
)

// slowWindowStart is on the hour, because older minutes are not at hand.
func slowWindowStart(now time.Time) time.Time { return now.Add(-slowWindow).Truncate(time.Hour) }

// slowBurns returns a line for each objective that burns slowly. before has the last ones.
func (s *Service) slowBurns(ctx context.Context, list []api.Objective, before []api.Trouble) (lines []api.Trouble, _ error) {
	now := time.Now()
	window := timerange.Span{Since: slowWindowStart(now), Until: now}
	var all episodes
	for i := range list {
		o := &list[i]
		key := alerting.SlowBurnKey(o.Group, url.PathEscape(o.Name))
		known := slices.IndexFunc(before, func(t api.Trouble) bool { return t.Key == key })
		least := float64(slowRate)
		if known >= 0 {
			least = calmRate
		}
		burns := func(b api.Burn, minBad uint64) bool { return b.Bad() >= minBad && *b.Rate >= least }
		if !burns(o.LastSixHours, minBadInHour) || (known < 0 && !burns(o.LastHour, minBadInMinutes)) {
			continue
		}
		if all == nil {
			all = s.episodesIn(window)
		}
		// Once people know of it, neither a later incident nor a silence ends it.
		burn, since := o.LastSixHours, now.UTC()
		if known >= 0 {
			since = before[known].Since
		} else {
			bad, err := s.badWithin(ctx, o, s.unexplainedTime(o, all.at(o.ObjectiveID), window))
			if err != nil {
				return before, err
			}
			burn = burnOf(o.Target, api.ObjectiveCounts{Requests: burn.Requests, Failed: min(bad, burn.Bad())})
		}
		if burns(burn, minBadInHour) {
			lines = append(lines, s.slowBurnLine(o, key, since))
		}
	}
	return lines, nil
}

// unexplainedTime returns the part of a window in which neither an incident nor a silence explains bad requests.
func (s *Service) unexplainedTime(o *api.Objective, own []outages.Episode, window timerange.Span) timerange.Spans {
	explained := []timerange.Span{{Since: window.Until.Add(-explainedWithin), Until: window.Until}}
	for _, e := range own {
		if e.Kind != api.IncidentNoTraffic {
			explained = append(explained, e.Spans.Hull().Widened(time.Minute))
		}
	}
	harm := api.Incident{Kind: api.IncidentFailing, Severity: api.Warning}
	harm.Groups = append(harm.Groups, o.Group)
	if o.LastSixHours.Slow > o.LastSixHours.Failed {
		harm.Kind = api.IncidentSlow
	}
	if method, route, isEndpoint := strings.Cut(o.Name, " "); isEndpoint {
		harm.Endpoints = []api.IncidentEndpoint{{Group: o.Group, Method: method, Route: route}}
	}
	if s.o.History.Held != nil {
		explained = append(explained, s.o.History.Held(&harm, window)...)
		harm.Kind = api.IncidentBurn
		explained = append(explained, s.o.History.Held(&harm, window)...)
	}
	return timerange.Spans{window}.Without(explained...)
}

// badWithin counts the bad requests of an objective in some spans.
func (s *Service) badWithin(ctx context.Context, o *api.Objective, spans timerange.Spans) (n uint64, _ error) {
	if !o.InManager {
		err := s.o.Store.ScanVerdicts(ctx, o.ObjectiveID, consumers.BadSteps, cmp.Or(spans.Hull().Since, time.Now()), func(v consumers.Verdicts) {
			if len(spans.Within(timerange.Span{Since: v.Time, Until: v.Time.Add(usage.Step)})) > 0 {
				n += v.Bad()
			}
		})
		return n, err
	}
	set := setting{Group: o.Group, Name: o.Name, Latency: o.Latency}
	for _, span := range spans {
		r, err := s.storedRange(span.Since, span.Until)
		if err != nil {
			return 0, err
		}
		bad, _, err := r.badBetween(ctx, set.subject(), span.Since, span.Until)
		if err != nil {
			return 0, err
		}
		n += bad.Total()
	}
	return n, nil
}

func (s *Service) slowBurnLine(o *api.Objective, key string, since time.Time) api.Trouble {
	subject := s.describe(o.Group)
	if !o.CoversService() {
		subject = o.Name + " in " + subject
	}
	bad := "failed"
	if o.LastSixHours.Slow > 0 {
		bad = "failed or took longer than " + words.Seconds(o.Latency)
	}
	share := 100 * float64(o.LastSixHours.Bad()) / float64(o.LastSixHours.Requests)
	return api.Trouble{
		Key: key, Severity: api.Warning, Group: o.Group, Since: since, Link: Link(o.ObjectiveID),
		Subject: "The error budget of " + subject,
		Text: fmt.Sprintf("burns %s times as fast as it may: %s %% of the requests of the last six hours %s, and the objective allows %s %%",
			words.Number(*o.LastSixHours.Rate, 2), words.Number(share, 2), bad, words.Number(100-o.Target, 3)),
	}
}

// attention returns the lines of the slow burns.
func (s *Service) attention([]api.Node) []api.Trouble {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.slow)
}
