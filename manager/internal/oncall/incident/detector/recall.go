package detector

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// This file reads from the stored traffic what the recent traffic cannot tell.

const (
	// lookBack is how many days of history count, and likeDays how many of them give the rate of an hour.
	lookBack, likeDays = 14, 5
	// ReadWithin is how long the store may delay a verdict.
	ReadWithin = 2 * harm.Tick
)

// sameKind reports whether two times are both on working days, or both on a weekend.
func sameKind(a, b time.Time) bool {
	weekend := func(t time.Time) bool { return t.Weekday() == time.Saturday || t.Weekday() == time.Sunday }
	return weekend(a) == weekend(b)
}

func (d *Detector) reader() tally.Reader { return tally.Reader{Metrics: d.o.Traffic} }

// recall gives a group the rates that are usual at this hour. A group that the detector does not know yet
// also gets the durations and the failures of its endpoints.
func (d *Detector) recall(ctx context.Context, g *group, now time.Time) error {
	hour := now.Truncate(time.Hour)
	store := d.reader().Store()
	if store == nil || g.recalled.Equal(hour) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ReadWithin)
	defer cancel()
	isNew := g.recalled.IsZero()
	g.recalled = hour
	q := tally.Query{Scope: tally.OfGroup(g.Subject.Group), By: tally.ByGroup | tally.ByEndpoint}
	var days []map[harm.Subject]float64
	var starts []time.Time
	for ago := 1; ago <= lookBack && len(days) < likeDays; ago++ {
		q.Since = hour.AddDate(0, 0, -ago)
		q.Until = q.Since.Add(time.Hour)
		if !sameKind(q.Since, hour) || q.Since.Before(store.Since()) || store.Resolution(q.Since) > time.Hour {
			continue
		}
		t, err := d.reader().Read(ctx, q)
		if err != nil {
			return err
		}
		rates := map[harm.Subject]float64{}
		for k, row := range t.Rows {
			rate := row.Outcomes[binnacle.OK] / time.Hour.Seconds()
			if k.Route != "" {
				rates[harm.EndpointOf(k)] = rate
				rates[harm.Subject{Group: k.Group}] += rate
			}
		}
		days = append(days, rates)
		starts = append(starts, q.Since)
	}
	var week tally.Tally
	var err error
	if isNew && g.First.IsZero() {
		q.Since = timerange.Later(hour.Add(-daysPerWeek*harm.Day), store.Since())
		q.Until = now.Add(-harm.BlockLength)
		q.Reasons = true
		q.Latency = true
		for _, c := range g.causes { // those that a restart has continued
			q.Until = timerange.Earlier(q.Until, c.beginning.Since)
		}
		week, err = d.reader().Read(ctx, q)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for k, row := range week.Rows {
		if k.Group != g.Subject.Group {
			continue
		}
		if p := d.judge.endpoint(g, k.Method, k.Route); p != nil {
			p.First, p.Last = q.Since, q.Until
			p.blockStart = now
			if row.Outcomes[binnacle.OK] > 0 {
				p.Served = q.Since
			}
			g.First = q.Since
			g.blockStart = now
			p.learnFrom(row, q.Until.Sub(q.Since))
		}
	}
	for _, p := range g.all {
		if p.Subject.IsEndpoint() || p == g.profile {
			p.expectFrom(days, isNew)
			p.earlier = p.earlierOf(hour, days, starts)
		}
	}
	return err
}

// learnFrom gives a new endpoint what its stored requests show. It counts as having served as many in a
// row as came with one irregular response.
func (p *profile) learnFrom(r *tally.Row, length time.Duration) {
	// Stored sums hide how failures come together, so they count only as a short history.
	const maxRecalledRequests = 200

	irregular := r.Empty + r.Redirects
	for _, f := range r.Failures {
		irregular += f.N
	}
	p.Seen = momentsOf(harm.Ratio{Requests: min(r.Requests()/(irregular+1), maxRecalledRequests)})
	for _, t := range p.Trackers {
		t.Usual = p.Seen
	}
	p.Volume.Busy = busy{r.Outcomes[binnacle.OK] / length.Seconds(), 1}
	*p.Latency = latency{}
	p.Latency.hold(nil, harm.BucketsOf(r))
	p.Latency.learn()
}

// expectFrom sets the usual rate to the median of some days. A manager that starts without recent rates
// expects the lowest of them.
func (p *profile) expectFrom(days []map[harm.Subject]float64, starts bool) {
	v := &p.Volume
	v.usual, v.hasUsual = 0, len(days) > 0
	if !v.hasUsual {
		return
	}
	rates := make([]float64, len(days))
	for i := range days {
		rates[i] = days[i][p.Subject]
	}
	slices.Sort(rates)
	v.usual = rates[(len(rates)-1)/2]
	if starts && v.Level.Seconds == 0 && rates[0] > 0 {
		v.expect(rates[0])
	}
}

// An hourRate is the rate that a subject had in one hour of like days.
type hourRate struct {
	hour time.Time
	// rate is the median of the days, or the higher of the two in the middle.
	rate float64
	days int
}

// earlierOf sums up the rates of the hours that began at starts. It leaves out those before the subject began or changed.
func (p *profile) earlierOf(hour time.Time, days []map[harm.Subject]float64, starts []time.Time) hourRate {
	var rates []float64
	for i, start := range starts {
		if !p.First.IsZero() && !start.Before(timerange.Later(p.First, p.Changed)) {
			rates = append(rates, days[i][p.Subject])
		}
	}
	if len(rates) == 0 {
		return hourRate{}
	}
	slices.Sort(rates)
	return hourRate{hour, rates[len(rates)/2], len(rates)}
}
