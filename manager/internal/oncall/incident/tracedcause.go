package incident

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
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
	// status is that of the backend's response, or 0.
	status int
	n, of  int
	// earlier is another cause that most of them have had before, as text, or "".
	earlier string
	// next is when to search again.
	next time.Time
}

// takeTracedCause gives a description the cause from spans, if they know more than the counts.
func (w *Watcher) takeTracedCause(ctx context.Context, now time.Time, e *episode, got *history.Record) {
	s := e.findings.Lead().Symptom
	// Before KrakenD 2.9, the counts do not name the backend, also of a 4xx.
	lacksBackend := len(got.Backends) == 0 && s.Reason == reason.BackendStatus
	if w.o.Requests == nil || !s.Derived || !(s.OfCall() || lacksBackend) || len(got.Endpoints) == 0 {
		return
	}
	if !now.Before(e.traced.next) {
		// A cause that is known keeps its words, so that the sentence does not change with each search.
		if found := w.searchCause(ctx, e, sampledEndpoints(got)); found.reason != "" && found.reason != e.traced.reason {
			found.earlier = w.asEarlier(e.traced)
			e.traced = found
		}
		const searchesPerAge = 8
		e.traced.next = now.Add(min(now.Sub(e.Since)/searchesPerAge, rewordEvery))
	}
	w.describeTraced(e, got)
	// A search reads only the newest requests, but the sentence is about all since the start.
	if !strings.Contains(got.Cause, e.traced.earlier) {
		got.Cause += "; earlier also " + e.traced.earlier
	}
}

// asEarlier returns the words for a cause that another has replaced.
func (w *Watcher) asEarlier(t tracedCause) string {
	if t.reason == "" {
		return ""
	}
	var backends []binnacle.BackendID
	if t.backend != "" {
		backends = w.names().WithServices([]binnacle.BackendID{t.backend})
	}
	return wording.FailureCause(harm.Symptom{Reason: t.reason, Status: t.status}, backends)
}

// describeTraced replaces the cause of a description, unless the counts have told as much.
func (w *Watcher) describeTraced(e *episode, got *history.Record) {
	s := e.findings.Lead().Symptom
	t := e.traced
	counted := cmp.Or(s.Call, s.Reason)
	addsBackend := len(got.Backends) == 0 && t.backend != ""
	if t.reason == "" || (t.reason == counted && !addsBackend) {
		return
	}
	if addsBackend {
		got.Backends = []binnacle.BackendID{t.backend}
	}
	traced := harm.Symptom{Reason: t.reason, Status: t.status}
	if t.reason == reason.BreakerOpen && counted != reason.Unknown && counted != reason.Incomplete {
		traced.Call = counted
		traced.Status = s.Status
	}
	got.Wording.Traced = t.reason
	got.Cause = wording.FailureCause(traced, w.names().WithServices(got.Backends))
	if clientStatus := e.findings.Lead().Status; wording.IsConverted(traced, clientStatus) {
		got.Cause += ", passed to clients as " + strconv.Itoa(clientStatus)
	}
	got.Cause += t.source()
}

// source says what a cause rests on. It has no number, which would be taken for the size of the harm.
func (t tracedCause) source() string {
	if t.n < t.of {
		return ", as most traced requests show"
	}
	return ", as traced requests show"
}

// sampledEndpoints returns the endpoints whose requests show the cause. Without a backend, they need not have the same.
func sampledEndpoints(r *history.Record) []api.IncidentEndpoint {
	if len(r.Backends) > 0 {
		return r.Endpoints[:1]
	}
	return r.Endpoints[:min(len(r.Endpoints), harm.MaxNamed)]
}

// searchCause reads the newest failed requests of some endpoints.
func (w *Watcher) searchCause(ctx context.Context, e *episode, endpoints []api.IncidentEndpoint) (found tracedCause) {
	ctx, cancel := context.WithTimeout(ctx, tracedWithin)
	defer cancel()
	q := api.RequestQuery{Since: e.Since, Limit: tracedSample / len(endpoints)}
	switch lead := e.findings.Lead(); {
	case lead.Symptom.Reason == reason.Incomplete:
		q.Reason = string(reason.Incomplete)
	default:
		q.Status = strconv.Itoa(cmp.Or(lead.Status, http.StatusInternalServerError))
	}
	var failed []api.KeptRequest
	for _, at := range endpoints {
		q = q.InGroup(at.Group)
		q.Method = at.Method
		q.Route = at.Route
		list, err := w.o.Requests(ctx, q)
		if err != nil {
			w.o.Log.Debug("could not read the cause of an incident from spans", "err", err)
			return found
		}
		failed = append(failed, list.Items...)
	}
	counts := map[tracedCause]int{}
	for _, r := range failed {
		found.of++
		why := reason.Reason(cmp.Or(r.Cause, r.Reason))
		if r.Derived || why == reason.Unknown || why == reason.Incomplete {
			continue
		}
		key := tracedCause{reason: why}
		if len(endpoints) > 1 { // One backend must not be blamed for the failures of others.
			key.backend = r.Backend
		}
		counts[key]++
		if counts[key] > found.n {
			found.reason = why
			found.backend = r.Backend
			found.status = cmp.Or(r.BackendStatus, r.Status)
			found.n = counts[key]
		}
	}
	if 2*found.n <= found.of {
		return tracedCause{}
	}
	return found
}
