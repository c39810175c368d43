package incident

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The detector sees only the reports that come on time. So an episode takes its figures from the query
// that also answers `binnacle traffic`, and keeps those of the detector only where that has no answer.

const (
	// countWithin bounds the queries of one episode.
	countWithin = 25 * time.Second
)

func scopeOf(f *harm.Finding) history.Scope {
	const (
		// Stored counts include the usual rejections, so they stand for lost requests only if those are this
		// many times more.
		rateOverUsual = 10
		// The same holds for a share beside the usual share of strangers.
		shareOverUsual = 5
	)

	if f.Rate > 0 { // its requests have lost their endpoint or their consumer
		return history.Scope{Place: harm.Subject{Group: f.Place.Group}, Symptom: f.Symptom, Usual: 1, Estimated: f.Symptom.Class == harm.Missing || f.Usual > f.Rate/rateOverUsual}
	}
	return history.Scope{Place: f.Place, Symptom: f.Symptom, Usual: f.Usual, Estimated: f.Symptom.Class.MayBeStrangers() && f.Usual > f.Share/shareOverUsual}
}

// A question asks for the figures of an episode. It shares nothing that changes.
type question struct {
	of                  *episode // only names it
	scopes              []history.Scope
	endpoints           map[harm.Subject]float64
	flooder             string
	floor, since, until time.Time
	// earlier has the questions of the episodes before it.
	earlier []question
	// hasRival says that another episode has failures of the same endpoint and time.
	hasRival bool
	// later has the questions of such episodes that have begun after it.
	later []question
	// resumed, share, lookAlike and isMixed are those of the episode.
	resumed          time.Time
	share, lookAlike float64
	isMixed          bool
	// mayHaveTail says that the episode has ended with the last harm that the detector saw, and that none has followed it.
	mayHaveTail bool
}

// figures answer a question.
type figures struct {
	harm.Sum
	// until is that of the question, and ended the later end that the store shows, or zero.
	since, until, ended time.Time
	// isInexact says that the store has some of the requests in other steps than their own.
	isInexact bool
	// at is when they were read, and next when that is due again.
	at, next time.Time
}

// isEstimated reports whether the store cannot count an episode.
func (e *episode) isEstimated() bool {
	return slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Estimated })
}

// isDerivedOutage reports whether nearly all requests of an episode fail at a gateway that reports no reasons. The
// failures of one export then share a reason, which can be that of a second cause by chance.
func (e *episode) isDerivedOutage() bool {
	isDerived := func(s history.Scope) bool { return s.Symptom.Class == harm.Failed && s.Symptom.Derived }
	return e.Size.Share >= harm.NearlyAll && slices.ContainsFunc(e.Scopes, isDerived)
}

// questions returns a question for each episode that the store can count.
func (in *incident) questions() (list []question) {
	for _, e := range in.episodes {
		// One from before a restart may not know its endpoints.
		if (e.endpoints == nil && e.floor.Equal(e.Since)) || e.isEstimated() {
			continue
		}
		list = append(list, question{
			of: e, scopes: e.Scopes, endpoints: e.endpoints, flooder: e.Flooder,
			floor: e.floor, since: harm.Latest(e.Since, e.floor), until: e.Until,
			mayHaveTail: in.mayHaveTail(e), share: e.Size.Share, lookAlike: e.lookAlike, isMixed: e.IsMixed || e.isDerivedOutage(), resumed: e.resumed,
		})
	}
	relate(list)
	return list
}

// bestHarm returns the harm by the store's count, or by the detector's if the store lacks it.
func (w *Watcher) bestHarm(stored, seen harm.Sum) (_ harm.Sum, isStored bool) {
	// A remote engine with far fewer requests is behind.
	if stored.Requests == 0 || (w.reader().Store() == nil && stored.Requests < seen.Requests/harm.ClearRatio) {
		return seen, false
	}
	if len(stored.Consumers) == 0 { // rejected credentials have none
		stored.Consumers = harm.Sum{}.And(seen, stored.Requests/max(seen.Requests, 1)).Consumers
	}
	return stored, true
}

// takeFigures sets the counts of an episode, and corrects its start and its end.
func (w *Watcher) takeFigures(ctx context.Context, e *episode) {
	consumers := e.ConsumerCount
	got := (*w.figures.Load())[e]
	best, isStored := w.bestHarm(got.Sum, e.seen)
	if got.isInexact {
		e.MarkInexact()
		if e.seen.Requests > best.Requests { // The store has spread the rest too thin to be found.
			best, isStored = e.seen, false
		}
	}
	e.harm = best
	e.SetHarm(e.harm)
	if !isStored {
		e.ConsumerCount = max(e.ConsumerCount, consumers)
		return
	}
	e.Counted = got.at.UTC()
	if got.isInexact { // Such steps cannot correct the times that the detector has seen.
		return
	}
	if got.until.Equal(e.Until) && got.ended.After(e.Until) {
		e.End(got.ended)
	}
	w.moveStartBack(ctx, e, got.since)
}

// findStart corrects the start of a new episode at once. Its first message does not wait for recount.
func (w *Watcher) findStart(ctx context.Context, in *incident, e *episode) {
	// The first message waits no longer than this.
	const startWithin = 500 * time.Millisecond

	questions := in.questions()
	i := slices.IndexFunc(questions, func(q question) bool { return q.of == e })
	if i < 0 {
		return
	}
	q := &questions[i]
	q.hasRival = slices.ContainsFunc(questions, q.isRival)
	readCtx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	// recount repeats a read that fails, and reports its error.
	if since, err := q.start(readCtx, w.reader()); err == nil && !q.hasInexactEdge(w.reader(), since, since) {
		w.moveStartBack(ctx, e, since)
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

	questions := *w.questions.Load()
	old := *w.figures.Load()
	if len(questions)+len(old) == 0 {
		return nil
	}
	all := map[*episode]figures{}
	for _, q := range questions {
		got := old[q.of]
		if !got.until.Equal(q.until) || (!now.Before(got.next) && (q.until.IsZero() || now.Sub(q.until) < reopenWithin)) {
			q.hasRival = slices.ContainsFunc(questions, q.isRival)
			fresh, readErr := w.answer(ctx, q, now)
			err = errors.Join(err, readErr)
			if readErr != nil {
				fresh = figures{}
			}
			pause := min(max(now.Sub(q.since)/countsPerLength, now.Sub(cmp.Or(q.until, now))/countsPerRest), maxCountPause)
			got = fresh
			got.at = now
			got.until = q.until
			got.next = now.Add(pause).Truncate(tally.Step).Add(tally.Step)
		}
		all[q.of] = got
	}
	w.figures.Store(&all)
	return err
}

func (w *Watcher) answer(ctx context.Context, q question, now time.Time) (got figures, err error) {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	if got.since, err = q.start(ctx, w.reader()); err != nil {
		return got, err
	}
	mayBeUnseen := !q.resumed.IsZero() || w.lastLate.Load() > q.until.UnixNano()
	// The last export of an outage can also have only a symptom that the detector does not follow.
	if q.mayHaveTail && (mayBeUnseen || q.isMixed) {
		if got.ended, err = q.laterEnd(ctx, w.reader(), mayBeUnseen); err != nil {
			return got, err
		}
	}
	edges := q.edges(got.since, cmp.Or(got.ended, q.until, now.Truncate(tally.Step)).Add(tally.Step-1).Truncate(tally.Step))
	got.isInexact = q.hasInexactEdge(w.reader(), edges[0], edges[len(edges)-1]) || q.hasEndedUnseen()
	for i, until := range edges[1:] {
		part, err := w.readHarm(ctx, q.at(edges[i]).withLaterAt(edges[i]), edges[i], until, now)
		if err != nil {
			return got, err
		}
		got.Sum = got.And(part, 1)
	}
	return got, nil
}

// readHarm counts the requests of a question in a range of whole steps.
func (w *Watcher) readHarm(ctx context.Context, q question, since, until, now time.Time) (got harm.Sum, _ error) {
	query := q.query()
	query.Since = since
	query.Until = until
	t, err := w.reader().Read(ctx, query)
	if err != nil {
		return got, err
	}
	hit := map[harm.Subject]float64{}
	for k, row := range t.Rows {
		failed, late := q.count(k, row, "")
		got.Requests = got.Requests + failed + late
		got.Slow += late
		if failed > 0 {
			hit[harm.EndpointOf(k)] = 0
		}
	}
	maps.Copy(hit, q.endpoints)
	q.endpoints = hit
	store, ok := w.o.Traffic.(tally.Consumers)
	if !ok || !query.Since.Before(query.Until) || (query.By&tally.ByNode != 0 && now.Sub(query.Since) >= tally.DetailAge-time.Minute) {
		return got, nil
	}
	used, err := store.Usage(ctx, tally.UsageQuery{Scope: query.Scope, By: query.By&^tally.ByStatus | tally.ByConsumer, Since: query.Since, Until: query.Until})
	got.Consumers = map[string]float64{}
	for _, row := range used.Rows {
		digest := harm.DigestOf(w.o.Secret, row.Consumer)
		failed, late := q.countUsage(&row, digest)
		failedAnyway, lateAnyway := q.countUsage(&row, "") // these are counted already
		if digest == q.flooder {
			failed, late = 0, 0
		}
		got.Requests = got.Requests + failed + late - failedAnyway - lateAnyway
		got.Slow = got.Slow + late - lateAnyway
		if failed+late > 0 && row.Consumer != "" {
			got.Consumers[digest] += failed + late
		}
	}
	return got, err
}

// query returns the narrowest query that has all scopes.
func (q *question) query() tally.Query {
	query := tally.Query{By: tally.ByGroup | tally.ByEndpoint | tally.ByStatus, Reasons: true}
	var group binnacle.Group
	var route string
	for i, s := range q.scopes {
		if i == 0 {
			group = s.Place.Group
			route = s.Place.Route
		}
		if s.Place.Group != group {
			group = ""
		}
		if s.Place.Route != route {
			route = ""
		}
		if s.Place.Node != "" {
			query.By |= tally.ByNode
		}
		query.Latency = query.Latency || s.Symptom.Class == harm.Slow
	}
	query.Scope = tally.OfEndpoint(group, "", route)
	return query
}

// anyConsumer stands for the consumer that a scope asks for.
const anyConsumer = "*"

// selects reports whether the requests of a key and a consumer are in a scope whose symptom fits. Those
// that blame no backend count for the backends of their endpoint.
func (q *question) selects(k tally.Key, consumer string, fits func(*harm.Symptom) bool) bool {
	_, harmed := q.endpoints[harm.EndpointOf(k)]
	return slices.ContainsFunc(q.scopes, func(s history.Scope) bool {
		p := s.Place
		if p.IsGroup() && s.Symptom.IsClientStatus() && !harmed { // Other endpoints have their usual 4xx.
			return false
		}
		return p.Group == k.Group && (p.Route == "" || (p.Route == k.Route && p.Method == k.Method)) && (p.Node == "" || p.Node == k.Node) &&
			(p.Backend == "" || p.Backend == k.Backend || (k.Backend == "" && harmed)) &&
			(p.Consumer == "" || p.Consumer == consumer || consumer == anyConsumer) && fits(&s.Symptom)
	})
}

func ofClass(c harm.Class) func(*harm.Symptom) bool {
	return func(s *harm.Symptom) bool { return s.Class == c }
}

// endingAs matches the symptoms of the responses with a key, a status and a reason.
func (q *question) endingAs(k tally.Key, status int, why reason.Reason) func(*harm.Symptom) bool {
	return func(s *harm.Symptom) bool {
		switch {
		case why == "":
			return s.Class == harm.Redirected && tally.IsRedirect(status)
		case !q.hasRival && s.MayBeUnexplained(status, why):
			return true
		case q.isMixed && s.Class == harm.Failed && why.Result(status) == reason.Failed && status >= http.StatusInternalServerError:
			return s.Matches(status, why) || !q.leavesToLater(k, status, why)
		}
		return s.Matches(status, why)
	}
}

// count returns the harmed requests of a row of the traffic.
func (q *question) count(k tally.Key, row *tally.Row, consumer string) (failed, late float64) {
	for _, f := range row.Failures {
		blamed := k
		blamed.Backend = f.Backend
		if q.owns(blamed, consumer, f.Status, f.Reason) {
			failed += f.N
		}
	}
	if q.selects(k, consumer, ofClass(harm.Redirected)) {
		failed += row.Redirects
	}
	if q.selects(k, consumer, ofClass(harm.Empty)) {
		failed += row.Empty
	}
	if limit := q.endpoints[harm.EndpointOf(k)]; limit > 0 && k.Status < http.StatusBadRequest && q.selects(k, consumer, ofClass(harm.Slow)) {
		late, _ = harm.Slower(harm.BucketsOf(row), limit)
	}
	return failed, min(late, max(0, row.Requests()-failed))
}

// countUsage returns the harmed requests of a consumer's row.
func (q *question) countUsage(row *tally.UsageRow, consumer string) (failed, late float64) {
	k := tally.Key{Group: row.Group, Node: row.Node, Method: row.Method, Route: row.Route}
	var served float64
	for _, r := range row.Results {
		if q.owns(k, consumer, r.Status, r.Reason) {
			failed += float64(r.N)
		} else if r.Reason == "" {
			served += float64(r.N)
		}
	}
	if limit := q.endpoints[harm.EndpointOf(k)]; limit > 0 && q.selects(k, consumer, ofClass(harm.Slow)) {
		late = min(served, float64(row.Above(limit)))
	}
	return failed, late
}

func (w *Watcher) reader() tally.Reader { return tally.Reader{Metrics: w.o.Traffic} }
