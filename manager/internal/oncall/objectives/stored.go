package objectives

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// This file reads verdicts from the store of traffic, with all that they lack.

var errNoStore = errors.New("this manager has no store of traffic")

// A storedRange is a range whose ends are those of stored steps.
type storedRange struct {
	reader       traffic.Reader
	store        inheritedHistory
	since, until time.Time
	// hasUTCDays says that the start has moved to a UTC day.
	hasUTCDays bool
}

// storedRange moves both ends back, as GET /v1/traffic does, so that adjacent ranges share no request.
func (s *Service) storedRange(since, until time.Time) (storedRange, error) {
	r := storedRange{reader: s.o.Traffic()}
	store, isHistory := tally.Reader{Metrics: r.reader.Metrics}.Store().(tally.History)
	if !isHistory {
		return r, errNoStore
	}
	r.store = inheritedHistory{store, s.o.Services().Heirs()}
	return r.movedTo(since, until), nil
}

func (r storedRange) movedTo(since, until time.Time) storedRange {
	r.since = r.align(since)
	r.until = r.align(timerange.Earlier(until, time.Now().Add(tally.Step)))
	r.until = timerange.Later(r.until, r.since.Add(r.store.Resolution(r.since))) // A range within one step stands for it.
	return r
}

// reportedRange is storedRange, but moves an end to the nearest UTC day where only days are kept. A month east of UTC
// would gain almost a day of the month before otherwise.
func (s *Service) reportedRange(since, until time.Time) (storedRange, error) {
	r, err := s.storedRange(since, until)
	if err != nil {
		return r, err
	}
	from, to := r.nearest(since), r.nearest(timerange.Earlier(until, time.Now().Add(tally.Step)))
	if from.Before(to) {
		r.since, r.until = from, to
		r.hasUTCDays = r.store.Resolution(since) >= day && from.After(since)
	}
	return r, nil
}

func (r storedRange) nearest(t time.Time) time.Time {
	if r.store.Resolution(t) >= day {
		return t.Round(day)
	}
	return r.align(t)
}

func (r storedRange) span() timerange.Span { return timerange.Span{Since: r.since, Until: r.until} }

func (r storedRange) align(t time.Time) time.Time { return t.Truncate(r.store.Resolution(t)) }

// hours returns the edges of the range's hours, or of its days where only those are kept.
func (r storedRange) hours() []time.Time {
	edges := []time.Time{r.since}
	edge := timerange.Later(r.since, r.store.Since().Truncate(day).Add(-day)) // A range may begin in 1970.
	for {
		length := max(r.store.Resolution(edge), time.Hour)
		edge = edge.Truncate(length).Add(length)
		if !edge.Before(r.until) {
			return append(edges, r.until)
		}
		edges = append(edges, edge)
	}
}

func (r storedRange) firstExport(g binnacle.Group) time.Time {
	return r.store.FirstExport(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
}

// hasBegun reports whether a group has exported before the end of the range.
func (r storedRange) hasBegun(g binnacle.Group) bool {
	first := r.firstExport(g)
	return !first.IsZero() && first.Before(r.until)
}

// gaps says what the counts of a group lack.
func (r storedRange) gaps(g binnacle.Group) api.Period {
	late := r.store.IncompleteSinceFunc(func(own binnacle.Group) bool { return own == g })
	p := r.reader.GapsOf(g, r.since, timerange.Earlier(r.until, time.Now()), late)
	for _, former := range r.store.formerOf(g) {
		before := r.reader.GapsOf(former, r.since, p.Until, time.Time{})
		// The gaps of the whole cluster are there already.
		p.Gaps = append(p.Gaps, slices.DeleteFunc(before.Gaps, func(gap api.UsageGap) bool { return gap.Group == "" && gap.Node == "" && gap.Groups == nil })...)
		p.MoreGaps += before.MoreGaps
		p.Final = p.Final && before.Final
		if since := before.IncompleteSince; !since.IsZero() {
			p.IncompleteSince = timerange.Earlier(cmp.Or(p.IncompleteSince, since), since)
		}
	}
	// An older version has counted these times elsewhere.
	for _, part := range r.store.Elsewhere(timerange.Later(r.since, r.firstExport(g)), r.until) {
		p.Gaps = append(p.Gaps, api.UsageGap{Since: part[0].UTC(), Until: part[1].UTC(), Cause: api.GapMissing, Group: g})
		if p.IncompleteSince.IsZero() || part[0].Before(p.IncompleteSince) {
			p.IncompleteSince = part[0].UTC()
		}
	}
	return p
}

// reports says when the gateways of a group have exported.
type reports struct {
	spans      []consumers.Span
	isEstimate bool
	// first is the time of the oldest export that is kept.
	first time.Time
}

func (r storedRange) reports(ctx context.Context, g binnacle.Group) (reports, error) {
	all, err := r.coverage(ctx, []binnacle.Group{g})
	return r.reportsOf(g, all[g]), err
}

func (r storedRange) coverage(ctx context.Context, groups []binnacle.Group) (map[binnacle.Group]tally.Coverage, error) {
	return r.store.Coverage(ctx, groups, timerange.Later(r.since, r.align(r.store.Since().Add(-day))), r.until)
}

func (r storedRange) reportsOf(g binnacle.Group, coverage tally.Coverage) reports {
	all := reports{isEstimate: coverage.IsEstimate, first: r.firstExport(g)}
	for _, span := range coverage.Spans {
		all.spans = append(all.spans, consumers.Span{From: span[0], To: span[1]})
	}
	// The first export also has the time since its gateway started.
	if len(all.spans) > 0 && all.spans[0].From.Sub(all.first) <= tally.FirstExportSlack {
		all.spans[0].From = timerange.Earlier(all.spans[0].From, all.first)
	}
	return all
}

// A delivery has the newest export of a group, and the age from which that says nothing about the present.
type delivery struct {
	newest   time.Time
	patience time.Duration
}

// deliveries has the groups that have exported in the last day.
type deliveries map[binnacle.Group]delivery

func deliveriesOf(store tally.Store) deliveries {
	all := deliveries{}
	for _, d := range store.Deliveries() {
		if d.Newest.After(all[d.Group].newest) {
			all[d.Group] = delivery{d.Newest, d.LateAfter}
		}
	}
	return all
}

func (all deliveries) of(g binnacle.Group) delivery {
	return delivery{all[g].newest, max(all[g].patience, overdue)}
}

// caveats returns those that follow from the range, and from the verdicts of the steps that end at some edges.
func (r storedRange) caveats(of reports, steps []verdicts.Counts, ends []time.Time) api.Caveats {
	c := api.Caveats{UnreportedEstimated: of.isEstimate}
	c.UTCDays = r.hasUTCDays || r.store.Resolution(timerange.Later(r.since, of.first)) >= day
	if of.first.Sub(r.since) > tally.FirstExportSlack {
		c.DataSince = of.first.UTC()
	}
	for i, step := range steps {
		c.Untimed += step.Untimed
		c.MaybeSlow += step.MaybeSlow
		if step.Untimed > 0 {
			c.TimedSince = ends[i].UTC()
		}
	}
	return c
}

// judged is what a range says of one subject.
type judged struct {
	steps   []verdicts.Counts
	period  api.Period
	reports reports
	silence
	// hasStopped says that its gateways fell silent before the end of the range, and still are.
	hasStopped bool
	caveats    api.Caveats
	outage     api.Outage
}

// judge reads the steps between edges, which must begin and end with those of the range.
func (r storedRange) judge(ctx context.Context, subjects []verdicts.Subject, edges []time.Time) ([]judged, error) {
	// What is missing is asked first, so that the counts lack no more than it says.
	latest := deliveriesOf(r.store)
	periods := map[binnacle.Group]api.Period{}
	for _, s := range subjects {
		if _, isKnown := periods[s.Group]; !isKnown {
			periods[s.Group] = r.gaps(s.Group)
		}
	}
	coverage, err := r.coverage(ctx, slices.Collect(maps.Keys(periods)))
	if err != nil {
		return nil, err
	}
	ofGroup := map[binnacle.Group]judged{}
	for g, period := range periods {
		ofGroup[g] = r.judgeGroup(g, period, r.reportsOf(g, coverage[g]), latest.of(g))
	}
	steps, err := verdicts.Read(ctx, r.store, subjects, edges)
	if err != nil {
		return nil, err
	}
	turned, err := verdicts.Backend4xxs(ctx, r.store, subjects, r.since, r.until)
	if err != nil {
		return nil, err
	}
	all := make([]judged, len(subjects))
	for i, s := range subjects {
		j := ofGroup[s.Group]
		j.steps = steps[i]
		j.period.Gaps = slices.Clone(j.period.Gaps)
		j.caveats = r.caveats(j.reports, j.steps, edges[1:])
		j.caveats.ManagerAbsent = j.absent.Seconds()
		j.caveats.Unstored = j.unstored.Seconds()
		j.caveats.Lost = j.erased.Seconds()
		j.caveats.Spread = j.spread.Seconds()
		j.caveats.Backend4xx = min(turned[i].N, verdicts.Total(j.steps).Failed)
		j.caveats.Backend4xxEstimated = turned[i].IsEstimate
		all[i] = j
	}
	return all, nil
}

func (r storedRange) judgeGroup(g binnacle.Group, period api.Period, exported reports, latest delivery) judged {
	j := judged{period: period, reports: exported}
	// Only a range that has just ended can still get an export.
	patience := consumers.Silence
	isRecent := time.Since(r.until) <= latest.patience
	if isRecent {
		patience = latest.patience
	}
	j.silence = r.silenceOf(g, j.reports.spans, timerange.Later(r.since, j.reports.first), j.period.Until, patience)
	if spans := j.reports.spans; len(spans) > 0 {
		last := timerange.Later(spans[len(spans)-1].To, latest.newest)
		j.hasStopped = j.period.Until.Sub(last) > latest.patience
	}
	kept := r.store.Since()
	hasExpired := kept.After(r.store.Created()) && r.since.Before(kept) && !j.reports.first.After(kept)
	j.period.Final = j.period.Final && !isRecent && !hasExpired && j.period.IncompleteSince.IsZero()
	return j
}

func (j judged) budget(set setting) api.PeriodBudget {
	b := api.PeriodBudget{
		ObjectiveID: set.id(), Target: set.Target, Latency: set.Latency, Period: j.period, InManager: true, Caveats: j.caveats,
		Budget: budgetOf(set.Target, verdicts.Total(j.steps).ObjectiveCounts), Unreported: j.unreported.Seconds(),
		Outage: j.outage, WithoutPlanned: set.WithoutPlanned,
	}
	b.State = stateOfBudget(b.Budget)
	if j.hasStopped && b.State == api.ObjectiveMet { // Its requests may go to other gateways now.
		b.State = api.ObjectiveUnreported
	}
	return b
}

// badBetween returns the bad requests of the stored steps that overlap another range, and the length of the first of those.
func (r storedRange) badBetween(ctx context.Context, subject verdicts.Subject, since, until time.Time) (verdicts.Bad, time.Duration, error) {
	if !since.Before(until) {
		return verdicts.Bad{}, tally.Step, nil
	}
	r = r.movedTo(since, until)
	if r.until.Before(until) {
		r.until = r.until.Add(r.store.Resolution(r.until))
	}
	bad, err := verdicts.ReadBad(ctx, r.store, subject, r.since, r.until)
	return bad, r.store.Resolution(r.since), err
}
