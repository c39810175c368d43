package fixedrules

import (
	"cmp"
	"context"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

const (
	// window and threshold are those of BinnacleFleetErrors.
	window    = 5 * time.Minute
	threshold = 0.05
	// lookBack is how long before its alert the start of harm is searched.
	lookBack = 30 * time.Minute
	// detectedWithin is how long new harm is left to the detector.
	detectedWithin = 10 * time.Minute
)

// A look reads the traffic of one alert in one round.
type look struct {
	episodes.Rule
	Inquiry
	// last is the finding of the round before, and incident what was made of that.
	last     Finding
	incident episodes.Steady
	now      time.Time
	reader   tally.Reader
}

func (l *look) until() time.Time { return l.now.Truncate(tally.Step) }

func (l *look) hasHarm() bool { return l.incident.Lasts() && l.last.Advice == "" }

// canWait reports whether a look would only follow harm that people know of, or that is left to the detector.
func (l *look) canWait() bool { return l.hasHarm() || l.IsCovered || l.now.Before(l.last.leftUntil) }

// follow returns the next finding.
func (l *look) follow(ctx context.Context) (Finding, error) {
	old := l.last
	f, err := l.next(ctx)
	isTold := f.Found.Equal(l.now) || l.incident.Lasts()
	goesOn := isTold && f.Harmed > 0 && f.MissingSince.IsZero() && (f.Advice != "" || !f.HasEnded())
	f.HasCeased = false
	if isLeft := l.now.Before(f.leftUntil) && !l.IsCovered; err == nil && l.IsRaised && !goesOn && !isLeft {
		f.HasCeased, err = l.hasCeased(ctx)
	}
	if err != nil {
		f = old
		f.HasCeased = false
	}
	f.IsUnread = err != nil
	return f, err
}

func (l *look) next(ctx context.Context) (Finding, error) {
	// A receiver has the alert open from before a restart.
	isResumed := l.last.searched.IsZero() && l.IsOpen
	isAdvice := l.incident.Lasts() && l.last.Advice != ""
	switch {
	case l.hasHarm():
		f := l.last
		err := l.measure(ctx, &f, l.incident.Since, l.incident.Since)
		return f, err
	case isAdvice && l.now.Sub(l.last.searched) < adviceEvery, !isAdvice && !isResumed && (!l.Fires || l.IsCovered):
		return l.last, nil
	}

	since := l.until().Add(-window)
	if isResumed {
		since = l.last.Alerted.Add(-window)
	}
	if err := l.chooseGroup(ctx, since); err != nil {
		return l.last, err
	}
	recent, err := l.survey(ctx, nil, l.until().Add(-window), l.until())
	if err != nil {
		return l.last, err
	}
	l.last.searched = l.now
	if isResumed && l.last.Alert.Severity() == api.Critical {
		return l.resume(ctx, recent[0])
	}
	if l.Fires && !l.IsCovered {
		f, isHarm, err := l.findHarm(ctx, recent[0])
		if err != nil || isHarm {
			return f, err
		}
	}
	if isAdvice || isResumed {
		return l.followAdvice(ctx)
	}
	return l.advise(ctx, recent[0])
}

// anew returns a finding with other failures than the last one, which a query selects.
func (l *look) anew(q failures.Query) Finding {
	f := l.last
	f.SteadyFinding = episodes.SteadyFinding{Group: q.Group, Endpoints: q.Endpoints, Found: l.now, Alerted: f.Alerted, Fired: f.Fired}
	f.query, f.leftUntil, f.suspected = q, time.Time{}, time.Time{}
	return f
}

// hasCeased reports whether only the window of its rule keeps an alert up. It counts what the rule does.
func (l *look) hasCeased(ctx context.Context) (bool, error) {
	const calmFor = time.Minute

	since := l.until().Add(-window - calmFor)
	if err := l.chooseGroup(ctx, since); err != nil {
		return false, err
	}
	var f Finding
	f.query.Scope = l.scope(nil)
	f.query.OfCalls = l.Backend != ""
	last, err := failures.Survey(ctx, l.reader, f.query.Scope, l.until().Add(-calmFor), l.until())
	if err != nil || last[0].Sum(nil, failedOf).Share() > threshold {
		return false, err
	}
	if l.last.HasCeased {
		return true, nil
	}
	err = l.measure(ctx, &f, since, since)
	return f.HasEnded(), err
}

// scope selects what the alert is about, at some endpoints or at all.
func (l *look) scope(endpoints []api.IncidentEndpoint) failures.Scope {
	s := failures.Scope{Group: l.Group, Endpoints: endpoints}
	if l.Backend != "" {
		s.Backends = []binnacle.BackendID{l.Backend}
	}
	return s
}

func (l *look) survey(ctx context.Context, endpoints []api.IncidentEndpoint, edges ...time.Time) ([]failures.Traffic, error) {
	return failures.Survey(ctx, l.reader, l.scope(endpoints), edges...)
}

// chooseGroup gives an alert without a group the one whose calls to its backend have failed most often.
func (l *look) chooseGroup(ctx context.Context, since time.Time) error {
	if !l.IsOfAnyGroup {
		return nil
	}
	q := tally.Query{By: tally.ByGroup, Since: since.Truncate(tally.Step), Until: l.until()}
	q.Calls = true
	q.Backend = filter.Is(l.Backend)
	calls, err := l.reader.Read(ctx, q)
	var most float64
	for k, row := range calls.Rows {
		if n := row.Outcomes[binnacle.Error]; n > most {
			l.Group, most = k.Group, n
		}
	}
	return err
}

// findHarm reports whether other failures than a backend's usual 4xx make the rule fire, and go on.
func (l *look) findHarm(ctx context.Context, recent failures.Traffic) (_ Finding, isHarm bool, _ error) {
	suspected := l.last.suspected
	l.last.suspected, l.last.leftUntil = time.Time{}, time.Time{}
	f, isHarm, err := l.locate(ctx, recent)
	if err != nil || !isHarm {
		return f, false, err
	}
	floor := timerange.Later(l.now.Add(-2*lookBack), l.incident.Until)
	err = l.measure(ctx, &f, l.until().Add(-window), floor)
	if err != nil || f.Harmed == 0 || f.MayHaveEnded() {
		return f, false, err
	}
	// Harm that has a beginning is the detector's. Beside usual 4xx, the steps are too noisy to show that.
	switch {
	case l.incident.Lasts():
		l.last.suspected = cmp.Or(suspected, l.now)
		l.last.leftUntil = l.last.suspected.Add(detectedWithin)
	case f.HasBeginning:
		l.last.leftUntil = f.Since.Add(detectedWithin)
	}
	return f, !l.now.Before(l.last.leftUntil), nil
}

// resume finds the failures of an alert that was told as critical before a restart. They may have ended since.
func (l *look) resume(ctx context.Context, recent failures.Traffic) (Finding, error) {
	since := l.last.Alerted.Truncate(tally.Step)
	f, isHarm, err := l.locate(ctx, recent)
	if err == nil && !isHarm {
		var first []failures.Traffic
		if first, err = l.survey(ctx, nil, since.Add(-window), since.Add(window)); err == nil {
			f, isHarm, err = l.locate(ctx, first[0])
		}
	}
	if err == nil && isHarm {
		err = l.measure(ctx, &f, since.Add(-window), since.Add(-lookBack))
	}
	return f, err
}

// locate finds the endpoints of the failures in some traffic. It reports false if they are mostly a backend's usual 4xx.
func (l *look) locate(ctx context.Context, t failures.Traffic) (_ Finding, isHarm bool, _ error) {
	// BinnacleBackendErrors needs as many errors.
	const minBlamed = 5

	unusual, err := l.unusualEndpoints(ctx, t)
	if err != nil {
		return l.last, false, err
	}
	harmed := failedBeyond(unusual)
	q := failures.Query{Scope: l.scope(nil), Search: failures.Search{IgnoresConverted: true}}
	q.OfCalls = l.Backend != "" && t.Sum(nil, harmed).Harmed < minBlamed // Retries or other hosts have saved the requests.
	if q.OfCalls {
		calls, err := failures.Survey(ctx, l.reader, q.Scope, l.until().Add(-window), l.until())
		if err != nil {
			return l.last, false, err
		}
		t = calls[0]
	}
	all := t.Sum(nil, harmed)
	usual := t.Sum(nil, failedOf).Harmed - all.Harmed
	q.Endpoints = t.Worst(threshold/2, harmed)
	for _, e := range q.Endpoints {
		if share, isUnusual := unusual[e]; isUnusual {
			q.IgnoresConverted = false
			q.Usual = max(q.Usual, share)
		}
	}
	return l.anew(q), len(q.Endpoints) > 0 && (all.Share() > threshold || all.Harmed >= usual), nil
}

// measure measures the failures of a finding that lie in the time since a start, or lead up to that from a floor.
func (l *look) measure(ctx context.Context, f *Finding, since, floor time.Time) error {
	q := f.query
	q.Known = failures.Period{Since: timerange.Later(since, floor)}
	q.IsWindow = true
	q.Bounds = failures.Period{Since: floor, Until: l.until()}
	q.Blur = failures.Blur(l.reader, q.Group)
	m, err := failures.Measure(ctx, l.reader, q)
	if err == nil && m.Harmed > 0 {
		f.Result, f.OfCalls = m, q.OfCalls
	}
	f.Measured = l.now
	return err
}
