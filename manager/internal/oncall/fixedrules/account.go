package fixedrules

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// window and threshold are those of BinnacleFleetErrors.
	window    = 5 * time.Minute
	threshold = 0.05
	// lookBack is how long before its alert the start of harm is searched.
	lookBack = 30 * time.Minute
	// detectedWithin is how long new harm is left to the detector.
	detectedWithin = 10 * time.Minute
	// A critical account ends without proof of a recovery when its rule has not fired for silentFor.
	silentFor = 15 * time.Minute
	// adviceEvery is how often a warning is reviewed. It ends after adviceFor without a converted response.
	adviceEvery, adviceFor = time.Minute, 24 * time.Hour
)

// These sentences say why an account has ended, although nothing shows a recovery.
const (
	endingIdle  = "Too few requests have come since to show that it has recovered."
	endingBelow = "It has not recovered, but the share has fallen below the threshold of the alert."
)

// findings are the result of a review.
type findings struct {
	// account is zero until there is something to tell.
	account api.Incident
	// isUnread says that the traffic could not be read.
	isUnread bool
	// reviewed is the time of the last review, and ended when that found the end of the account.
	reviewed, ended time.Time
	// leftUntil is the end of the time for which harm without an account is left to the detector, or zero.
	leftUntil time.Time

	// suspected is since when there have been other failures beside the usual 4xx of a warning, or zero.
	suspected time.Time

	// query selects the failures of the account, and failures is their last measurement.
	query    failures.Query
	failures wording.Failures
}

func (f *findings) lasts() bool { return len(f.account.Summary) > 0 && f.account.Until.IsZero() }

// A review is one look at a case.
type review struct {
	*Options
	subject
	alertCase
	now time.Time
	// recent shares what the cases of one round have read. The rules of all backends ask for the same requests.
	recent *tally.Recent
	// isCovered says that an incident tells of the failures.
	isCovered bool
}

// canWait reports whether a review would only follow harm that people know of, or that is left to the detector.
func (f *findings) canWait(now time.Time) bool {
	isTold := f.lasts() && f.account.Severity == api.Critical
	return isTold || now.Before(f.leftUntil)
}

func (v *review) until() time.Time { return v.now.Truncate(tally.Step) }

// next returns the findings that follow those of the case.
func (v *review) next(ctx context.Context) (findings, error) {
	fires := v.fired.Equal(v.now)
	// A receiver has the alert open from before a restart.
	isResumed := v.reviewed.IsZero() && !v.asked.IsZero()
	isAdvice := v.lasts() && v.account.Severity == api.Warning
	switch {
	case v.lasts() && !isAdvice:
		return v.follow(ctx, v.findings)
	case isAdvice && v.now.Sub(v.reviewed) < adviceEvery:
		return v.findings, nil
	case !isAdvice && !isResumed && (!fires || v.isCovered):
		return v.findings, nil
	}

	searched := v.until().Add(-window)
	if isResumed {
		searched = v.alert.Since.Add(-window)
	}
	if err := v.chooseGroup(ctx, searched); err != nil {
		return findings{}, err
	}
	recent, err := v.survey(ctx, nil, v.until().Add(-window), v.until())
	if err != nil {
		return findings{}, err
	}
	if isResumed && v.alert.Severity() == api.Critical {
		return v.resume(ctx, recent[0])
	}
	if fires && !v.isCovered {
		found, isHarm, err := v.findHarm(ctx, recent[0])
		if err != nil || isHarm {
			return found, err
		}
	}
	return v.advise(ctx, recent[0], isAdvice || isResumed)
}

// haveFailuresEnded reports whether only the window of its rule keeps an alert up. It counts what the rule does, and
// takes a copy of the review, in which it chooses a group.
func (v review) haveFailuresEnded(ctx context.Context) (bool, error) {
	const calmFor = time.Minute

	since := v.until().Add(-window - calmFor)
	if !v.raised.Equal(v.now) {
		return false, nil
	}
	if err := v.chooseGroup(ctx, since); err != nil {
		return false, err
	}
	var f findings
	f.query.Scope = v.scope(nil)
	f.query.OfCalls = v.backend != ""
	last, err := failures.Survey(ctx, v.reader(), f.query.Scope, v.until().Add(-calmFor), v.until())
	if err != nil || last[0].Sum(nil, failedOf).Share() > threshold {
		return false, err
	}
	if v.isOver {
		return true, nil
	}
	err = v.measure(ctx, &f, since, since)
	return f.failures.HasEnded(), err
}

func (v *review) reader() tally.Reader { return tally.Reader{Metrics: v.Traffic, Recent: v.recent} }

// scope selects what the alert is about, at some endpoints or at all.
func (v *review) scope(endpoints []api.IncidentEndpoint) failures.Scope {
	s := failures.Scope{Group: v.group, Endpoints: endpoints}
	if v.backend != "" {
		s.Backends = []binnacle.BackendID{v.backend}
	}
	return s
}

func (v *review) survey(ctx context.Context, endpoints []api.IncidentEndpoint, edges ...time.Time) ([]failures.Traffic, error) {
	return failures.Survey(ctx, v.reader(), v.scope(endpoints), edges...)
}

// chooseGroup gives an alert without a group the one whose calls to its backend have failed most often.
func (v *review) chooseGroup(ctx context.Context, since time.Time) error {
	if !v.isOfAnyGroup {
		return nil
	}
	q := tally.Query{By: tally.ByGroup, Since: since.Truncate(tally.Step), Until: v.until()}
	q.Calls = true
	q.Backend = filter.Is(v.backend)
	calls, err := v.reader().Read(ctx, q)
	var most float64
	for k, row := range calls.Rows {
		if n := row.Outcomes[binnacle.Error]; n > most {
			v.group, most = k.Group, n
		}
	}
	return err
}

// findHarm returns a critical account if other failures than a backend's usual 4xx make the rule fire, and go on.
func (v *review) findHarm(ctx context.Context, recent failures.Traffic) (_ findings, isHarm bool, _ error) {
	suspected := v.suspected
	v.suspected = time.Time{}
	v.leftUntil = time.Time{}
	found, isHarm, err := v.locate(ctx, recent)
	if err != nil || !isHarm {
		return found, false, err
	}
	floor := timerange.Later(v.now.Add(-2*lookBack), v.account.Until)
	err = v.measure(ctx, &found, v.until().Add(-window), floor)
	m := &found.failures
	if err != nil || m.Harmed == 0 || m.MayHaveEnded() {
		return found, false, err
	}
	// Harm that has a beginning is the detector's. Beside usual 4xx, the steps are too noisy to show that.
	switch {
	case v.lasts():
		v.suspected = cmp.Or(suspected, v.now)
		v.leftUntil = v.suspected.Add(detectedWithin)
	case m.HasBeginning:
		v.leftUntil = m.Since.Add(detectedWithin)
	}
	if v.now.Before(v.leftUntil) {
		return found, false, nil
	}
	v.tell(&found, false)
	return found, true, nil
}

// resume returns the account of an alert that was told as critical before a restart. Its harm may have ended since.
func (v *review) resume(ctx context.Context, recent failures.Traffic) (findings, error) {
	since := v.alert.Since.Truncate(tally.Step)
	found, isHarm, err := v.locate(ctx, recent)
	if err == nil && !isHarm {
		var first []failures.Traffic
		if first, err = v.survey(ctx, nil, since.Add(-window), since.Add(window)); err == nil {
			found, isHarm, err = v.locate(ctx, first[0])
		}
	}
	if err == nil && isHarm {
		err = v.measure(ctx, &found, since.Add(-window), since.Add(-lookBack))
	}
	if found.failures.Harmed == 0 {
		return v.gone(), err
	}
	v.tell(&found, found.failures.HasEnded())
	return found, nil
}

// gone returns findings that end a conversation without a sentence.
func (v *review) gone() findings {
	return findings{account: api.Incident{Until: v.now}, reviewed: v.now, ended: v.now}
}

// locate finds the endpoints of the failures in some traffic. It reports false if they are mostly a backend's usual 4xx.
func (v *review) locate(ctx context.Context, t failures.Traffic) (found findings, isHarm bool, err error) {
	// BinnacleBackendErrors needs as many errors.
	const minBlamed = 5

	found = findings{reviewed: v.now}
	unusual, err := v.unusualEndpoints(ctx, t)
	if err != nil {
		return found, false, err
	}
	harmed := failedBeyond(unusual)
	scope := v.scope(nil)
	scope.OfCalls = v.backend != "" && t.Sum(nil, harmed).Harmed < minBlamed // Retries or other hosts have saved the requests.
	if scope.OfCalls {
		calls, err := failures.Survey(ctx, v.reader(), scope, v.until().Add(-window), v.until())
		if err != nil {
			return found, false, err
		}
		t = calls[0]
	}
	all := t.Sum(nil, harmed)
	usual := t.Sum(nil, failedOf).Harmed - all.Harmed
	scope.Endpoints = t.Worst(threshold/2, harmed)
	if len(scope.Endpoints) == 0 || (all.Share() <= threshold && all.Harmed < usual) {
		return found, false, nil
	}

	found.query = failures.Query{Scope: scope, Search: failures.Search{IgnoresConverted: true}}
	for _, e := range scope.Endpoints {
		if share, isUnusual := unusual[e]; isUnusual {
			found.query.IgnoresConverted = false
			found.query.Usual = max(found.query.Usual, share)
		}
	}
	return found, true, nil
}

// measure measures the failures of an account that lie in the time since a start, or lead up to that from a floor.
func (v *review) measure(ctx context.Context, f *findings, since, floor time.Time) error {
	q := f.query
	q.Known = failures.Period{Since: timerange.Later(since, floor)}
	q.IsWindow = true
	q.Bounds = failures.Period{Since: floor, Until: v.until()}
	q.Blur = failures.Blur(v.reader(), q.Group)
	m, err := failures.Measure(ctx, v.reader(), q)
	if err == nil && m.Harmed > 0 {
		f.failures.Result = m
		f.failures.OfCalls = q.OfCalls
	}
	return err
}

// follow brings a critical account up to date.
func (v *review) follow(ctx context.Context, f findings) (findings, error) {
	since := f.account.Since
	if err := v.measure(ctx, &f, since, since); err != nil {
		return f, err
	}
	m := &f.failures
	m.Since = since
	isSilent := v.now.Sub(cmp.Or(v.fired, f.reviewed)) > silentFor
	switch {
	case !isSilent || m.MayHaveEnded():
	case v.now.Sub(m.Until) > window:
		f.account.Ending = endingIdle
	default:
		f.account.Ending = endingBelow
	}
	v.tell(&f, m.HasEnded() || isSilent)
	return f, nil
}

// tell writes a critical account.
func (v *review) tell(f *findings, hasEnded bool) {
	m := &f.failures
	in := v.accountOf(f)
	in.Severity = api.Critical
	in.Since = m.Since.UTC()
	in.Ending = f.account.Ending
	if !m.OfCalls {
		in.Requests = uint64(m.Harmed + harm.HalfRequest)
	}
	if hasEnded {
		in.Until = m.Until.UTC()
		f.ended = v.now
	}
	f.account = v.Describe(in, *m)
}

// accountOf returns an account with the place of some failures.
func (v *review) accountOf(f *findings) api.Incident {
	in := api.Incident{Kind: api.IncidentFailing, Groups: []binnacle.Group{f.query.Group}, Link: "/endpoints"}
	if v.backend != "" {
		in.Link = "/backends/" + url.PathEscape(string(v.backend))
	}
	return in
}

// mostBlamed returns the backend that has most of the failures, or "".
func (f *findings) mostBlamed() binnacle.BackendID {
	const minShare = 0.8

	var all float64
	byBackend := map[binnacle.BackendID]float64{}
	for _, r := range f.failures.Reasons {
		all += r.N
		byBackend[r.Backend] += r.N
	}
	for backend, n := range byBackend {
		if n >= minShare*all {
			return backend
		}
	}
	return ""
}
