package incident

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file gives an episode the figures that the store has for it. It keeps those of the detector only where the
// store has none.

// firstFiguresWithin is how long all new episodes of a tick wait for the store together.
const firstFiguresWithin = 500 * time.Millisecond

// measureFirst reads the course of a new episode at once, so that its first message has it.
func (w *Watcher) measureFirst(ctx context.Context, e *episode, now time.Time) {
	if w.o.Traffic == nil {
		return
	}
	questions := w.questions()
	i := slices.IndexFunc(questions, func(q question) bool { return q.of == e })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, w.firstFiguresBy)
	defer cancel()
	// recount repeats a read that fails, and reports its error.
	if got, err := w.measure(ctx, questions[i], now); err == nil {
		e.figures = got
	}
}

// bestHarm returns the harm by the store's count, or by the detector's if the store lacks much of it. Remote storage
// can be behind, and a full disk takes nothing.
func bestHarm(stored, seen harm.Sum) (_ harm.Sum, isStored bool) {
	if stored.Requests == 0 || stored.Requests < seen.Requests/harm.ClearRatio {
		return seen, false
	}
	if len(stored.Consumers) == 0 { // rejected credentials have none
		stored.Consumers = harm.Sum{}.And(seen, stored.Requests/max(seen.Requests, 1)).Consumers
	}
	return stored, true
}

// takeFigures sets the counts, the times and the share of an episode.
func (w *Watcher) takeFigures(ctx context.Context, e *episode) {
	if got, isRead := (*w.figures.Load())[e]; isRead {
		e.figures = got
	}
	got := &e.figures
	consumers := e.ConsumerCount
	best, isStored := bestHarm(got.sum, e.seen)
	if !isStored && e.isCountedByRival() {
		best, isStored = got.sum, true
	}
	if got.isInexact {
		e.MarkInexact()
		if e.seen.Requests > best.Requests && !e.isOfFailures() { // The store has spread the rest too thin to be found.
			best, isStored = e.seen, false
		}
	}
	e.harm = best
	e.SetHarm(e.harm)
	e.isMeasured = isStored
	if isStored || e.lasts() {
		e.Estimated = !isStored && e.isOfFailures()
	}
	if isStored {
		e.Counted = got.at.UTC()
	} else {
		e.ConsumerCount = max(e.ConsumerCount, consumers)
	}

	// Inexact steps cannot correct the times that the detector has seen.
	if got.Harmed > 0 && !got.isInexact {
		if !e.lasts() && got.asked.until.Equal(e.Until) && got.Until.After(e.Until.Add(tally.Step-1).Truncate(tally.Step)) {
			e.End(got.Until)
		}
		w.moveStartBack(ctx, e, got.Since)
	}
	w.takeShare(e, &e.Record)
	w.takeShare(e, &e.worst)
	if e.hasCriticalFailures() {
		e.Severity = api.Critical
		e.worst.Severity = api.Critical
		e.Summarize()
	}
}

// moveStartBack gives an episode the start that the store shows, if that is in an earlier step.
func (w *Watcher) moveStartBack(ctx context.Context, e *episode, since time.Time) {
	if !since.Before(e.Since.Truncate(tally.Step)) {
		return
	}
	e.Since = since.UTC()
	if e.change.At.After(e.Since.Add(tally.Step)) {
		e.name(w.changeBefore(ctx, &e.Incident, harm.Beginning{Since: e.Since, Seen: e.Since.Add(tally.Step)}))
	}
	e.Summarize()
}

// hasMeasuredFailures reports whether the figures of an episode describe its failed requests.
func (e *episode) hasMeasuredFailures() bool {
	return e.isMeasured && e.figures.asked.isOfFailures && e.figures.Harmed > 0
}

// takeShare writes the share into the sentence of a record of an episode.
func (w *Watcher) takeShare(e *episode, r *history.Record) {
	got := &e.figures
	isOfSamePlace := got.asked.only.equal(confinementOf(&r.Incident))
	isOfFailures := r.Wording.Past == wording.Failed && e.isOfFailures()
	subject := r.Wording.Subject
	switch {
	case r.Kind != api.IncidentFailing:
	case isOfFailures && got.lacksSome(e.endpoints): // The sentence would leave out the endpoint that is the news.
	case isOfFailures && isOfSamePlace && e.hasMeasuredFailures():
		subject = w.names().Measured(&got.Result, r.Groups)
		r.Size.Share = got.Share
		named := slices.DeleteFunc(slices.Clone(got.Endpoints), func(at api.IncidentEndpoint) bool { return at.Route == "" })
		r.Endpoints = harm.Union(r.Endpoints, named[:min(len(named), harm.MaxListed)])
		r.EndpointCount = max(r.EndpointCount, len(r.Endpoints), len(named))
		r.Endpoints = r.Endpoints[:min(len(r.Endpoints), harm.MaxListed)]
	case !isOfFailures && e.hasCourseOf(r):
		// The first exports dilute the detector's share, and strangers that of the store.
		r.Size.Share = max(r.Size.Share, got.Share)
		subject = wording.WithShare(subject, r.Size.Share, got.IsLowerBound)
	}
	if subject != r.Wording.Subject {
		r.Wording.Subject = subject
		r.Summarize()
	}
}

// hasCourseOf reports whether the store has the share of the denials that a record of an episode names.
func (e *episode) hasCourseOf(r *history.Record) bool {
	isOfPart := func(s history.Scope) bool { return s.Place.Consumer != "" || s.Symptom != e.Scopes[0].Symptom }
	isWhole := confinementOf(&r.Incident).equal(confinement{}) && !slices.ContainsFunc(e.Scopes, isOfPart)
	return e.figures.Harmed > 0 && !e.figures.asked.isOfFailures && isWhole && r.EndpointCount == len(e.endpoints)
}

// hasCriticalFailures applies the critical table to all failures of an episode, of which each cause has only a part.
func (e *episode) hasCriticalFailures() bool {
	isSure := func(f harm.Finding) bool { return f.MayBeCritical && isFailure(scopeOf(&f)) }
	if e.Severity == api.Critical || !e.hasMeasuredFailures() || !slices.ContainsFunc(e.findings, isSure) {
		return false
	}
	got := &e.figures
	return detector.AreFailuresCritical(got.UnusualShare, got.usual, got.Unusual, got.Until.Sub(got.Since))
}

// leadByReason returns the findings of an episode, with the leading reason of its failures first.
func (e *episode) leadByReason() harm.Cluster {
	all := slices.Clone(e.findings)
	if !e.hasMeasuredFailures() || !isFailure(scopeOf(&all[0])) {
		return all
	}
	for _, r := range e.figures.Reasons {
		if i := slices.IndexFunc(all, func(f harm.Finding) bool { return isFailure(scopeOf(&f)) && r.Fits(f.Symptom) }); i >= 0 {
			all[0], all[i] = all[i], all[0]
			return all
		}
		// The cause of the leading reason pauses while the reasons alternate.
		if i := slices.IndexFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.Class == harm.Failed && r.Fits(s.Symptom) }); i >= 0 {
			all[0].Symptom = e.Scopes[i].Symptom
			return all
		}
	}
	return all
}
