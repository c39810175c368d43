package objectives

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// Counts lack the requests that were abandoned, refused or never made. This file puts what the incidents know beside them.

// maxCounted bounds the episodes of a service whose requests a report looks up in the store.
const maxCounted = 100

// A History has what incidents and silences know; see incident.Watcher and silences.Store.
type History struct {
	Episodes func(within timerange.Span) []outages.Episode
	Planned  func(outages.Episode) []outages.Episode
	Held     func(harm *api.Incident, within timerange.Span) timerange.Spans
}

// episodes has some episodes by the present groups of their services.
type episodes map[binnacle.Group][]outages.Episode

func (s *Service) episodesIn(within timerange.Span) episodes {
	if s.o.History.Episodes == nil {
		return nil
	}
	heirs := s.o.Services().Heirs()
	all := episodes{}
	for _, whole := range s.o.History.Episodes(within) {
		for _, e := range s.o.History.Planned(whole) {
			e.Incident = heirs.Incident(e.Incident)
			e.Group = heirs.Of(e.Group)
			all[e.Group] = append(all[e.Group], e)
		}
	}
	return all
}

// at returns the episodes at the endpoints of an objective.
func (all episodes) at(id api.ObjectiveID) (own []outages.Episode) {
	for _, e := range all[id.Group] {
		if isAt(&e.Incident, id) {
			own = append(own, e)
		}
	}
	return own
}

// harm has the requests of an episode.
type harm struct {
	api.ObjectiveCounts
	uncounted  uint64
	isEstimate bool
}

// failedOf counts the harmed requests that the share takes for failed.
func failedOf(c api.HarmCounts) uint64 { return c[api.HarmFailed] + c[api.HarmIncomplete] }

// estimateHarm divides the requests of an episode by time.
func estimateHarm(e *outages.Episode, within timerange.Spans) harm {
	part := float64(e.Spans.Within(within...).Length()) / float64(e.Spans.Length())
	share := func(n uint64) uint64 { return uint64(math.Round(part * float64(n))) }
	h := harm{isEstimate: e.Estimated || part < 1 || e.Kind == api.IncidentNoTraffic}
	failed, slow := failedOf(e.Counts), e.Counts[api.HarmSlow]
	h.Failed, h.Slow, h.uncounted = share(failed), share(slow), share(e.Counts.Total()-failed-slow)
	return h
}

// countHarm returns what an episode has done to a subject within some spans. The store says how the requests at its
// endpoints were judged, and the episode how many were its own.
func (s *Service) countHarm(ctx context.Context, subject verdicts.Subject, e *outages.Episode, within timerange.Spans) (harm, error) {
	h := estimateHarm(e, within)
	if e.Kind == api.IncidentNoTraffic {
		return h, nil
	}
	r, err := s.storedRange(e.Since, time.Now())
	if err != nil {
		return h, err
	}
	var stored verdicts.Bad
	hasDetail := true
	for _, at := range placesOf(e, subject) {
		for _, span := range within.Within(e.Spans.Hull().Widened(2 * tally.Step)) {
			counts, resolution, err := r.badBetween(ctx, at, span.Since, span.Until)
			if err != nil {
				return h, err
			}
			stored.Failed += counts.Failed
			stored.Slow += counts.Slow
			hasDetail = hasDetail && resolution == tally.Step
		}
	}
	most := h
	if hasDetail { // The counts divide it better than the time does.
		most = estimateHarm(e, e.Spans)
		h.isEstimate = e.Estimated
	}
	if hasDetail && e.IsLasting && most.Failed > 0 { // Its own count lags behind.
		most.Failed = stored.Failed
	}
	if hasDetail && e.IsLasting && most.Slow > 0 {
		most.Slow = stored.Slow
	}
	h.Failed = min(stored.Failed, most.Failed)
	h.Slow = min(stored.Slow, most.Slow+e.Counts[api.HarmUnanswered]) // An abandoned request can be slow.
	return h, nil
}

// placesOf returns the parts of a subject that an episode has harmed.
func placesOf(e *outages.Episode, subject verdicts.Subject) (places []verdicts.Subject) {
	if subject.Route != "" || len(e.Endpoints) == 0 || len(e.Endpoints) < e.EndpointCount {
		return []verdicts.Subject{subject}
	}
	for _, at := range e.Endpoints {
		subject.Method, subject.Route = at.Method, at.Route
		places = append(places, subject)
	}
	return places
}

// addOutages gives the availability of a service its outages, its planned harm and its worst incidents.
func (s *Service) addOutages(ctx context.Context, a *api.Availability, own []outages.Episode) error {
	within := timerange.Span{Since: a.Since, Until: a.Until}
	a.Outage = new(outages.Sum(own, within))
	byIncident := map[string][]outages.Episode{}
	for _, e := range own {
		if len(e.Spans.Within(within)) > 0 {
			key := e.ID + " " + e.Key
			byIncident[key] = append(byIncident[key], e)
		}
	}
	var listed [][]outages.Episode
	for _, parts := range byIncident {
		if u := usualAbsence(parts, within); u.Seconds > 0 {
			a.DeclaredUsual = append(a.DeclaredUsual, u)
		}
		if slices.ContainsFunc(parts, func(e outages.Episode) bool { return hasRow(&e) || len(e.Planned) > 0 }) {
			listed = append(listed, parts)
		}
	}
	slices.SortFunc(listed, func(a, b []outages.Episode) int {
		return cmp.Or(cmp.Compare(b[0].Requests, a[0].Requests), a[0].Since.Compare(b[0].Since))
	})
	slices.SortFunc(a.DeclaredUsual, func(a, b api.UsualAbsence) int {
		return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), a.Since.Compare(b.Since))
	})
	a.DeclaredUsual = a.DeclaredUsual[:min(len(a.DeclaredUsual), maxListed)]
	a.Worst = []api.HarmfulIncident{}
	for i, parts := range listed {
		in, err := s.harmOf(ctx, parts, within, i < maxCounted)
		if err != nil {
			return err
		}
		a.Uncounted += in.Uncounted
		a.PlannedFailed = min(a.PlannedFailed+in.PlannedFailed, a.Failed)
		a.PlannedEstimated = a.PlannedEstimated || (in.PlannedFailed > 0 && (in.Estimated || isCut(parts)))
		if in.Failed > 0 || slices.ContainsFunc(parts, func(e outages.Episode) bool { return hasRow(&e) }) {
			a.Worst = append(a.Worst, in)
		}
	}
	if unplanned := a.Requests - a.PlannedFailed; unplanned > 0 {
		a.GoodUnplanned = new(float64(a.Requests-a.Failed) / float64(unplanned))
	}
	rankIncidents(a)
	return nil
}

// hasRow reports whether an episode was an outage, or has paged.
func hasRow(e *outages.Episode) bool {
	return e.IsOutage() || (e.Severity == api.Critical && !e.IsUsual)
}

// isCut reports whether a planned time begins or ends during one of some episodes. An export has no times of single
// requests, so those around that moment can be on either side.
func isCut(episodes []outages.Episode) bool {
	return slices.ContainsFunc(episodes, func(e outages.Episode) bool {
		return len(e.Spans.Within(e.Planned...)) > 0 && len(e.Spans.Without(e.Planned...)) > 0
	})
}

// usualAbsence returns the time in outage that a declaration has taken from the episodes of one incident.
func usualAbsence(parts []outages.Episode, within timerange.Span) api.UsualAbsence {
	first := &parts[0]
	u := api.UsualAbsence{ID: first.ID, Title: first.Title, Since: first.Since}
	var undeclared []outages.Episode
	for _, e := range parts {
		if e.IsUsual {
			e.IsUsual, u.By = false, cmp.Or(e.Declared, new(api.IncidentDeclaration)).By
			undeclared = append(undeclared, e)
		}
	}
	u.Seconds = outages.Sum(undeclared, within).Seconds
	return u
}

// harmOf adds up the episodes of one incident. It only estimates their requests unless readsStore is set.
func (s *Service) harmOf(ctx context.Context, parts []outages.Episode, within timerange.Span, readsStore bool) (api.HarmfulIncident, error) {
	first := &parts[0]
	in := api.HarmfulIncident{ID: first.ID, Title: outages.TitleOf(parts), Since: first.Spans[0].Since, Planned: true}
	in.Outage = outages.Sum(parts, within)
	count := func(e *outages.Episode, spans timerange.Spans) (harm, error) {
		isCounted := e.AtEndpoints != nil && len(e.Spans.Without(spans...)) == 0
		if readsStore && len(spans) > 0 && !isCounted {
			return s.countHarm(ctx, verdicts.Subject{Group: e.Group}, e, spans)
		}
		h := estimateHarm(e, spans)
		h.isEstimate = len(spans) > 0 && (e.Estimated || !isCounted)
		return h, nil
	}
	for i := range parts {
		e := &parts[i]
		all, err := count(e, timerange.Spans{within})
		if err != nil {
			return in, err
		}
		planned := all
		if len(e.Spans.Within(within).Without(e.Planned...)) > 0 {
			in.Planned = false
			if planned, err = count(e, e.Planned.Within(within)); err != nil {
				return in, err
			}
		}
		in.Since = timerange.Earlier(in.Since, e.Spans[0].Since)
		in.Critical = in.Critical || e.IsCritical()
		in.Failed += all.Failed
		in.Slow += min(all.Slow, e.Counts[api.HarmSlow])
		if e.IsOptional() {
			in.OptionalFailed += all.Failed
		}
		in.PlannedFailed += min(planned.Failed, all.Failed)
		in.Estimated = in.Estimated || all.isEstimate || planned.isEstimate
		in.AtLeast = in.AtLeast || e.AtLeast
		if e.IsOutage() {
			in.Uncounted += all.uncounted
		}
	}
	return in, nil
}

// rankIncidents adds the costliest incidents to the worst ones, and gives both lists the same counts.
func rankIncidents(a *api.Availability) {
	for i := range a.Incidents {
		e := &a.Incidents[i]
		at := slices.IndexFunc(a.Worst, func(in api.HarmfulIncident) bool { return in.ID == e.ID })
		if at < 0 {
			a.Worst = append(a.Worst, api.HarmfulIncident{ID: e.ID, Title: e.Title, Since: e.Since, Failed: e.Bad, Estimated: e.Estimated})
			continue
		}
		e.Bad = min(a.Worst[at].Failed, a.Failed)
		e.Spent = float64(e.Bad) / float64(a.Failed)
	}
	a.Incidents = slices.DeleteFunc(a.Incidents, func(e api.BudgetExpense) bool { return e.Bad == 0 })
	slices.SortStableFunc(a.Incidents, func(a, b api.BudgetExpense) int { return cmp.Compare(b.Bad, a.Bad) })
	slices.SortFunc(a.Worst, outages.Compare)
	a.MoreIncidents = max(len(a.Worst)-maxListed, 0)
	a.Worst = a.Worst[:len(a.Worst)-a.MoreIncidents]
}

// addOutagesTo gives some objectives the outages of their windows, and takes planned harm from those that ask for it.
func (s *Service) addOutagesTo(ctx context.Context, list []api.Objective) error {
	now := time.Now()
	oldest := now
	for _, o := range list {
		oldest = timerange.Earlier(oldest, o.Since)
	}
	if len(list) == 0 {
		return nil
	}
	all := s.episodesIn(timerange.Span{Since: oldest, Until: now})
	for i := range list {
		o := &list[i]
		own, window := all.at(o.ObjectiveID), timerange.Span{Since: o.Since, Until: now}
		o.Outage = outages.Sum(own, window)
		if !o.WithoutPlanned {
			continue
		}
		if err := s.leaveOutPlanned(ctx, o, own, now); err != nil {
			return err
		}
	}
	return nil
}
