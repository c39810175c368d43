package incident

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file counts the harm that package failures does not: denials and slowness by their symptoms, and all harm by
// consumer.

// readSteps returns the requests to the endpoints of an episode between each two edges.
func (q *question) readSteps(ctx context.Context, r tally.Reader, edges []time.Time) ([]failures.Step, error) {
	tallies, err := r.ReadSteps(ctx, q.query(), edges)
	steps := make([]failures.Step, len(tallies))
	for i, t := range tallies {
		for k, row := range t.Rows {
			steps[i].Ratio = steps[i].Plus(q.ratioOf(edges[i], k, row))
		}
		steps[i].Unusual = steps[i].Harmed
	}
	return steps, err
}

// ratioOf returns the requests of a row, if it is of a harmed endpoint and place.
func (q *question) ratioOf(step time.Time, k tally.Key, row *tally.Row) harm.Ratio {
	_, isHarmed := q.endpoints[harm.EndpointOf(k)]
	if !isHarmed || !q.selects(k, anyConsumer, func(*harm.Symptom) bool { return true }) {
		return harm.Ratio{}
	}
	failed, late := q.count(step, k, row, anyConsumer)
	return harm.Ratio{Requests: row.Requests(), Harmed: failed + late}
}

// readHarm counts the requests of a question in a range of whole steps, apart from those that were measured.
func (w *Watcher) readHarm(ctx context.Context, q question, since, until, now time.Time) (got harm.Sum, _ error) {
	query := q.query()
	query.Since = since
	query.Until = until
	isOther := func(s history.Scope) bool { return s.Symptom.Class != harm.Failed }
	if !q.isOfFailures || slices.ContainsFunc(q.scopes, isOther) {
		t, err := w.reader().Read(ctx, query)
		if err != nil {
			return got, err
		}
		hit := map[harm.Subject]float64{}
		for k, row := range t.Rows {
			failed, late := q.count(since, k, row, "")
			got.Requests = got.Requests + failed + late
			got.Slow += late
			if failed > 0 {
				hit[harm.EndpointOf(k)] = 0
			}
		}
		maps.Copy(hit, q.endpoints)
		q.endpoints = hit
	}
	store, hasConsumers := w.o.Traffic.(tally.Consumers)
	hasLostNodes := query.By&tally.ByNode != 0 && now.Sub(since) >= tally.DetailAge-time.Minute
	if !hasConsumers || !since.Before(until) || hasLostNodes {
		return got, nil
	}
	by := query.By&^tally.ByStatus | tally.ByConsumer
	used, err := store.Usage(ctx, tally.UsageQuery{Scope: query.Scope, By: by, Since: since, Until: until})
	got.Consumers = map[string]float64{}
	for _, row := range used.Rows {
		digest := harm.DigestOf(w.o.Secret, row.Consumer)
		failed, late := q.countUsage(since, &row, digest)
		failedAnyway, lateAnyway := q.countUsage(since, &row, "") // these are counted already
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
	var groups filter.Groups
	var route string
	for i, s := range q.scopes {
		if i == 0 {
			route = s.Place.Route
		}
		groups.Only = harm.Union(groups.Only, []binnacle.Group{s.Place.Group})
		if s.Place.Route != route {
			route = ""
		}
		if s.Place.Node != "" {
			query.By |= tally.ByNode
		}
		query.Latency = query.Latency || s.Symptom.Class == harm.Slow
	}
	query.Scope = tally.OfEndpoint(groups, "", route)
	return query
}

// anyConsumer stands for the consumer that a scope asks for.
const anyConsumer = "*"

// selects reports whether the requests of a key and a consumer are in a scope whose symptom fits. Those
// that blame no backend count for the backends of their endpoint.
func (q *question) selects(k tally.Key, consumer string, fits func(*harm.Symptom) bool) bool {
	_, isHarmed := q.endpoints[harm.EndpointOf(k)]
	return slices.ContainsFunc(q.scopes, func(s history.Scope) bool {
		p := s.Place
		if p.IsGroup() && s.Symptom.IsClientStatus() && !isHarmed { // Other endpoints have their usual 4xx.
			return false
		}
		hasEndpoint := p.Route == "" || (p.Route == k.Route && p.Method == k.Method)
		hasNode := p.Node == "" || p.Node == k.Node
		hasBackend := p.Backend == "" || p.Backend == k.Backend || (k.Backend == "" && isHarmed)
		hasConsumer := p.Consumer == "" || p.Consumer == consumer || consumer == anyConsumer
		return p.Group == k.Group && hasEndpoint && hasNode && hasBackend && hasConsumer && fits(&s.Symptom)
	})
}

func ofClass(c harm.Class) func(*harm.Symptom) bool {
	return func(s *harm.Symptom) bool { return s.Class == c }
}

// owns reports whether an episode counts some responses of the step that begins at a time.
func (q *question) owns(step time.Time, k tally.Key, consumer string, status int, why reason.Reason) bool {
	fits := func(s *harm.Symptom) bool {
		switch {
		case why == "":
			return s.Class == harm.Redirected && tally.IsRedirect(status)
		case q.isOfFailures && failures.Is(status, why):
			return true
		}
		return s.Matches(status, why)
	}
	return q.selects(k, consumer, fits) && !q.isOfRival(step, k, status, why)
}

// count returns the harmed requests of a row of the traffic.
func (q *question) count(step time.Time, k tally.Key, row *tally.Row, consumer string) (failed, late float64) {
	for _, f := range row.Failures {
		blamed := k
		blamed.Backend = f.Backend
		isMeasured := q.isOfFailures && failures.Is(f.Status, f.Reason)
		if !isMeasured && q.owns(step, blamed, consumer, f.Status, f.Reason) {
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
func (q *question) countUsage(step time.Time, row *tally.UsageRow, consumer string) (failed, late float64) {
	k := tally.Key{Group: row.Group, Node: row.Node, Method: row.Method, Route: row.Route}
	var served float64
	for _, r := range row.Results {
		if q.owns(step, k, consumer, r.Status, r.Reason) {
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
