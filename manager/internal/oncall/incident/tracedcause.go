package incident

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

// The counts of a stock KrakenD say that calls got no response, or nothing at all. Its spans have the errors.

const (
	// tracedSample bounds the requests that one search reads.
	tracedSample = 50
	// tracedWithin bounds the time of that search, for which the first message of an incident waits.
	tracedWithin = time.Second
)

// A tracedCause is the last result for an episode.
type tracedCause struct {
	episodes.TracedCause
	next time.Time // when to search again
}

// searchCauses makes the searches that are due, and returns the results that differ from the last.
func (w *Watcher) searchCauses(ctx context.Context, searches map[int]episodes.CauseSearch, now time.Time) map[int]episodes.TracedCause {
	const searchesPerAge, maxPause = 8, time.Minute

	found := map[int]episodes.TracedCause{}
	all := map[int]tracedCause{}
	for id, s := range searches {
		last := w.causes[id]
		if w.o.Requests != nil && (now.After(last.next) || last.Symptom != s.Symptom) {
			cause := w.searchCause(ctx, s)
			cause.Symptom = s.Symptom
			if cause.Reason != "" && cause != last.TracedCause {
				found[id] = cause
			}
			last = tracedCause{cause, now.Add(min(now.Sub(s.Query.Since)/searchesPerAge, maxPause))}
		}
		all[id] = last
	}
	w.causes = all
	return found
}

// searchCause reads the newest failed requests of some endpoints, and returns what most of them have in common.
func (w *Watcher) searchCause(ctx context.Context, s episodes.CauseSearch) (found episodes.TracedCause) {
	ctx, cancel := context.WithTimeout(ctx, tracedWithin)
	defer cancel()
	q := s.Query
	q.Limit = tracedSample / len(s.Endpoints)
	var failed []api.KeptRequest
	for _, at := range s.Endpoints {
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
	// Another episode can have the other failures of these endpoints.
	failed = slices.DeleteFunc(failed, func(r api.KeptRequest) bool {
		return len(s.Backends) > 0 && r.Backend != "" && !slices.Contains(s.Backends, r.Backend)
	})
	if found = sharedCause(failed, len(s.Endpoints) > 1); found.Reason == "" {
		return found
	}
	var addresses []binnacle.BackendID
	for _, r := range failed {
		if r.BackendAddress != "" {
			addresses = append(addresses, r.BackendAddress)
		}
	}
	slices.Sort(addresses)
	copy(found.Addresses[:], slices.Compact(addresses))
	return found
}

// sharedCause returns the reason of most of some requests, or zero. It has a backend only if most have failed there.
// Among the requests of several endpoints, one backend must not be blamed for the failures of others.
func sharedCause(failed []api.KeptRequest, isOfSeveral bool) (found episodes.TracedCause) {
	byReason := map[reason.Reason][]api.KeptRequest{}
	for _, r := range failed {
		why := reason.Reason(cmp.Or(r.Cause, r.Reason))
		if !r.Derived && why != reason.Unknown && why != reason.Incomplete {
			byReason[why] = append(byReason[why], r)
		}
	}
	for why, own := range byReason {
		if 2*len(own) <= len(failed) {
			continue
		}
		newest := own[0]
		found = episodes.TracedCause{Reason: why, Backend: newest.Backend, Status: cmp.Or(newest.BackendStatus, newest.Status)}
		if isOfSeveral {
			found.Backend = backendOfMost(own, len(failed))
		}
	}
	return found
}

// backendOfMost returns the backend at which over half of a number of requests have failed, or "".
func backendOfMost(failed []api.KeptRequest, all int) binnacle.BackendID {
	counts := map[binnacle.BackendID]int{}
	for _, r := range failed {
		if counts[r.Backend]++; 2*counts[r.Backend] > all {
			return r.Backend
		}
	}
	return ""
}
