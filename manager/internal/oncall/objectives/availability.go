package objectives

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

const (
	// costliestListed bounds the incidents of an Availability, and costliestCounted those among which they are sought.
	costliestListed, costliestCounted = 5, 10
	// missedFor is how long after its last export a group is still listed, although it has none in a range.
	missedFor = 7 * day
)

// Availability returns that of each chosen group which has exported in a range or shortly before, by name.
func (s *Service) Availability(ctx context.Context, chosen filter.Groups, since, until time.Time) ([]api.Availability, error) {
	return s.availabilityByDay(ctx, chosen, since, until, nil)
}

// availabilityByDay is Availability with the days of a zone, unless that is nil.
func (s *Service) availabilityByDay(ctx context.Context, chosen filter.Groups, since, until time.Time, zone *time.Location) ([]api.Availability, error) {
	list, err := s.availability(ctx, chosen, since, timerange.Earlier(until, time.Now()), zone)
	if err != nil {
		return nil, fmt.Errorf("read the availability: %w", err)
	}
	slices.SortFunc(list, func(a, b api.Availability) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Group, b.Group))
	})
	return list, nil
}

func (s *Service) availability(ctx context.Context, chosen filter.Groups, since, until time.Time, zone *time.Location) ([]api.Availability, error) {
	r, err := s.reportedRange(since, until)
	if err != nil {
		return nil, err
	}
	directory := s.o.Services()
	var services []setting
	for _, g := range groupsIn(r.store) {
		if chosen.Has(g) && r.hasBegun(g) {
			services = append(services, setting{Group: g, Name: api.ServiceObjective})
		}
	}
	// Without a latency the steps add up, so the store can read its coarsest ones.
	edges := []time.Time{r.since, r.until}
	if zone != nil {
		edges = r.withMidnights(edges, zone)
	}
	all, err := r.judge(ctx, subjectsOf(services), edges)
	if err != nil {
		return nil, err
	}
	incidents, err := s.incidentsIn(ctx, r)
	if err != nil {
		return nil, err
	}
	episodes := s.episodesIn(r.span())
	list := []api.Availability{}
	for i, j := range all {
		g, counts := services[i].Group, verdicts.Total(j.steps)
		if len(j.reports.spans) == 0 && counts.Requests == 0 && chosen.Only == nil {
			before, err := s.reportsBefore(ctx, r, g)
			if err != nil {
				return nil, err
			}
			if len(before.spans) == 0 {
				continue
			}
		}
		a := api.Availability{
			Group: g, Service: directory.NameOf(g), Period: j.period, Requests: counts.Requests, Failed: counts.Failed,
			Unreported: j.unreported.Seconds(), Caveats: j.caveats, Incidents: []api.BudgetExpense{},
		}
		if a.Requests > 0 {
			a.Good = new(float64(a.Requests-a.Failed) / float64(a.Requests))
		}
		if a.Failed > 0 {
			if a.Incidents, err = s.chargeAmong(ctx, r, services[i], incidents[g], float64(a.Failed), costliestCounted); err != nil {
				return nil, err
			}
			a.Incidents = a.Incidents[:min(len(a.Incidents), costliestListed)]
		}
		if err := s.addOutages(ctx, &a, episodes[g]); err != nil {
			return nil, err
		}
		if zone != nil {
			a.Days = availabilityDays(j, episodes[g], edges, zone)
		}
		list = append(list, a)
	}
	return list, nil
}

// Lost returns the parts of a range whose counts a restore or damage has lost, in order.
func (s *Service) Lost(since, until time.Time) (lost []api.UsageGap) {
	for _, g := range (tally.Reader{Metrics: s.o.Traffic().Metrics}).Gaps(since, until) {
		if cause := api.GapCause(g.Cause); cause.ErasesHistory() {
			lost = append(lost, api.UsageGap{Since: timerange.Later(g.Since, since).UTC(), Until: timerange.Earlier(g.Until, until).UTC(), Cause: cause})
		}
	}
	slices.SortFunc(lost, func(a, b api.UsageGap) int { return a.Since.Compare(b.Since) })
	return lost
}

// availabilityDays returns the days from a service's first export on. The edges must be midnights.
func availabilityDays(j judged, own []outages.Episode, edges []time.Time, zone *time.Location) (days []api.AvailabilityDay) {
	for i, c := range j.steps {
		span := timerange.Span{Since: edges[i].UTC(), Until: timerange.Earlier(edges[i+1], j.period.Until).UTC()}
		if c.Requests == 0 && !span.Until.After(j.reports.first) {
			continue
		}
		days = append(days, api.AvailabilityDay{
			Date: dateOf(edges[i], edges[i+1], zone), Since: span.Since, Until: span.Until,
			Requests: c.Requests, Failed: c.Failed, Outage: outages.Sum(own, span),
		})
	}
	return days
}

func (s *Service) reportsBefore(ctx context.Context, r storedRange, g binnacle.Group) (reports, error) {
	r.since, r.until = r.align(r.since.Add(-missedFor)), r.since
	return r.reports(ctx, g)
}

// groupsIn returns the groups of all stored traffic.
func groupsIn(store tally.Store) (groups []binnacle.Group) {
	isListed := map[binnacle.Group]bool{}
	for k := range store.SeenSenders() {
		if !isListed[k.Group] {
			isListed[k.Group] = true
			groups = append(groups, k.Group)
		}
	}
	return groups
}
