package requests

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file corrects shares for sampling. A node traces a tenth of the served requests and most of the others, so
// a program with 10 % of failures has 53 % of them in its traces. Spans do not tell their chance to be traced. But
// the counts have all requests by endpoint and status, so each traced request stands for the counted ones like it.
// That is known as post-stratification.

const (
	// spanDelay is the time in which a gateway exports the span of a request.
	spanDelay = 10 * time.Second
	// wholeShare is the part of the counted requests from which on all count as traced. The two differ a little at
	// the edges of any range.
	wholeShare = 0.9
	// maxUntraced is the part of the counted requests that may have statuses which no trace has.
	maxUntraced = 0.02
	// maxSpread bounds the difference between the two estimates of a share, and maxLeverage what one trace adds to it.
	maxSpread, maxLeverage = 0.05, 0.1
)

// A class has the requests of a service with one outcome, and a stratum those of them at one endpoint.
type (
	class struct {
		group    binnacle.Group
		status   int
		isServed bool
	}
	stratum struct {
		class
		method, route string
	}
)

// An estimate is a number of requests under two assumptions, between which the truth lies. Slow requests, and those
// that their callers trace, may be favored by sampling, and the counts cannot tell them from others.
type estimate struct {
	// even assumes that all requests of a stratum had the same chance, and favored that the favored ones were all traced.
	even, favored float64
}

func (e *estimate) add(other estimate) {
	e.even += other.even
	e.favored += other.favored
}

// A sample compares the traces of a stratum with its count.
type sample struct{ counted, traced, favored float64 }

// A weighing says for how many requests each traced one stands. With the zero value, no shares are known.
type weighing struct {
	// isWhole says that all requests were traced. Otherwise strata has those that ended from since to until, or is nil.
	isWhole      bool
	strata       map[stratum]*sample
	since, until time.Time
	// usual is the number of served requests for which a trace stands.
	usual float64

	counted     *uint64
	certainty   api.Certainty
	explanation string
}

func withheld(why string) weighing {
	return weighing{explanation: "Their part of the traffic is not known, and shares are withheld, because " + why + "."}
}

// weigh compares the traced requests of a question with its counts.
func (a API) weigh(ctx context.Context, q *question, traced []tracedRequest) weighing {
	selected, _ := filterOf(q.RequestQuery) // The search has refused malformed filters.
	switch {
	case a.Traffic == nil:
		return withheld("you may not read the counts")
	case q.selected != nil, selected.Backend.Narrows(), isUncountable(q.RequestQuery):
		return withheld("the counts cannot tell these requests from others")
	}
	since := q.Since
	if a.Retention > 0 {
		since = timerange.Later(since, time.Now().Add(-a.Retention))
	}
	all, err := a.countStrata(ctx, q, since, q.Until)
	if err != nil {
		return withheld("the counts cannot be read by endpoint and status")
	}
	// Counts and traces are compared only in the steps for which both have arrived.
	since = since.Add(tally.Step - 1).Truncate(tally.Step)
	until := timerange.Earlier(q.Until, time.Now().Add(-spanDelay))
	until = timerange.EarlierSet(until, timerange.EarlierSet(all.ReportedUntil, all.IncompleteSince)).Truncate(tally.Step)
	w := withheld("the range has no complete counts. Choose a longer one, or one that ends earlier")
	if since.Before(until) {
		settled, err := a.countStrata(ctx, q, since, until)
		isWithin := err == nil && !settled.Since.Before(since) && !settled.Until.After(until)
		if isWithin && len(settled.Rows) > 0 {
			w = compare(settled, traced)
		}
	}
	w.counted = new(requestsIn(all.Rows))
	if w.isWhole && *w.counted == uint64(len(traced)) {
		w.certainty = ""
	}
	return w
}

// countStrata returns the counts of a question in a range.
func (a API) countStrata(ctx context.Context, q *question, since, until time.Time) (api.TrafficList, error) {
	searches := []api.RequestQuery{q.RequestQuery}
	filters := api.Filters(sharedFilters(searches).Encode())
	list, err := a.Traffic(ctx, api.TrafficQuery{By: "group,endpoint,status,reason", Since: since, Until: until, Filters: filters, Brief: true})
	if i := slices.IndexFunc(list.Unsplit, isBesideLatency); i >= 0 {
		return list, fmt.Errorf("count requests by %s: %s", list.Unsplit[i].What, list.Unsplit[i].Text)
	}
	list.Rows = slices.DeleteFunc(list.Rows, func(row api.TrafficRow) bool { return row.Requests == 0 || !isSought(row, searches) })
	return list, err
}

// compare returns the weighing that makes some traced requests add up to their counts.
func compare(counts api.TrafficList, traced []tracedRequest) weighing {
	w := weighing{strata: map[stratum]*sample{}, since: counts.Since, until: counts.Until, certainty: api.About}
	var all, ofServed sample
	add := func(key stratum, more sample) {
		if w.strata[key] == nil {
			w.strata[key] = &sample{}
		}
		w.strata[key].add(more)
		all.add(more)
		if key.isServed {
			ofServed.add(more)
		}
	}
	for _, row := range counts.Rows {
		add(stratum{class{row.Group, row.Status, row.Reason == ""}, row.Method, row.Route}, sample{counted: float64(row.Requests)})
	}
	for i := range traced {
		if t := &traced[i]; w.covers(t) && t.isFavored {
			add(t.stratum, sample{traced: 1, favored: 1})
		} else if w.covers(t) {
			add(t.stratum, sample{traced: 1})
		}
	}
	if all.isWhole() && ofServed.isWhole() {
		return weighing{isWhole: true, usual: 1, certainty: api.About, explanation: "The gateways have traced all or nearly all requests."}
	}

	part := "The gateways have traced about " + words.Number(100*min(1, all.traced/all.counted), 2) + " % of the requests that they counted. "
	untraced, untracedHarm := w.spreadUntraced()
	var unseen string
	if untracedHarm > 0 {
		unseen = " No trace tells the program of " + words.Plural(int(untracedHarm), "request") + " that the gateways did not serve in full."
	}
	if untraced > maxUntraced*all.counted {
		return weighing{explanation: part + "Shares are withheld, because no trace stands for " + words.Plural(int(untraced), "counted request") + "." + unseen}
	}
	w.usual = max(all.counted/all.traced, ofServed.counted/max(1, ofServed.traced))
	w.explanation = part + "Shares are corrected for that by endpoint and status, up to " + w.until.UTC().Format("15:04:05 UTC") + "." + unseen
	return w
}

func (s *sample) add(other sample) {
	s.counted += other.counted
	s.traced += other.traced
	s.favored += other.favored
}

func (s sample) isWhole() bool { return s.traced >= wholeShare*s.counted }

// covers reports whether the counts have a request. They have it at its end.
func (w weighing) covers(t *tracedRequest) bool {
	return !t.end.Before(w.since) && t.end.Before(w.until)
}

// spreadUntraced gives the counts of the strata without a trace to the others of their class, as those of a quiet
// endpoint. It returns the requests of the classes without any trace, and those among them that were not served in full.
func (w weighing) spreadUntraced() (requests, harmed float64) {
	withTrace := map[class]float64{}
	without := map[class]float64{}
	for key, s := range w.strata {
		if s.traced == 0 {
			without[key.class] += s.counted
			continue
		}
		s.counted = max(s.counted, s.traced)
		withTrace[key.class] += s.counted
	}
	for key, s := range w.strata {
		if s.traced > 0 {
			s.counted += without[key.class] * s.counted / withTrace[key.class]
		}
	}
	for c, n := range without {
		if withTrace[c] > 0 {
			continue
		}
		requests += n
		if !c.isServed {
			harmed += n
		}
	}
	return requests, harmed
}

// weightOf returns the requests for which a traced one stands. Those are none if the counts lack it.
func (w weighing) weightOf(t *tracedRequest) estimate {
	if w.isWhole {
		return estimate{1, 1}
	}
	if !w.covers(t) {
		return estimate{}
	}
	s := w.strata[t.stratum]
	even := s.counted / s.traced
	switch {
	case s.favored == s.traced:
		return estimate{even, even}
	case t.isFavored:
		return estimate{even, 1}
	}
	return estimate{even, (s.counted - s.favored) / (s.traced - s.favored)}
}

// share returns a part of a whole, or nil if the traces do not tell it well enough.
func (w weighing) share(part, whole estimate) *float64 {
	even := part.even / whole.even
	favored := part.favored / whole.favored
	untraced := w.usual - 1 // A further trace would stand for so many other requests.
	restsOnFew := untraced > maxLeverage*min(whole.even, whole.favored)
	if restsOnFew || math.Abs(even-favored) > maxSpread {
		return nil
	}
	return new((even + favored) / 2)
}
