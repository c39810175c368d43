package objectives

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// This file takes planned harm out of the budgets of the objectives that ask for that.

// A plannedPart has the planned bad requests of one episode.
type plannedPart struct {
	incident     string
	span         timerange.Span
	failed, slow uint64
}

type plannedParts []plannedPart

// plannedHarm returns the planned bad requests of a subject within a range.
func (s *Service) plannedHarm(ctx context.Context, subject verdicts.Subject, own []outages.Episode, within timerange.Span) (parts plannedParts, _ error) {
	for i := range own {
		e := &own[i]
		spans := e.Planned.Within(within)
		if len(e.Spans.Within(spans...)) == 0 {
			continue
		}
		if len(e.Spans.Within(within).Without(spans...)) == 0 { // The availability counts it in the same way.
			spans = timerange.Spans{within}
		}
		spans = spans.Within(e.Spans.Hull().Widened(2 * tally.Step))
		key := plannedKey{subject, spans.Hull().Since.Unix(), spans.Hull().Until.Unix(), e.Requests, cmp.Or(e.Endpoints...)}
		h, isKnown := s.planned.get(key)
		if !isKnown {
			var err error
			if h, err = s.countHarm(ctx, subject, e, spans); err != nil {
				return nil, err
			}
			s.planned.put(key, h)
		}
		parts = append(parts, plannedPart{e.ID, spans.Hull(), h.Failed, h.Slow})
	}
	return parts, nil
}

// takeFrom removes from the counts of a step what is left of the parts that overlap it, and returns how much that is.
func (parts plannedParts) takeFrom(c *api.ObjectiveCounts, step timerange.Span) (taken uint64) {
	for i := range parts {
		p := &parts[i]
		if !p.span.Since.Before(step.Until) || !p.span.Until.After(step.Since) {
			continue
		}
		failed, slow := min(p.failed, c.Failed), min(p.slow, c.Slow)
		p.failed, p.slow = p.failed-failed, p.slow-slow
		c.Failed, c.Slow = c.Failed-failed, c.Slow-slow
		c.Requests -= failed + slow
		taken += failed + slow
	}
	return taken
}

// leaveOutPlanned takes planned harm from the budget and the burn rates of an objective.
func (s *Service) leaveOutPlanned(ctx context.Context, o *api.Objective, own []outages.Episode, now time.Time) (err error) {
	subject := setting{Group: o.Group, Name: o.Name, Latency: o.Latency}.subject()
	without := func(c api.ObjectiveCounts, since time.Time) api.ObjectiveCounts {
		span := timerange.Span{Since: since, Until: now}
		planned, readErr := s.plannedHarm(ctx, subject, own, span)
		err = cmp.Or(err, readErr)
		planned.takeFrom(&c, span)
		return c
	}
	bad := o.Bad()
	o.Budget = budgetOf(o.Target, without(o.ObjectiveCounts, o.Since))
	o.Caveats.Planned = bad - o.Bad()
	o.LastSixHours = burnOf(o.Target, without(o.LastSixHours.ObjectiveCounts, slowWindowStart(now)))
	o.LastHour = burnOf(o.Target, without(o.LastHour.ObjectiveCounts, now.Add(-time.Hour).Truncate(time.Minute)))
	o.LastMinutes = burnOf(o.Target, without(o.LastMinutes.ObjectiveCounts, now.Add(-ShortWindow).Truncate(time.Minute)))
	if o.State != api.ObjectiveUnreported && !burnsFast(o) {
		o.State, o.BurningSince = stateOfBudget(o.Budget), time.Time{}
	}
	return err
}

// withOutages gives what was judged of a setting its outage, and takes planned harm from its steps if it asks for that.
func (s *Service) withOutages(ctx context.Context, j *judged, set setting, own []outages.Episode, edges []time.Time) error {
	within := timerange.Span{Since: j.period.Since, Until: j.period.Until}
	j.outage = outages.Sum(own, within)
	if !set.WithoutPlanned {
		return nil
	}
	planned, err := s.plannedHarm(ctx, set.subject(), own, within)
	for i := range j.steps {
		j.caveats.Planned += planned.takeFrom(&j.steps[i].ObjectiveCounts, timerange.Span{Since: edges[i], Until: edges[i+1]})
	}
	return err
}

// plannedOf returns the planned harm that a setting leaves out in a range.
func (s *Service) plannedOf(ctx context.Context, set setting, r storedRange) (plannedParts, error) {
	if !set.WithoutPlanned {
		return nil, nil
	}
	return s.plannedHarm(ctx, set.subject(), s.episodesIn(r.span()).at(set.id()), r.span())
}

// of returns the bad requests of one incident.
func (parts plannedParts) of(incident string) (n uint64) {
	for _, p := range parts {
		if p.incident == incident {
			n += p.failed + p.slow
		}
	}
	return n
}

// A plannedKey has all that the count of a part depends on, apart from late exports.
type plannedKey struct {
	verdicts.Subject
	since, until int64
	requests     uint64
	first        api.IncidentEndpoint
}

// A plannedCache spares the loop a read for each past window, every ten seconds.
type plannedCache struct {
	mu      sync.Mutex
	counts  map[plannedKey]harm
	cleared time.Time
}

const (
	// plannedSettles is how long after its end the count of a part is kept, and for how long.
	plannedSettles = 10 * time.Minute
	maxPlannedKept = 50_000
)

func (c *plannedCache) get(k plannedKey) (harm, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.cleared).Abs() > plannedSettles {
		c.counts, c.cleared = map[plannedKey]harm{}, time.Now()
	}
	h, isKnown := c.counts[k]
	return h, isKnown
}

func (c *plannedCache) put(k plannedKey, h harm) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(time.Unix(k.until, 0)) > plannedSettles && len(c.counts) < maxPlannedKept {
		c.counts[k] = h
	}
}
