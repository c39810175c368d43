package fixedrules

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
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

	// suspected is since when there have been other failures beside the usual 4xx of a warning, or zero.
	suspected time.Time

	// These say what a critical account counts.
	source   source
	failures wording.Failures
	unusual  map[api.IncidentEndpoint]float64
	// blamed has each backend's part of the failures.
	blamed map[binnacle.BackendID]float64
}

func (f *findings) lasts() bool { return len(f.account.Summary) > 0 && f.account.Until.IsZero() }

// A review is one look at a case.
type review struct {
	*Options
	subject
	alertCase
	now time.Time
	// isCovered says that an incident tells of the failures.
	isCovered bool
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

	recent, err := source{subject: v.subject}.read(ctx, v.Traffic, v.until().Add(-window), v.until())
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

// findHarm returns a critical account if other failures than a backend's usual 4xx make the rule fire, and go on.
func (v *review) findHarm(ctx context.Context, recent traffic) (_ findings, isHarm bool, _ error) {
	// So many requests show that an endpoint was sound before.
	const minEarlier = 20

	suspected := v.suspected
	v.suspected = time.Time{}
	found, isHarm, err := v.describeHarm(ctx, recent)
	if err != nil || !isHarm {
		return found, false, err
	}
	since := v.alert.Since.Add(-lookBack)
	if v.now.Sub(since) > 2*lookBack { // The alert has long fired for a backend's usual 4xx, or under an incident.
		since = v.now.Add(-2 * lookBack)
	}
	if v.account.Until.After(since) {
		since = v.account.Until
	}
	all, err := v.readCourse(ctx, &found, since)
	// A window that has only the tail of an outage takes it for a small share, which any calm seems to fit.
	if err == nil && len(all) > 0 && all[len(all)-1].share() > 2*found.failures.Share {
		whole := found
		whole.failures.Share = all[len(all)-1].share()
		all, err = v.readCourse(ctx, &whole, since)
	}
	if err != nil || len(all) == 0 || all[len(all)-1].calm >= doubtEvidence {
		return found, false, err
	}
	last := all[len(all)-1]
	// Harm that has a beginning is the detector's. Beside usual 4xx, the steps are too noisy to show that.
	hasBegun := last.earlier >= minEarlier && v.now.Sub(last.since) < detectedWithin
	if v.lasts() {
		v.suspected = cmp.Or(suspected, v.now)
		hasBegun = v.now.Sub(v.suspected) < detectedWithin
	}
	if hasBegun {
		return found, false, nil
	}
	v.tell(&found, last, false)
	return found, true, nil
}

// resume returns the account of an alert that was told as critical before a restart. Its harm may have ended since.
func (v *review) resume(ctx context.Context, recent traffic) (findings, error) {
	found, isHarm, err := v.describeHarm(ctx, recent)
	if err == nil && !isHarm {
		var first []traffic
		since := v.alert.Since.Truncate(tally.Step)
		if first, err = (source{subject: v.subject}).read(ctx, v.Traffic, since.Add(-window), since.Add(window)); err == nil {
			found, isHarm, err = v.describeHarm(ctx, first[0])
		}
	}
	var all []stretch
	if err == nil && isHarm {
		all, err = v.readCourse(ctx, &found, v.alert.Since.Add(-lookBack))
	}
	if len(all) == 0 {
		return findings{account: api.Incident{Until: v.now}, reviewed: v.now, ended: v.now}, err
	}
	last := all[len(all)-1]
	v.tell(&found, last, last.hasEnded())
	return found, nil
}

// describeHarm finds the endpoints and the cause of the failures in some traffic. It reports false if they are
// mostly a backend's usual 4xx.
func (v *review) describeHarm(ctx context.Context, t traffic) (found findings, isHarm bool, err error) {
	// BinnacleBackendErrors needs as many errors.
	const minBlamed = 5

	found = findings{source: source{subject: v.subject}, reviewed: v.now}
	if found.unusual, err = v.unusualEndpoints(ctx, t); err != nil {
		return found, false, err
	}
	harmed := failed(found.unusual)
	if v.backend != "" && t.sum(nil, harmed).harmed < minBlamed { // Retries or other hosts have saved the requests.
		found.source.ofCalls = true
		calls, err := found.source.read(ctx, v.Traffic, v.until().Add(-window), v.until())
		if err != nil {
			return found, false, err
		}
		t = calls[0]
	}
	all := t.sum(nil, harmed)
	usual := t.sum(nil, func(_ api.IncidentEndpoint, c *counts) float64 { return c.errors }).harmed - all.harmed
	endpoints := t.worst(threshold/2, harmed)
	if len(endpoints) == 0 || (all.share() <= threshold && all.harmed < usual) {
		return found, false, nil
	}

	var responses, calls []tally.Count
	found.blamed = map[binnacle.BackendID]float64{}
	for _, e := range endpoints {
		responses = append(responses, t[e].failures...)
		_, isUnusual := found.unusual[e]
		for _, c := range t[e].calls {
			if isUnusual || !isClientStatus(c.Status) {
				calls = append(calls, c)
			}
		}
		blamed := mostFrequent(t[e].failures, func(tally.Key) bool { return true }).Backend
		found.blamed[blamed] += harmed(e, t[e]) / all.harmed
	}
	found.failures = causeOf(responses, calls)
	found.failures.Share = t.sum(endpoints, harmed).share()
	found.failures.OfCalls = found.source.ofCalls
	found.source.endpoints = endpoints
	return found, true, nil
}

// causeOf returns the most frequent response, with the most frequent failed call of its backend.
func causeOf(responses, calls []tally.Count) wording.Failures {
	response := mostFrequent(responses, func(tally.Key) bool { return true })
	call := mostFrequent(calls, func(k tally.Key) bool { return k.Backend == response.Backend })
	switch {
	case call.Backend == "":
		return wording.Failures{Response: response}
	case call.Status != 0:
		call.Reason = reason.BackendStatus
	case response.Reason == reason.BackendStatus || response.Reason == reason.Incomplete:
		call.Reason = reason.NoResponse
	default:
		call.Reason = response.Reason
	}
	return wording.Failures{Response: response, Call: call}
}

// readCourse returns the stretches of a critical account's harm since a time.
func (v *review) readCourse(ctx context.Context, f *findings, since time.Time) ([]stretch, error) {
	return v.readStretches(ctx, f, since, failed(f.unusual))
}

// readStretches returns the stretches of what a function counts at the endpoints of an account.
func (v *review) readStretches(ctx context.Context, f *findings, since time.Time, harmed func(api.IncidentEndpoint, *counts) float64) ([]stretch, error) {
	edges := edgesOf(since, v.until())
	if len(edges) < 2 {
		return nil, nil
	}
	s := f.source
	if s.ofCalls {
		s.endpoints = nil
	}
	steps, err := s.read(ctx, v.Traffic, edges...)
	ratios := make([]ratio, len(steps))
	for i, t := range steps {
		ratios[i] = t.sum(f.source.endpoints, harmed)
	}
	return stretches(ratios, edges, f.failures.Share), err
}

// follow brings a critical account up to date.
func (v *review) follow(ctx context.Context, f findings) (findings, error) {
	all, err := v.readCourse(ctx, &f, f.account.Since)
	if err != nil {
		return f, err
	}
	s := stretch{since: f.account.Since, until: v.until(), harmed: float64(f.account.Requests)}
	if len(all) > 0 {
		s = all[len(all)-1]
		s.since = f.account.Since
		for _, earlier := range all[:len(all)-1] { // Long steps can show a pause that short ones did not.
			s.harmed += earlier.harmed
		}
	}
	isSilent := v.now.Sub(cmp.Or(v.fired, f.reviewed)) > silentFor
	switch {
	case s.hasEnded() || !isSilent || s.calm >= doubtEvidence:
	case v.now.Sub(s.until) > window:
		f.account.Ending = endingIdle
	default:
		f.account.Ending = endingBelow
	}
	v.tell(&f, s, s.hasEnded() || isSilent)
	return f, nil
}

// tell writes a critical account.
func (v *review) tell(f *findings, s stretch, hasEnded bool) {
	in := v.accountOf(f.source.endpoints)
	in.Severity = api.Critical
	in.Since = s.since.UTC()
	in.Ending = f.account.Ending
	if !f.source.ofCalls {
		in.Requests = uint64(s.harmed + 0.5)
	}
	if hasEnded {
		in.Until = s.until.UTC()
		f.ended = v.now
	}
	f.account = v.Describe(in, f.failures)
}

// accountOf returns an account with the places of some endpoints.
func (v *review) accountOf(endpoints []api.IncidentEndpoint) api.Incident {
	in := api.Incident{Kind: api.IncidentFailing, Link: "/endpoints"}
	for _, e := range endpoints {
		if !slices.Contains(in.Groups, e.Group) {
			in.Groups = append(in.Groups, e.Group)
		}
		if e.Route != "" {
			in.Endpoints = append(in.Endpoints, e)
		}
	}
	if v.backend != "" {
		in.Link = "/backends/" + url.PathEscape(string(v.backend))
	}
	return in
}

// advise returns the warning about a backend's usual 4xx, if there are some. wasTold says that people know of it.
// It outlasts its alert, which comes and goes with a share near the threshold.
func (v *review) advise(ctx context.Context, recent traffic, wasTold bool) (findings, error) {
	f := v.findings
	f.reviewed = v.now
	if wasTold {
		return v.followAdvice(ctx, f)
	}
	// A share that has risen is no matter for advice, and the failures of a finished outage are none either.
	if v.now.Sub(f.ended) < window || recent.sum(nil, convertedOf).share() < threshold/2 {
		return f, nil
	}
	unusual, err := v.unusualEndpoints(ctx, recent)
	endpoints := slices.DeleteFunc(recent.worst(threshold/2, convertedOf), func(e api.IncidentEndpoint) bool {
		_, isUnusual := unusual[e]
		return isUnusual || recent[e].served == 0
	})
	if err != nil || len(endpoints) == 0 {
		return f, err
	}
	advice := v.adviceOn(recent, endpoints)
	if isSteady, err := v.isSteady(ctx, advice.source); err != nil || !isSteady {
		return f, err
	}
	all, err := v.readStretches(ctx, &advice, v.until().Add(-window), convertedOf)
	if err != nil || (len(all) > 0 && all[len(all)-1].calm >= doubtEvidence) { // They have stopped.
		return f, err
	}
	return advice, nil
}

func (v *review) adviceOn(t traffic, endpoints []api.IncidentEndpoint) findings {
	var responses, calls []tally.Count
	for _, e := range endpoints {
		responses = append(responses, t[e].failures...)
		calls = append(calls, t[e].calls...)
	}
	responses = slices.DeleteFunc(responses, func(c tally.Count) bool { return c.Reason != reason.BackendStatus })
	calls = slices.DeleteFunc(calls, func(c tally.Count) bool { return !isClientStatus(c.Status) })
	f := findings{source: source{subject: v.subject, endpoints: endpoints}, failures: causeOf(responses, calls), reviewed: v.now}
	f.failures.Share = t.sum(endpoints, convertedOf).share()
	f.failures.Advice = adviceOnConverted
	in := v.accountOf(endpoints)
	in.Severity = api.Warning
	in.Since = v.alert.Since
	f.account = v.Describe(in, f.failures)
	return f
}

// followAdvice ends the warning when a backend's 4xx reaches clients, or when there has been none for long.
func (v *review) followAdvice(ctx context.Context, f findings) (findings, error) {
	// So many 4xx would not all be missing by chance.
	const enoughMissing = 20

	until := v.until()
	s := source{subject: v.subject, endpoints: f.source.endpoints}
	steps, err := s.read(ctx, v.Traffic, until.Add(-adviceFor).Truncate(time.Hour), until.Add(-lookBack), until)
	if err != nil {
		return f, err
	}
	day, recent := steps[0], steps[1]
	if !f.lasts() { // The manager has restarted.
		for _, t := range []traffic{recent, day} {
			if endpoints := t.worst(threshold/2, convertedOf); len(endpoints) > 0 {
				return v.adviceOn(t, endpoints), nil
			}
		}
		return findings{account: api.Incident{Until: v.now}, reviewed: v.now, ended: v.now}, nil
	}
	lately := recent.sum(s.endpoints, convertedOf)
	isMissing := lately.requests*f.failures.Share >= enoughMissing || day.sum(s.endpoints, convertedOf).harmed == 0
	if lately.harmed == 0 && isMissing {
		in := f.account
		in.Until = until.Add(-lookBack).UTC()
		f.account = v.Describe(in, f.failures)
		f.ended = v.now
	}
	return f, nil
}
