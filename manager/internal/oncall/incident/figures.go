package incident

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The detector sees only the reports that come on time, and follows each reason apart. So an episode takes its
// figures from the store that also answers `binnacle traffic`. This file reads them, and measured.go applies them.

// countWithin bounds the queries of one episode.
const countWithin = 25 * time.Second

// figures answer a question.
type figures struct {
	asked question
	sum   harm.Sum
	// Result has only a course, unless the question is of failures. It is zero if the store lacks the harm.
	failures.Result
	// usual is the share that the course was tested against.
	usual float64
	// blur is that of its search.
	blur time.Duration
	// isInexact says that the store has some of the requests in other steps than their own.
	isInexact bool
	// at is when they were read, and next when that is due again.
	at, next time.Time
}

// answers reports whether the figures are still those of a question, apart from the requests that have come since.
func (got *figures) answers(q *question) bool {
	old := &got.asked
	hasSameTimes := old.until.Equal(q.until) && old.since.Equal(q.since)
	return hasSameTimes && old.isOfFailures == q.isOfFailures && old.only.equal(q.only) && !got.lacksSome(q.endpoints)
}

// lacksSome reports whether failures have spread to some of the endpoints since they were measured.
func (got *figures) lacksSome(endpoints map[harm.Subject]float64) bool {
	if !got.asked.isOfFailures {
		return false
	}
	for e := range endpoints {
		if _, isAsked := got.asked.endpoints[e]; !isAsked {
			return true
		}
	}
	return false
}

// recount answers the questions that are due. Long episodes are counted less often, and those that have
// ended for as long as late reports are likely.
func (w *Watcher) recount(ctx context.Context, now time.Time) (err error) {
	const (
		// The pause grows with the length of the episode and with the time since its end, which bounds the
		// cost of the queries.
		countsPerLength = 60
		countsPerRest   = 4
		maxCountPause   = 5 * time.Minute
	)

	questions := *w.asking.Load()
	old := *w.figures.Load()
	if len(questions)+len(old) == 0 {
		return nil
	}
	all := map[*episode]figures{}
	for _, q := range questions {
		got := old[q.of]
		mayChange := q.until.IsZero() || now.Sub(q.until) < reopenWithin
		if !got.answers(&q) || (mayChange && !now.Before(got.next)) {
			var readErr error
			began := time.Now()
			got, readErr = w.answer(ctx, q, now)
			err = errors.Join(err, readErr)
			rest := now.Sub(cmp.Or(q.until, now))
			pause := min(max(now.Sub(q.since)/countsPerLength, rest/countsPerRest), maxCountPause)
			if readErr == nil {
				pause = max(pause, failures.Rest(time.Since(began)))
			}
			got.next = now.Add(pause).Truncate(tally.Step).Add(tally.Step)
		}
		all[q.of] = got
	}
	w.figures.Store(&all)
	return err
}

// answer reads the figures of a question. After an error they have no harm.
func (w *Watcher) answer(ctx context.Context, q question, now time.Time) (figures, error) {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	got, err := w.measure(ctx, q, now)
	if err != nil {
		return figures{asked: q, at: now}, err
	}

	// The measurement can have found further endpoints, whose consumers count too.
	endpoints := map[harm.Subject]float64{}
	for _, e := range got.Endpoints {
		endpoints[harm.Subject{Group: e.Group, Method: e.Method, Route: e.Route}] = 0
	}
	maps.Copy(endpoints, q.endpoints)
	q.endpoints = endpoints
	since, until := q.steps()
	since = timerange.Earlier(since, cmp.Or(got.Since, since))
	until = timerange.Later(cmp.Or(until, now.Truncate(tally.Step)), got.Until)
	edges := q.edges(since, until)
	for i := range len(edges) - 1 {
		part, err := w.readHarm(ctx, q, edges[i], edges[i+1], now)
		if err != nil {
			return figures{asked: got.asked, at: now}, err
		}
		got.sum = got.sum.And(part, 1)
	}
	return got, nil
}

// measure returns the course of an episode, and counts its failed requests.
func (w *Watcher) measure(ctx context.Context, q question, now time.Time) (got figures, err error) {
	r := w.reader()
	// The latest export can have arrived since the tick.
	s := q.search(r, now.Add(harm.Tick))
	got = figures{asked: q, usual: s.Usual, blur: s.Blur, at: now}
	if q.isOfFailures {
		err = got.measureFailures(ctx, r, q.failuresQuery(s))
	} else if r.Store() != nil {
		got.Course, err = failures.Trace(ctx, s, func(ctx context.Context, edges []time.Time) ([]failures.Step, error) {
			return q.readSteps(ctx, r, edges)
		})
	}
	got.isInexact = q.hasInexactEdge(r, got.Period) || q.hasEndedUnseen()
	return got, err
}

// measureFailures takes the count from all gateways, and the other figures from those that the sentence names.
func (got *figures) measureFailures(ctx context.Context, r tally.Reader, query failures.Query) (err error) {
	got.Result, err = failures.Measure(ctx, r, query)
	got.sum.Requests = got.Harmed
	only := got.asked.only
	if err != nil || only.equal(confinement{}) {
		return err
	}
	query.Nodes = only.nodes
	query.Revision = only.revision
	got.Result, err = failures.Measure(ctx, r, query)
	got.sum.Requests = max(got.sum.Requests, got.Harmed)
	return err
}

// hasInexactEdge reports whether the first or the last step of an episode has requests of other times.
func (q *question) hasInexactEdge(r tally.Reader, found failures.Period) bool {
	since, until := q.steps()
	since = timerange.Earlier(since, cmp.Or(found.Since, since))
	if len(q.inexactGaps(r, since, since.Add(tally.Step))) > 0 {
		return true
	}
	last := timerange.Later(until, found.Until)
	return !until.IsZero() && len(q.inexactGaps(r, last.Add(-tally.Step), last)) > 0
}

// inexactGaps returns the times within a range in which the store has requests of the episode's gateways in other
// steps than their own.
func (q *question) inexactGaps(r tally.Reader, since, until time.Time) []tally.Gap {
	if r.Store() == nil {
		return nil
	}
	return slices.DeleteFunc(r.Store().Gaps(since, until), func(g tally.Gap) bool {
		movesRequests := g.Cause == string(api.GapEstimated) || g.Cause == string(api.GapClock)
		isOfGateway := slices.ContainsFunc(q.scopes, func(s history.Scope) bool {
			return s.Place.Group == g.Group && (s.Place.Node == "" || s.Place.Node == g.Node)
		})
		return !movesRequests || !isOfGateway
	})
}

// hasEndedUnseen reports whether an episode of stock gateways has ended before the manager started again. They have no
// spool, so one export has made up for those that were lost, and its requests are spread over that time.
func (q *question) hasEndedUnseen() bool {
	isDerived := slices.ContainsFunc(q.scopes, func(s history.Scope) bool { return s.Symptom.Derived })
	return isDerived && !q.until.IsZero() && q.until.Before(q.resumed)
}

func (w *Watcher) reader() tally.Reader { return tally.Reader{Metrics: w.o.Traffic} }
