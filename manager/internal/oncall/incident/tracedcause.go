package incident

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// The counts of a stock KrakenD say that calls got no response, or nothing at all. Its spans have the errors.

const (
	// tracedSample bounds the requests that one search reads.
	tracedSample = 50
	// tracedWithin bounds the time of that search, for which the first message of an incident waits.
	tracedWithin = time.Second
)

// A tracedCause is what most traced requests of an episode have in common.
type tracedCause struct {
	reason  reason.Reason // empty if there is none
	backend binnacle.BackendID
	n, of   int
	// next is when to search again.
	next time.Time
}

// takeTracedCause gives a description the cause from spans, if they know more than the counts.
func (w *Watcher) takeTracedCause(ctx context.Context, now time.Time, e *episode, got *history.Record) {
	s := e.findings.Lead().Symptom
	if w.o.Requests == nil || !s.Derived || !s.OfCall() || len(got.Endpoints) == 0 {
		return
	}
	if !now.Before(e.traced.next) {
		// A cause that is known keeps its numbers, so that the sentence does not change with each search.
		if found := w.searchCause(ctx, e, got.Endpoints[0]); found.reason != "" && found.reason != e.traced.reason {
			e.traced = found
		}
		const searchesPerAge = 8
		e.traced.next = now.Add(min(now.Sub(e.Since)/searchesPerAge, rewordEvery))
	}
	t := e.traced
	counted := cmp.Or(s.Call, s.Reason)
	if t.reason == "" || t.reason == counted {
		return
	}
	if len(got.Backends) == 0 && t.backend != "" {
		got.Backends = []binnacle.BackendID{t.backend}
	}
	traced := harm.Symptom{Reason: t.reason}
	if t.reason == reason.BreakerOpen && counted != reason.Unknown && counted != reason.Incomplete {
		traced.Call = counted
		traced.Status = s.Status
	}
	got.Wording.Traced = t.reason
	got.Cause = wording.FailureCause(traced, w.names().WithServices(got.Backends))
	got.Cause += fmt.Sprintf(", as %d of %s show", t.n, words.Plural(t.of, "traced request"))
}

// searchCause reads the newest failed requests of an endpoint.
func (w *Watcher) searchCause(ctx context.Context, e *episode, at api.IncidentEndpoint) (found tracedCause) {
	ctx, cancel := context.WithTimeout(ctx, tracedWithin)
	defer cancel()
	q := api.RequestQuery{Group: at.Group, Method: at.Method, Route: at.Route, Since: e.Since, Limit: tracedSample}
	switch lead := e.findings.Lead(); {
	case lead.Symptom.Reason == reason.Incomplete:
		q.Reason = string(reason.Incomplete)
	default:
		q.Status = strconv.Itoa(cmp.Or(lead.Status, http.StatusInternalServerError))
	}
	list, err := w.o.Requests(ctx, q)
	if err != nil {
		w.o.Log.Debug("could not read the cause of an incident from spans", "err", err)
		return found
	}
	counts := map[reason.Reason]int{}
	for _, r := range list.Items {
		if r.Group != at.Group { // A query cannot select the empty group.
			continue
		}
		found.of++
		why := reason.Reason(cmp.Or(r.Cause, r.Reason))
		if r.Derived || why == reason.Unknown || why == reason.Incomplete {
			continue
		}
		counts[why]++
		if counts[why] > found.n {
			found.reason = why
			found.backend = r.Backend
			found.n = counts[why]
		}
	}
	if 2*found.n <= found.of {
		return tracedCause{}
	}
	return found
}
