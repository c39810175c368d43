package detector

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// What recurs may come daySlack earlier or later on another day, and hourSlack in another hour.
	daySlack, hourSlack = 30 * time.Minute, 5 * time.Minute
	// A daily peak of latency may come peakSlack earlier or later. It is long, so it shows in steps of peakStep.
	peakSlack, peakStep = 3 * time.Hour, 15 * time.Minute
	// RecheckEvery is how often a cause that is usual at its time must show that again.
	RecheckEvery = 2 * time.Minute
)

// An occasion is an earlier time that is like the present one.
type occasion struct {
	at time.Time
	// hourly is set for an earlier hour, and alike for an earlier day of the same kind.
	hourly, alike bool
	// first and last are the indexes of its edges.
	first, last int
}

// occasions returns the comparable times before an onset, the oldest first.
func occasions(onset, now time.Time, hours time.Duration) (list []occasion) {
	for ago := lookBack; ago > 0; ago-- {
		if at := now.AddDate(0, 0, -ago); at.Before(onset) && (ago <= 2 || (sameKind(at, now) && (ago <= daysPerWeek || ago%daysPerWeek == 0))) {
			list = append(list, occasion{at: at, alike: sameKind(at, now)})
		}
	}
	lasted := (now.Sub(onset) + 2*hourSlack).Truncate(time.Hour)
	for ago := hours; ago > 0; ago -= time.Hour {
		list = append(list, occasion{at: now.Add(-lasted - ago), hourly: true})
	}
	return list
}

// HasPrecedent reports whether a finding is usual at this time, at its group or its worst endpoints.
func (d *Detector) HasPrecedent(ctx context.Context, f *harm.Finding, now time.Time) (bool, error) {
	places := f.Endpoints[:min(len(f.Endpoints), harm.MaxNamed)]
	if f.Rate > 0 {
		places = []harm.Hit{{Subject: f.Place, Ratio: harm.Ratio{Requests: f.Rate, Harmed: f.Rate * f.Share}}}
	}
	if !f.Symptom.Class.MayRecur() || f.Place.Revision != 0 || f.NeverBegan || d.reader().Store() == nil {
		return false, nil
	}
	for _, place := range places {
		ok, err := d.recursAt(ctx, f, place, now)
		if err == nil && !ok && f.Symptom.Class == harm.Slow {
			ok, err = d.peaksDaily(ctx, f, place, now)
		}
		if !ok {
			return false, err
		}
	}
	return len(places) > 0, nil
}

// recursAt reports whether a place was as bad in two of the last three hours with traffic, on two
// earlier days, or on the only day of this kind. Redirects and empty responses are also usual if it has mostly had them.
func (d *Detector) recursAt(ctx context.Context, f *harm.Finding, place harm.Hit, now time.Time) (bool, error) {
	const (
		// An hourly job shows in two of this many hours.
		comparedHours = 3
		// In thin traffic, the last hours with requests can be those before the night.
		thinLookBack = 18 * time.Hour
		// Earlier days are read from the store's tier of this length, which is cheap.
		dayStep = 5 * time.Minute
	)

	store := d.reader().Store()
	class := f.Symptom.Class
	hoursBack := comparedHours * time.Hour
	if class != harm.Missing && place.Requests < minRate { // the last ones may have too few requests to tell
		hoursBack = thinLookBack
	}
	edges := []time.Time{timerange.Later(now.Add(-(lookBack+1)*harm.Day).Truncate(harm.Day), store.Since())}
	all := occasions(f.Onset, now, hoursBack)
	for i := range all {
		o := &all[i]
		slack := daySlack
		step := dayStep
		if o.hourly {
			slack = hourSlack
		}
		if (place.Requests >= minRate && class != harm.Missing) || (o.hourly && place.Requests >= minRate/2) {
			step = time.Minute
		}
		step = max(step, store.Resolution(o.at.Add(-slack)))
		o.first = len(edges)
		for t := o.at.Add(-slack).Truncate(step); step <= 2*slack && t.Before(o.at.Add(slack+step)); t = t.Add(step) {
			if t.After(edges[len(edges)-1]) {
				edges = append(edges, t)
			}
		}
		o.last = len(edges) - 1
	}
	if len(edges) < 2 {
		return false, nil
	}
	q := queryAt(f, place)
	tallies, err := d.reader().ReadSteps(ctx, q, edges)
	if err != nil {
		return false, err
	}
	steps := make([]harm.Ratio, len(tallies))
	sum := harm.Ratio{}
	for i, t := range tallies {
		if row := t.Rows[tally.Key{Group: place.Group}]; row != nil {
			steps[i] = measure(f, place, row)
			sum = sum.Plus(steps[i])
		}
	}
	var hours, hoursTold, days, alike, alikeAndBad int
	began := slices.IndexFunc(steps, func(r harm.Ratio) bool { return r.Requests > 0 })
	for _, o := range slices.Backward(all) {
		if o.last <= o.first || began < 0 || began >= o.last {
			continue
		}
		first := max(o.first, began)
		bad := wasAsBad(f, place, o, steps[first:o.last], edges[first:])
		if o.hourly && (bad || slices.ContainsFunc(steps[first:o.last], func(r harm.Ratio) bool { return r.Requests >= leastHarmed })) {
			if hoursTold++; hoursTold > comparedHours {
				continue
			}
		}
		if o.alike {
			alike++
		}
		switch {
		case bad && o.hourly:
			hours++
		case bad && o.alike:
			alikeAndBad++
		case bad:
			days++
		}
	}
	return hours >= 2 || days+alikeAndBad >= 2 || (alike == 1 && alikeAndBad == 1) || (q.Reasons && sum.Share() >= place.Share()/2), nil
}

// peaksDaily reports whether a place was as slow within peakSlack of this time on each of the last two days of this kind.
func (d *Detector) peaksDaily(ctx context.Context, f *harm.Finding, place harm.Hit, now time.Time) (bool, error) {
	const peakDays = 2

	store := d.reader().Store()
	found := 0
	for ago := 1; ago <= lookBack && found < peakDays; ago++ {
		at := now.AddDate(0, 0, -ago)
		if !sameKind(at, now) {
			continue
		}
		first := at.Add(-peakSlack).Truncate(peakStep)
		if !at.Before(f.Onset) || at.Before(store.Since()) || store.Resolution(first) > peakStep {
			return false, nil
		}
		var edges []time.Time
		for t := first; !t.After(at.Add(peakSlack + peakStep)); t = t.Add(peakStep) {
			edges = append(edges, t)
		}
		tallies, err := d.reader().ReadSteps(ctx, queryAt(f, place), edges)
		if err != nil {
			return false, err
		}
		var steps []harm.Ratio
		for _, t := range tallies {
			if row := t.Rows[tally.Key{Group: place.Group}]; row != nil {
				steps = append(steps, measure(f, place, row))
			}
		}
		if !slices.ContainsFunc(steps, func(r harm.Ratio) bool { return isAsBad(f, place, r) }) {
			return false, nil
		}
		found++
	}
	return found == peakDays, nil
}

// queryAt selects the stored requests of a finding at one place.
func queryAt(f *harm.Finding, place harm.Hit) tally.Query {
	class := f.Symptom.Class
	q := tally.Query{Scope: tally.OfEndpoint(filter.OfGroup(place.Group), place.Method, place.Route), By: tally.ByGroup, Latency: class == harm.Slow, Reasons: class == harm.Redirected || class == harm.Empty}
	q.Node = filter.Is(f.Place.Node)
	return q
}

// isAsBad reports whether some stored requests were harmed about as often as those of a place are now.
func isAsBad(f *harm.Finding, place harm.Hit, r harm.Ratio) bool {
	return r.Share() >= place.Share()/2 && r.Above(f.Usual) >= harm.PartEvidence/2
}

// measure returns the stored requests of a place, and those that were harmed about as much as now.
func measure(f *harm.Finding, place harm.Hit, row *tally.Row) harm.Ratio {
	const (
		// Earlier requests that were faster by up to this factor were about as slow.
		slowTolerance = 1.75
		// A limit must be positive to have a bucket.
		minLimitSeconds = 1e-3
	)

	r := harm.Ratio{Requests: row.Requests()}
	switch f.Symptom.Class {
	case harm.Slow:
		limit := f.Limits[place.Subject]
		if place.Subject == f.Endpoints[0].Subject {
			limit = max(limit, f.Took/slowTolerance)
		}
		r.Harmed, _ = harm.Slower(harm.BucketsOf(row), max(limit, minLimitSeconds))
	case harm.Redirected:
		r.Harmed = row.Redirects
	case harm.Empty:
		r.Harmed = row.Empty
	case harm.Missing: // scanners do not go home
		r.Requests -= row.Outcomes[binnacle.OutcomeOf(http.StatusNotFound, "")]
	}
	return r
}

// wasAsBad reports whether a step of an occasion was like the present. Requests must have been missing
// from that time on. In another hour or on another kind of day, they must also have been there before.
func wasAsBad(f *harm.Finding, place harm.Hit, o occasion, steps []harm.Ratio, edges []time.Time) bool {
	const (
		// An earlier step may have kept somewhat more of its traffic, since rates vary between days.
		leftFactor = 1.5
		leftMargin = 0.05
		// Traffic was there if it had most of the present rate.
		flowingShare = 0.7
	)

	flowed := false
	for i, r := range steps {
		if f.Symptom.Class != harm.Missing {
			if isAsBad(f, place, r) {
				return true
			}
			continue
		}
		left := r.Requests / edges[i+1].Sub(edges[i]).Seconds() / f.Rate
		if left <= leftFactor*(1-f.Share)+leftMargin && edges[i+1].After(o.at) && (flowed || o.alike) {
			return true
		}
		flowed = flowed || left >= flowingShare
	}
	return false
}
